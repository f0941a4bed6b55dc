"""How videos of known cost are divided into batches, and what each batch requests."""

from dataclasses import dataclass, replace
from types import SimpleNamespace

import numpy as np
import pytest

from features.cluster.resources import MAX_BATCH_CORES, Resources
from features.pipeline.planning import planner


@dataclass
class MockForecast:
    """The seconds of each rule for each video; 0 if it is stored. Rules named `network...` can use a GPU."""

    work: dict
    device: str = "cpu"
    batch: int | None = None
    segmentable: bool = False
    length: int = 100  # source frames of the first video; the second has twice as many, and so on
    timed: bool = False

    def __post_init__(self):
        self.wanted = {rule: np.array(seconds) > 0 for rule, seconds in self.work.items()}
        self.sizes = np.arange(max(map(len, self.work.values()))) + 1
        self.devices = {}
        recipes = {
            rule: SimpleNamespace(uses_gpu=rule.startswith("network"), segmentable=self.segmentable)
            for rule in self.work.keys() - {"index"}
        }
        self.run = SimpleNamespace(
            config=SimpleNamespace(device=self.device, batch=self.batch, segment_frames=None),
            stages=SimpleNamespace(features=recipes, feature=recipes.__getitem__),
            videos=[SimpleNamespace(id=f"v{size - 1}") for size in self.sizes],
        )

    def on_gpu(self, rule):
        return self.run.stages.feature(rule).uses_gpu and self.device != "cpu"

    def seconds(self, rule):
        return np.where(self.wanted[rule], self.work[rule], 9999.0)  # stored videos have an estimate too

    def modelled(self, rule):
        return self.seconds(rule) / 2

    def frames(self, rule):
        return self.sizes * self.length // (1 if rule == "index" else 4)

    def extra_bytes(self, rule):
        return self.sizes * 7_100_000

    def measured(self, rule):
        return self.timed

    def feeding_cores(self, rule):
        return MAX_BATCH_CORES

    def time_margin(self, rule):
        return 3


@pytest.fixture(autouse=True)
def functions(monkeypatch):
    """The user's functions that each feature calls."""
    listed = []
    monkeypatch.setattr(planner, "own_functions", lambda recipe: listed)
    return listed


def batches_of(work, cores=1, gpus=None, **settings):
    """Return rule -> batches. `gpus` holds the resources that differ from one GPU with one core."""
    if gpus is None:
        return planner.split_into_batches(MockForecast(work, **settings), cores)[0]
    granted = replace(Resources("cuda", cores, feeding=1, gpus=1), **gpus)
    return planner.split_into_batches(MockForecast(work, "cuda", **settings), cores, lambda rule: granted)[0]


def test_a_batch_describes_only_its_own_videos():
    batches = batches_of({"index": [1, 0, 0, 0, 0, 0], "flow": [0, 2, 0, 3, 6, 9], "boxes": [0] * 6}, batch=4)
    fields = ("name", "group", "input_groups", "videos", "frames", "seconds", "frame_cost", "extra_memory")
    assert {rule: [tuple(getattr(each, name) for name in fields) for each in batches[rule]] for rule in batches} == {
        "index": [("v0", 0, None, 1, 100, 1, 0.005, 0)],
        "flow": [("v1 to v4 (3 videos)", 0, None, 3, 1100, 11, 0.02, 35), ("v5", 1, None, 1, 600, 9, 0.03, 42)],
        "boxes": [],
    }


@pytest.mark.parametrize("frames", [0, 1])
def test_a_video_of_unknown_length_costs_as_one_frame(frames):
    assert batches_of({"index": [3]}, length=frames)["index"][0].frame_cost == 1.5


@pytest.mark.parametrize("timed", [False, True])
def test_a_batch_of_own_functions_declares_their_weights_and_whether_they_were_timed(functions, monkeypatch, timed):
    functions += [SimpleNamespace(weights=size) for size in (30_400_000, 12_000_000)]
    monkeypatch.setattr(planner, "size_on_disk", lambda size: size)
    batches = batches_of({"index": [1], "clips": [1]}, timed=timed)
    assert [(batch.weights_size, batch.unmeasured) for (batch,) in batches.values()] == [(0, False), (42, not timed)]


