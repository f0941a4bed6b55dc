"""Calibration of feature speeds on this machine, using the first seconds of one video.

A run with a feature on a GPU is not calibrated. One cold thread on a short clip says nothing about such a job's speed.
"""

import json
import os
import subprocess
import sys
import tempfile
import time
from fractions import Fraction
from itertools import islice
from math import ceil
from pathlib import Path

import av

from features.config.schema import open_store, read_config
from features.config.stages import Stages
from features.datasets.base import Video
from features.pipeline.estimates.forecast import Forecast
from features.pipeline.estimates.measurements import MeasuredRates, measured_rates
from features.pipeline.planning import run_loader
from features.pipeline.state.dataset.sources import lookup_videos, scan_cache_for
from features.pipeline.state.plan import new_plan_folder
from features.pipeline.state.receipts import Receipt, write_receipt_to
from features.pipeline.state.run import Run
from features.pipeline.steps.extraction.video import Extraction
from features.utils.startup import skip_collection_at_exit
from features.video.decoding.decoding import open_video
from features.video.raw_streams.stated_rate import MAX_FPS, nominal_rate
from features.video.source import is_image_name

CLIP_SECONDS = 3.0
CLIP_IMAGES = 75  # three seconds at 25 frames a second
MIN_FRAMES = 20 * CLIP_IMAGES  # in a shorter run, calibration would add more than 5% to the time
# A feature is not timed if the cost model expects it to need longer for the clip. It keeps the model's estimate.
_MAX_FEATURE_SECONDS = 8.0
_MAX_SECONDS = 45.0  # for all features, including the time to load their networks


def measure_speeds_if_worthwhile(run: Run) -> bool:
    """Calibrate only if the run is much longer than the calibration, which loads every network an extra time.

    Returns whether speeds were measured.
    """
    forecast = Forecast(run, measured_rates(run.config.work, update_cache=False))
    pending = [name for name in _quick_features(forecast) if not forecast.measured(name)]
    frames = max((forecast.frames("index")[forecast.wanted[name]].sum() for name in pending), default=0)
    return bool(frames >= MIN_FRAMES) and measure_speeds(run)


def _quick_features(forecast: Forecast) -> list[str]:
    """Return the features that are quick enough to time on the clip, as are all the features that they read."""
    stages, quick = forecast.run.stages, list[str]()
    has_work = any(wanted.any() for wanted in forecast.wanted.values())
    if not has_work or any(map(forecast.on_gpu, stages.features)):
        return quick
    frames = max(1, int(forecast.frames("index").sum()))
    # Imported boxes belong to a whole video of a certain name, so the clip has none.
    for name in (name for name in stages.features if name not in stages.matched_by_name):
        seconds = forecast.modelled(name).sum() / frames * CLIP_IMAGES
        if seconds <= _MAX_FEATURE_SECONDS and set(stages.reads(name).values()) <= set(quick):
            quick.append(name)
    return quick


def measure_speeds(run: Run) -> bool:
    """Time the quick features on a short clip in a temporary store, if a missing one has never been measured.

    Later plans read the timings from the work folder. Returns False if there is nothing to measure or measuring fails.
    The networks run in a child process, so that their memory is released before the jobs start.
    """
    forecast = Forecast(run, measured_rates(run.config.work))
    quick = _quick_features(forecast)
    unknown = [name for name in quick if forecast.wanted[name].any() and not forecast.measured(name)]
    video = next((video for video in run.videos if video.recording is None), None)
    if not unknown or video is None or run.stages.roles or not video.path.exists():
        return False
    with tempfile.TemporaryDirectory(prefix="features-probe-") as folder:
        request = Path(folder, "request.json")
        config = {**run.config.model_dump(), "store": [Path(folder, "store")]}
        payload = {"config": config, "stages": run.stages.frozen(), "video": video.path, "features": quick}
        request.write_text(json.dumps(payload, default=os.fspath), encoding="utf-8")
        command = [sys.executable, "-P", "-m", __name__, str(request)]
        print(
            f"measuring the speed of {', '.join(unknown)} (at most {_MAX_SECONDS:.0f} s)", file=sys.stderr, flush=True
        )
        try:
            process = subprocess.run(
                command,
                stdin=subprocess.DEVNULL,
                capture_output=True,
                text=True,
                errors="replace",
                check=False,
                timeout=_MAX_SECONDS,
            )
        except subprocess.TimeoutExpired:  # the features that finished are recorded; the others keep their estimates
            return False
    if process.returncode:  # the run itself reports a faulty video or network, and continues with the other videos
        reason = process.stderr.strip().rpartition("\n")[2] or f"status {process.returncode}"
        print(f"features: speeds could not be measured, so times are estimates: {reason}", file=sys.stderr)
    return not process.returncode


def _measure_in_child(request: Path) -> None:
    """Time each feature on the first seconds of a video and record the speeds. Runs in a subprocess."""
    payload = json.loads(request.read_text(encoding="utf-8"))
    config = read_config(payload["config"], typed=False)
    stages = Stages.unfrozen(payload["stages"])
    video = Video("probe", copy_first_seconds(Path(payload["video"]), request.parent), "test")
    store = open_store(config)
    index = scan_cache_for(config, store).make_index(video.path)
    run = run_loader.build_run(
        config,
        "",
        run_loader.open_dataset(config),
        stages,
        store,
        lookup_videos(scan_cache_for(config, store), [video], ()),
    )
    forecast = Forecast(run, MeasuredRates([]))
    folder = None
    for name in payload["features"]:
        recipe = stages.feature(name)
        extraction = Extraction(config, stages, name, threads=1)
        extraction.extractor  # noqa: B018 (loads the network, which takes the same time for any number of frames)
        start = time.perf_counter()
        frames = extraction.write(video, index, store)
        seconds, cost = time.perf_counter() - start, float(forecast.modelled(name)[0]) / frames
        timing = Receipt(name, "probe", frames=frames, seconds=seconds, recipe=recipe.digest, frame_cost=cost)
        folder = folder or new_plan_folder(config.work)
        write_receipt_to(folder, timing)


def copy_first_seconds(path: Path, folder: Path) -> Path:
    """Copy the first three seconds of a video, without re-encoding, to a file or image folder in `folder`."""
    clip = folder / "clip"
    if path.is_dir():
        clip.mkdir()
        for name in sorted(entry.name for entry in path.iterdir() if is_image_name(entry.name))[:CLIP_IMAGES]:
            (clip / name).symlink_to((path / name).absolute())
        return clip
    clip = clip.with_suffix(".mkv")
    with open_video(path) as (source, stream), av.open(str(clip.absolute()), "w") as out:
        # Without `opaque`, the copy needs an encoder, which AV1's decoder lacks.
        copy = out.add_stream_from_template(stream, opaque=True)
        rate = min(nominal_rate(stream), Fraction(MAX_FPS))
        # Packets are timed by their order. A raw stream has no timestamps, and Matroska's first packets lack some.
        packets = (packet for packet in source.demux(stream) if packet.size)
        for number, packet in enumerate(islice(packets, ceil(CLIP_SECONDS * rate))):
            packet.stream = copy
            packet.time_base = 1 / rate
            packet.pts = number
            packet.dts = number
            packet.duration = 1
            out.mux(packet)
    return clip


if __name__ == "__main__":
    skip_collection_at_exit()
    _measure_in_child(Path(sys.argv[1]))
