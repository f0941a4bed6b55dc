"""Sidecar files are not listed as videos, but a name alone does not turn a video into a mask."""

import os
from pathlib import Path

import av
import numpy as np
import pytest
from PIL import Image

from features.datasets.discovery.videos import find_videos, skipped_image_notes, videos_by_id
from features.datasets.folder.dataset import Folder
from tests.datasets import layouts


def write(root: Path, *names: str) -> Path:
    """Write empty videos, images and image folders (`clip/`). Images are masks if the name starts with `!`."""
    random = np.random.default_rng(0)
    for name in names:
        path = root / name.lstrip("!")
        if not name.endswith(("/", ".png", ".jpg")):
            layouts.files(root, name)
            continue
        images = [path / f"{number:03d}.png" for number in range(1, 4)] if name.endswith("/") else [path]
        images[0].parent.mkdir(parents=True, exist_ok=True)
        for image in images:
            levels = random.integers(60, 200, (24, 36), dtype=np.uint8)
            Image.fromarray((levels > 180).astype(np.uint8) * 255 if name.startswith("!") else levels).save(image)
    return root


@pytest.mark.parametrize("video, other", [
    ("Test/Test001/", "!Test/Test001_gt/"),
    ("Scene1/normal_scene_1.mp4", "!Scene1/normal_scene_1_annotations/normal_scene_1_0000_gt.png"),
    ("clip.avi", "!clip_gt/"),
    ("clip.avi", "clip_gt.avi"),
    ("clip/", "!clip_pixel_masks/"),
    ("clip/", "!clip.GT/"),
    ("01_001.avi/", "!01_001_gt/"),
    ("myClip/", "!myClipMask/"),
    ("voc/Images/a/", "!voc/SegmentationClass/a/"),
    ("clip/", "!mask-clip/"),
    ("clip/", "!clip/gt/"),
    ("a.mp4", "!Labels/a/"),
    ("a.mp4", "!Labels/a.png"),
    ("a.mp4", "Labels/a.mp4"),
    ("frames/01/", "!masks/01/"),
    ("testing_videos/01.avi", "ground_truth_demo/testing_videos/01.avi"),
    ("highway/input/", "!highway/groundtruth/"),
    ("JPEGImages/480p/bear/", "!Annotations/480p/bear/"),
    ("clip.mp4", "clip_flow/"),
    ("clip.mp4", "tvl1/clip/flow_x_00001.jpg"),
    ("clip.mp4", "thumbnails/clip.jpg"),
    ("clip/", "clip/results/"),
    ("clip/", "clip/crops/person_7.jpg"),
    ("clip/", "clip/old/002.jpg"),
    ("clip/", "clip/faces/001_2.jpg"),
])  # fmt: skip
def test_sidecars_are_skipped_and_noted(tmp_path: Path, video: str, other: str) -> None:
    notes: list[str] = []
    paths = [path for path, _ in find_videos(write(tmp_path, video, other), notes)]
    assert paths == [tmp_path / video]
    assert len(notes) == 1 and notes[0].startswith("skipped because they look like masks or other sidecars of videos: ")


@pytest.mark.parametrize("videos", [
    ["gt/"], ["gt/a.mp4", "gt/b.mp4"], ["Labels/a.mp4"], ["car_mask.mp4", "bus.mp4"], ["car/", "car_mask/"],
    ["gt/", "lobby/"], ["mask/01/", "no_mask/01/"], ["mask_factory/a.mp4", "car_factory/a.mp4"], ["!masks/01/"],
    ["flow/river.mp4", "dam/wall.mp4"], ["flow.mp4", "street.mp4"], ["results/a/", "small/"], ["out.avi"],
], ids=lambda names: names[0])  # fmt: skip
def test_videos_with_sidecar_like_names_are_kept(tmp_path: Path, videos: list[str]) -> None:
    notes: list[str] = []
    paths = {path for path, _ in find_videos(write(tmp_path, *videos), notes)}
    assert paths == {tmp_path / video.lstrip("!") for video in videos} and not notes


def test_video_named_mask_is_classified_by_content(tmp_path: Path) -> None:
    masks = [np.full((96, 128), 255 * (number % 2), np.uint8) for number in range(4)]
    streets = list(np.random.default_rng(0).integers(60, 200, (4, 96, 128), dtype=np.uint8))
    for folder, frames in (("made", masks), ("real", streets)):
        (tmp_path / folder).mkdir()
        layouts.files(tmp_path, f"{folder}/car.mp4")
        with av.open(str(tmp_path / folder / "car_mask.mp4"), "w") as file:
            stream = file.add_stream("mpeg4", rate=25)
            stream.width, stream.height = 128, 96
            for frame in frames:
                file.mux(stream.encode(av.VideoFrame.from_ndarray(frame, "gray").reformat(format="yuv420p")))
            file.mux(stream.encode())
    assert sorted(videos_by_id(tmp_path)) == ["made/car", "real/car", "real/car_mask"]


