"""The example `examples/top_k`: a grid on validation videos, curves in the report, and resuming after a kill."""

import subprocess
import sys
from pathlib import Path

import psutil
import pytest

import features
from features.config.resolve import resolve
from features.config.schema import load_config
from features.pipeline.commands import launcher
from tests.slurm.cluster import wait_for
from tests.support import top_k
from tests.support.in_process import in_this_process


@pytest.fixture(autouse=True)
def folder(tmp_path, monkeypatch):
    monkeypatch.chdir(tmp_path)
    monkeypatch.delenv("FEATURES_PLAN", raising=False)


def test_config_resolves():
    stages = resolve(load_config(top_k.EXAMPLE / "shanghaitech.yaml"), "shanghaitech-weak")
    assert len(stages.models) == 4 and {stage.recipe.taught for stage in stages.models} == {"videos"}


@pytest.mark.integration
def test_grid_on_validation_videos(tmp_path, monkeypatch):
    monkeypatch.setattr(launcher, "run_workflow", in_this_process)
    top_k.write_project(tmp_path, "validation", epochs=15, grid={"learning_rate": [1e-6, 1e-2]})
    result, store = features.run("config.yaml", cores=1), features.open("store")
    assert result.failed == {} and {video.id[:4] for video in store.inputs("videos", "test")} == {"val/"}
    rows = {row["options"]["learning_rate"]: row for row in result.rows if row["role"] == "model"}
    assert rows[1e-2]["video_level_auc"] == 1
    models = {rate: store.read_named(f"videos/{row['model']}", "model") for rate, row in rows.items()}
    last = {rate: model.meta["statistics"]["history"][-1] for rate, model in models.items()}
    assert last[1e-2]["epoch"] == 15 and last[1e-2]["loss"] < 0.1 < 0.5 < last[1e-6]["loss"]
    section = result.report.read_text(encoding="utf-8").partition('id="training"')[2].partition("</section>")[0]
    assert section.count('class="chart"') == 1 and all(f">{entry['loss']:.4g}<" in section for entry in last.values())


@pytest.mark.slow
@pytest.mark.integration
def test_killed_training_resumes_with_the_same_result():
    whole, killed = Path("whole"), Path("killed")
    command = [Path(sys.executable).with_name("features"), "run", "--cores", "1"]
    for each in (whole, killed):
        top_k.write_project(each, epochs=top_k.LONG)
    with subprocess.Popen(command, cwd=killed) as process:
        wait_for(lambda: top_k.logged_epoch(killed) > top_k.LONG // 5, 300)
        for member in [parent := psutil.Process(process.pid), *parent.children(recursive=True)]:
            member.kill()
    for each in (whole, killed):
        subprocess.run(command, cwd=each, check=True)
    assert top_k.LONG // 5 <= top_k.resumed_after(killed) < top_k.LONG
    assert top_k.outcome(killed) == top_k.outcome(whole)
