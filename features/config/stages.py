"""The recipes of a config's features and models, and which features each of them reads.

A feature has the name of its kind. If the config lists several variants of it, all but the first have names of their
own, and so has what is made from them: `flow: [dis, raft]` gives `flow` and `flow-raft`, `cubes` and `cubes-raft`.
"""

from collections.abc import Collection, Iterable, Mapping, Sequence
from contextlib import suppress
from dataclasses import dataclass, field, replace
from functools import cached_property
from pathlib import Path
from typing import Any, Self

from pydantic import SerializeAsAny, ValidationError

from features.errors import ConfigError
from features.extract.adapters.huggingface import find_again
from features.extract.feature import FeatureRecipe
from features.extract.frames.recipe import FramesRecipe, OnFrames
from features.models.base import ModelRecipe
from features.recipe import Recipe, Weights
from features.registry import find, names
from features.store.digest import artifact_key
from features.store.library import Library
from features.store.manifest import Root
from features.video.rate import STEADY
from features.video.sampling import Sampling

SEARCHED = "things"  # the feature that no model reads


class ScoresRecipe(Recipe):
    """The recipe of a model's scores. How the model scores is part of its own recipe."""

    kind = "scores"
    backend = "model"
    model: SerializeAsAny[Recipe]


@dataclass(frozen=True)
class ModelStage:
    """One model of the config. Its `label` is its name in tables and file names.

    learned   key of the model if another data set has learned it; "" if it learns from this one
    variants  kind -> name of the variant that it works with; it takes the first one of all others
    """

    label: str
    recipe: ModelRecipe
    learned: str = ""
    variants: Mapping[str, str] = field(default_factory=dict)

    def feature(self, kind: str) -> str:
        """The name of the feature of this kind that it works with."""
        return self.variants.get(kind, kind)

    @property
    def reads(self) -> dict[str, str]:
        """Kind -> name of each feature that it reads."""
        return {kind: self.feature(kind) for kind in self.recipe.reads}

    @cached_property
    def scores(self) -> ScoresRecipe:
        """The recipe of this model's scores."""
        return ScoresRecipe(model=self.recipe)


