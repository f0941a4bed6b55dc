"""The earlier runs that a feature or model is compared with: this config's last one, or the nearest stored variant."""

from collections.abc import Callable, Iterable, Mapping
from dataclasses import dataclass, field, replace
from functools import cache, cached_property
from itertools import islice
from pathlib import Path
from typing import Any

from features.config.stages import ModelStage
from features.pipeline.dry_run.settings import Difference, feature_differences, model_comparison, model_differences
from features.pipeline.dry_run.videos import VideoChanges
from features.pipeline.state.manifest import last_manifest
from features.pipeline.state.run import Run
from features.store.layout import kind_of
from features.store.lookup.omitted_defaults import is_recipe
from features.store.manifest import Manifest, project_id
from features.store.retention.roles import Role, role_of
from features.store.runs.names import with_limit
from features.store.runs.trials import is_limited

# Another config counts as having stored a feature if one of this many of its artifacts exists.
CHECKED_KEYS = 32


@dataclass(frozen=True, eq=False)
class EarlierRun:
    """One dataset of a manifest. `is_own` if it is the last run of the current config."""

    run: Run
    manifest: Manifest
    dataset: str
    is_own: bool
    # Every reader of a feature asks for its differences, and a grid may have a thousand readers.
    _differences: dict[tuple[str, str], list[Difference]] = field(default_factory=dict, init=False, repr=False)

    @cached_property
    def videos(self) -> VideoChanges:
        """How the current videos differ from this run's."""
        return VideoChanges(self.run, self.manifest, self.dataset)

    @cached_property
    def features(self) -> dict[str, Any]:
        """Feature name -> stored recipe."""
        frozen = self.manifest.frozen
        recipes = [recipe if _is_well_formed(recipe) else None for recipe in frozen.get("features", [])]
        names = frozen.get("names") or [recipe and recipe["kind"] for recipe in recipes]
        return {str(name): recipe for name, recipe in zip(names, recipes, strict=False) if recipe}

    @cached_property
    def models(self) -> dict[str, Any]:
        """Model label -> stored recipe."""
        recipes = self.manifest.frozen.get("models", {})
        return {label: recipe for label, recipe in recipes.items() if _is_well_formed(recipe)}

    def feature_keys(self, name: str) -> Mapping[str, str]:
        """Return source digest -> key of a feature."""
        return self.manifest.features.get(self.dataset, {}).get(name, {})

    def model_key(self, kind: str, label: str) -> str:
        """Return the key of a `model` or its `scores`; "" if the manifest has none."""
        return self.manifest.named.get(kind, {}).get(f"{self.dataset}/{label}", "")

    def input_name(self, reader: str, kind: str, of_model: bool = False) -> str:
        """Return the name of the variant of this kind that a feature or model read."""
        variants = self.manifest.frozen.get("of_models" if of_model else "variants", {}).get(reader)
        return str(variants.get(kind, kind)) if isinstance(variants, Mapping) else kind

    def differences(self, earlier_name: str, name: str) -> list[Difference]:
        """Compare the own parameters of a current feature with those of one of this run."""
        if (earlier_name, name) not in self._differences:
            recipe = self.run.stages.recipes[name]
            before = _config_entry(self.manifest.asked, recipe.kind)
            now = _config_entry(self.run.config.asked, recipe.kind)
            self._differences[earlier_name, name] = feature_differences(
                self.features[earlier_name], recipe, before, now
            )
        return self._differences[earlier_name, name]

    @property
    def has_same_frames(self) -> bool:
        """Whether it sampled the same frames as the current run. A manifest has the labels of only those."""
        before = self.features.get("frames", {}).get("parameters", {})
        now = self.run.stages.recipes["frames"].content()["parameters"]
        return all(before.get(name) == now.get(name) for name in ("policy", "every", "fps"))

    @property
    def title(self) -> str:
        """The config's name, with its owner and folder if it belongs to another project."""
        manifest = self.manifest
        name = with_limit(str(manifest.identity) or "a config", manifest.asked)
        is_here = manifest.project == project_id(Path.cwd())
        return name if is_here else f"{name} of the user {manifest.owner} in {manifest.path}"


@dataclass(frozen=True)
class Baseline:
    """The feature or model `name` of an earlier run, and how the current one's own parameters differ from it."""

    earlier: EarlierRun
    name: str
    differences: list[Difference]


