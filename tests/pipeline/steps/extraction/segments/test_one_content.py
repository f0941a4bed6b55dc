"""One key has one content: from `features.compute` and from a run, with any segments, kills and lost `work` folders."""

import os
import random
import shutil
import signal
import subprocess
from contextlib import suppress
from pathlib import Path
from typing import ClassVar

import av
import numpy as np
import pytest

import features
from features import registry
from features.extract.boxes.backend import BoxBackend, unscored_rows
from features.extract.boxes.motion import GradientRecipe
from features.extract.flow.dis import DisBackend, DisRecipe
from features.extract.frames.recipe import FramesRecipe
from features.pipeline.state.receipts import failed_videos, write_receipt
from features.pipeline.steps.extraction import segments as extract_segments
from features.pipeline.steps.extraction.segments import SegmentedExtraction
from features.store.store import Store
from features.video.confirmation import make_provisional_index
from features.video.read_log import logged_reads, spans_match
from features.video.reading import make_index, read_blocks
from features.video.sampling import Sampling
from tests.slurm.cluster import wait_for
from tests.support.lab import Lab, do
from tests.support.paths import PROJECT
from tests.support.plugin_backends import install
from tests.support.segments import contents, segment_files
from tests.support.workflow import command_line

pytestmark = pytest.mark.integration

PLUGINS = {"boxes": ("background", "BackgroundRecipe"), "flow": ("smooth", "SmoothRecipe")}
FEATURES = [
    {"frames": "lossless"},
    {"flow": {"backend": "dis", "quality": "ultrafast"}},
    {"motion": {"quality": "ultrafast", "size": 32, "thumbnails": 24}},
    {"boxes": {"backend": "background"}},
    {"flow": {"backend": "smooth", "quality": "ultrafast"}},
]


class BackgroundRecipe(GradientRecipe):
    """A subclass with state: a box's size is the frame's difference from the video's first."""

    backend: ClassVar[str] = "background"

    def load(self, machine):
        return Background()


class Background(BoxBackend):
    def boxes(self, block, found):
        if block.first == 0:
            self.first = block.frames[0].astype(np.float32)
        sizes = (1 + np.abs(frame - self.first).mean() for frame in block.frames)
        return [unscored_rows(np.float32([[0, 0, size, size]])) for size in sizes]


class SmoothRecipe(DisRecipe):
    """A subclass with state: flow is smoothed over time."""

    backend: ClassVar[str] = "smooth"
    worker: ClassVar[str] = f"{__name__}:Smooth"


class Smooth(DisBackend):
    def rows(self, video):
        mean = 0
        for flows, done in super().rows(video):
            yield np.stack([mean := 0.9 * mean + 0.1 * flow for flow in flows]), done


def write_recording(path, lengths, tagged):
    """Join three H.264 streams. If the second is `tagged`, a seek into the third loses its colour tags."""
    background = np.kron(np.random.default_rng(1).integers(30, 200, (4, 6, 3)), np.ones((8, 8, 1))).astype(np.uint8)
    path.parent.mkdir(parents=True)
    raw, first = path.parent.parent / "parts.h264", 0
    with raw.open("wb") as file:
        for part, length in enumerate(lengths):
            tags = ":range=pc:fullrange=on:colormatrix=bt709" if tagged and part == 1 else ""
            codec = av.CodecContext.create("libx264", "w")
            codec.width, codec.height, codec.pix_fmt, codec.framerate = 48, 32, "yuv420p", 25
            codec.options = {"preset": "ultrafast", "threads": "1", "x264-params": f"keyint=6{tags}"}
            for number in range(first, first := first + length):
                image = background.copy()
                image[8:24, number % 36 :][:, :12] = (250, 240, 60)
                file.writelines(map(bytes, codec.encode(av.VideoFrame.from_ndarray(image))))
            file.writelines(map(bytes, codec.encode()))
    with av.open(str(raw)) as source, av.open(str(path), "w") as target:
        stream = target.add_stream_from_template(source.streams.video[0])
        for number, packet in enumerate(packet for packet in source.demux() if packet.size):
            packet.pts = packet.dts = round(number / 25 / packet.time_base)
            packet.stream = stream
            target.mux(packet)


@pytest.fixture
def lab(tmp_path, monkeypatch):
    monkeypatch.chdir(tmp_path)
    for group, (name, recipe) in PLUGINS.items():
        monkeypatch.setitem(registry.BUILTIN[group], name, f"{__name__}:{recipe}")
    return Lab(tmp_path)


def run_in_process(lab, settings, segments=None):
    """Run the jobs of a config. With `segments`, stop as if killed once that many more are stored."""
    compute, left = SegmentedExtraction._compute, [segments]

    def compute_until_killed(*arguments):
        compute(*arguments)
        left[0] -= 1
        if not left[0]:
            raise KeyboardInterrupt

    with pytest.MonkeyPatch.context() as patch, suppress(KeyboardInterrupt):
        patch.setattr(extract_segments, "sleep", lambda _: pytest.fail("it waits, but no other job runs"))
        if segments:
            patch.setattr(SegmentedExtraction, "_compute", compute_until_killed)
        plan = lab.plan(**settings)
        for rule in ("index", "survey", *plan.stages.features):
            for batch in plan.batches.get(rule, ()):
                write_receipt(plan, do(plan, rule, batch.id))
        assert not failed_videos(plan.folder)