@dataclass(frozen=True)
class Stages:
    """The recipes of all features and models of a config.

    recipes   name -> recipe of every feature, in the order of computation; `frames` is always there
    variants  name -> kind -> name of the variant that this feature works with; it takes the first one of all others
    skipped   label -> reason, for the config's models that cannot be trained on this dataset; they are not in `models`
    failed    label -> error, for models whose training or scoring failed in this run; they are not in `models` either
    """

    recipes: Mapping[str, FeatureRecipe]
    models: tuple[ModelStage, ...]
    variants: Mapping[str, Mapping[str, str]] = field(default_factory=dict)
    skipped: Mapping[str, str] = field(default_factory=dict)
    failed: Mapping[str, str] = field(default_factory=dict)

    @cached_property
    def features(self) -> dict[str, FeatureRecipe]:
        """Name -> recipe of the features that are stored: all, except frames that the config does not store."""
        return {name: recipe for name, recipe in self.recipes.items() if recipe.stored}

    @property
    def sampling(self) -> Sampling:
        """Which frames of a video all features see, and their size."""
        frames = self.recipes["frames"]
        assert isinstance(frames, FramesRecipe)
        return frames.sampling

    def feature(self, name: str) -> FeatureRecipe:
        """The recipe of one feature.

        Raises ConfigError if the config has no such feature.
        """
        if name not in self.features:
            raise ConfigError(f"the config has no feature {name!r}; add it below 'features'")
        return self.features[name]

    def threaded(self, name: str) -> bool:
        """Whether more threads make a feature faster and change no number."""
        recipe = self.features.get(name)
        return isinstance(recipe, OnFrames) and recipe.threaded

    def reads(self, name: str) -> dict[str, str]:
        """Kind -> name of each feature that this one reads."""
        chosen = self.variants.get(name, {})
        return {kind: chosen.get(kind, kind) for kind in self.recipes[name].reads}

    def model(self, label: str) -> ModelStage:
        """One model, by its label.

        Raises ConfigError if the config has none with this label.
        """
        for stage in self.models:
            if stage.label == label:
                return stage
        raise ConfigError(f"the config has no model {label!r}; there are: {[stage.label for stage in self.models]}")

    def needed(self, names: Iterable[str]) -> dict[str, FeatureRecipe]:
        """Name -> recipe of these features and all that they are made from, in the order of computation."""
        wanted = set(names)
        for name in reversed(list(self.features)):
            if name in wanted:
                wanted |= set(self.reads(name).values())
        return {name: recipe for name, recipe in self.features.items() if name in wanted}

    def below(self, stage: ModelStage) -> dict[str, FeatureRecipe]:
        """Kind -> recipe of all features that a model needs, in the order of computation."""
        return {recipe.kind: recipe for recipe in self.needed(stage.reads.values()).values()}

    def untrained(self, stage: ModelStage) -> tuple[str, ...]:
        """The features that a model reads and that come from a network with random weights."""
        return tuple(name for name in stage.reads.values() if self.recipes[name].untrained)

    @cached_property
    def roles(self) -> tuple[str, ...]:
        """The roles of published files that at least one feature reads."""
        return tuple(dict.fromkeys(role for recipe in self.features.values() for role in recipe.roles))

    def keys(
        self, source: str, files: Mapping[str, str], rate: float = STEADY, has_gaps: bool = False
    ) -> dict[str, str]:
        """Name -> key of each feature of one video, from the digests of its source and of its published files.

        rate  of the video, see `features.video.rate.steady_rate`
        """
        keys: dict[str, str] = {}
        for name, recipe in self.features.items():
            keys[name] = artifact_key(recipe.digest, self.inputs(name, source, files, keys, rate, has_gaps).values())
        return keys

    def inputs(
        self,
        name: str,
        source: str,
        files: Mapping[str, str],
        keys: Mapping[str, str],
        rate: float = STEADY,
        has_gaps: bool = False,
    ) -> dict[str, str]:
        """Role -> digest or key of everything that an artifact is made from. It is recorded in the artifact.

        keys  name -> key of each feature of the same video
        """
        recipe = self.recipes[name]
        published = {f"published {role}": files[role] for role in recipe.roles}
        read = {kind: keys[read] for kind, read in self.reads(name).items()}
        return {"source": source, **read, **published, **recipe.times(rate), **recipe.gap_input(has_gaps)}

    def to_make(self, kinds: Collection[str]) -> tuple[set[str], set[str]]:
        """What a config must name to make these kinds: all kinds that they need, and the roles of published files."""
        found = self.needed(name for name, recipe in self.features.items() if recipe.kind in kinds).values()
        return {"frames", *(recipe.kind for recipe in found)}, {role for recipe in found for role in recipe.roles}

    def frozen(self) -> dict[str, Any]:
        """The recipes as JSON, with the paths of the weights on this machine. The plan holds them."""
        variants = {
            "names": list(self.recipes),
            "variants": {name: dict(chosen) for name, chosen in self.variants.items()},
            "of_models": {stage.label: dict(stage.variants) for stage in self.models if stage.variants},
        }
        plain = all(name == recipe.kind for name, recipe in self.recipes.items())
        return {
            "features": [recipe.frozen() for recipe in self.recipes.values()],
            "models": {stage.label: stage.recipe.frozen() for stage in self.models},
            "learned": {stage.label: stage.learned for stage in self.models if stage.learned},
            # Stores of earlier versions have roots without variants.
            **({} if plain else variants),
            **({"skipped": dict(self.skipped)} if self.skipped else {}),
        }

    @classmethod
    def unfrozen(cls, frozen: Mapping[str, Any]) -> Self:
        """The recipes from what `frozen` returned. Raises ConfigError if the program has changed since."""
        recipes = [unfrozen(recipe) for recipe in frozen["features"]]
        names = frozen.get("names", [recipe.kind for recipe in recipes])
        learned, variants = frozen["learned"], frozen.get("of_models", {})
        models = [
            ModelStage(label, unfrozen(recipe), learned.get(label, ""), variants.get(label, {}))
            for label, recipe in frozen["models"].items()
        ]
        named = dict(zip(names, recipes, strict=True))
        return cls(named, tuple(models), frozen.get("variants", {}), frozen.get("skipped", {}))


