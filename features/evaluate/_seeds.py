"""Seeds that gave identical scores. They are one trained model, and say nothing about how a method varies."""

from collections import Counter, defaultdict
from collections.abc import Iterable, Sequence
from dataclasses import replace

from features.datasets.annotations.folder_annotations import format_first_few
from features.evaluate._caveats import identical_seeds
from features.evaluate._result_cache import content_key
from features.evaluate.evaluation import Evaluation, System

REMEDY = "if your code sets its own seed, give `fit` a parameter `seed` and use that; otherwise one seed is enough"


def with_seed_caveats(evaluation: Evaluation, systems: Sequence[System]) -> Evaluation:
    """Add a caveat to every seed of a model if any two scored all evaluated frames alike, and warn once."""
    if not evaluation.rows:
        return evaluation

    caveats: dict[str, list[str]] = {}
    for seeds in _seed_families(systems):
        counts = Counter(content_key([seed.scores[video] for video in evaluation.videos]) for seed in seeds)
        if identical := sum(count for count in counts.values() if count > 1):
            caveats |= {seed.name: [identical_seeds(identical, len(seeds))] for seed in seeds}
    if not caveats:
        return evaluation
    rows = (replace(row, caveats=(*row.caveats, *caveats.get(row.system, ()))) for row in evaluation.rows)
    warning = f"seeds gave identical scores ({format_first_few(list(caveats))}): {REMEDY}"
    return replace(evaluation, rows=tuple(rows), warnings=(*evaluation.warnings, warning))


def _seed_families(systems: Iterable[System]) -> list[list[System]]:
    """Return the seeds of each model that has several."""
    families = defaultdict(list)
    for system in systems:
        families[system.family].append(system)
    return [seeds for family, seeds in families.items() if family and len(seeds) > 1]
