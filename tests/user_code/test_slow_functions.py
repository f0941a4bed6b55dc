"""Slow functions: segments with `stateless: true`, and the time and memory that their jobs request."""

import random
from pathlib import Path
from types import SimpleNamespace

import numpy as np
import pytest

from features.cluster.resources import Resources
from features.errors import UserCodeError
from features.extract.clips import function as _function
from features.extract.user_function import UserFunction
from features.pipeline.snakemake.job_resources import JobResources
from features.pipeline.state.receipts import write_receipt
from features.store.store import Store
from features.user_code import provenance
from features.user_code.running.opened_files import changed_files
from tests.support.lab import Lab, do, write_video
from tests.support.segments import contents

pytestmark = pytest.mark.integration

IDEA = """
import numpy as np

def embed(clips, weights=None):
    return clips.mean((2, 3, 4)) + clips.mean() + np.random.rand(len(clips), 1)  # depends on the whole batch

def reading(clips):
    with open("prompt" + ".txt") as file:
        return clips.mean((2, 3, 4)) + len(file.read())

def first(clips, gains):
    return np.full((len(clips), 1), next(iter(gains.values())))

def declaring(clips, stateless=False):
    return clips.mean((2, 3, 4))

def looking_up(clips, **options):
    return clips.mean((2, 3, 4)) + options["stateless"]

def forwarding(clips, **options):
    return clips.mean((2, 3, 4), **options)

def describe(clips):
    return ["a street"] * len(clips)
"""


@pytest.fixture
def lab(tmp_path, monkeypatch):
    monkeypatch.chdir(tmp_path)
    Path("idea.py").write_text(IDEA)
    write_video(tmp_path / "videos/test/long.mp4", frames=200)
    return Lab(tmp_path)


def plan_of(lab, name="embed", store="store", **options):
    clips = {"backend": f"{lab.folder}/idea.py:{name}", **options}
    return lab.plan(features={"clips": clips}, models=[], segment_frames=50, store=lab.folder / store)


def run_jobs(plan, clips=slice(None)):
    """Run some of the jobs, each without the records of the one before. Return the number of computed frames."""
    for rule in ("index", "survey"):
        for batch in plan.batches.get(rule, ()):
            write_receipt(plan, do(plan, rule, batch.id))
    frames = 0
    for batch in plan.batches["clips"][clips]:
        provenance._loaded.clear()
        write_receipt(plan, receipt := do(plan, "clips", batch.id))
        frames += receipt.frames
    return frames


def stored(folder):
    (meta,) = contents(Store(Path(folder))).values()
    return meta


@pytest.mark.parametrize("seed", range(6))
def test_shared_and_resumed_segments_equal_a_single_pass(lab, monkeypatch, seed):
    rng = random.Random(seed)
    options = {"length": rng.choice([12, 16]), "stride": rng.choice([3, 8, 17]), "fps": rng.choice([None, 24, 40])}
    options |= {"tail": rng.choice(["drop", "repeat", "half"]), "resize": [None, [16, 16], 20][seed % 3]}
    if seed % 2:  # memory limits the batch
        monkeypatch.setattr(_function, "MAX_BATCH_BYTES", 3 * options["length"] * 16 * 16 * 3)
    whole = plan_of(lab, store="whole", **options)
    assert (len(whole.batches["clips"]), run_jobs(whole)) == (1, 200)
    before = run_jobs(plan_of(lab, stateless=True, **options), slice(2))
    assert 0 < before < 200
    assert run_jobs(plan_of(lab, stateless=True, **options)) == 200 - before
    for field in ("key", "digest", "values", "recipe", "user_code"):
        assert stored("store")[field] == stored("whole")[field]


@pytest.mark.parametrize("edited", [False, True])
def test_the_join_records_the_files_that_any_segment_opened(lab, edited):
    Path("prompt.txt").write_text("first")
    run_jobs(plan_of(lab, "reading", stateless=True), slice(2, 4))
    Path("prompt.txt").write_text("second" if edited else "first")
    run_jobs(plan_of(lab, "reading", stateless=True))
    record = stored("store")["statistics"]["opened_files"]
    assert "prompt.txt" in record
    assert changed_files(record, lab.folder) == ["prompt.txt"] * edited


def test_segments_with_another_order_of_a_mapping_are_computed_again(lab):
    assert 0 < run_jobs(plan_of(lab, "first", stateless=True, gains={"a": 1, "b": 2}), slice(2)) < 200
    assert run_jobs(plan_of(lab, "first", stateless=True, gains={"b": 2, "a": 1})) == 200
    statistics = stored("store")["statistics"]
    assert statistics["arrays"]["features"]["min"] == 2 and statistics["mapping_order"] == {"gains": ["b", "a"]}


@pytest.mark.parametrize(("name", "is_own"), [("declaring", True), ("looking_up", True), ("forwarding", False)])
def test_a_function_keeps_an_option_of_the_same_name(lab, name, is_own):
    recipe = plan_of(lab, name, stateless=True).stages.feature("clips")
    assert (recipe.source.options, recipe.segmentable) == ({"stateless": True} if is_own else {}, not is_own)


def test_a_job_requests_hours_until_it_is_measured_and_memory_for_its_weights(lab):
    def requests(plan, limit=1000):
        jobs = JobResources(plan, Resources("cpu", 1, 1, 0, minutes=limit), None, {})
        job = SimpleNamespace(batch=plan.batches["clips"][0].id)
        return jobs.minutes("clips")(job, attempt=1), jobs.memory(4000, "clips")(job, attempt=1, threads=1)

    (lab.folder / "net").mkdir()
    for shard in "ab":
        (lab.folder / "net" / shard).write_bytes(bytes(2 * 10**6))
    plan = plan_of(lab, weights=lab.folder / "net")
    assert (requests(plan), requests(plan, limit=60)) == ((240, 4004), (60, 4004))
    run_jobs(plan)
    assert requests(plan_of(lab, store="other", weights=lab.folder / "net")) == (10, 4004)


def test_a_function_that_returns_text_is_pointed_to_the_example(lab):
    function = UserFunction(plan_of(lab, "describe").stages.feature("clips").source, "cpu")
    with pytest.raises(UserCodeError, match=r"returned text .* examples/zero_shot/ask\.py"):
        function.embed(np.zeros((2, 4, 8, 8, 3), np.uint8), "clips", 0)
