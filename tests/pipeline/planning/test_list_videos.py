"""A dataset's videos must provide what the config requires before anything is planned."""

from collections.abc import Sequence
from pathlib import Path
from typing import Any

import numpy as np
import pytest

from features.config.resolve import resolve
from features.config.schema import read_config
from features.datasets.base import Dataset, Recording, Video
from features.errors import ConfigError
from features.pipeline.planning.run_loader import list_videos, open_dataset

RECORDED = Recording(frames=40, height=480, width=856, fps=24.0)


class Skeletons(Dataset):
    name = "skeletons"

    def videos(self) -> Sequence[Video]:
        return [Video(f"test/{n}", Path(f"/{n}.json"), "test", {"poses": Path(f"/{n}.json")}, RECORDED) for n in "12"]

    def labels(self, video_id: str) -> np.ndarray | None:
        return None


def listed(features: dict[str, Any], **more: Any) -> list[Video]:
    config = read_config({"features": features, **more})
    return list_videos(config, Skeletons(None, Path("work")), resolve(config, "skeletons"))


def test_role_that_no_feature_reads_is_rejected() -> None:
    with pytest.raises(ConfigError, match=r"no configured feature reads 'pose' \(did you mean 'poses'"):
        listed({"poses": "import"}, published={"pose": "/poses"})


@pytest.mark.parametrize(
    ("features", "kind"),
    [({"flow": "dis"}, "flow"), ({"boxes": "motion"}, "boxes"), ({"poses": "import", "tracks": "botsort"}, "tracks")],
)
def test_frame_features_are_rejected_for_a_pose_only_dataset(features: dict[str, Any], kind: str) -> None:
    with pytest.raises(ConfigError, match=f"{kind!r} needs frames, but skeletons has only precomputed features"):
        listed(features)


@pytest.mark.parametrize("tracks", ["import", "bytetrack", {"backend": "botsort", "camera": "still"}])
def test_pose_features_are_accepted_for_a_pose_only_dataset(tracks: Any) -> None:
    assert len(listed({"poses": "import", "tracks": tracks})) == 2


def test_unused_files_are_dropped() -> None:
    assert all(not video.files for video in listed({}))


@pytest.mark.parametrize("model", ["arnet", "rtfm", "lad"])
def test_supervised_model_needs_abnormal_training_videos(model: str, tmp_path: Path) -> None:
    def plan(dataset: Any) -> list[Video]:
        clips = {"clips": {"preset": "rtfm", "weights": "random"}}
        config = read_config({"dataset": dataset, "work": tmp_path, "features": clips, "models": model})
        return list_videos(config, open_dataset(config), resolve(config, "plaza"))

    with pytest.raises(ConfigError, match=f"model {model!r} needs abnormal training videos, but there are none"):
        plan("plaza")
    assert plan({"name": "plaza", "abnormal": 1})
