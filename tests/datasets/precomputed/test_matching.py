"""Matching precomputed files to videos by name."""

import unicodedata
from pathlib import Path

import pytest

from features.datasets.base import Video
from features.datasets.precomputed.matching import attach_precomputed
from features.errors import ConfigError


def touch(path: Path) -> Path:
    path.parent.mkdir(parents=True, exist_ok=True)
    path.write_text("{}")
    return path


def video(name: str) -> Video:
    return Video(name, Path(f"/videos/{name}.mp4"), "test")


@pytest.mark.parametrize(
    "name",
    ["01_0014.json", "01_0014_alphapose_tracked_person.json", "01_0014_alphapose-results.json", "deep/er/01_0014.pkl"],
)
def test_file_is_matched_by_video_name(tmp_path: Path, name: str) -> None:
    path = touch(tmp_path / name)
    touch(tmp_path / "01_0015.json")
    assert attach_precomputed([video("test/01_0014")], {"poses": tmp_path})[0].files == {"poses": path}


@pytest.mark.parametrize("name", ["01_0014/alphapose-results.json", "01_0014/01_0014_ALPHAPOSE_TRACKED_PERSON.JSON"])
def test_file_is_matched_by_its_folder_name(tmp_path: Path, name: str) -> None:
    path = touch(tmp_path / name)
    assert attach_precomputed([video("test/01_0014")], {"poses": tmp_path})[0].files == {"poses": path}


def test_names_are_compared_in_composed_form(tmp_path: Path) -> None:
    path = touch(tmp_path / unicodedata.normalize("NFD", "한글.json"))
    videos = attach_precomputed([video(unicodedata.normalize("NFC", "test/한글"))], {"poses": tmp_path})
    assert videos[0].files == {"poses": path}


def test_files_in_a_split_folder_match_only_that_split(tmp_path: Path) -> None:
    for name in ("1.json", "2.json"):
        touch(tmp_path / "test" / "pose" / name)
    listed = [video(name) for name in ("train/1", "train/2", "test/1")]
    videos = attach_precomputed(listed, {"poses": tmp_path / "test" / "pose"})
    assert [dict(each.files) for each in videos] == [{}, {}, {"poses": tmp_path / "test" / "pose" / "1.json"}]


def test_file_matching_two_videos_is_rejected(tmp_path: Path) -> None:
    touch(tmp_path / "1.json")
    with pytest.raises(ConfigError, match=r"1\.json may be the poses of train/1 and of test/1; put such files into"):
        attach_precomputed([video("train/1"), video("test/1")], {"poses": tmp_path})


def test_non_pose_files_and_symlink_loops_are_skipped(tmp_path: Path) -> None:
    path = touch(tmp_path / "pose" / "1.json")
    touch(tmp_path / "mask" / "1.npy")
    (tmp_path / "pose" / "loop").symlink_to(tmp_path)
    assert attach_precomputed([video("test/1")], {"poses": tmp_path})[0].files == {"poses": path}


def test_a_folder_of_trajectories_is_one_file(tmp_path: Path) -> None:
    for person in ("0001.csv", "0002.csv"):
        touch(tmp_path / "01" / "0014" / person)
    assert attach_precomputed([video("01/0014")], {"poses": tmp_path})[0].files == {"poses": tmp_path / "01" / "0014"}


def test_folders_disambiguate_equal_names(tmp_path: Path) -> None:
    test = touch(tmp_path / "test" / "1.json")
    touch(tmp_path / "train" / "1.json")
    assert attach_precomputed([video("test/1")], {"poses": tmp_path})[0].files == {"poses": test}


def test_ambiguous_names_are_rejected(tmp_path: Path) -> None:
    touch(tmp_path / "a" / "1.json")
    touch(tmp_path / "b" / "1.json")
    with pytest.raises(ConfigError, match=r"poses of test/1 may be a/1\.json and b/1\.json"):
        attach_precomputed([video("test/1")], {"poses": tmp_path})


def test_unmatched_video_keeps_its_datasets_file(tmp_path: Path) -> None:
    touch(tmp_path / "1.json")
    own = Video("test/2", Path("/videos/2.mp4"), "test", files={"poses": Path("/own/2.json")})
    first, second = attach_precomputed([video("test/1"), own], {"poses": tmp_path})
    assert first.files == {"poses": tmp_path / "1.json"}
    assert second.files == {"poses": Path("/own/2.json")}


@pytest.mark.parametrize(("role", "file"), [("poses", "1.csv"), ("clips", "test/1.bin")])
def test_files_in_an_unknown_format_are_called_that(tmp_path: Path, role: str, file: str) -> None:
    touch(tmp_path / file)
    with pytest.raises(ConfigError, match=f"unknown format for {role}, such as {file};"):
        attach_precomputed([video("test/1")], {role: tmp_path})


def test_folder_without_matches_is_rejected(tmp_path: Path) -> None:
    touch(tmp_path / "unlike.json")
    with pytest.raises(ConfigError, match=r"has no poses for any video \(it has unlike, the first video is test/1\)"):
        attach_precomputed([video("test/1")], {"poses": tmp_path})


def test_missing_folder_is_rejected(tmp_path: Path) -> None:
    with pytest.raises(ConfigError, match="the folder of poses, does not exist"):
        attach_precomputed([video("1")], {"poses": tmp_path / "nowhere"})
