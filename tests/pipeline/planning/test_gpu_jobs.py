"""The jobs of a feature on a GPU are worth their start-up, feed the GPU, and wait only for their own videos."""

import json
import math

import numpy as np
import pytest
import yaml
from hypothesis import given, settings
from hypothesis import strategies as st

from features.cli import main
from features.cluster.resources import Resources
from features.errors import Transient
from features.pipeline.estimates.forecast import Forecast
from features.pipeline.planning import planner
from features.pipeline.planning.gpu_batches import split_for_gpus
from features.pipeline.planning.job_dependencies import Dependencies
from features.pipeline.state.receipts import failed_videos
from features.pipeline.state.training.model_data import ModelData
from features.pipeline.steps.extraction.video import Extraction
from tests.support.lab import computed, do_all, lab  # noqa: F401
from tests.support.large_dataset import TEST_VIDEOS, TRAIN_VIDEOS, large_chain

ON_GPU = ("flow", "boxes", "poses", "clips")
HOSTS = {
    "two GPUs": Resources("cuda", cores=32, feeding=16, gpus=2, groups=32),
    "eight GPUs": Resources("cuda", cores=64, feeding=8, gpus=8, groups=64),
    "cluster": Resources("cuda", cores=8, feeding=4, gpus=4, most=8, overhead=800),
    "short limit": Resources("cuda", cores=8, feeding=4, gpus=4, minutes=60, overhead=800),
}


@pytest.fixture(scope="module")
def chain(tmp_path_factory):
    return large_chain(tmp_path_factory.mktemp("chain"))


@pytest.mark.integration
@pytest.mark.parametrize("host", HOSTS)
def test_shanghaitech_is_planned_as_jobs_that_are_worth_starting(chain, host):
    granted = HOSTS[host]
    draft = planner.draft_plan(chain, granted.groups, resources=lambda rule: granted)
    plan, rows = draft.plan, {job: set(members.tolist()) for job, members in draft.members.items()}
    for name in ON_GPU:
        batches = plan.batches[name]
        assert len(batches) >= min(granted.gpus, sum(batch.seconds for batch in batches) // 60)
        assert all(50 <= batch.seconds <= granted.minutes * 60 / 30 for batch in batches)
        assert all(batch.videos >= granted.cores_to_feed(plan.gpus[name]) for batch in batches) or host == "short limit"
    dependencies = Dependencies(plan)
    for name in plan.stages.features:
        listed = [row for batch in plan.batches[name] for row in sorted(rows[name, batch.id])]
        assert listed == list(range(TRAIN_VIDEOS + TEST_VIDEOS))
        for batch in plan.batches[name] if plan.reads[name] else ():
            inputs = [job for job in rows if job[0] in plan.reads[name] and rows[job] & rows[name, batch.id]]
            assert sorted(dependencies.of(name, batch)) == sorted(inputs)
    for batch in plan.batches["train"]:
        stage = plan.stages.model(batch.name)
        read = {
            job
            for job in rows
            if job[0] in stage.reads.values() and rows[job] & {*ModelData(draft.run, stage).training_rows}
        }
        assert read and read <= set(dependencies.of("train", batch))


@pytest.mark.integration
def test_the_plan_counts_jobs(chain, tmp_path, capsys, monkeypatch):
    monkeypatch.setattr("features.cli.plan.usable_cores", lambda: 8)
    (tmp_path / "c.yaml").write_text(yaml.safe_dump(chain.model_dump(mode="json", exclude_defaults=True)))
    assert main(["plan", "--config-file", str(tmp_path / "c.yaml"), "--json"]) == 0
    rows, batches = json.loads(capsys.readouterr().out)["features"], planner.draft_plan(chain, 8).plan.batches
    assert {row["feature"]: row["jobs"] for row in rows} == {
        row["feature"]: len(batches[row["feature"]]) for row in rows
    }
    assert all(5 * row["jobs"] <= row["seconds"] / 10 for row in rows if row["feature"] in ON_GPU)


@settings(max_examples=100)
@given(
    seconds=st.lists(st.sampled_from([0.0, 0.5, 7.0, 40.0, 300.0, 5000.0]), min_size=1, max_size=60).map(np.array),
    jobs=st.integers(0, 40),
    gpus=st.integers(1, 8),
    feeding=st.integers(1, 16),
    longest=st.sampled_from([200, 1200, math.inf]),
)
def test_any_videos_are_split_within_the_limits(seconds, jobs, gpus, feeding, longest):
    batches = split_for_gpus(np.arange(len(seconds)), seconds, jobs, gpus, feeding, longest)
    assert np.concatenate(batches).tolist() == list(range(len(seconds))) and all(map(len, batches))
    assert all(len(rows) == 1 or seconds[rows].sum() <= longest for rows in batches)
    if longest == math.inf and len(batches) > 1:
        assert all(seconds[rows].sum() >= 50 and len(rows) >= min(feeding, len(seconds) // gpus) for rows in batches)


@pytest.mark.integration
def test_a_failure_reaches_batches_that_are_cut_elsewhere(lab, monkeypatch):  # noqa: F811
    """Flow is planned as one GPU job, and each video's cubes as a job that must learn of its flow's failure."""
    monkeypatch.setattr(Forecast, "on_gpu", lambda self, name: name == "flow")
    write = Extraction.write

    def fail_once(self, video, *rest):
        if self.recipe.kind == "flow" and video.id == "train/walk 1":
            raise Transient("the disk was away")
        return write(self, video, *rest)

    monkeypatch.setattr(Extraction, "write", fail_once)
    plan = planner.make_plan(lab.config(models=[]), cores=4)
    assert [len(plan.batches[name]) for name in ("flow", "cubes")] == [1, 4]
    do_all(plan)
    assert len(computed(plan)["cubes"]) == 3
    assert list(failed_videos(plan.folder)) == ["train/walk 1"]


@pytest.mark.integration
@pytest.mark.parametrize("gpus", [1, 4])
def test_the_gpus_share_a_long_video(lab, monkeypatch, gpus):  # noqa: F811
    monkeypatch.setattr(Forecast, "on_gpu", lambda self, name: True)
    monkeypatch.setattr(Forecast, "frames", lambda self, rule: np.array([50_000, 14, 14, 14]))
    monkeypatch.setattr(Forecast, "seconds", lambda self, rule: np.array([1000.0, 0, 0, 0]))
    granted = Resources("cuda", cores=8, feeding=2, gpus=gpus, groups=8)
    plan = planner.draft_plan(lab.config(features={"flow": "dis"}, models=[]), 8, resources=lambda rule: granted).plan
    assert sum(bool(batch.part) for batch in plan.batches["flow"]) == max(2, gpus)
