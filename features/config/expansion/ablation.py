"""The variants that a config lists of its features, directly or as a `grid`, and the names of the models on them."""

import json
import re
from collections.abc import Callable, Collection, Iterator, Mapping, Sequence
from dataclasses import dataclass, field, replace
from itertools import product
from math import prod
from typing import Any

from pydantic import BaseModel

from features.config.expansion.grid import MAX_COMBINATIONS, Entry, check_model_count, grid_points, with_options
from features.config.schema import Choice, Choices
from features.config.stages import ModelStage
from features.errors import ConfigError
from features.extract.feature import FeatureRecipe
from features.extract.user_code import as_json
from features.recipe import Recipe
from features.user_code.references import default_label

# A combination of variants: the position of each feature's variant, in the config's order of features.
Combination = tuple[int, ...]


@dataclass(frozen=True)
class Variant:
    """One variant of a feature.

    choice  its config entry, without a grid
    label   the label of its entry in a list; "" for the first entry
    point   its values in the entry's grid, such as `("patch=8",)`
    """

    choice: Choice
    label: str
    point: tuple[str, ...] = ()


@dataclass
class ModelRow:
    """The models of one table row, which differ only in their seed.

    number, name  the position and label of their config entry
    point         their values in the entry's grid, such as ",k=2"
    seeds         seed -> model; the only seed is "" if the entry lists none
    combinations  all combinations of variants that give these models
    """

    number: int
    name: str
    point: str
    seeds: dict[str, ModelStage] = field(default_factory=dict)
    combinations: set[Combination] = field(default_factory=set)


class ModelRows:
    """Collects the distinct models of all combinations in rows. If `limited`, they count towards a grid's limit."""

    def __init__(self, limited: bool) -> None:
        self._limited = limited
        self._rows: dict[tuple[int, str, Combination], ModelRow] = {}
        self._by_entry: dict[int, dict[tuple[str, ...], ModelRow]] = {}

    def add(self, number: int, name: str, stages: Sequence[ModelStage], combination: Combination) -> None:
        """Add an entry's models on one combination. Their labels are `name`, their values in its grid, and a seed."""
        known = self._by_entry.setdefault(number, {})
        for stage in stages:
            identity = (stage.recipe.digest, *stage.reads.values())
            if identity not in known:
                point, _, seed = stage.label.removeprefix(name).partition(" ")
                known[identity] = self._rows.setdefault((number, point, combination), ModelRow(number, name, point))
                known[identity].seeds[seed] = stage
            known[identity].combinations.add(combination)
        if self._limited:
            check_model_count(f"model {name}", len(known))

    def __iter__(self) -> Iterator[ModelRow]:
        return iter(self._rows.values())


def list_variants(kind: str, listed: Choices, has_grid: Callable[[Entry], bool]) -> Iterator[Variant]:
    """Yield the variants of a feature. Raises ConfigError for an invalid grid."""
    for position, entry in enumerate([listed] if isinstance(listed, str | dict) else listed):
        options = {"backend": entry} if isinstance(entry, str) else entry
        name = options.get("label") or default_label(str(options.get("backend", options.get("preset", ""))))
        label = str(name) if position else ""
        if has_grid(options):
            for point, values in grid_points(f"feature {kind}", options, of_model=False):
                yield Variant(with_options(f"feature {kind}", options, values), label, point)
        else:
            yield Variant(entry, label)


def with_own_folder(kind: str, variant: Variant, published: Collection[str]) -> Variant:
    """Let imported clips read the folder that `published` lists under their name, such as `clips-audio`, if any."""
    options = {"backend": variant.choice} if isinstance(variant.choice, str) else variant.choice
    role = f"{kind}-{variant.label}"
    if kind != "clips" or options.get("backend") != "import" or role not in published:
        return variant
    return replace(variant, choice={**options, "role": role})


