"""Frame codecs: lossless storage changes no key or value, whereas JPEG frames are different frames."""

from pathlib import Path
from typing import Any

import pytest

from features.pipeline.planning.run_loader import open_run
from features.pipeline.state.plan import Plan
from features.store.artifact import Artifact
from tests.support.lab import Lab, computed, planned

pytestmark = pytest.mark.integration

FEATURES = {"flow": "dis", "boxes": "motion", "cubes": "lbrspr"}
KINDS = tuple(FEATURES)
VIDEOS = ["test/fußgänger", "test/läufer", "train/walk 0", "train/walk 1"]


def with_frames(frames: Any) -> dict[str, Any]:
    return {"features": {"frames": frames, **FEATURES}, "models": []}


def keys(lab: Lab, **changes: Any) -> dict[str, list[str]]:
    """Return the keys of all videos, by kind."""
    state = open_run(lab.config(**changes))
    return {kind: list(state.keys[kind]) for kind in KINDS}


def same_values(first: Artifact, second: Artifact) -> bool:
    return first.names == second.names and all(
        first.raw(name)[:].tobytes() == second.raw(name)[:].tobytes() for name in first.names
    )


def label(lab: Lab, video: str, labels: list[int]) -> None:
    path = (lab.videos / "labels" / video).with_suffix(".csv")
    path.parent.mkdir(parents=True, exist_ok=True)
    path.write_text("\n".join(map(str, labels)))


def evaluation(lab: Lab, plan: Plan) -> Artifact:
    """Open the only evaluation in the store."""
    (file,) = (lab.folder / "store" / "objects").glob("*/*.evaluation.*")
    return open_run(plan.config).store.open("evaluation", file.name.split(".")[0])


def test_lossless_frames_change_no_key(finished: Lab) -> None:
    assert keys(finished, **with_frames("lossless")) == keys(finished, **with_frames("native"))


def test_storing_lossless_frames_later_computes_only_the_frames(finished: Lab) -> None:
    assert set(planned(finished.plan(**with_frames("lossless")))) == {"frames", "evaluate"}


def test_features_of_stored_frames_equal_those_of_decoded_ones(finished: Lab) -> None:
    decoded = open_run(finished.config()).store
    elsewhere = {**with_frames("lossless"), "store": finished.folder / "other"}
    assert computed(finished.run(**elsewhere))["frames"] == VIDEOS
    stored = open_run(finished.config(**elsewhere)).store
    for kind, listed in keys(finished, **elsewhere).items():
        for key in listed:
            with decoded.open(kind, key) as first, stored.open(kind, key) as second:
                assert same_values(first, second), kind
                assert first.meta["digest"] == second.meta["digest"]


@pytest.mark.parametrize("quality", [{}, {"quality": 80}])
def test_jpeg_frames_change_all_keys(finished: Lab, quality: dict[str, int]) -> None:
    other = keys(finished, **with_frames({"codec": "jpeg", **quality}))
    native = keys(finished, **with_frames("native"))
    assert all(not set(other[kind]) & set(native[kind]) for kind in KINDS)


def test_features_of_jpeg_frames_depend_on_the_frames_job(lab: Lab) -> None:
    plan = lab.plan(**with_frames("jpeg"))
    assert planned(plan)["frames"] == 4
    assert all("frames" in plan.reads[kind] for kind in KINDS)


def test_a_run_over_jpeg_frames_reads_the_stored_frames(lab: Lab) -> None:
    plan = lab.run(**with_frames("jpeg"))
    assert computed(plan)["cubes"] == VIDEOS
    run = open_run(plan.config)
    with run.store.open("flow", run.keys["flow"][0]) as flow:
        assert set(flow.meta["inputs"]) == {"source", "frames"}
        assert flow.meta["inputs"]["frames"] == run.keys["frames"][0]


MODEL = {"name": "lbrspr", "mode": "test", "epochs": 1, "batch": 8}


@pytest.mark.parametrize(
    ("frames", "count", "models"),
    [({"every": 3}, 5, [MODEL]), ({"fps": 10}, 6, []), ({"fps": 10, "codec": "lossless", "max_side": 48}, 6, [])],
)
def test_sampling_policy_applies_from_frames_to_score_curves(
    lab: Lab, frames: dict[str, Any], count: int, models: list[dict[str, Any]]
) -> None:
    """The videos have 14 frames at 25 fps, and the labels cover all 14."""
    label(lab, "test/läufer", [0] * 6 + [1] * 8)
    plan = lab.run(features={"frames": frames, **FEATURES}, models=models)
    run = open_run(plan.config)
    row = [video.id for video in run.videos].index("test/läufer")
    with run.store.open("flow", run.keys["flow"][row]) as flow:
        assert flow["flow"].shape[0] == count - 1
    with run.store.open("boxes", run.keys["boxes"][row]) as boxes:
        assert boxes.table("boxes").frames == count
    with evaluation(lab, plan) as result:
        assert result["video_offsets"][:].tolist() == [0, count, 2 * count]
        assert result["curves"].shape[0] == 2 * count


@pytest.mark.parametrize(("frames", "kept"), [({"every": 3}, [0, 3, 6, 9, 12]), ({"fps": 10}, [0, 2, 5, 7, 10, 12])])
def test_labels_are_sampled_with_the_frames(lab: Lab, frames: dict[str, Any], kept: list[int]) -> None:
    labels = [0, 0, 0, 1, 1, 0, 0, 1, 1, 0, 1, 0, 1, 1]
    label(lab, "test/läufer", labels)
    with evaluation(lab, lab.run(features={"frames": frames, "boxes": "motion"}, models=[])) as result:
        offsets, sampled = result["video_offsets"][:], result["labels"][:]
    assert sampled[offsets[0] : offsets[1]].tolist() == [-1] * len(kept)
    assert sampled[offsets[1] : offsets[2]].tolist() == [labels[number] for number in kept]


def test_features_of_downscaled_frames_have_the_downscaled_size(lab: Lab) -> None:
    plan = lab.run(**with_frames({"max_side": 48}))
    run = open_run(plan.config)
    with run.store.open("flow", run.keys["flow"][0]) as flow:
        assert flow["flow"].shape == (13, 2, 36, 48)
    with run.store.open("boxes", run.keys["boxes"][0]) as boxes:
        assert boxes.table("boxes").values[:, 2].max() <= 48


def test_a_store_that_lost_a_lossless_frames_artifact_still_serves_the_features(finished: Lab) -> None:
    finished.run(**with_frames("lossless"))
    lost = next(Path(finished.folder / "store" / "objects").glob("*/*.frames.*"))
    lost.unlink()
    assert planned(finished.plan(**with_frames("lossless"))) == {"frames": 1}
