"""PoseLift (Rashvand et al., 2025): poses of shoppers and shoplifters, from six cameras in one store."""

from collections.abc import Mapping, Sequence
from pathlib import Path

from features.datasets.annotations.labels import MaskFile
from features.datasets.base import OfficialCounts, Split
from features.datasets.benchmarks.base_pose import TRACKED_PERSON_SUFFIX, PoseClip, PoseDataset, join_clips
from features.datasets.benchmarks.shanghaitech import camera_of
from features.datasets.discovery.videos import find_clip_files
from features.datasets.sources import DataSource

_BASES = (".", "PoseLift", "data/PoseLift", "Json_files/data/PoseLift", "PoseLift/Json_files/data/PoseLift")
_CLIP_NAME = r"\d\d_\d+"  # not always padded: 01_097, but 02_92
_ID_PREFIXES: Mapping[Split, str] = {"train": "training", "test": "testing"}


class PoseLift(PoseDataset):
    """PoseLift's JSON files, which have STG-NF's layout. IDs: `training/01_097`, `testing/01_0222`.

    `root` is the folder with `pose` and `gt`, or the release's top folder. No frames are published.
    """

    name = "poselift"
    title = "PoseLift"
    expected = f"its JSON files, as pose/test/01_0222{TRACKED_PERSON_SUFFIX} with gt/test_frame_mask/01_0222.npy,"
    _label_layout = "gt/test_frame_mask/CLIP.npy"
    # Counted in the files. The README of TeCSAR-UNCC/PoseLift @004a4e4 gives the size and the rate.
    published = (OfficialCounts(104, 47, frames=4846, abnormal=1534),)
    size, fps = (1080, 1920), 15.0

    def data_sources(self) -> Sequence[DataSource]:
        """Return the authors' repository."""
        url, note = "https://github.com/TeCSAR-UNCC/PoseLift", "follow the link in its README; the pickles are not read"
        return [DataSource("Json_files/", url, ("poses", "labels"), terms="for research", note=note)]

    def find(self, root: Path) -> Mapping[str, PoseClip]:
        """Find the clips in the first base folder that has any."""
        for base in (root / inside for inside in _BASES):
            poses = {
                split: find_clip_files([base / "pose" / split], _CLIP_NAME, TRACKED_PERSON_SUFFIX)
                for split in _ID_PREFIXES
            }
            if any(poses.values()):
                masks = find_clip_files([base / "gt" / "test_frame_mask"], _CLIP_NAME, ".npy")
                labels = {name: MaskFile(path) for name, path in masks.items()}
                return join_clips(_ID_PREFIXES, {"train": {}, "test": {}}, poses, labels)
        return {}

    def camera(self, video_id: str) -> str:
        """Return the first number in a clip's name."""
        return camera_of(video_id)