class Baselines:
    """Finds the baselines of one run. Other configs' manifests are read only if the last run lacks something."""

    def __init__(self, run: Run) -> None:
        self._run = run
        self._has = cache(run.store.has)  # most runs repeat the keys of others
        manifest = last_manifest(run)
        self.last = EarlierRun(run, manifest, run.called, is_own=True) if manifest else None

    def of_feature(self, name: str) -> Baseline | None:
        """Return the baseline of a feature; None if nothing comparable is stored."""
        if self.last and name in self.last.features:
            return Baseline(self.last, name, self.last.differences(name, name))
        candidates = (
            Baseline(earlier, other, earlier.differences(other, name))
            for earlier in self._feature_runs
            for other in earlier.features
            if kind_of(other) == kind_of(name)
        )
        return _nearest(candidates, self._has_feature)

    def of_model(self, stage: ModelStage) -> Baseline | None:
        """Return the baseline of a model; None if nothing comparable is stored."""
        if self.last and stage.label in self.last.models:
            return Baseline(self.last, stage.label, model_differences(self.last.models[stage.label], stage.recipe))
        compare = model_comparison(stage.recipe)
        candidates = (
            Baseline(earlier, stage.label, compare(earlier.models[stage.label]))
            for earlier in self._model_runs
            if stage.label in earlier.models
        )
        return _nearest(candidates, self._has_model)

    @cached_property
    def _feature_runs(self) -> list[EarlierRun]:
        """`_others`, without those that repeat the features of one before them, as most do."""
        first: dict[tuple[object, ...], EarlierRun] = {}
        for earlier in self._others:
            manifest = earlier.manifest
            settings = repr(
                [manifest.frozen.get("features"), manifest.frozen.get("names"), manifest.asked.get("features")]
            )
            columns = manifest.features.get(earlier.dataset, {})  # equal ones are one object
            first.setdefault((settings, *columns, *map(id, columns.values())), earlier)
        return list(first.values())

    @cached_property
    def _model_runs(self) -> list[EarlierRun]:
        """`_others`, in which this config's earlier runs count as its own: its last manifest omits a failed model."""
        if self.last is None:
            return self._others
        own = self.last.title, self.last.dataset
        return [replace(each, is_own=True) if (each.title, each.dataset) == own else each for each in self._others]

    @cached_property
    def _others(self) -> list[EarlierRun]:
        """The runs in all stores that share videos with this one, newest first. Superseded ones count too.

        Those with `limit` come last, since most videos would be new to them.
        """
        manifests = []
        for store in (self._run.store, *self._run.store.others):
            names = (name for name in store.manifest_names() if role_of(name) is not Role.REPLACED)
            manifests += self._run.manifests.read_all(store, names)
        manifests.sort(key=lambda manifest: (is_limited(manifest), -manifest.time))
        runs = [EarlierRun(self._run, each, dataset, is_own=False) for each in manifests for dataset in each.datasets]

        def video_list(earlier: EarlierRun) -> int:
            return id(earlier.manifest.datasets[earlier.dataset])

        one_per_list = {video_list(earlier): earlier for earlier in runs}
        overlapping = {videos for videos, earlier in one_per_list.items() if earlier.videos.has_common_videos()}
        return [earlier for earlier in runs if video_list(earlier) in overlapping]

    def _has_feature(self, baseline: Baseline) -> bool:
        keys = islice(baseline.earlier.feature_keys(baseline.name).values(), CHECKED_KEYS)
        return any(self._has(kind_of(baseline.name), key) for key in keys)

    def _has_model(self, baseline: Baseline) -> bool:
        """A model of the config's own runs counts even if it is not stored."""
        key = baseline.earlier.model_key("model", baseline.name)
        return baseline.earlier.is_own or (bool(key) and self._has("model", key))


def _nearest(candidates: Iterable[Baseline], is_stored: Callable[[Baseline], bool]) -> Baseline | None:
    """Return the first of the most similar stored candidates. The store is asked only about those that would win."""
    nearest = None
    for candidate in candidates:
        is_nearer = nearest is None or _distance(candidate) < _distance(nearest)
        if is_nearer and is_stored(candidate):
            nearest = candidate
            if not nearest.differences:
                break
    return nearest


def _distance(baseline: Baseline) -> tuple[bool, int]:
    """Order baselines by similarity. Another backend is further away than any number of options."""
    other_backend = any(each.path in (("backend",), ("preset",), ("name",)) for each in baseline.differences)
    return other_backend, len(baseline.differences)


def _config_entry(asked: Mapping[str, Any], kind: str) -> Any:
    features = asked.get("features")
    return features.get(kind) if isinstance(features, Mapping) else None


def _is_well_formed(value: Any) -> bool:
    """Return whether a value of a manifest is a recipe that can be compared. Other people write manifests too."""
    return is_recipe(value) and _has_well_formed_recipes(value)


def _has_well_formed_recipes(value: Any) -> bool:
    if isinstance(value, list):
        return all(map(_has_well_formed_recipes, value))
    if not isinstance(value, Mapping):
        return True
    expected_types = {"kind": str, "backend": str, "parameters": dict} if is_recipe(value) else {}
    has_types = all(isinstance(value[name], kind) for name, kind in expected_types.items())
    return has_types and all(map(_has_well_formed_recipes, value.values()))
