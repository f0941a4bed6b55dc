"""`features verify --recompute` recomputes a sample and reports the largest difference."""

import json
import math
from collections.abc import Callable

import numpy as np
import pytest
import yaml

from features.cli import main
from features.errors import NotStored
from features.pipeline.commands.recompute import RecomputeDifference, recompute
from features.pipeline.planning.run_loader import open_run
from features.pipeline.state.run import Run
from features.store.arrays.lazy import max_abs_difference
from features.store.arrays.specs import ArraySpec
from features.store.artifact import Artifact
from tests.support.lab import Lab

pytestmark = pytest.mark.integration

Array = np.ndarray


def row_of(run: Run, video: str) -> int:
    return [each.id for each in run.videos].index(video)


def overwrite_flow(lab: Lab, video: str, change: Callable[[Array], Array]) -> None:
    """Replace a video's flow with different values under the same key, as a buggy program would."""
    run = open_run(lab.config())
    row = row_of(run, video)
    key, recipe = run.keys["flow"][row], run.stages.feature("flow")
    with run.store.open("flow", key) as stored:
        values, spec = change(stored.raw("flow")[:]), spec_of(stored)
    path = run.store.find("flow", key)
    assert path is not None
    path.unlink()
    inputs = {"source": run.videos.digests[row]}
    with run.store.create("flow", key, recipe=recipe, inputs=inputs, names=[video]) as out:
        out.add(spec)
        out.append("flow", values)


def spec_of(flow: Artifact) -> ArraySpec:
    _, *shape = flow.raw("flow").shape
    return ArraySpec("flow", "int16", tuple(shape), 1, scale_factor=1 / 64, fill_value=-32768)


def differences(lab: Lab, kind: str = "flow") -> dict[str, float]:
    """Return the largest difference per video, over the whole store."""
    return {each.video: each.largest[kind] for each in recompute(lab.config(), 1.0) if each.kind == kind}


def test_on_one_machine_nothing_differs(finished: Lab) -> None:
    results = list(recompute(finished.config(), 1.0))
    assert {(each.kind, each.video) for each in results} == {
        (kind, video.id) for kind in ("flow", "boxes", "cubes") for video in open_run(finished.config()).videos
    }
    assert {value for each in results for value in each.largest.values()} == {0.0}


def test_recomputing_leaves_the_store_unchanged(finished: Lab) -> None:
    store = finished.folder / "store"
    before = {path: path.stat().st_mtime_ns for path in (store / "objects").rglob("*")}
    list(recompute(finished.config(), 0.5, seed=1))
    assert {path: path.stat().st_mtime_ns for path in (store / "objects").rglob("*")} == before


def test_fraction_sets_the_sample_size_with_a_minimum_of_one(finished: Lab) -> None:
    assert len(list(recompute(finished.config(), 0.25, seed=3))) == 3
    assert len(list(recompute(finished.config(), 0.001, seed=3))) == 1


def test_changed_values_are_detected_with_their_magnitude(finished: Lab) -> None:
    def wrong(flow: Array) -> Array:
        flow[5, 1, 30, 40] += 96  # 1.5 pixels, in one value
        return flow

    overwrite_flow(finished, "test/läufer", wrong)
    largest = differences(finished)
    assert largest.pop("test/läufer") == 1.5
    assert set(largest.values()) == {0.0}


@pytest.mark.parametrize(
    "change", [lambda flow: flow[:-1], lambda flow: np.where(flow == flow.max(), -32768, flow).astype(np.int16)]
)
def test_different_row_count_or_missing_values_give_an_infinite_difference(
    finished: Lab, change: Callable[[Array], Array]
) -> None:
    overwrite_flow(finished, "test/läufer", change)
    assert math.isinf(differences(finished)["test/läufer"])


def test_command_prints_kind_video_array_and_difference(finished: Lab, capsys: pytest.CaptureFixture[str]) -> None:
    values = finished.config().model_dump(mode="json", exclude_defaults=True)
    (finished.folder / "config.yaml").write_text(yaml.safe_dump(values, allow_unicode=True), encoding="utf-8")
    overwrite_flow(finished, "test/läufer", lambda flow: flow + np.int16(64))
    assert main(["verify", "--recompute", "100%", "--json"]) == 0
    results = [RecomputeDifference(**each) for each in json.loads(capsys.readouterr().out)]
    assert {each.video for each in results if each.largest.get("flow")} == {"test/läufer"}
    wrong = [(each.video, each.wrong) for each in results if each.wrong]
    assert wrong == [("test/läufer", ["flow_cubes"]), ("test/läufer", ["flow"])]  # new cubes come from the stored flow
    assert main(["verify", "--recompute", "100%"]) == 0
    lines = [line.split() for line in capsys.readouterr().out.splitlines()]
    assert ["flow", "test/läufer", "flow", "1"] in lines
    assert lines[0] == ["kind", "video", "array", "largest", "difference"]
    assert " ".join(lines[-1]) == "wrong: flow of test/läufer differs by more than devices do, in flow"


def test_only_the_named_artifact_is_recomputed(finished: Lab, capsys: pytest.CaptureFixture[str]) -> None:
    values = finished.config().model_dump(mode="json", exclude_defaults=True)
    (finished.folder / "config.yaml").write_text(yaml.safe_dump(values, allow_unicode=True), encoding="utf-8")
    assert main(["verify", "videos/test/läufer/flow", "--recompute", "100%", "--json"]) == 0
    assert [(each["kind"], each["video"]) for each in json.loads(capsys.readouterr().out)] == [("flow", "test/läufer")]


def test_nothing_to_compare_is_an_error(lab: Lab) -> None:
    with pytest.raises(NotStored, match="nothing to recompute; run the pipeline"):
        list(recompute(lab.config(), 1.0))


def test_artifact_does_not_differ_from_itself(finished: Lab) -> None:
    run = open_run(finished.config())
    with run.store.open("cubes", run.keys["cubes"][0]) as cubes:
        assert {max_abs_difference(cubes[name], cubes[name]) for name in cubes.names} == {0.0}


def test_other_shapes_give_valid_json_in_the_store_of_the_variable(finished: Lab, capsys, monkeypatch) -> None:
    values = finished.config(store="unused").model_dump(mode="json", exclude_defaults=True)
    (finished.folder / "config.yaml").write_text(yaml.safe_dump(values, allow_unicode=True), encoding="utf-8")
    monkeypatch.setenv("FEATURES_STORE", "store")
    overwrite_flow(finished, "test/läufer", lambda flow: flow[:-1])
    assert main(["verify", "videos/test/läufer/flow", "--recompute", "100%", "--json"]) == 0
    (result,) = json.loads(capsys.readouterr().out, parse_constant=pytest.fail)
    assert result["largest"]["flow"] == math.inf
