"""From a config to recipes.

A config that lists several variants of a feature stands for several configs, one for each combination. What they have
in common is computed once. So each model is there once for each variant of what it reads.
"""

import re
from collections import Counter
from collections.abc import Iterator, Mapping, Sequence
from contextlib import suppress
from itertools import product
from typing import Any

from features.config.schema import Choice, Choices, Config, collecting, open_store
from features.config.stages import ModelStage, Stages, learned_stages
from features.errors import ConfigError, ConfigErrors, FeaturesError
from features.extract.feature import FeatureRecipe
from features.extract.pretrained.weights import allow_missing_weights
from features.models.base import ModelRecipe
from features.models.folds import FoldsRecipe
from features.recipe import Context
from features.registry import find, names
from features.store.library import Library

LABEL = re.compile(r"[A-Za-z0-9][A-Za-z0-9._-]*")
# Takes the place of a wrong entry, so that the entries that read it can be checked too. It is never computed.
SUBSTITUTES = {
    "frames": "native",
    "flow": "dis",
    "motion": "dis",
    "boxes": "yolo",
    "poses": "rtmpose",
    "tracks": "bytetrack",
    "cubes": "lbrspr",
    "clips": "i3d",
    "objects": "corrected",
}


def resolve(config: Config, dataset: str) -> Stages:
    """The recipes of a config for a data set (its full name, e.g. `ucsdped2`), or those that it has `learned`.

    Raises ConfigError with every entry that is wrong, or that reads a feature that the config does not name. Nothing is
    computed that the user did not name.
    """
    if config.learned:
        return learned_stages(Library(open_store(config)), config.learned, config.weights)
    found = Combined()
    errors: list[FeaturesError] = []
    for labels, features in combinations(config.features):
        recipes = _features(features, Context(dataset, config.weights, {}), errors)
        variants = {} if errors else found.add_features(recipes, labels)
        context = Context(dataset, config.weights, recipes)
        for number, choice in enumerate(config.models):
            label = "-".join([str(choice.get("label") or choice["name"]), *labels])
            with collecting(errors):
                for entry in seeded({**choice, "label": label}):
                    found.add_model(number, ModelStage(str(entry["label"]), _model(entry, context), variants=variants))
    if errors:
        raise ConfigErrors.of(errors)
    return found.stages()


class Combined:
    """The features and models of several combinations of variants, each of them once.

    What is in no earlier combination has the labels of its own in its name.
    """

    def __init__(self) -> None:
        self._names: dict[tuple[str, ...], str] = {}
        self._recipes: dict[str, FeatureRecipe] = {}
        self._variants: dict[str, dict[str, str]] = {}
        self._models: dict[tuple[str, ...], tuple[int, ModelStage]] = {}

    def add_features(self, recipes: Mapping[str, FeatureRecipe], labels: Sequence[str]) -> dict[str, str]:
        """Add the features (kind -> recipe) of a combination. Returns the variants among them: kind -> name."""
        variants: dict[str, str] = {}
        for kind, recipe in recipes.items():
            same = (recipe.digest, *(variants.get(read, read) for read in recipe.reads))
            if same not in self._names:
                self._add(same, "-".join([kind, *labels]), recipe, variants)
            if (name := self._names[same]) != kind:
                variants[kind] = name
        return variants

    def _add(self, same: tuple[str, ...], name: str, recipe: FeatureRecipe, variants: Mapping[str, str]) -> None:
        if name in self._recipes:  # labels may hold hyphens, too
            raise ConfigError(f"two variants are called {name!r}; give one a 'label' of its own")
        self._names[same], self._recipes[name] = name, recipe
        if variants:
            self._variants[name] = dict(variants)

    def add_model(self, number: int, stage: ModelStage) -> None:
        """Add a model, unless an earlier combination has it. `number` is its place in the config."""
        self._models.setdefault((str(number), stage.recipe.digest, *stage.reads.values()), (number, stage))

    def stages(self) -> Stages:
        """All of them, in the order of computation. Raises ConfigError if two models have the same label."""
        order = list(names("feature"))
        recipes = dict(sorted(self._recipes.items(), key=lambda pair: order.index(pair[1].kind)))
        models = [stage for _, stage in sorted(self._models.values(), key=lambda pair: pair[0])]
        for label, times in Counter(model.label for model in models).items():
            if times > 1:
                raise ConfigError(f"two models are called {label!r}; give each a 'label' of its own in the config")
        return Stages(recipes, tuple(models), self._variants)


