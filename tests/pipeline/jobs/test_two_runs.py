"""Concurrent runs on one store, and a killed job: no artifact is corrupted and no work is duplicated."""

import json
import multiprocessing
import os
import subprocess
import sys
import time
from collections import Counter
from contextlib import ExitStack, suppress
from pathlib import Path

import pytest

from features.pipeline.planning.run_loader import open_run
from features.pipeline.steps.extraction.video import Extraction
from features.store.inspection.verify import verify_artifact
from tests.support.lab import Lab, computed, do, planned, write_video

pytestmark = pytest.mark.integration

# Runs all jobs in its own work folder. It waits for a file to appear, so that two runs start together.
RUN = """
import json, sys, time
from pathlib import Path
from tests.support.lab import Lab, computed
folder, work = Path(sys.argv[1]), Path(sys.argv[2])
print("ready", flush=True)
while not (folder / "go").exists():
    time.sleep(0.001)
lab = Lab(folder)
plan = lab.run(work=work)
print(json.dumps(computed(plan)))
"""
FEATURES = {"flow": "dis", "boxes": "motion"}


def objects(lab: Lab) -> list[Path]:
    """Return the committed artifacts."""
    paths = (lab.folder / "store" / "objects").glob("*/*")
    return sorted(path for path in paths if not path.name.startswith("."))


def kind_of(path: Path) -> str:
    return path.name.split(".")[1]


def assert_intact(lab: Lab) -> None:
    assert [finding for path in objects(lab) for finding in verify_artifact(path)] == []


def start_run(lab: Lab, project: Path, work: str) -> subprocess.Popen[str]:
    command = [sys.executable, "-c", RUN, str(lab.folder), str(lab.folder / work)]
    environment = {**os.environ, "PYTHONPATH": str(project)}
    run = subprocess.Popen(command, cwd=lab.folder, env=environment, stdout=subprocess.PIPE, text=True)
    assert run.stdout is not None and run.stdout.readline() == "ready\n"
    return run


@pytest.mark.slow
def test_two_runs_of_one_config_on_one_store_share_the_work(lab: Lab, project: Path) -> None:
    runs = [start_run(lab, project, work) for work in ("work one", "work two")]
    (lab.folder / "go").touch()
    outputs = [run.communicate(timeout=300)[0] for run in runs]
    assert [run.returncode for run in runs] == [0, 0]
    both = [json.loads(output.splitlines()[-1]) for output in outputs]
    for rule in ("flow", "boxes", "cubes", "train", "score", "evaluate"):
        times = Counter(name for by_rule in both for name in by_rule.get(rule, []))
        assert times, f"{rule}: nobody computed it"
        assert set(times.values()) == {1}, f"{rule}: computed twice: {times}"
    assert_intact(lab)
    assert len(objects(lab)) == 3 * 4 + 3
    assert all((lab.folder / work / "report.html").exists() for work in ("work one", "work two"))
    assert planned(lab.plan(work=lab.folder / "work three")) == {}


def flow_of(lab: Lab) -> None:
    """Run the single flow batch as its job would."""
    plan = lab.plan(features=FEATURES, models=[], batch=10)
    for rule in ("survey", "flow"):
        do(plan, rule, plan.batches[rule][0].id)


def test_batch_killed_mid_video_loses_only_that_video(lab: Lab) -> None:
    write_video(lab.videos / "train" / "walk 1.mp4", frames=250, seed=1)
    indexed = lab.run(features={}, models=[])
    assert len(computed(indexed)["index"]) == 4
    batch = multiprocessing.get_context("spawn").Process(target=flow_of, args=(lab,))
    batch.start()
    while not ("flow" in map(kind_of, objects(lab)) and is_writing(lab)):
        assert batch.is_alive(), "the second video was not begun"
        time.sleep(0.005)
    batch.kill()
    batch.join()
    assert [kind_of(path) for path in objects(lab)].count("flow") == 1
    assert_intact(lab)
    again = computed(lab.run(features=FEATURES, models=[]))
    assert again["flow"] == ["test/fußgänger", "test/läufer", "train/walk 1"]
    assert_intact(lab)
    assert planned(lab.plan(features=FEATURES, models=[])) == {}


def is_writing(lab: Lab) -> bool:
    """Return whether an uncommitted artifact has some chunks written."""
    for path in (lab.folder / "store" / "objects").glob("*/.*.tmp"):
        with suppress(FileNotFoundError):  # just committed
            if path.stat().st_size > 50_000:
                return True
    return False


@pytest.mark.parametrize("outcome", ["made", "failed"])
def test_video_leased_by_another_job_is_awaited(lab: Lab, monkeypatch: pytest.MonkeyPatch, outcome: str) -> None:
    """Another job holds the lease on one video's flow, and commits it or fails while this job waits."""
    lab.run(features={}, models=[])
    run = open_run(lab.config(features=FEATURES, models=[]))
    row = [video.id for video in run.videos].index("train/walk 0")
    video, key = run.videos[row], run.keys["flow"][row]
    plan = lab.plan(features=FEATURES, models=[], batch=10)
    other = ExitStack()

    def other_ends(seconds: float) -> None:
        if outcome == "failed":
            run.store.fail("flow", key, "the GPU fell over", name=video.id)
        else:
            work = Extraction(run.config, run.stages, "flow", threads=1)
            work.write(video, work.scans.index(video.path), run.store, lambda done: None)
        other.close()

    monkeypatch.setattr("features.pipeline.jobs.artifact_wait.sleep", other_ends)
    with other:
        assert other.enter_context(run.store.lease("flow", key))
        do(plan, "survey", plan.batches["survey"][0].id)
        receipt = do(plan, "flow", plan.batches["flow"][0].id)
    assert sorted(receipt.computed) == ["test/fußgänger", "test/läufer", "train/walk 1"]
    assert receipt.reused == (["train/walk 0"] if outcome == "made" else [])
    assert receipt.failed == ({} if outcome == "made" else {"train/walk 0": "the GPU fell over"})
