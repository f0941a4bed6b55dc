"""What a config file and its code mean without a run's overrides.

The file is resolved as if it ran as it is. So a model's digest changes with its recipes and with nothing else, and is
the same in each trial of the file.
"""

import logging
from collections import defaultdict
from collections.abc import Iterator, Mapping
from contextlib import contextmanager
from pathlib import Path
from typing import Any

from features.config.data_digest import canonical_text
from features.config.resolve import resolve
from features.config.schema import Config, expand_paths, read_config
from features.config.script_writes import ignore_program_writes
from features.config.stages import ModelStage, Stages
from features.datasets.holdout import create_dataset
from features.errors import FeaturesError
from features.extract.pretrained.weights import allow_missing_weights
from features.models.program import ProgramRecipe
from features.recipe import Recipe, Weights
from features.registry import find
from features.store.digest import digest
from features.store.runs.file_digests import OTHER_MODELS, FileDigests, digest_of_model
from features.user_code.references import entry_label

_DIGITS = 16
_UNRESOLVED = "as written"  # the scope of a file that is complete only with overrides


class OriginalConfig:
    """The config file of a run.

    values   its keys from `read_file_values`; None if the run has read no file
    config   the run's config, with the overrides
    stages   the recipes of `config` on `dataset`, the full name of its dataset
    """

    def __init__(self, values: Mapping[str, Any] | None, config: Config, stages: Stages, dataset: str) -> None:
        self._values = values
        self._config = config
        self._stages = stages
        self._dataset = dataset
        self._without_writes: dict[tuple[str, str], Stages] = {}
        self._own = self._read()
        self._on_data = self._read(dataset=config.dataset)
        # The file's recipes on the run's dataset; None if it has none without the overrides.
        self.stages = self._resolve(self._on_data, dataset)

    def digests(self) -> FileDigests:
        """Compute what the run's manifest records of the file and the code."""
        training = self._stages.training
        if training:
            training = training._replace(applied=_digests_by_label(self._stages, ()))
        return FileDigests(self._model_digests(), self._code_digests(), training=training)

    def gives_same_weights(self) -> bool:
        """Return whether the run would have the same keys with the file's folders of weights."""
        try:
            stated = {key: value for key, value in (self._values or {}).items() if key == "weights"}
            folders = Config.model_validate(expand_paths(stated)).weights
        except FeaturesError, ValueError:
            return False
        stages = self._resolve(self._config.model_copy(update={"weights": folders}), self._dataset)
        if stages is None:
            return False
        other = _digests_by_label(stages, ())
        return all(other.get(label) == own for label, own in _digests_by_label(self._stages, ()).items())

    def _model_digests(self) -> dict[str, dict[str, str]]:
        if self._values is None:
            return {}

        scopes = {}
        if self._on_data and self.stages:
            scopes[self._dataset] = self._digests_in(self._on_data, self._dataset, self.stages)
        else:
            scopes[_UNRESOLVED] = self._digests_as_written()
        if self._own:
            scopes |= self._digests_on_own_dataset(self._own)
            scopes[f"data of {self._config.called(self._dataset)}"] = {OTHER_MODELS: _data_digest(self._own)}
        return scopes

    def _digests_on_own_dataset(self, own: Config) -> dict[str, dict[str, str]]:
        """Return the scope of the dataset that the file names, which its runs on other datasets have in common."""
        if own.dataset == self._config.dataset:
            return {}
        try:
            kind = find("dataset", own.dataset_name)
            name = create_dataset(kind, own.root, self._config.work / "datasets", own.dataset_options).name
        except FeaturesError:
            return {}
        stages = self._resolve(own, name) if name != self._dataset else None
        return {name: self._digests_in(own, name, stages)} if stages else {}

    def _digests_as_written(self) -> dict[str, str]:
        if self._on_data is None:
            return {OTHER_MODELS: _digest_of(self._values)}
        features = self._on_data.features
        by_entry = {entry_label(entry): _digest_of([entry, features]) for entry in self._on_data.models}
        return {OTHER_MODELS: _digest_of(features), **by_entry}

    def _code_digests(self) -> dict[str, dict[str, str]]:
        of_file = {}
        if self._on_data and self.stages:
            of_file = _code_by_label(self._before_writes(self._on_data, self._dataset, self.stages))
        of_run = _code_by_label(self._before_writes(self._config, self._dataset, self._stages))
        all_code = {place: value for code in (*of_file.values(), *of_run.values()) for place, value in code.items()}

        digests = {OTHER_MODELS: all_code}
        for label, code in of_run.items():
            if added := {place: value for place, value in code.items() if place not in of_file.get(label, ())}:
                digests[label] = added
        return digests

    def _digests_in(self, config: Config, dataset: str, stages: Stages) -> dict[str, str]:
        return _digests_by_label(self._before_writes(config, dataset, stages), config.models)

    def _before_writes(self, config: Config, dataset: str, stages: Stages) -> Stages:
        """Return a config's `stages` without what its scripts have written. Those of `learned` are as trained."""
        programs = (stage.recipe for stage in stages.models if isinstance(stage.recipe, ProgramRecipe))
        if config.learned or not any(program._names_paths for program in programs):
            return stages
        settings = (dataset, _recipe_settings(config))
        if settings not in self._without_writes:
            with allow_missing_weights(), _without_warnings(), ignore_program_writes():
                self._without_writes[settings] = resolve(config, dataset)
        return self._without_writes[settings]

    def _read(self, **changes: Any) -> Config | None:
        """Validate the file, with the run's folders. Returns None if it is valid only with the overrides."""
        if self._values is None:
            return None
        folders = {"root": self._config.root, "store": self._config.store, "work": self._config.work}
        try:
            return read_config({**expand_paths(self._values), **folders, **changes}, typed=False)
        except FeaturesError:
            return None

    def _resolve(self, config: Config | None, dataset: str) -> Stages | None:
        if config is None:
            return None
        is_the_run = dataset == self._dataset and _recipe_settings(config) == _recipe_settings(self._config)
        if is_the_run and not self._stages.skipped:
            return self._stages
        try:
            with allow_missing_weights(), _without_warnings():
                return resolve(config, dataset)
        except FeaturesError:
            return None