def combinations(features: Mapping[str, Choices]) -> Iterator[tuple[list[str], dict[str, Choice]]]:
    """Every combination of the variants of all features, and the labels of those that are not the first of theirs.

    >>> list(combinations({"flow": ["dis", "raft"], "boxes": "motion"}))
    [([], {'flow': 'dis', 'boxes': 'motion'}), (['raft'], {'flow': 'raft', 'boxes': 'motion'})]
    """
    listed = {kind: _variants(kind, entry) for kind, entry in features.items()}
    counted = Counter(label for variants in listed.values() for label, _ in variants if label)
    for label, times in counted.items():
        if times > 1:
            raise ConfigError(f"two variants of features are called {label!r}; give one a 'label' of its own")
    for chosen in product(*listed.values()):
        yield [label for label, _ in chosen if label], dict(zip(listed, (entry for _, entry in chosen), strict=True))


def _variants(kind: str, entry: Choices) -> list[tuple[str, Choice]]:
    """(label, config entry) of each variant of a feature. The first one has the label "".

    A label is given in the entry, or it is the name of the backend or the preset.
    """
    if "-" in kind:
        raise ConfigError(f"{kind}: a hyphen marks variants; register the feature as {kind.replace('-', '_')}")
    if isinstance(entry, str | dict):
        entry = (entry,)
    if not entry:
        raise ConfigError(f"config key 'features': {kind} is an empty list; name a preset or a backend")
    if kind == "frames" and len(entry) > 1:
        raise ConfigError("frames have no variants, since labels and times belong to them; write a config for each")
    found: list[tuple[str, Choice]] = []
    for choice in entry:
        parameters = {"backend": choice} if isinstance(choice, str) else dict(choice)
        label = str(parameters.pop("label", None) or parameters.get("backend", parameters.get("preset", "")))
        if found and not LABEL.fullmatch(label):
            raise ConfigError(f"a variant of {kind} needs a 'label' of letters and digits: {choice}")
        found.append((label if found else "", choice if isinstance(choice, str) else parameters))
    return found


def _features(wanted: Mapping[str, Choice], context: Context, errors: list[FeaturesError]) -> dict[str, FeatureRecipe]:
    """Kind -> recipe, in the order of computation. `frames` is always there. Wrong entries add to `errors`."""
    recipes: dict[str, FeatureRecipe] = {}
    wanted = {"frames": "native", **wanted}
    for kind in (kind for kind in names("feature") if kind in wanted):
        known = Context(context.dataset, context.weights, dict(recipes))
        with collecting(errors):
            recipes[kind] = find("feature", kind).resolve(wanted[kind], known)
            if recipes[kind].stored:
                _require(kind, recipes[kind].reads, known)
        if kind not in recipes and kind in SUBSTITUTES:
            with allow_missing_weights(), suppress(ConfigError):  # the entry's own error is already recorded
                recipes[kind] = find("feature", kind).resolve(SUBSTITUTES[kind], known)
    return recipes


def _model(choice: Mapping[str, Any], context: Context) -> ModelRecipe:
    own = {name: value for name, value in choice.items() if name != "folds"}
    recipe: ModelRecipe = find("model", choice["name"]).resolve(own, context)
    if "folds" in choice:
        recipe = FoldsRecipe.around(recipe, choice["folds"])
    _require(f"model {choice['name']}", recipe.reads, context)
    return recipe


def _require(what: str, reads: Sequence[str], context: Context) -> None:
    missing = [kind for kind in reads if kind not in context.recipes]
    if missing:
        raise ConfigError(f"{what} needs {', '.join(missing)}; add it below 'features' in the config")


def seeded(choice: Mapping[str, Any]) -> list[Mapping[str, Any]]:
    """One entry for each of the `seeds` of a model; the entry itself if it has none.

    >>> seeded({"name": "gru", "label": "gru", "seeds": [0, 1]})
    [{'name': 'gru', 'label': 'gru 0', 'seed': 0}, {'name': 'gru', 'label': 'gru 1', 'seed': 1}]
    """
    if "seeds" not in choice:
        return [choice]
    seeds, label = choice["seeds"], choice["label"]
    if not isinstance(seeds, list | tuple) or not seeds:
        raise ConfigError(f"model {label}: seeds is {seeds!r}, expected a list, e.g. [0, 1, 2]")
    rest = {name: value for name, value in choice.items() if name != "seeds"}
    return [{**rest, "label": f"{label} {seed}", "seed": seed} for seed in seeds]