def unfrozen(value: Any) -> Any:
    """Build a recipe, or one of its parameters, from what `Recipe.frozen` returned.

    Raises ConfigError if the recipe has another version now, or other parameters.
    """
    if isinstance(value, list):
        return [unfrozen(entry) for entry in value]
    if not isinstance(value, dict):
        return value
    if value.keys() != {"kind", "backend", "version", "parameters"}:
        return {name: unfrozen(entry) for name, entry in value.items()}
    recipe = _recipe_class(value["kind"], value["backend"])
    parameters = {name: unfrozen(entry) for name, entry in value["parameters"].items()}
    if recipe.version == value["version"]:
        with suppress(ValidationError):
            return recipe(**parameters)
    raise ConfigError(f"the program's {recipe.kind} changed since the run was planned; start snakemake again")


def _recipe_class(kind: str, backend: str) -> type[Recipe]:
    """The class of a backend's recipe. If there is no such backend, it is the recipe of the feature itself."""
    found: type[Recipe] = find(kind, backend) if backend in names(kind) else find("feature", kind)
    return found


def learned_stages(library: Library, learned: str, weights: Sequence[Path] = (Path("weights"),)) -> Stages:
    """The recipes of the last run that has learned, with the keys of its models.

    `learned` is the name of a data set, or that of a config file if several have learned from the same data set.
    `weights` are the folders in which weights files are looked for, if they are not where they were then.

    Raises StoreError if the store knows neither, ConfigError if no model has learned from it, or if that was another
    version of the program, and MissingWeights.
    """
    root = learned_root(library, learned)
    frozen = with_weights(root.frozen, weights)
    try:
        stages = Stages.unfrozen(frozen)
    except ConfigError as error:
        reason = str(error).partition("; ")[0]
        raise ConfigError(
            f"what was learned from {learned!r} is of no use ({reason}); run that data set once more"
        ) from None
    by_label = {name.partition("/")[2]: key for name, key in root.named["model"].items()}
    models = [replace(model, learned=by_label[model.label]) for model in stages.models]
    # Whoever scores a new video did not ask to search it, too. That takes far longer.
    recipes = {name: recipe for name, recipe in stages.recipes.items() if recipe.kind != SEARCHED}
    return replace(stages, recipes=recipes, models=tuple(models), skipped={})


def learned_root(library: Library, learned: str) -> Root:
    """The root of the last run that has learned. `learned` and errors are those of `learned_stages`."""
    roots = [root for root in library.roots if root.config == learned] or library.roots_of(learned)

    def rank(root: Root) -> tuple[bool, bool]:
        """Roots that trained come first. `run VIDEOS --config-file` does not displace the default detector."""
        return bool(root.frozen.get("learned")), str(root.config).startswith(f"work/{learned}-")

    for root in sorted(roots, key=rank):
        keys = root.named.get("model", {})
        if root.frozen and keys and all(library.store.has("model", key) for key in keys.values()):
            return root
    raise ConfigError(f"no model has learned from {learned!r} yet; run that data set with a model first")


def with_weights(frozen: Any, folders: Sequence[Path]) -> Any:
    """Frozen recipes, or the content of recipes, whose weights files are where this machine has them now."""
    if isinstance(frozen, list):
        return [with_weights(entry, folders) for entry in frozen]
    if not isinstance(frozen, Mapping):
        return frozen
    if {"name", "sha256"} <= frozen.keys() <= {*Weights.model_fields}:
        if frozen.get("path") and Path(frozen["path"]).exists():
            return frozen
        found = find_again(frozen["name"], folders)
        return {**frozen, "path": found.path} if found.sha256 == frozen["sha256"] else frozen
    return {name: with_weights(entry, folders) for name, entry in frozen.items()}


def learned_datasets(library: Library) -> list[str]:
    """The data sets that models have learned from. Those that were only scored are left out."""
    roots = [root for root in library.roots if root.named.get("model") and not root.frozen.get("learned")]
    return sorted({dataset for root in roots for dataset in root.datasets})
