"""A video's identity: its frames or precomputed data, and its sidecar files."""

from pathlib import Path

import pytest

from features.datasets.base import Recording, Video
from features.pipeline.state.dataset.sources import (
    NO_FILE_DIGEST,
    cached_index,
    file_digests,
    index_video,
    keep_roles,
    lookup_videos,
)
from features.video.scan import ScanCache

RECORDED = Recording(frames=40, height=480, width=856, fps=24.0)


@pytest.fixture
def scans(tmp_path: Path) -> ScanCache:
    return ScanCache(tmp_path / "sources")


def poses_file(tmp_path: Path, name: str = "01_0014.json", text: str = "{}") -> Path:
    path = tmp_path / name
    path.write_text(text)
    return path


def test_a_recording_is_indexed_without_decoding(tmp_path: Path, scans: ScanCache) -> None:
    video = Video("test/01_0014", poses_file(tmp_path), "test", recording=RECORDED)
    assert cached_index(scans, video) is None
    index = index_video(scans, video)
    assert index == cached_index(scans, video)
    assert (index.reader, index.frames, index.height, index.width) == ("none", 40, 480, 856)
    assert index.fps == pytest.approx(24)


def test_recording_of_a_different_length_is_a_different_source(tmp_path: Path, scans: ScanCache) -> None:
    path = poses_file(tmp_path)
    longer = Recording(frames=41, height=480, width=856, fps=24.0)
    digests = {index_video(scans, Video("a", path, "test", recording=each)).digest for each in (RECORDED, longer)}
    assert len(digests) == 2


def test_changed_file_invalidates_a_recordings_index(tmp_path: Path, scans: ScanCache) -> None:
    path = poses_file(tmp_path)
    video = Video("a", path, "test", recording=RECORDED)
    index_video(scans, video)
    poses_file(tmp_path, text="other")
    assert cached_index(scans, video) is None


def test_digest_of_a_non_image_folder_covers_all_its_files(tmp_path: Path, scans: ScanCache) -> None:
    folder = tmp_path / "0014"
    folder.mkdir()
    for person in ("0001.csv", "0002.csv"):
        (folder / person).write_text(person)
    before = scans.make_digest(folder)
    assert scans.digest(folder) == before
    (folder / "0002.csv").write_text("longer than before")
    assert scans.digest(folder) == ""
    assert scans.make_digest(folder) != before


def test_many_videos_are_looked_up_with_their_files(tmp_path: Path, scans: ScanCache) -> None:
    poses = poses_file(tmp_path)
    with_file = Video("a", tmp_path / "a.mp4", "test", files={"poses": poses})
    without = Video("b", tmp_path / "b.mp4", "test")
    assert lookup_videos(scans, [with_file, without], ["poses"]).files == {"poses": ["", NO_FILE_DIGEST]}
    digest = scans.make_digest(poses)
    assert lookup_videos(scans, [with_file, without], ["poses"]).files == {"poses": [digest, NO_FILE_DIGEST]}
    assert file_digests(scans, with_file, ["poses"]) == {"poses": digest}
    assert file_digests(scans, without, ["poses"]) == {"poses": NO_FILE_DIGEST}


def test_duplicate_video_with_different_files_is_rejected(tmp_path: Path, scans: ScanCache) -> None:
    one, other = (poses_file(tmp_path, f"{name}.json", text=name) for name in "ab")
    paths = [poses_file(tmp_path, f"{name}.mp4", text="same") for name in "cd"]
    for path in (one, other, *paths):
        scans.make_digest(path)
    videos = [
        Video(path.stem, path, "test", files={"poses": poses}) for path, poses in zip(paths, (one, other), strict=True)
    ]
    first, second = lookup_videos(scans, videos, ["poses"]).problems
    assert first == ""
    assert second == "d has the same content as c but different precomputed poses; keep one of the two videos"
    assert lookup_videos(scans, videos, []).problems == ["", ""]


def test_unused_files_are_dropped(tmp_path: Path) -> None:
    video = Video("a", tmp_path / "a.mp4", "test", files={"poses": tmp_path / "a.json", "masks": tmp_path / "masks"})
    assert [dict(each.files) for each in keep_roles([video], ["poses"])] == [{"poses": tmp_path / "a.json"}]
