"""The resolution of a `fusion` entry: finding its members among the other models, and pairing their seeds."""

from collections.abc import Iterator, Mapping, Sequence

from features.config.expansion.ablation import Ablation, Combination, ModelRow, seed_label
from features.config.expansion.grid import GRID, Entry, check_model_count, grid_points, with_options
from features.config.stages import ModelStage
from features.errors import ConfigError
from features.models.fusion import FusionRecipe
from features.registry import did_you_mean, find

# One row for each name in `of`, the values in their grids that the names leave open, and their common combinations.
Selection = tuple[tuple[str, ...], str, set[Combination]]


def is_fusion(entry: Entry) -> bool:
    """Return whether a model's entry is the built-in fusion. A plug-in may have the same name."""
    return entry["name"] == FusionRecipe.backend and find("model", entry["name"]) is FusionRecipe


def fusion_rows(number: int, entry: Entry, others: Sequence[ModelRow], ablation: Ablation) -> Iterator[ModelRow]:
    """Yield the rows of an entry: one for each point of its grid and each choice among its members' rows."""
    what = f"model {entry['label']}"
    rows = {ablation.label(row): row for row in others}
    count = 0
    for point, values in grid_points(what, entry) if GRID in entry else [((), {})]:
        recipe = FusionRecipe.from_entry(what, with_options(what, entry, values))
        for labels, inherited, combinations in _selections(what, list(recipe.of), rows, ablation):
            if len(set(labels)) < len(labels):
                raise ConfigError(f"{what}: 'of' names {max(labels, key=labels.count)!r} twice; remove one")
            weights = dict(zip(labels, recipe.of.values(), strict=True))
            seeds = {
                seed: ModelStage(
                    "", FusionRecipe(of=weights, standardise=recipe.standardise, seed=seed or None), members=members
                )
                for seed, members in _pair_seeds(what, {label: list(rows[label].seeds) for label in labels}).items()
            }
            check_model_count(what, count := count + len(seeds))
            yield ModelRow(number, entry["label"], ",".join([inherited, *point]), seeds, combinations)


def _selections(what: str, names: Sequence[str], rows: Mapping[str, ModelRow], ablation: Ablation) -> list[Selection]:
    """List the ways to choose a row for each name, such that those chosen by their entry share feature variants."""
    selections: list[Selection] = [((), "", set(ablation.combinations))]
    for name in names:
        matching = {label: row for label, row in rows.items() if name in (row.name, row.name + row.point)}
        # The first variant's row has the label of its entry. Beside another of these rows, the label means that row.
        if name in rows and (not matching or any(other in matching for other in names if other != name)):
            selections = [((*labels, name), point, shared) for labels, point, shared in selections]
        elif matching:
            selections = [
                ((*labels, label), point + (row.point.replace(",", f",{name}.") if name == row.name else ""), common)
                for labels, point, shared in selections
                for label, row in matching.items()
                if (common := shared & row.combinations)
            ]
            check_model_count(what, len(selections))
        else:
            known = dict.fromkeys([*(row.name for row in rows.values()), *rows])
            raise ConfigError(
                f"{what}: {name!r} in 'of' is not a model that can be fused{did_you_mean(name, known)}; "
                f"available: {', '.join(map(repr, known)) or 'none, so add some under models'}"
            )
    return selections


def _pair_seeds(what: str, seeds: Mapping[str, Sequence[str]]) -> dict[str, dict[str, str]]:
    """Return seed -> row -> label of its model. A row with one model joins every seed."""
    several = {label: listed for label, listed in seeds.items() if len(listed) > 1}
    if len(set(map(frozenset, several.values()))) > 1:
        found = " and ".join(f"{label} has [{', '.join(listed)}]" for label, listed in several.items())
        raise ConfigError(f"{what}: the seeds do not pair up: {found}; give its members the same 'seeds', or none")
    return {
        seed: {label: seed_label(label, seed if label in several else listed[0]) for label, listed in seeds.items()}
        for seed in next(iter(several.values()), [""])
    }
