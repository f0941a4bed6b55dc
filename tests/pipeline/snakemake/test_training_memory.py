"""A training requests the memory of its data, within what a node grants."""

from types import SimpleNamespace

import numpy as np
import pytest

from features.cluster.resources import Resources
from features.models.base import Workload
from features.models.stgnf.recipe import StgnfRecipe
from features.pipeline.planning.planner import draft_plan
from features.pipeline.snakemake.job_resources import JobResources
from features.store.library import Library
from tests.support.lab import Lab, do_all
from tests.support.large_dataset import large_chain
from tests.support.ucf_crime import ucf_crime

pytestmark = pytest.mark.integration
CUBES = {"flow": "dis", "boxes": "motion", "cubes": "lbrspr"}


def test_the_request_grows_with_the_cubes_up_to_the_limits(tmp_path):
    models = [{"name": "lbrspr", "mode": mode, "label": mode} for mode in ("test", "merge")]
    plan = draft_plan(large_chain(tmp_path, features=CUBES, models=models, on_demand=[]), 1).plan

    def requests(memory, gpus=0, attempt=1):
        granted = Resources("cuda" if gpus else "cpu", 8, 4, gpus, memory=memory, overhead=800)
        mem_mb = JobResources(plan, granted, None, {}).memory(8000, "train")
        return [mem_mb(SimpleNamespace(batch=batch.id), attempt, 8) for batch in plan.batches["train"]]

    test, merge = (8800 + videos * 725 * 6 * 35_840 // 10**6 for videos in (107, 437))
    assert requests(500_000) == [test, merge]
    assert requests(64_000) == requests(256_000, gpus=4) == [test, 64_000]
    assert requests(256_000, gpus=4, attempt=2)[1] == 127_200
    assert requests(32_000, gpus=8) == [8800, 8800] and requests(0, gpus=1) == [0, 0]


def test_stored_cubes_are_counted(tmp_path):
    lab = Lab(tmp_path).film()
    do_all(lab.plan(features=CUBES, models=[]))
    library = Library(tmp_path / "store")
    (dataset,) = library.datasets()
    cubes = sum(len(library.read(dataset, video, "cubes")["cubes"]) for video in library.videos(dataset))
    plan = draft_plan(lab.config(features=CUBES, models=[{"name": "lbrspr", "mode": "merge"}]), 1).plan
    assert plan.batches["train"][0].extra_memory == cubes * 35_840 // 10**6 > 0


def test_bags_are_sized_by_the_feature_files(tmp_path):
    plan = draft_plan(ucf_crime(tmp_path, (4, 10, 2048), [{"name": "arnet"}, {"name": "rtfm"}]), 1).plan
    expected = [64 * 4 * 2048 * 4 // 10**6, (64 * 32 + 1) * 10 * 2048 * 4 // 10**6]
    assert [batch.extra_memory for batch in plan.batches["train"]] == expected


def test_pose_windows_grow_with_the_people():
    workload = Workload(np.array([600]), 0, np.zeros(1), objects_per_frame=10)
    recipe = StgnfRecipe(seg_len=24, seg_stride=6, num_transform=2)
    assert recipe.estimated_training_memory(workload) == 2 * np.empty((2000, 2, 24, 18), np.float32).nbytes
