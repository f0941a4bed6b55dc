"""One precomputed box file per split, with an entry per frame: discovery, frame offsets and keys."""

import re
from collections.abc import Mapping, Sequence
from pathlib import Path

import pytest

from features.datasets.base import Split, Video
from features.datasets.precomputed.boxes import files_by_split, input_digests, require_frame_offsets, with_frame_offsets
from features.datasets.precomputed.matching import attach_precomputed
from features.errors import ConfigError, DatasetError, SourceError
from features.pipeline.state.dataset.sources import NO_FILE_DIGEST, lookup_videos
from features.video.index import VideoIndex
from features.video.scan import ScanCache
from features.video.source import source_digest
from tests.datasets.formats.box_files import frame_boxes, save_boxes


def boxes_file(path: Path, frames: int = 3) -> Path:
    return save_boxes(path, [frame_boxes(1)] * frames)


@pytest.mark.parametrize(
    ("name", "splits"),
    [
        ("bboxes_train_obj_det_with_motion.npy", {"train"}),
        ("bboxes_test_obj_det_with_motion.npy", {"test"}),
        ("UCSDped2_test_bboxes.npy", {"test"}),
        ("UCSDped2_merge_bboxes.npy", {"train", "test"}),
        ("ped2_bboxes_train.npy", {"train"}),
        ("contest_bboxes.npy", {"train", "test"}),
        ("my.npy", {"train", "test"}),
    ],
)
def test_file_name_determines_splits(name: str, splits: set[Split], tmp_path: Path) -> None:
    path = boxes_file(tmp_path / name)
    assert files_by_split(path) == dict.fromkeys(splits, path)


def test_folder_may_hold_one_file_per_split_and_other_files(tmp_path: Path) -> None:
    train, test = (boxes_file(tmp_path / f"ped2_bboxes_{split}.npy") for split in ("train", "test"))
    for other in (
        "ped2_bboxes_test_classes.npy",
        "ped2_bboxes_test.txt",
        "._ped2_bboxes_test.npy",
        "scores_test.npy",
        "deeper/bboxes_test.npy",
    ):
        boxes_file(tmp_path / other)
    listed = [Video("test/1", Path("/1"), "test"), Video("train/1", Path("/2"), "train")]
    assert [video.files for video in attach_precomputed(listed, {"boxes": tmp_path})] == [
        {"boxes": test},
        {"boxes": train},
    ]


def test_two_files_for_one_split_are_rejected(tmp_path: Path) -> None:
    for name in ("UCSDped2_merge_bboxes.npy", "UCSDped2_test_bboxes.npy"):
        boxes_file(tmp_path / name)
    with pytest.raises(ConfigError, match=r"boxes of test videos may be .*merge_bboxes\.npy or .*test_bboxes\.npy in"):
        files_by_split(tmp_path)


def test_missing_or_invalid_file_is_rejected_early(tmp_path: Path) -> None:
    with pytest.raises(ConfigError, match="nowhere, the file or folder of boxes, does not exist"):
        files_by_split(tmp_path / "nowhere")
    with pytest.raises(ConfigError, match="has no boxes; give a file, or a folder with files such as bboxes_test"):
        files_by_split(tmp_path)
    (tmp_path / "bboxes_test.npy").write_bytes(b"PK")
    with pytest.raises(SourceError, match=r"bboxes_test\.npy is not a valid npy file"):
        files_by_split(tmp_path)


class Scanned:
    """Already indexed videos of given lengths that share one box file."""

    def __init__(self, folder: Path, lengths: Mapping[str, int], entries: int) -> None:
        self.scans = ScanCache(folder / "scans")
        self.file = boxes_file(folder / "bboxes.npy", entries)
        self.scans.make_digest(self.file)
        self.videos = [self.video(folder / f"{name}.mp4", name, frames) for name, frames in lengths.items()]

    def video(self, path: Path, name: str, frames: int) -> Video:
        path.write_bytes(f"{name} {frames}".encode())
        if frames:
            times = tuple(number / 25 for number in range(frames))
            self.scans.add(path, VideoIndex(source_digest(path), "pyav", frames, 48, 64, 0, times, (0,)))
        return Video(name, path, "test" if name.startswith("t") else "train", {"boxes": self.file})

    def placed(self) -> Sequence[Video]:
        return with_frame_offsets(self.videos, lookup_videos(self.scans, self.videos, []).frames.tolist())

    def before(self) -> dict[str, int | None]:
        return {video.id: video.before.get("boxes") for video in self.placed()}

    def digests(self) -> dict[str, str]:
        videos = self.placed()
        digests = input_digests(videos, lookup_videos(self.scans, videos, ["boxes"]).files)["boxes"]
        return dict(zip([video.id for video in videos], digests, strict=True))


def test_videos_are_ordered_lexically_training_first(tmp_path: Path) -> None:
    scanned = Scanned(tmp_path, {"t2": 5, "t10": 7, "a": 3}, 15)
    assert scanned.before() == {"a": 0, "t10": 3, "t2": 10}


def test_frame_offset_is_part_of_the_key(tmp_path: Path) -> None:
    first = Scanned(tmp_path, {"a": 3, "bb": 5, "ccc": 4}, 12).digests()
    other = Scanned(tmp_path, {"a": 5, "bb": 3, "ccc": 4}, 12).digests()
    assert len({*first.values()}) == 3
    assert {name for name in first if first[name] == other[name]} == {"a", "ccc"}


def test_changed_file_changes_the_key(tmp_path: Path) -> None:
    scanned = Scanned(tmp_path, {"a": 1, "bb": 1}, 2)
    before = scanned.digests()
    save_boxes(scanned.file, [frame_boxes(1), frame_boxes(2)])
    assert set(scanned.digests().values()) == {""}
    scanned.scans.make_digest(scanned.file)
    assert not {*before.values()} & {*scanned.digests().values()}


def test_unknown_video_length_leaves_all_offsets_unknown(tmp_path: Path) -> None:
    scanned = Scanned(tmp_path, {"a": 3, "bb": 0}, 12)
    assert scanned.before() == {"a": None, "bb": None}
    assert set(scanned.digests().values()) == {""}
    with pytest.raises(DatasetError, match=r"cannot be split without the length of bb: it has no pictures"):
        require_frame_offsets(scanned.videos, [3, 0], ["", "it has no pictures"])


def test_frame_total_mismatch_names_both_counts(tmp_path: Path) -> None:
    scanned = Scanned(tmp_path, {"a": 3, "t1": 5, "t2": 5}, 12)
    message = (
        f"config key 'published': {scanned.file} has entries for 12 frames, but the 1 train and 2 test "
        f"videos have 13; it was"
    )
    with pytest.raises(ConfigError, match=re.escape(message)):
        scanned.before()


def test_videos_without_a_box_file_are_unchanged(tmp_path: Path) -> None:
    listed = [Video("a", tmp_path / "a.mp4", "test", {"poses": tmp_path / "a.json"})]
    assert with_frame_offsets(listed, [0]) is listed
    assert input_digests(listed, {"boxes": [NO_FILE_DIGEST], "poses": ["1"]}) == {
        "boxes": [NO_FILE_DIGEST],
        "poses": ["1"],
    }
