"""Compute some artifacts of a store again, and report the differences to the stored numbers."""

import random
import tempfile
from collections.abc import Collection, Iterator
from dataclasses import dataclass
from pathlib import Path

from features.config.schema import Config
from features.config.stages import Stages
from features.datasets.base import Video
from features.datasets.precomputed.boxes import own_files
from features.errors import NotStored, SourceError
from features.pipeline.run_loader import open_run
from features.pipeline.sources import file_digests, index_of
from features.pipeline.steps.extract_video import Extraction
from features.store.lazy import largest_difference
from features.store.store import Store


@dataclass(frozen=True)
class Difference:
    """The difference between a stored artifact and the same artifact computed now.

    largest   array -> largest absolute difference, in the array's units; infinite if shapes or missing values differ
    """

    kind: str
    video: str
    key: str
    largest: dict[str, float]


def recompute(
    config: Config, share: float, seed: int | None = None, only: Collection[str] = ()
) -> Iterator[Difference]:
    """Compute a random share (0 to 1, at least one artifact) of a config's features again, in a temporary store.

    `only` holds the keys to choose from. If it is empty, all are.

    Raises NotStored if the store has none of them: a check that compares nothing would prove nothing.
    """
    run = open_run(config.model_copy(update={"models": ()}))  # only features are computed again
    there = [
        (name, row)
        for name in run.stages.features
        for row, present in enumerate(run.present[name].tolist())
        if present and (not only or run.keys[name][row] in only)
    ]
    if not there:
        raise NotStored(
            f"{run.store} has no feature of this config for a video that was read at its present place, so nothing "
            "can be computed again; run the pipeline, or name another config"
        )
    chosen = random.Random(seed).sample(there, min(len(there), max(1, round(share * len(there)))))  # noqa: S311
    with tempfile.TemporaryDirectory(prefix="features-recompute-") as folder:
        aside = Store(Path(folder) / "store", config.format, create=True)
        for name, row in sorted(chosen):
            yield _again(config, run.stages, name, run.videos[row], aside)


def _again(config: Config, stages: Stages, name: str, video: Video, aside: Store) -> Difference:
    work, kind = Extraction(config, stages, name, threads=1), stages.recipes[name].kind
    index = index_of(work.scans, video)
    files = own_files(video, file_digests(work.scans, video, stages.roles))
    if index is None or not all(files.values()):
        raise SourceError(f"{video.id} changed while its artifacts were compared; start the command again")
    key = stages.keys(index.digest, files, index.rate, bool(index.gaps))[name]
    work.write(video, index, aside)
    with work.store.open(kind, key) as kept, aside.open(kind, key) as made:
        return Difference(
            kind, video.id, key, {name: largest_difference(kept[name], made[name]) for name in kept.names}
        )
