"""A stage from H.264 files to the store, as a job runs it, beside plain scripts with the same cores."""

import os
import tempfile
import time
from collections.abc import Callable, Iterator, Sequence
from contextlib import contextmanager, suppress
from functools import partial
from pathlib import Path
from typing import Any

import numpy as np
import psutil

from bench.gpu.inputs import Footage, footage
from bench.gpu.job import StandingJob, chain_features, new_config, requested_cores, store_boxes
from bench.gpu.onnx_files import JOINTS
from bench.gpu.plain_scripts import SCRIPTS, Loader, OnnxScript, write_frame_by_frame
from bench.gpu.settings import Case, Row, Settings
from bench.gpu.timing import errors, peak_memory, release_memory
from bench.support.machine import cpu_seconds
from features.config.resolve import resolve
from features.store.store import Store

WriteAll = Callable[[Sequence[Footage], Path], None]
LONG_ENOUGH = 0.6  # of the time that a run aims at
PEER_TIME = 2 / 3  # of ours, whose utilisation needs more samples


def confine(cores: int) -> None:
    """Keep every thread of this process and of its children on the same few cores, as a cluster does."""
    if not hasattr(os, "sched_setaffinity"):
        return
    allowed = sorted(os.sched_getaffinity(0))[:cores]
    for process in (psutil.Process(), *psutil.Process().children(recursive=True)):
        with suppress(psutil.Error):
            for thread in process.threads():
                with suppress(ProcessLookupError):
                    os.sched_setaffinity(thread.id, allowed)


def choose_videos(videos: Sequence[Footage], frames: float, at_once: int) -> list[Footage]:
    """Return about so many frames, as whole rounds of the longest video that fits. `videos` are sorted by length."""
    fitting = [video for video in videos if at_once * video.index.frames <= 1.2 * frames]
    video = fitting[-1] if fitting else videos[0]
    rounds = max(1, round(frames / (at_once * video.index.frames)))
    return [video] * (rounds * at_once)


class Stage:
    """The cases of one feature. `options` replace those of `chain`."""

    def __init__(self, settings: Settings, feature: str, options: dict[str, Any]) -> None:
        self.settings = settings
        self.feature = feature
        features = chain_features(settings, feature, **options)
        self.config = new_config(settings, features)
        self.cores = requested_cores(settings, self.config, feature)

        recipe = resolve(self.config, "folder").feature(feature)
        self.script = SCRIPTS[feature](settings, recipe, features[feature])
        self.loader = Loader(self.script, self.cores)

        self.videos = [footage(settings, "480p", length) for length in settings.sizes.video_lengths]
        if feature == "poses":
            self.script.boxes = store_boxes(self.config, self.videos, self.cores)
        self.expected: np.ndarray | None = None

    @contextmanager
    def output_folder(self) -> Iterator[Path]:
        with tempfile.TemporaryDirectory(dir=self.settings.folder) as name:
            yield Path(name)

    def prepare_ours(self) -> Callable[[], Row]:
        job = StandingJob(self.config, self.feature, self.cores)
        at_once = job.workers.at_once
        # Only a batch of clips has a shape that depends on the video's length.
        for video in self.videos if self.feature == "clips" else self.videos[:1]:
            with self.output_folder() as folder:
                job.write_all([video] * at_once, folder)
                if self.expected is None:
                    self.expected = self.read_stored(Store(folder / "0"), job.key(video))

        # The probe for missed people costs the same in every video, and would dominate short ones.
        videos = self.videos[-1:] if self.feature == "boxes" else self.videos

        def measure() -> Row:
            row = self.measure(job.write_all, videos, at_once, self.settings.sizes.stage_seconds)
            job.close()
            return row | {"batch": job.work.machine.batch, "rows_of_first_video": len(self.expected)}

        return measure

    def read_stored(self, store: Store, key: str) -> np.ndarray:
        """Return what the plain scripts compute too."""
        with store.open(self.feature, key) as artifact:
            if self.feature == "boxes":
                return np.array(artifact.table("boxes").values[:, :4])
            if self.feature == "poses":
                return artifact.table("poses").values[:, -3 * JOINTS :].reshape(-1, JOINTS, 3)[..., :2].copy()
            return np.array(artifact["flow" if self.feature == "flow" else "features"][:])

    def prepare_plain(self, write_all: WriteAll) -> Callable[[], Row]:
        measure = partial(self.measure, write_all, self.videos, 1, PEER_TIME * self.settings.sizes.stage_seconds)
        if isinstance(self.script, OnnxScript):
            # Its session starts in its turn: it searches for algorithms, and its memory must not count as ours.
            return lambda: self.compare(write_all) | measure()

        differences = self.compare(write_all)
        return lambda: differences | measure()

    def compare(self, write_all: WriteAll) -> Row:
        """Warm a script up on the shortest video, and check that it computes what we store."""
        with self.output_folder() as folder:
            write_all(self.videos[:1], folder)
            found = np.concatenate([np.load(path) for path in sorted(folder.glob("*.npy"))])
        if self.expected is None:
            return {}
        if self.feature == "boxes":  # their order within a frame differs
            return errors(np.sort(found, axis=0), np.sort(self.expected, axis=0))
        return errors(found, self.expected)

    def measure(self, write_all: WriteAll, videos: Sequence[Footage], at_once: int, seconds: float) -> Row:
        """Time more and more videos, until they take long enough."""
        confine(self.cores)
        release_memory(self.settings)

        row = self.time_videos(write_all, [videos[0]] * at_once)
        while row["seconds"] < LONG_ENOUGH * seconds:
            frames = max(row["frames_per_second"] * seconds, 2 * row["frames"])
            row = self.time_videos(write_all, choose_videos(videos, frames, at_once))
        return row | {"cores": self.cores} | peak_memory(self.settings)

    def time_videos(self, write_all: WriteAll, videos: Sequence[Footage]) -> Row:
        with self.output_folder() as folder:
            cpu_start = cpu_seconds()
            start = time.monotonic()
            write_all(videos, folder)
            end = time.monotonic()
            cpu = cpu_seconds() - cpu_start
            size = sum(path.stat().st_size for path in folder.rglob("*") if path.is_file())

        frames = sum(video.index.frames for video in videos)
        return {
            "frames_per_second": frames / (end - start),
            "cpu_ms_per_frame": 1000 * cpu / frames,
            "bytes_per_frame": size // frames,
            "videos": len(videos),
            "frames": frames,
            "seconds": end - start,
            "window": (start, end),
        }


def cases(settings: Settings, feature: str, **options: Any) -> dict[str, Case]:
    stage = Stage(settings, feature, options)
    scripts: dict[str, WriteAll] = {"plain": stage.loader.write_all}
    if feature in ("boxes", "poses"):
        scripts["call per frame"] = partial(write_frame_by_frame, stage.script, False)
    if feature == "poses":
        scripts["call per person"] = partial(write_frame_by_frame, stage.script, True)
    return {"ours": stage.prepare_ours} | {name: partial(stage.prepare_plain, run) for name, run in scripts.items()}
