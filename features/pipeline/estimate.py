"""Expected time and size: measured in earlier runs on this machine, or else guessed."""

import json
import math
import shutil
from collections import defaultdict
from collections.abc import Iterable, Mapping
from contextlib import suppress
from dataclasses import replace
from pathlib import Path
from typing import Any

import numpy as np

from features.errors import FeaturesError, NoSpace
from features.extract.feature import FeatureRecipe
from features.files import write_text
from features.pipeline.receipts import Receipt, receipt_files, receipts
from features.pipeline.run import Run
from features.pipeline.stages import Stages
from features.pipeline.videos import Videos
from features.video.reading import stated
from features.video.sampling import Sampling

# Frames per second of a network on one core, if no earlier run has measured it. Only the order of magnitude is right.
GUESSED_RATE = 10.0
# The same for what only reads files: the index, and features that need no pictures.
READING_RATE = 1000.0
# Share of the time in which a GPU should compute.
BUSY = 0.85
# Frames (ten seconds at 25 fps) and size of a video that was never scanned.
GUESSED_FRAMES, GUESSED_FPS = 250, 25.0
GUESSED_SIZE = (360, 640)
MOST_ASKED = 20  # of the videos that were never scanned, for what their files say
NATIVE = Sampling()


class Rates:
    """Frames per second for each recipe, of one core or GPU, by earlier jobs; and the cores that a GPU needs."""

    def __init__(self, earlier: Iterable[Receipt]) -> None:
        frames: dict[str, int] = defaultdict(int)
        seconds: dict[str, float] = defaultdict(float)
        computing: dict[str, float] = defaultdict(float)
        cores: dict[str, float] = defaultdict(float)
        for receipt in earlier:
            if receipt.frames and receipt.seconds:
                # Threads that feed a GPU do not add to its speed.
                spent = receipt.seconds * (1 if receipt.busy else max(1, receipt.threads))
                for name in filter(None, (receipt.recipe, receipt.rule)):
                    frames[name] += receipt.frames
                    seconds[name] += spent
                    computing[name] += receipt.seconds * receipt.busy
                    cores[name] += receipt.seconds * receipt.threads if receipt.busy else 0.0
        self._rates = {name: frames[name] / seconds[name] for name in frames}
        self._cores = {name: cores[name] / spent for name, spent in computing.items() if spent}

    def of(self, rule: str, recipe: str, guess: float = GUESSED_RATE) -> float:
        """Frames per second of a recipe (its digest). If it was never measured: those of its rule, or the guess."""
        return self._rates.get(recipe, self._rates.get(rule, guess))

    def of_index(self) -> float:
        """Frames per second of the index."""
        return self.of("index", "", READING_RATE)

    def of_feature(self, recipe: FeatureRecipe) -> float:
        """Frames per second of a feature."""
        return self.of(recipe.kind, recipe.digest, GUESSED_RATE if recipe.decodes else READING_RATE)

    def cores(self, recipe: FeatureRecipe) -> int:
        """Number of cores that keep a GPU busy with a feature. 0 if it was never measured on a GPU."""
        return math.ceil(BUSY * self._cores.get(recipe.digest, 0.0))

    def measured(self, rule: str, recipe: str) -> bool:
        """True if an earlier run measured this recipe or its rule."""
        return recipe in self._rates or rule in self._rates


def measured_rates(work: Path, update_cache: bool = True) -> Rates:
    """The rates measured by the runs whose plans lie in a work folder.

    `rates.json` keeps the sums of each plan. So only the receipts of plans that have got new ones are read: a cluster
    writes tens of thousands, and each is a file.
    """
    file = work / "rates.json"
    known, found = _known_sums(file), dict[str, dict[str, Any]]()
    for folder in sorted((work / "plans").glob("*/")):
        count, jobs = len(receipt_files(folder)), known.get(folder.name)
        same = jobs is not None and jobs["receipts"] == count
        found[folder.name] = jobs if jobs and same else {"receipts": count, "jobs": _sums(receipts(folder))}
    if update_cache and found != known:
        write_text(file, json.dumps(found))
    rows = (row for plan in found.values() for row in plan["jobs"])
    return Rates(
        Receipt(rule, "", recipe=recipe, threads=threads, frames=frames, seconds=seconds, busy=computing / seconds)
        for rule, recipe, threads, frames, seconds, computing in rows
    )


def _known_sums(file: Path) -> dict[str, Any]:
    """What the file says of each plan. Nothing if it is damaged or of another version: then it is written again."""
    try:
        return {
            plan: {"receipts": int(jobs["receipts"]), "jobs": [_row(*row) for row in jobs["jobs"]]}
            for plan, jobs in json.loads(file.read_bytes()).items()
        }
    except (FileNotFoundError, ValueError, TypeError, KeyError, AttributeError):
        return {}


