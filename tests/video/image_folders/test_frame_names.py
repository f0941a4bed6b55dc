"""File names determine which images in a folder are frames, and which frames are missing."""

from datetime import datetime, timedelta

import pytest

from features.video.image_folders.frame_names import find_video_prefixes, select_frames


def named(begin: str, end: str, numbers: range = range(1, 11)) -> list[str]:
    return [f"{begin}{number:03d}{end}" for number in numbers]


FRAMES = named("", ".png")


@pytest.mark.parametrize("others", [
    ["folder.jpg"], ["Thumbnail.png", "cover.PNG"], ["004 (1).png"], ["004 - Copy.png", "004 copy 2.png"],
    ["Copy of 004.png"], ["004_copy.png"], ["Screenshot 2024-01-05 at 10.22.31.png"], ["AlbumArt_{2B3}_Large.jpg"],
    named("", ".jpg"), named("", ".jpg", range(3, 6)), named("img_", ".jpg"), named("", ".bmp", range(1, 4)),
    ["004copy.png"], ["roi.bmp", "back.png", "mean.jpg"], named("", ".PNG", range(1, 5)), ["1.png", "02.png"],
    named("", "_gt.png"), named("gt", ".png"), named("mask_", ".png"), named("depth-", ".png"), named("", "_x2.png"),
    ["img_1.jpg", "img_2.jpg"],
], ids=lambda names: names[0])  # fmt: skip
def test_non_frame_images_are_excluded(others: list[str]) -> None:
    selection = select_frames([*others, *FRAMES])
    assert selection.names == FRAMES and sorted(selection.others) == sorted(others) and not selection.missing


def test_continuous_numbering_across_prefixes_is_one_series() -> None:
    names = [f"{'abnormal' if 4 <= number < 7 else 'normal'}_{number:02d}.jpg" for number in range(12)]
    selection = select_frames(names)
    assert (selection.names, selection.others, selection.moved) == (names, (), True)


@pytest.mark.parametrize("begin", ["frame_", "img_", "image", "", "cam_"])
@pytest.mark.parametrize("others", [
    named("det_", ".png"), named("vis_", ".jpg"), named("out", ".jpg"), named("fg_", "_0.png") + named("fg_", "_1.png"),
    [f"det{number}.png" for number in range(1, 11)],
    named("boxes_", ".jpg") + named("depth_", ".png"), named("result", ".jpg", range(1, 11, 3)),
], ids=lambda names: names[0])  # fmt: skip
def test_result_images_next_to_frames_are_excluded(begin: str, others: list[str]) -> None:
    frames = named(begin, ".jpg")
    selection = select_frames(frames + others)
    assert selection.names == frames and sorted(selection.others) == sorted(others) and not selection.series


@pytest.mark.parametrize("series", [
    [named("", "_cam1.jpg"), named("", "_cam2.jpg")], [named("view1_", ".jpg"), named("view2_", ".jpg")],
    [named("", "_left.jpg"), named("", "_right.jpg")], [named("", ".jpg"), named("", ".png")],
    [["f3a9.jpg", "b7c.jpg", "lobby.jpg"], ["f3a9.png", "b7c.png", "lobby.png"]],
], ids=lambda series: series[0][0])  # fmt: skip
def test_ambiguous_series_are_all_returned(series: list[list[str]]) -> None:
    candidates = select_frames([*series[0], *series[1]]).series
    assert [sorted(names.values()) for names in candidates] == list(map(sorted, series))


def test_flow_x_and_y_images_are_one_series() -> None:
    names = [f"clip-{number:06d}{component}.jpg" for number in range(9) for component in "xy"]
    assert select_frames(names) == (names, (), [], (), False)


def test_original_is_preferred_to_a_converted_copy() -> None:
    assert select_frames(named("", ".jpg") + named("", ".tif")).names == named("", ".tif")


@pytest.mark.parametrize("names", [
    ["a.jpg", "b.jpg", "c.jpg"],
    ["0001_I.jpg", "0002_P.jpg", "0003_B.jpg", "0004_P.jpg"],
    ["0b12.jpg", "99ff.jpg", "abcd.jpg", "f3a9.jpg"],
    [f"img ({number}).jpg" for number in range(1, 12)],
    ["1.jpg", "2.JPG", "3.png", "4.jpg"],
    named("a_", ".png") + named("b_", ".png"),
    named("clip_", "_gt.png"),
    ["001.png", "002.png", "003 (1).png", "004.png"],
    ["2024-01-05_12-59-58.jpg", "2024-01-05_12-59-59.jpg", "2024-01-05_13-00-00.jpg"],
    [f"1633024800{number}.jpg" for number in (123, 156, 190, 223, 256)],
    [f"{number:04d}.png" for number in range(5, 60, 5)],
    [f"cam_{hour}-{minute:02d}.jpg" for hour in (12, 13) for minute in range(60)],
    [f"20240105_1200{second:02d}_{number}.jpg" for second in range(9) for number in (0, 1)],
    [f"IMG_20240105_12{minute}30_BURST{number}.jpg" for minute in range(10, 30) for number in range(1, 6)],
    ["1.png"],
], ids=lambda names: names[0])  # fmt: skip
def test_other_naming_schemes_keep_all_frames(names: list[str]) -> None:
    selection = select_frames(names[::-1])
    assert selection.names == names and not selection.missing and not selection.others
    assert not selection.series or names[0] == "a_001.png"


@pytest.mark.parametrize("numbers, missing", [
    ([*range(100000, 100051), *range(100101, 100151)], [*range(51, 101)]),
    ([1, 2, 4, 5], [2]), ([0, 1, 2, 6, 7], [3, 4, 5]), ([5, 10, 20, 25, 30], [2]), ([98, 99, 101, 102], [2]),
])  # fmt: skip
def test_missing_numbers_are_gaps(numbers: list[int], missing: list[int]) -> None:
    assert select_frames([f"img{number}.png" for number in numbers]).missing == missing


@pytest.mark.parametrize("name, step", [
    ("%Y%m%d_%H%M%S", 1), ("%Y%m%d%H%M%S", 1), ("cam3_%y%m%d-%H%M%S_x", 1), ("%H%M%S", 1), ("%Y%m%d%H%M%S%f", 0.5),
    ("IMG_%Y%m%d_%H%M", 60), ("%Y%m%d%H%M", 60), ("%Y%m%d", 86400), ("%Y-%m-%d %H.%M.%S", 1), ("%Y%m%d_%H%M%S", 5),
])  # fmt: skip
def test_timestamps_in_names_are_parsed(name: str, step: float) -> None:
    start = datetime(2024, 1, 5, 22, 58, 50)
    names = [f"{(start + timedelta(seconds=step * number)).strftime(name)}.jpg" for number in range(200)]
    selection = select_frames(names)
    assert selection.names == names and not selection.missing
    if "%d_%H%M%S" in name:
        assert select_frames(names[:9] + names[11:]).missing == [9, 10]


def test_gap_is_detected_despite_other_images() -> None:
    selection = select_frames([name for name in FRAMES if name != "007.png"] + ["folder.jpg"])
    assert (len(selection.names), selection.missing, selection.others) == (9, [6], ["folder.jpg"])


def test_empty_list_has_no_frames() -> None:
    assert select_frames([]).names == []


def test_restarted_numbering_suggests_several_videos() -> None:
    names = [f"Abuse{video:03d}_x264_{frame}.png" for video in (1, 2) for frame in range(0, 50, 10)]
    assert find_video_prefixes(names) == ["Abuse001_x264_", "Abuse002_x264_"]
    assert find_video_prefixes(FRAMES) == []
