"""The estimates and requests for a GPU, against the times that were measured on an NVIDIA H200 with 16 cores."""

import math
from dataclasses import replace
from types import SimpleNamespace

import numpy as np
import pytest

from bench import reproduce
from bench.gpu import job as bench_job
from bench.gpu.settings import Settings
from features.cluster.resources import Resources, on_this_host
from features.config.resolve import resolve
from features.config.schema import read_config
from features.extract.pretrained.weights import allow_missing_weights
from features.models.base import Workload
from features.pipeline.estimates import gpu
from features.pipeline.estimates.measurements import MeasuredRates
from features.pipeline.estimates.steps import estimate_steps
from features.pipeline.planning import planner
from features.pipeline.snakemake.job_resources import JobResources
from features.pipeline.state.receipts import Receipt
from features.registry import find

SD, HD = (480, 856), (1080, 1920)
LARGE = {"preset": "raft", "precision": "auto"}
SMALL = LARGE | {"model": "small"}
I3D = {"preset": "i3d", "weights": "random", "precision": "auto"}
ONE_CROP, TEN_CROPS = I3D | {"crops": "centre"}, I3D | {"crops": "torchvision"}
FLOAT32 = {"precision": "float32"}
YOLOX_S = {"boxes": "yolo"}
NANO = {"boxes": "yolo-nano"}
SIMPLE_POSE = NANO | {"poses": {"backend": "onnx", "weights": "ultralight_simplepose_256x192.onnx"}}
CHAIN = {
    "frames": {"codec": "jpeg", "max_side": 856},
    "flow": LARGE,
    **SIMPLE_POSE,
    "tracks": "bytetrack",
    "cubes": "lbrspr",
    "clips": I3D,
}
CLUSTER = Resources("cuda", cores=8, feeding=4, gpus=1, most=16, overhead=800)
SLOWER_CARD = 10


def within_a_factor_of_three(estimate, measured):
    return measured / 3 <= estimate <= measured * 3


@pytest.fixture
def forecast_of(tmp_path):
    """Return a function that plans features on a GPU. By default, the footage is eight videos of 400 frames."""

    def forecast(features, size=SD, videos=8, frames=400):
        split = videos // 2, videos // 2 * frames
        changes = {"features": features, "models": [], "dataset": "plaza"}
        return reproduce.forecast("chain", changes, reproduce.Footage(split, split, size), tmp_path)

    return forecast


def plan_jobs(forecast, resources):
    with allow_missing_weights():
        draft = planner.draft_from_forecast(forecast, resources.cores, resources=lambda rule: resources)
    return JobResources(draft.plan, resources, None, {})


def requested_seconds(jobs, rule):
    """Return each of a rule's batches with the time that it requests."""
    runtime = jobs.minutes(rule)
    return [(batch, 60 * runtime(SimpleNamespace(batch=batch.id), attempt=1)) for batch in jobs.plan.batches[rule]]


@pytest.mark.parametrize(
    ("feature", "entry", "size", "milliseconds"),
    [
        ("flow", LARGE, SD, 2.25),
        ("flow", LARGE, HD, 27.9),
        ("flow", SMALL, SD, 2.12),
        ("flow", LARGE | {"precision": "tf32"}, SD, 12.2),
        ("flow", LARGE | FLOAT32, SD, 34.8),
        ("flow", LARGE | FLOAT32, HD, 191.5),
        ("flow", SMALL | FLOAT32, SD, 14.4),
        ("clips", ONE_CROP, SD, 0.267 / 16),
        ("clips", TEN_CROPS, SD, 2.95 / 16),
        ("clips", ONE_CROP | FLOAT32, SD, 2.69 / 16),
        ("clips", TEN_CROPS | FLOAT32, SD, 26.5 / 16),
    ],
)
def test_a_network_alone_per_frame(feature, entry, size, milliseconds):
    with allow_missing_weights():
        recipe = resolve(read_config({"features": {feature: entry}}), "plaza").feature(feature)
    assert within_a_factor_of_three(1000 * gpu.network_seconds(recipe, *size), milliseconds)