def _recipe_settings(config: Config) -> str:
    """Return all that `resolve` reads, as text, because 2 and 2.0 are equal but give other recipes."""
    weights = [folder.absolute() for folder in config.weights]
    return ascii([config.features, config.models, config.learned, sorted(config.published), weights])


@contextmanager
def _without_warnings() -> Iterator[None]:
    """Silence the warnings on a config that does not run."""
    level = logging.root.manager.disable
    logging.disable(logging.WARNING)
    try:
        yield
    finally:
        logging.disable(level)


def _digests_by_label(stages: Stages, entries: tuple[Mapping[str, Any], ...]) -> dict[str, str]:
    """Hash each model with the features below it, each entry with its models, and all features together."""
    of_models = {
        stage.label: _digest_of([recipe.digest for recipe in _recipes_of(stages, stage)]) for stage in stages.models
    }
    labels = {label: label for label in map(entry_label, entries)}
    by_entry: dict[str, list[str]] = defaultdict(list)
    for label, value in of_models.items():
        if entry := digest_of_model(labels, label):
            by_entry[entry].append(value)

    of_entries = {entry: _digest_of(sorted(values)) for entry, values in by_entry.items()}
    of_features = _digest_of([recipe.digest for recipe in stages.recipes.values()])
    return {OTHER_MODELS: of_features, **of_entries, **of_models}


def _recipes_of(stages: Stages, stage: ModelStage) -> list[Recipe]:
    """Return the recipes that a model's scores depend on."""
    features = stages.needed(stages.model_features(stage))
    return [stage.scores, *(member.scores for member in stages.members(stage)), *features.values()]


def _code_by_label(stages: Stages) -> dict[str, dict[str, str]]:
    return {
        stage.label: {place: value for recipe in _recipes_of(stages, stage) for place, value in _user_code(recipe)}
        for stage in stages.models
    }


def _user_code(recipe: Recipe) -> Iterator[tuple[str, str]]:
    """Yield the digests of where each class, function or script in a recipe is, and of its code."""
    fields = dict(recipe)
    code = fields.get("code")
    if isinstance(code, Weights):
        yield _digest_of([canonical_text(code.path), fields.get("commit")]), code.sha256[:_DIGITS]
    elif code and isinstance(fields.get("file"), Path):
        yield _digest_of([canonical_text(fields["file"]), recipe.backend]), _digest_of(sorted(code.items()))

    for part in fields.values():
        if isinstance(part, Recipe):
            yield from _user_code(part)


def _data_digest(config: Config) -> str:
    """Hash how a file reads its dataset. `root` is left out, since a folder may move."""
    groups = (config.dataset_options, config.published)
    settings = [sorted((name, canonical_text(value)) for name, value in group.items()) for group in groups]
    return _digest_of([settings, config.limit])


def _digest_of(value: Any) -> str:
    return digest("config file", ascii(value))[:_DIGITS]
