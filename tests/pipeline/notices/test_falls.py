"""`config/falls.yaml`: weak boxes keep a fallen person tracked, and the others count as nobody."""

import re
import shutil
from pathlib import Path

import numpy as np
import pytest

import features
from features.config.resolve import resolve
from features.config.schema import read_config, read_config_keys
from features.extract.poses.table import read_people
from features.extract.pretrained.weights import allow_missing_weights
from features.installation import find_config_file
from features.pipeline.notices.unscored import DETECTED, measure_coverage
from features.pipeline.notices.unscored_advice import BOX, describe_remedy
from features.pipeline.planning.inspection import inspect_run
from features.pipeline.steps.reporting.caveats import _count_untracked
from tests.support.lab import Lab


@pytest.mark.parametrize(
    ("config", "changes", "model", "advised"),
    [
        ("chain-small", {}, "stgnf", True),
        ("chain-small", {}, "lbrspr", False),
        ("falls", {}, "stgnf", False),
        ("falls", {"poses": "rtmpose"}, "stgnf", True),
        ("falls", {"boxes": "yolo-nano"}, "stgnf", True),
    ],
)
def test_it_is_advised_first_unless_the_run_has_its_thresholds(config, changes, model, advised):
    keys = read_config_keys(find_config_file(config))
    with allow_missing_weights():
        stages = resolve(read_config({**keys, "features": keys["features"] | changes}), "folder")
    advice = describe_remedy(stages, stages.model(model), "poses" if model == "stgnf" else "cubes", BOX)
    assert re.findall("falls|larger detector", advice) == ["falls"] * advised + ["larger detector"]
    assert "--config-file" not in advice  # which Snakemake rejects


@pytest.mark.slow
@pytest.mark.shared
@pytest.mark.integration
def test_a_fallen_person_is_tracked_and_unused_weak_poses_raise_no_warning(shared, tmp_path, monkeypatch):
    monkeypatch.chdir(tmp_path)
    Path("videos/test").mkdir(parents=True)
    shutil.copyfile(shared / "data/events/videos/gmdcsa_s3_fall20.mp4", "videos/test/fall.mp4")
    lab, keys = Lab(tmp_path), read_config_keys(find_config_file("falls"))
    del keys["features"]["poses"]["preset"]
    keys["features"]["poses"] |= {"backend": "onnx", "weights": "ultralight_simplepose_256x192.onnx"}
    keys["models"] = [{"name": "stgnf", "weights": "stgnf/ShanghaiTech_85_9.tar"}]
    run = inspect_run(lab.run(**keys, weights=shared / "weights").config)
    people = read_people(*(features.open("store").read("videos", "test/fall", kind) for kind in ("poses", "tracks")))
    tracked, weak = people.ids >= 0, people.boxes[:, 4] < 0.25
    assert len(np.unique(people.frames[tracked])) > 0.9 * people.frames.max() and (tracked & weak).any()
    assert (~tracked).mean() > 0.2  # enough for a warning, if they all counted
    lost, counted = (~tracked & ~weak).sum(), (tracked | ~weak).sum()
    assert _count_untracked(run, "tracks", [0]) == (lost, counted)
    assert measure_coverage(run)[0].losses[DETECTED].total == counted
    assert f"{lost} of {counted} poses without a track" in Path("work/report.html").read_text()
    assert not re.search("had no track|Poses without a track", Path("work/summary.txt").read_text())