# The features, of which the last was timed; its frames per second; the fraction of time in which the GPU was busy.
STAGES = {
    "flow with four cores": ({"flow": LARGE}, 136, 0.30),
    "flow with twelve cores": ({"frames": CHAIN["frames"], "flow": LARGE}, 206, 0.43),
    "flow from graphs": ({"frames": CHAIN["frames"], "flow": LARGE}, 288, 0.56),
    "flow in float32": ({"flow": LARGE | FLOAT32}, 27, 1.0),
    "one crop": ({"clips": ONE_CROP}, 1196, 0.07),
    "ten crops": ({"clips": TEN_CROPS}, 1033, 0.21),
    "clips of stored frames": ({"frames": CHAIN["frames"], "clips": I3D}, 865, 0.07),
    "YOLOX-s": (YOLOX_S, 263, 0.69),
    "YOLOX-nano": (NANO, 320, 0.37),
    "YOLOX-nano in blocks": (NANO, 368, 0.34),
    "RTMPose": (YOLOX_S | {"poses": "rtmpose"}, 347, 0.36),
    "SimplePose": (SIMPLE_POSE, 158, 0.29),
    "SimplePose in blocks": (SIMPLE_POSE, 299, 0.44),
}


@pytest.mark.parametrize(("features", "rate", "busy"), STAGES.values(), ids=STAGES)
def test_a_stage_and_its_time_limit(forecast_of, features, rate, busy):
    name = list(features)[-1]
    forecast = forecast_of(features, videos=60, frames=5000)
    assert within_a_factor_of_three(forecast.frames(name).sum() / forecast.seconds(name).sum(), rate)

    slow_seconds_per_frame = (1 - busy + SLOWER_CARD * busy) / rate
    for limit in (math.inf, 120):
        for batch, requested in requested_seconds(plan_jobs(forecast, replace(CLUSTER, minutes=limit)), name):
            assert batch.frames * slow_seconds_per_frame <= requested <= 60 * limit


@pytest.mark.parametrize("seconds", [75, 60])
def test_the_features_of_the_whole_chain(forecast_of, seconds):
    forecast = forecast_of(CHAIN)
    work = sum(forecast.seconds(rule).sum() for rule in forecast.wanted) + estimate_steps(forecast).seconds
    assert within_a_factor_of_three(work, seconds)