def _row(rule: str, recipe: str, threads: int, frames: int, seconds: float, computing: float) -> list[Any]:
    return [str(rule), str(recipe), int(threads), int(frames), float(seconds), float(computing)]


def _sums(earlier: Iterable[Receipt]) -> list[list[Any]]:
    """`[rule, recipe, threads, frames, seconds, seconds in which a GPU computed]` for each kind of job."""
    sums: dict[tuple[str, str, int], list[float]] = defaultdict(lambda: [0, 0.0, 0.0])
    for receipt in earlier:
        if receipt.frames and receipt.seconds:
            numbers = receipt.frames, receipt.seconds, receipt.seconds * receipt.busy
            kind = receipt.rule, receipt.recipe, receipt.threads
            sums[kind] = [sum(pair) for pair in zip(sums[kind], numbers, strict=True)]
    return [[*names, *numbers] for names, numbers in sums.items()]


def expected_frames(videos: Videos, sampling: Sampling = NATIVE) -> np.ndarray:
    """int64 (videos,): number of sampled frames, guessed for videos that were never scanned."""
    frames = np.where(videos.frames > 0, videos.frames, GUESSED_FRAMES)
    if sampling.fps:
        return np.ceil(frames * (sampling.fps / np.where(videos.rates > 0, videos.rates, GUESSED_FPS))).astype(np.int64)
    return np.asarray(-(-frames // sampling.every))


def as_stated(videos: Videos) -> Videos:
    """The videos for an estimate: those that were never read are as long and as large as their files say.

    Of many, only some are asked. All others count as their mean.
    """
    unread = np.flatnonzero(~videos.known & (videos.frames == 0))
    asked = unread[:: len(unread) // MOST_ASKED + 1].tolist()
    found = {}
    for row in asked:
        with suppress(FeaturesError):  # the run itself says what is wrong
            found[row] = stated(videos[row].path)
    if not found:
        return videos
    columns = [videos.frames.copy(), videos.heights.copy(), videos.widths.copy()]
    for column, values in zip(columns, np.array([*found.values()]).T, strict=True):
        column[unread] = round(values.mean())
        column[[*found]] = values
    return replace(videos, frames=columns[0], heights=columns[1], widths=columns[2])


def feature_bytes(recipe: FeatureRecipe, videos: Videos, rows: np.ndarray, sampling: Sampling = NATIVE) -> int:
    """Expected size in bytes of the artifacts of these rows, as the feature estimates it."""
    frames = expected_frames(videos, sampling)
    heights = np.where(videos.heights > 0, videos.heights, GUESSED_SIZE[0])
    widths = np.where(videos.widths > 0, videos.widths, GUESSED_SIZE[1])
    sizes, counts = _by_size(frames, heights, widths, rows)
    return sum(
        int(recipe.estimated_bytes(int(total), int(height), int(width)))
        for (height, width), total in zip(sizes, counts, strict=True)
    )


def _by_size(
    frames: np.ndarray, heights: np.ndarray, widths: np.ndarray, rows: np.ndarray
) -> tuple[np.ndarray, np.ndarray]:
    """The frame sizes among these rows, and the number of frames of each. Even a million videos have few sizes."""
    # One number for both sides of a frame: rows of two numbers take ten times as long to sort.
    sizes, which = np.unique(heights[rows] << 32 | widths[rows], return_inverse=True)
    return np.stack([sizes >> 32, sizes & 0xFFFFFFFF], axis=1), np.bincount(which, frames[rows], len(sizes))


def work_seconds(stages: Stages, videos: Videos, missing: Mapping[str, np.ndarray], rates: Rates) -> np.ndarray:
    """float64 (videos,): estimated seconds for everything that a video still needs."""
    frames = expected_frames(videos, stages.sampling)
    seconds = np.zeros(len(frames))
    for name, recipe in stages.features.items():
        seconds += np.where(missing[name], frames / rates.of_feature(recipe), 0.0)
    return seconds


def free_bytes(folder: Path) -> int:
    """Free space on the disk that holds a folder, or will hold it."""
    folder = folder.absolute()
    return shutil.disk_usage(next(path for path in (folder, *folder.parents) if path.exists())).free


def refuse_if_full(run: Run) -> None:
    """Check that the missing artifacts fit on the store's disk. Videos that were never read are not counted.

    Raises NoSpace with the needed and the free bytes, unless the config says `force`.
    """
    known = run.videos.known
    needed = sum(
        feature_bytes(recipe, run.videos, run.missing(name) & known, run.stages.sampling)
        for name, recipe in run.stages.features.items()
    )
    store, free = run.config.store[0], free_bytes(run.config.store[0])
    if needed > free and not run.config.force:
        raise NoSpace(
            f"what is missing needs about {needed / 1e6:,.0f} MB and {store} has {free / 1e6:,.0f} MB free; "
            "make room, ask for fewer features, or say --config force=true"
        )