class Ablation:
    """The variants of each feature kind. Raises ConfigError if grids give too many combinations."""

    def __init__(self, variants: Mapping[str, Sequence[Variant]]) -> None:
        self._variants = variants
        self.grids = [kind for kind, listed in variants.items() if any(variant.point for variant in listed)]
        if self.grids and (count := prod(map(len, variants.values()))) > MAX_COMBINATIONS:
            raise ConfigError(f"the features have {count:,} combinations; list values for at most {MAX_COMBINATIONS:,}")
        self.combinations = list(product(*(range(len(listed)) for listed in variants.values())))
        self._options: dict[tuple[str, int], dict[str, Any]] = {}

    def written_out(self) -> dict[str, Choices]:
        """Return the config's `features` with a labelled list in place of each grid."""
        return {kind: tuple(self._entry(kind, each) for each in listed) for kind, listed in self._variants.items()}

    def _entry(self, kind: str, variant: Variant) -> Choice:
        if not variant.point or isinstance(variant.choice, str):
            return variant.choice
        # It names a Snakemake rule, which options such as --set-threads separate from their value by "=".
        words = filter(None, [variant.label, kind if len(self.grids) > 1 else "", *variant.point])
        return {**variant.choice, "label": re.sub(r"[^A-Za-z0-9.-]", "_", "_".join(words)).lstrip("_")}

    def note_options(self, combination: Combination, entries: Mapping[str, Any], recipes: Mapping[str, Recipe]) -> None:
        """Record what sets each variant of a combination apart. `entries` is `written_out` without local paths."""
        for kind, position in zip(self._variants, combination, strict=True):
            if (kind, position) not in self._options and kind in recipes:
                self._options[kind, position] = _varied_options(entries[kind], position, recipes[kind])

    def label(self, row: ModelRow) -> str:
        """Name a row by its entry, its listed variants and its values in grids: `knn-raft,cubes.patch=8,k=2`."""
        varied = self._varied(row.combinations).items()
        points = [f"{kind}.{value}" for kind, position in varied for value in self._variants[kind][position].point]
        return ",".join([self._stem(row), *points]) + row.point

    def stages(self, row: ModelRow) -> Iterator[ModelStage]:
        """Yield a row's models with their final labels, their grid and their features' varied options."""
        label = self.label(row)
        stem = self._stem(row)
        options = {
            f"{kind}.{option}": value
            for kind, position in self._varied(row.combinations).items()
            for option, value in self._options[kind, position].items()
        }
        for seed, stage in row.seeds.items():
            yield replace(
                stage, label=seed_label(label, seed), grid="" if label == stem else stem, feature_options=options
            )

    def _stem(self, row: ModelRow) -> str:
        first = zip(self._variants.values(), min(row.combinations), strict=True)
        return "-".join([row.name, *filter(None, (listed[position].label for listed, position in first))])

    def _varied(self, combinations: Collection[Combination]) -> dict[str, int]:
        """Return kind -> position of the variant, for the features that a model with these combinations depends on."""
        first = min(combinations)
        return {
            kind: first[axis]
            for axis, (kind, listed) in enumerate(self._variants.items())
            if any((*first[:axis], other, *first[axis + 1 :]) not in combinations for other in range(len(listed)))
        }


def seed_label(label: str, seed: str) -> str:
    """Return the label of one model of a row."""
    return f"{label} {seed}" if seed else label


def _varied_options(entries: Sequence[Choice], position: int, recipe: Recipe) -> dict[str, Any]:
    """Return one variant's values of the options in which the entries differ. Its recipe supplies the defaults."""
    presets = [entry.get("preset") for entry in entries if isinstance(entry, dict)]
    flat = [
        dict(_flatten({"preset" if entry in presets else "backend": entry} if isinstance(entry, str) else entry))
        for entry in entries
    ]
    own = flat[position]
    names = [name for each in flat for name in each if name != "label"]
    varied = [name for name in dict.fromkeys(names) if any(each.get(name, ...) != own.get(name, ...) for each in flat)]
    values = {name: own[name] if name in own else _default(recipe, name) for name in varied}
    return {name: value for name, value in values.items() if name in own or isinstance(value, str | int | float)}


def _flatten(entry: Entry, prefix: str = "") -> Iterator[tuple[str, Any]]:
    for name, value in entry.items():
        if isinstance(value, dict) and value:
            yield from _flatten(value, f"{prefix}{name}.")
        else:
            yield prefix + name, json.loads(json.dumps(as_json(value), default=str))  # YAML also has dates


def _default(recipe: Any, option: str) -> Any:
    """Return a recipe's value of a dotted option, or None if it has none of that name."""
    for name in option.split("."):
        if not isinstance(recipe, BaseModel):
            return None
        parts = [recipe, *recipe.backends] if isinstance(recipe, FeatureRecipe) else [recipe]
        recipe = next((getattr(part, name) for part in parts if name in type(part).model_fields), None)
    return recipe