def bags(videos, clips, crops):
    return Workload(np.full(videos, 16 * clips), videos // 2, np.full(videos, clips), crops, channels=2048)


OBJECTS = Workload(np.array([64_000]), 0, np.array([0]), objects_per_frame=4.0)


@pytest.mark.parametrize("precision", ["tf32", "float32"])
@pytest.mark.parametrize(
    ("model", "workload", "steps", "milliseconds"),
    [
        ("stgnf", OBJECTS, 1000 * 8 * 2 / 6, {"tf32": 3.37, "float32": 3.43}),
        ("lbrspr", OBJECTS, 1000 * 30, {"tf32": 9.98, "float32": 40.9}),
        ("lad", bags(60, 32, 1), 60 * 100, {"tf32": 2.94, "float32": 6.12}),
        ("rtfm", bags(64, 32, 10), 15_000, {"tf32": 22.9, "float32": 98.5}),
        ("arnet", bags(60, 64, 1), 60 * 20, {"tf32": 4.82, "float32": 4.82}),
    ],
)
def test_a_training(model, workload, steps, milliseconds, precision):
    recipe = find("model", model)(precision=precision)
    seconds = gpu.training_seconds(recipe, workload, recipe.estimated_training_seconds(workload))
    assert recipe._training_steps(workload) == pytest.approx(steps)
    assert within_a_factor_of_three(1000 * seconds / steps, milliseconds[precision])


def test_a_network_that_was_not_measured_gets_the_assumed_speed():
    assert gpu.training_seconds(find("model", "gru")(), OBJECTS, 100.0) == 100 / gpu.ASSUMED_SPEEDUP
    assert gpu.network_speedup(SimpleNamespace(backend="mine.py:embed")) == gpu.ASSUMED_SPEEDUP


def measured(forecast, name, seconds_per_frame, busy):
    """Return the forecast after a job of this speed."""
    cost = forecast.modelled(name).sum() / forecast.frames(name).sum()
    timing = {"frames": 10_000, "seconds": 10_000 * seconds_per_frame, "frame_cost": cost}
    digest = forecast.run.stages.feature(name).digest
    receipt = Receipt(name, "b", device="cuda:0", recipe=digest, busy=busy, threads=4, **timing)
    return replace(forecast, rates=MeasuredRates([receipt]))


def test_jobs_take_ten_minutes_and_a_measurement_lowers_their_limit(forecast_of):
    first = forecast_of({"flow": LARGE}, videos=200, frames=5000)
    for forecast, margin in ((first, 30), (measured(first, "flow", 0.004, busy=0.6), 3)):
        for batch, requested in requested_seconds(plan_jobs(forecast, CLUSTER), "flow"):
            assert 500 < batch.seconds < 620
            assert requested == pytest.approx(margin * batch.seconds, abs=30)


@pytest.mark.parametrize(
    ("resources", "flow", "others"),
    [
        (on_this_host("cuda:0", 64), 10, 4),
        (on_this_host("cuda:0", 16), 10, 4),  # boxes, poses and clips leave twelve cores to cubes
        (on_this_host("cuda:0", 8), 6, 4),  # a quarter stays free
        (on_this_host("cuda:0", 2), 1, 1),
        (CLUSTER, 10, 4),
        (replace(CLUSTER, most=6), 6, 4),  # more would leave another GPU of the node without cores
    ],
)
def test_the_cores_of_the_chain(forecast_of, resources, flow, others):
    jobs = plan_jobs(forecast_of(CHAIN), resources)
    assert [jobs.threads(name) for name in ("flow", "boxes", "poses", "clips")] == [flow, others, others, others]


@pytest.mark.parametrize(
    ("entry", "size", "cores"),
    [
        (LARGE | FLOAT32, SD, 4),  # the card is the limit
        (LARGE, (240, 320), 4),  # there is little to compress
        (LARGE | {"size": 480}, HD, 16),  # one job uses no more
    ],
)
def test_the_cores_of_flow_follow_its_work(forecast_of, entry, size, cores):
    assert forecast_of({"flow": entry}, size).feeding_cores("flow") == cores


@pytest.mark.parametrize(
    ("name", "rate", "busy", "cores"),
    [
        ("flow", 136, 0.30, 10),  # the card waited for its cores
        ("flow", 30, 0.95, 4),  # a slow card
        ("clips", 1196, 0.07, 4),  # twelve cores were no faster
        ("poses", 158, 0.29, 4),  # of twelve cores, it used three
    ],
)
def test_an_idle_gpu_gets_only_the_cores_that_have_work(forecast_of, name, rate, busy, cores):
    assert measured(forecast_of(CHAIN), name, 1 / rate, busy).feeding_cores(name) == cores


@pytest.mark.parametrize("features", [{"flow": LARGE}, {"clips": TEN_CROPS}, YOLOX_S, SIMPLE_POSE])
def test_the_benchmark_takes_the_cores_that_a_job_requests(forecast_of, features, tmp_path, monkeypatch):
    monkeypatch.setattr(bench_job, "usable_cores", lambda: 64)
    name = list(features)[-1]
    forecast = forecast_of(features)
    with allow_missing_weights():
        taken = bench_job.requested_cores(Settings("cuda:0", tmp_path), forecast.run.config, name)
    assert taken == plan_jobs(forecast, CLUSTER).threads(name)
