"""Seeds or models that gave identical scores. They are one experiment, and say nothing about what differs in them."""

from collections import Counter, defaultdict
from collections.abc import Iterable, Mapping, Sequence
from dataclasses import replace

from features.evaluate.caveats import IMPORTED_SCORES, SAME_SCORES, identical_seeds
from features.evaluate.evaluation import Evaluation, System
from features.evaluate.result_cache import content_key
from features.utils.text.layout import MAX_LISTED, join_first

REMEDY = "if your code sets its own seed, give `fit` a parameter `seed` and use that; otherwise one seed is enough"
IMPORT_REMEDY = "train each with another seed, e.g. with seed=$number in an export's script, or import only one"


def with_seed_caveats(evaluation: Evaluation, systems: Sequence[System]) -> Evaluation:
    """Add a caveat to every seed of a model if any two scored all evaluated frames alike, and warn once."""
    if not evaluation.rows:
        return evaluation

    caveats: dict[str, list[str]] = {}
    for seeds in _seed_families(systems):
        counts = Counter(_scores_key(seed, evaluation) for seed in seeds)
        if identical := sum(count for count in counts.values() if count > 1):
            caveats |= {seed.name: [identical_seeds(identical, len(seeds))] for seed in seeds}
    if not caveats:
        return evaluation

    by_remedy = defaultdict(list)
    for system in (system for system in systems if system.name in caveats):
        by_remedy[IMPORT_REMEDY if IMPORTED_SCORES in system.caveats else REMEDY].append(system.name)
    warnings = [
        f"seeds gave identical scores ({join_first(names, MAX_LISTED)}): {each}" for each, names in by_remedy.items()
    ]
    return replace(_with_caveats(evaluation, caveats), warnings=(*evaluation.warnings, *warnings))


def with_same_scores_caveats(evaluation: Evaluation, systems: Sequence[System]) -> Evaluation:
    """Add a caveat to models that differ in more than their seed, but scored all evaluated frames alike.

    All their seeds must agree: an option that changes the scores of any seed has an effect.
    """
    families = defaultdict(list)
    for system in systems:
        if system.role == "model":
            families[system.family or system.name].append(system)
    if not evaluation.rows or len(families) < 2:
        return evaluation

    keys = {family: frozenset(_scores_key(seed, evaluation) for seed in seeds) for family, seeds in families.items()}
    counts = Counter(keys.values())
    caveats = {seed.name: [SAME_SCORES] for family, key in keys.items() if counts[key] > 1 for seed in families[family]}
    return _with_caveats(evaluation, caveats)


def _scores_key(system: System, evaluation: Evaluation) -> str:
    """Return the digest of a system's scores on the evaluated videos."""
    return content_key([system.scores[video] for video in evaluation.videos])


def _with_caveats(evaluation: Evaluation, caveats: Mapping[str, Sequence[str]]) -> Evaluation:
    """Append caveats, given by the name of their system, to its rows."""
    rows = (replace(row, caveats=(*row.caveats, *caveats.get(row.system, ()))) for row in evaluation.rows)
    return replace(evaluation, rows=tuple(rows))


def _seed_families(systems: Iterable[System]) -> list[list[System]]:
    """Return the seeds of each model that has several."""
    families = defaultdict(list)
    for system in systems:
        families[system.family].append(system)
    return [seeds for family, seeds in families.items() if family and len(seeds) > 1]
