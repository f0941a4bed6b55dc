"""Git LFS pointers in place of videos, images and weights are distinguished from damaged files."""

import re
from pathlib import Path

import pytest

from features.errors import SourceError, WeightsError
from features.extract.pretrained.weights import find_weights
from features.utils.readers.safe_read import reading, reject_lfs_pointer
from features.video.scan import ScanCache
from tests.support.image_folders import write_images

POINTER = f"version https://git-lfs.github.com/spec/v1\noid sha256:{'4d' * 32}\nsize 12345\n"


def test_video_pointer_is_cached_as_a_problem(tmp_path: Path) -> None:
    video = tmp_path / "clip.mp4"
    video.write_text(POINTER)
    scans = ScanCache(tmp_path / "scans")
    message = f"{video} is a Git LFS pointer, not the file itself; run `git lfs pull` in its folder"
    with pytest.raises(SourceError, match=re.escape(message)):
        scans.make_index(video)
    assert scans.problem(video) == message


def test_one_pointer_among_the_images_is_rejected(tmp_path: Path) -> None:
    folder = write_images(tmp_path / "clip", [f"{number:03d}.tif" for number in range(5)])
    (folder / "003.tif").write_text(POINTER)
    with pytest.raises(SourceError, match=r"003\.tif is a Git LFS pointer, not the file itself; run `git lfs pull`"):
        ScanCache(tmp_path / "scans").make_index(folder)


def test_weights_pointer_is_rejected(tmp_path: Path) -> None:
    (tmp_path / "net.pth").write_text(POINTER)
    with pytest.raises(WeightsError, match=r"net\.pth is a Git LFS pointer"):
        find_weights("net.pth", [tmp_path])


def test_any_other_pointer_is_rejected_by_its_reader(tmp_path: Path) -> None:
    (tmp_path / "poses.json").write_text(POINTER)
    with pytest.raises(SourceError, match=r"poses\.json is a Git LFS pointer"), reading(tmp_path / "poses.json", "x"):
        pass


@pytest.mark.parametrize("content", ["", "version 2\n", POINTER + "x" * 1024])
def test_other_files_are_left_to_their_readers(tmp_path: Path, content: str) -> None:
    (tmp_path / "file").write_text(content)
    reject_lfs_pointer(tmp_path / "file")
    reject_lfs_pointer(tmp_path / "missing")
    reject_lfs_pointer(tmp_path)