def test_system_folders_are_ignored(tmp_path: Path) -> None:
    write(tmp_path, "clip/", "clip/@eaDir/001.png/SYNOPHOTO_THUMB_M.jpg", "__MACOSX/clip.mp4", "clip/desktop.ini")
    for folder in ("#snapshot", "@Recently-Snapshot", "~snapshot", "@GMT-2024.01.05-12.00.00", "$RECYCLE.BIN"):
        write(tmp_path, f"{folder}/GMT+01-2024.01.05/clip/")
    assert list(videos_by_id(tmp_path)) == ["clip"]


@pytest.mark.parametrize("name", ["New folder/", "xml/001.xml", "json/a/b/001.json", "@eaDir/001.jpg"])
def test_folders_without_videos_are_ignored(tmp_path: Path, name: str) -> None:
    (write(tmp_path, "clip/") / "clip" / name).parent.mkdir(parents=True, exist_ok=True)
    (tmp_path / "clip" / name).mkdir() if name.endswith("/") else (tmp_path / "clip" / name).touch()
    notes: list[str] = []
    assert list(videos_by_id(tmp_path, notes)) == ["clip"] and not notes


def test_video_rendered_from_frames_does_not_replace_them(tmp_path: Path) -> None:
    frames = [f"clip/{number:03d}.png" for number in range(12)]
    notes: list[str] = []
    assert list(videos_by_id(write(tmp_path, *frames, "clip/out.avi"), notes)) == ["clip"]
    assert notes == ["skipped because they look like masks or other sidecars of videos: clip/out.avi"]
    (video,) = Folder(tmp_path / "clip", tmp_path / "work").videos()
    assert (video.id, video.path) == ("clip", tmp_path / "clip")


@pytest.mark.parametrize("images, videos", [
    (["day/001.png", "day/002.png"], ["day/a/", "day/b.mp4"]),
    (["day/a1.png", "day/a2.png"], ["day/a1/", "day/a2/"]),
    (["day/001.png", "day/002.png", "day/003.png"], ["day/original/"]),
    (["day/IMG_1.jpg", "day/IMG_2.jpg"], ["day/demo1.mp4"]),
])  # fmt: skip
def test_images_next_to_videos_are_skipped_and_noted(tmp_path: Path, images: list[str], videos: list[str]) -> None:
    notes: list[str] = []
    paths = {path for path, _ in find_videos(write(tmp_path, *images, *videos), notes)}
    assert paths == {tmp_path / video for video in videos}
    assert notes == [f"images skipped because their folder also contains videos: {images[0]}"]


def test_other_image_formats_are_read_or_noted(tmp_path: Path) -> None:
    for name in ("a/1.webp", "a/2.webp", "b/1.gif", "b/2.gif", "c/1.mp4", "c/1.gif", "c/2.gif"):
        write(tmp_path, name)
    notes: list[str] = []
    assert sorted(videos_by_id(tmp_path, notes)) == ["a", "c/1"]
    assert notes == ["folders of images in an unsupported format; save them as png: b"]


def test_unreadable_folder_is_skipped_and_noted(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    write(tmp_path, "a.mp4", "lost+found/b.mp4")
    (tmp_path / "again").symlink_to("again")
    scandir = os.scandir

    def denying_scandir(path: Path) -> object:
        if Path(path).name == "lost+found":
            raise PermissionError(13, "Permission denied", str(path))
        return scandir(path)

    monkeypatch.setattr(os, "scandir", denying_scandir)
    notes: list[str] = []
    assert list(videos_by_id(tmp_path, notes)) == ["a"] and notes == ["skipped because they cannot be read: lost+found"]


def test_videos_are_found_by_their_content(tmp_path: Path) -> None:
    head = b"\0\0\0\1\x67\x42\0\x1e"
    for name in ("a.asf", "b.dat", "c", "lobby.2024", "d.H264", "notes", "e.txt"):
        (tmp_path / name).write_bytes(b"text" if name == "notes" else head)
    assert sorted(videos_by_id(tmp_path)) == ["a", "b", "c", "d", "lobby.2024"]
    assert [video.id for video in Folder(tmp_path / "b.dat", tmp_path).videos()] == ["b"]


def test_other_file_types_do_not_change_ids(tmp_path: Path) -> None:
    layouts.files(tmp_path, "a.mp4", "a.asf", "b.asf", "b.h264", "c.mp4", "c.mp4~", "c.mp4.part", "c.lrv")
    assert sorted(videos_by_id(tmp_path)) == ["a", "a.asf", "b.asf", "b.h264", "c"]


def test_dataset_notes_list_skipped_files(tmp_path: Path) -> None:
    write(tmp_path, "a/", "!a_gt/", "b/", "!b_gt/", "b/folder.jpg", "b/002 (1).png")
    dataset = Folder(tmp_path, tmp_path / "work")
    videos = [video.path for video in dataset.videos()]
    assert "skipped because they look like masks or other sidecars of videos: a_gt and 1 more" in dataset.notes()
    (note,) = skipped_image_notes(videos)
    assert note.startswith("images skipped because they look like copies or other non-frames: ") and note.endswith(
        " and 1 more"
    )
    assert skipped_image_notes(videos[:1]) == []
