"""Measures how fast features are on this machine, with the first seconds of one video."""

import tempfile
import time
from itertools import takewhile
from pathlib import Path

import av

from features.datasets.base import Video
from features.pipeline.estimate import measured_rates
from features.pipeline.plan import new_folder
from features.pipeline.receipts import Receipt, write_into
from features.pipeline.run import Run
from features.pipeline.steps.extraction import Extraction
from features.video.source import is_image_name

SECONDS = 3.0
IMAGES = 75  # three seconds at 25 frames a second


def measure_if_worthwhile(run: Run) -> None:
    measure(run)


def measure(run: Run) -> bool:
    """Compute all features of a short clip in a temporary store, if the speed of one that is missing is not known.

    Later plans read the times from the work folder. Returns False if there was nothing to measure, or no way to do it.
    """
    missing, rates = run.wanted(), measured_rates(run.config.work)
    unknown = [
        name
        for name, recipe in run.stages.features.items()
        if missing[name].any() and not rates.measured(name, recipe.digest)
    ]
    video = next((video for video in run.videos if video.recording is None), None)
    if not unknown or video is None or run.stages.roles:
        return False
    with tempfile.TemporaryDirectory(prefix="features-probe-") as folder:
        try:
            clip = first_seconds(video.path, Path(folder))
            measured = _measured(run, Video("probe", clip, "test"), Path(folder) / "store")
        except Exception:
            return False  # the run itself says what is wrong, and goes on with other videos
    plans = new_folder(run.config.work)
    for receipt in measured:
        write_into(plans, receipt)
    return True


def _measured(run: Run, video: Video, store: Path) -> list[Receipt]:
    config, receipts = run.config.model_copy(update={"store": (store,)}), []
    for name, recipe in run.stages.features.items():
        work = Extraction(config, run.stages, name, threads=1)
        index = work.scans.index(video.path) or work.scans.make_index(video.path)
        work.extractor  # noqa: B018 (loads the network, which takes the same time for any number of frames)
        start = time.perf_counter()
        frames = work.write(video, index, work.store)
        seconds = time.perf_counter() - start
        receipts.append(Receipt(name, "probe", frames=frames, seconds=seconds, recipe=recipe.digest))
    return receipts


def first_seconds(path: Path, folder: Path) -> Path:
    """The first three seconds of a video, as a file or a folder of images below `folder`. Nothing is encoded again."""
    clip = folder / "clip"
    if path.is_dir():
        clip.mkdir()
        for name in sorted(entry.name for entry in path.iterdir() if is_image_name(entry.name))[:IMAGES]:
            (clip / name).symlink_to((path / name).absolute())
        return clip
    clip = clip.with_suffix(".mkv")
    with av.open(str(path)) as source, av.open(str(clip), "w") as out:
        stream = source.streams.video[0]
        copy = out.add_stream_from_template(stream)
        first = stream.start_time or 0
        early = takewhile(
            lambda packet: packet.pts is None or (packet.pts - first) * stream.time_base < SECONDS, source.demux(stream)
        )
        for packet in early:
            if packet.dts is not None:
                packet.stream = copy
                out.mux(packet)
    return clip