def run_snakemake(lab, settings, segments=None):
    """Run Snakemake. With `segments`, kill all its processes once that many more are stored."""
    site, store = lab.folder / "site", lab.folder / "store"
    if not site.exists():
        install(site, {f"features.{group}": {name: f"{__name__}:{cls}"} for group, (name, cls) in PLUGINS.items()})
    environment = {name: value for name, value in os.environ.items() if name != "FEATURES_PLAN"}
    environment["PYTHONPATH"] = os.pathsep.join([str(site), str(PROJECT)])
    command = command_line(lab, *settings["features"], "--cores", "1", asked=settings)
    wanted = len(segment_files(store)) + (segments or 0)
    with subprocess.Popen(command, env=environment, start_new_session=True) as run:
        if segments:
            wait_for(lambda: run.poll() is not None or len(segment_files(store)) >= wanted, 600)
            with suppress(ProcessLookupError):
                os.killpg(run.pid, signal.SIGKILL)
    assert segments or run.returncode == 0


def assert_equal_to_compute(lab, chosen):
    for artifact in features.compute(lab.videos / "a.mp4", store="single", threads=1, **chosen).values():
        artifact.close()
    run, single = (contents(Store(lab.folder / name)) for name in ("store", "single"))
    assert run.keys() == single.keys() and len(run) == 1
    for key, meta in run.items():
        assert [meta[field] for field in ("digest", "statistics")] == [single[key]["digest"], single[key]["statistics"]]


def check_random_history(lab, run, seed):
    rng, chosen = random.Random(seed), FEATURES[seed % len(FEATURES)]
    lengths = [rng.randint(7, 15), rng.randint(7, 15), rng.randint(25, 35)]
    write_recording(lab.videos / "a.mp4", lengths, tagged=rng.random() < 0.8)
    settings = {"features": chosen, "models": [], "index": "packets", "segment_frames": rng.randint(10, 18)}
    for _ in range(rng.randint(1, 2)):
        # Most kills come just before the join, when no read is left that could expose a wrong segment.
        count = sum(lengths) // settings["segment_frames"]
        run(lab, settings, segments=rng.choice([count, count, rng.randint(1, count)]))
        if rng.random() < 0.8:
            shutil.rmtree(lab.folder / "work")
        changes = [{}, {}, {}, {"index": "decode"}, {"segment_frames": rng.randint(10, 18)}]
        settings |= rng.choice(changes)
    run(lab, settings)
    assert_equal_to_compute(lab, chosen)


@pytest.mark.parametrize("seed", [*range(5), *(pytest.param(seed, marks=pytest.mark.slow) for seed in range(5, 40))])
def test_any_history_of_jobs_stores_what_compute_stores(lab, seed):
    check_random_history(lab, run_in_process, seed)


@pytest.mark.slow
@pytest.mark.parametrize("seed", [3, 10])
def test_any_history_of_snakemake_runs_stores_what_compute_stores(lab, seed):
    check_random_history(lab, run_snakemake, seed)


@pytest.mark.parametrize("confirmed_by_another_feature", [False, True])
def test_a_segment_from_an_inexact_seek_is_not_joined(lab, confirmed_by_another_feature):
    write_recording(lab.videos / "a.mp4", [12, 12, 24], tagged=True)
    settings = {"features": FEATURES[0], "models": [], "index": "packets", "segment_frames": 24}
    run_in_process(lab, settings, segments=2)
    shutil.rmtree(lab.folder / "work")
    if confirmed_by_another_feature:
        run_in_process(lab, settings | {"features": FEATURES[1], "segment_frames": 0})
        next(lab.folder.glob("store/objects/*/*")).unlink()
    run_in_process(lab, settings)
    assert_equal_to_compute(lab, FEATURES[0])


def test_sound_segments_survive_the_loss_of_work_and_are_not_decoded_again(lab, monkeypatch):
    write_recording(lab.videos / "a.mp4", [12, 12, 24], tagged=False)
    settings = {"features": FEATURES[0], "models": [], "index": "packets", "segment_frames": 16}
    run_in_process(lab, settings, segments=3)
    shutil.rmtree(lab.folder / "work")
    with monkeypatch.context() as patch:
        patch.setattr(FramesRecipe, "extract", None)
        patch.setattr("features.video.confirmation.read_window", None)
        run_in_process(lab, settings)
    assert_equal_to_compute(lab, FEATURES[0])


def test_a_read_that_is_abandoned_is_logged_too(lab):
    write_recording(path := lab.videos / "a.mp4", [12, 12, 60], tagged=True)
    with logged_reads(make_provisional_index(path, Path("checksums"))) as (index, spans):
        blocks = read_blocks(path, index, Sampling(), 2, start=30)
        next(blocks)
        blocks.close()
        assert list(spans()) == [30] and not spans_match(make_index(path), spans())
