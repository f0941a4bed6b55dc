"""Verification by recomputation: compute stored artifacts again and compare the values."""

import random
import tempfile
from collections.abc import Collection, Iterator
from dataclasses import dataclass
from pathlib import Path

from features.config.corrections import Timing
from features.config.keys import video_keys
from features.config.schema import Config
from features.config.stages import Stages
from features.datasets.base import Video
from features.datasets.precomputed.boxes import video_input_digests
from features.errors import NotStored, SourceError
from features.extract.user_function import own_environment
from features.forensics.compare.devices import wrong_arrays
from features.pipeline.planning.run_loader import open_run
from features.pipeline.state.dataset.sources import cached_index, file_digests
from features.pipeline.steps.extraction.video import Extraction
from features.store.arrays.lazy import max_abs_difference
from features.store.store import Store


@dataclass(frozen=True)
class RecomputeDifference:
    """The difference between a stored artifact and its recomputation.

    largest   array -> maximum absolute difference in the array's units; infinite if shapes or missing values differ
    wrong     the arrays that differ by more than devices do
    """

    kind: str
    video: str
    key: str
    largest: dict[str, float]
    wrong: list[str]


def recompute(
    config: Config, share: float, seed: int | None = None, only: Collection[str] = ()
) -> Iterator[RecomputeDifference]:
    """Recompute a random fraction `share` of a config's features (at least one) in a temporary store.

    `only` restricts the choice to these keys, unless it is empty. Raises NotStored if there is nothing to compare,
    since an empty check would prove nothing.
    """
    run = open_run(config.model_copy(update={"models": ()}))  # models are not recomputed
    stored = [
        (name, row)
        for name in run.stages.features
        for row, present in enumerate(run.present[name].tolist())
        if present and (not only or run.keys[name][row] in only)
    ]
    if not stored:
        raise NotStored(
            f"{run.store} has no feature of this config for a video indexed at its current path, so there is nothing "
            "to recompute; run the pipeline, or pass another config"
        )
    chosen = random.Random(seed).sample(stored, min(len(stored), max(1, round(share * len(stored)))))  # noqa: S311
    with tempfile.TemporaryDirectory(prefix="features-recompute-") as folder:
        scratch = Store(Path(folder) / "store", config.format, create=True)
        for name, row in sorted(chosen):
            yield _recompute_one(config, run.stages, name, run.videos[row], scratch)


def _recompute_one(config: Config, stages: Stages, name: str, video: Video, scratch: Store) -> RecomputeDifference:
    """Recompute one feature of a video in a scratch store and compare it with the stored artifact."""
    extraction = Extraction(config, stages, name, threads=1)
    kind = stages.recipes[name].kind
    index = cached_index(extraction.scans, video)
    files = video_input_digests(video, file_digests(extraction.scans, video, stages.roles))
    if index is None or not all(files.values()):
        raise SourceError(f"{video.id} changed while its artifacts were compared; run the command again")
    key = video_keys(stages, index.digest, files, Timing.of(index), video.id)[name]
    environment = own_environment(extraction.recipe)
    with environment():
        extraction.write(video, index, scratch)
    with extraction.store.open(kind, key) as stored, scratch.open(kind, key) as fresh:
        largest = {name: max_abs_difference(stored[name], fresh[name]) for name in stored.names}
        wrong = wrong_arrays(stored, fresh, largest, has_network=bool(extraction.recipe.uses_gpu))
    return RecomputeDifference(kind, video.id, key, largest, wrong)