@pytest.mark.parametrize(
    ("seconds", "jobs"),
    [
        ({"index": 0.1, "flow": 0.1}, 6),
        ({"network": 0.1}, 1),
        ({"network": 2, "flow": 1.5}, 4),
        ({"network": 2, "network2": 1.5}, 2),
        ({"network": 20}, 6),
        ({"network": 200, "flow": 399}, 12),
    ],
)
def test_cores_are_filled_only_with_work_that_is_worth_loading_the_networks(seconds, jobs):
    batches = batches_of({rule: [each] * 12 for rule, each in seconds.items()}, cores=6)
    assert {len(listed) for listed in batches.values()} == {jobs}


def test_a_group_ends_wherever_any_feature_cuts():
    batches = batches_of({"network": [200] * 6, "cubes": [1] * 6}, cores=3, device="cuda:0")
    assert [(batch.group, batch.input_groups) for batch in batches["network"]] == [(0, [0, 1]), (2, [2, 3])]
    assert [(batch.group, batch.input_groups) for batch in batches["cubes"]] == [(0, None), (1, [1, 2]), (3, None)]


@pytest.mark.parametrize(
    ("gpus", "batch", "videos"),
    [
        ({}, None, [4, 4, 4]),
        ({"gpus": 0}, None, [4, 4, 4]),
        ({"gpus": 2}, None, [3, 3, 3, 3]),
        ({"feeding": 6}, None, [6, 6]),
        ({"minutes": 12}, None, [2] * 6),
        ({}, 5, [5, 5, 2]),
    ],
)
def test_gpu_batches_follow_the_resources_unless_the_config_sets_their_size(gpus, batch, videos):
    batches = batches_of({"network": [0] + [110] * 12}, gpus=gpus, batch=batch)
    assert [each.videos for each in batches["network"]] == videos


def test_gpu_batches_are_limited_in_number(monkeypatch):
    monkeypatch.setattr(planner, "MAX_GROUPS", 3)
    assert len(batches_of({"network": [600] * 6}, gpus={})["network"]) == 3


@pytest.mark.parametrize(
    ("seconds", "cores", "gpus", "parts"),
    [
        (500, 1, None, 0),
        (500, 8, None, 8),
        (2500, 2, None, 5),
        (400_250, 2, None, 500),
        (500, 8, {"gpus": 0}, 0),
        (501, 8, {"gpus": 2}, 2),
        (700, 8, {"gpus": 8}, 5),
        (2400, 8, {"minutes": 5}, 24),
        (2401, 8, {"minutes": 5}, 25),
    ],
)
def test_the_jobs_of_a_long_video_fill_the_devices_within_the_limits(seconds, cores, gpus, parts):
    batches = batches_of({"index": [seconds], "network": [seconds]}, cores, gpus, segmentable=True, length=3_000_000)
    assert [batch.part for batch in batches["network"]] == [*((part, parts) for part in range(parts)), None]
    assert len(batches["index"]) == 1


def test_long_videos_stay_whole_if_there_is_one_for_each_core():
    batches = batches_of({"flow": [400, 400]}, cores=2, segmentable=True, length=50_000)
    assert [batch.name for batch in batches["flow"]] == ["v0", "v1"]


def test_a_feature_that_cannot_be_cut_has_no_parts():
    assert len(batches_of({"tracks": [2500]}, cores=2, length=3_000_000)["tracks"]) == 1


def test_parts_precede_their_batch_and_leave_no_gpu_to_fill():
    batches = batches_of({"network": [60, 60, 400, 60]}, gpus={"gpus": 2}, segmentable=True, length=5000)
    assert [(batch.name, batch.seconds) for batch in batches["network"]] == [
        ("v2 (part 1 of 2)", 200),
        ("v2 (part 2 of 2)", 200),
        ("v0 to v3 (4 videos)", 580),
    ]
