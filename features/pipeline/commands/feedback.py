"""User feedback: add false-positive marks to a trained model without retraining it.

The updated model has the arrays of the old one, and the key that a run with the same marks would compute, so the next
run finds it in the store.
"""

import time
from collections.abc import Sequence
from contextlib import suppress
from dataclasses import dataclass, replace
from pathlib import Path

from features.config.defaults import DEFAULT_MODEL, with_marks
from features.config.files.origin import TRIAL_STEM
from features.config.files.own_configs import own_config
from features.config.files.writer import is_generated_config, write_config
from features.config.keys import key_of
from features.config.schema import expand_paths, load_config, read_config_keys
from features.config.stages import Stages, unfreeze_recipe
from features.config.trained.loading import find_training_manifest, trained_datasets
from features.errors import ConfigError
from features.extract.parameters import validate_options
from features.models.unusual.marks import Mark
from features.models.unusual.recipe import UnusualRecipe
from features.pipeline.state.manifest import recipes_digest, replace_manifest
from features.store.artifact import Artifact
from features.store.library import Library
from features.store.lookup.manifest_cache import read_current
from features.store.lookup.naming import is_file_of
from features.store.manifest import Manifest
from features.store.retention.kept import write_replaced
from features.store.runs.identity import parse_name
from features.store.sharing.remote import RemoteStore
from features.store.store import Store
from features.utils.text.quoting import quote_shell


@dataclass(frozen=True)
class FeedbackModel:
    """A trained model that accepts feedback.

    name   the dataset that it was trained on
    label  the model's label
    root   the manifest of its config
    """

    name: str
    label: str
    root: Manifest

    @property
    def key(self) -> str:
        """The key of the model."""
        return next(key for name, key in self.root.named["model"].items() if name.partition("/")[2] == self.label)

    @property
    def recipe(self) -> UnusualRecipe:
        """The model's recipe, including its marks. Raises ConfigError if the code has changed since training."""
        recipe = unfreeze_recipe(self.root.frozen["models"][self.label])
        assert isinstance(recipe, UnusualRecipe)
        return recipe

    def camera(self, store: Store | RemoteStore, mark: Mark) -> str:
        """Describe which camera a mark applies to, as the end of a sentence; "" if the model has only one."""
        with store.open("model", self.key) as model:
            cameras = [scene["sources"] for scene in model.meta["statistics"]["places"]]
        if not any(mark.camera in sources for sources in cameras):
            return "; in this video only, since there is no normal footage from its camera"
        videos = (
            video
            for sources_by_video in self.root.datasets.values()
            for video in sources_by_video
            if sources_by_video[video] == mark.camera
        )
        return f"; for the camera of {next(videos, mark.camera[:12])}" if len(cameras) > 1 else ""

    @property
    def file(self) -> Path:
        """The path of its config file: the one that `name` gives, even if the run used a generated copy."""
        # The next trial overwrites a trial's generated file, and would erase marks in it.
        run = self.root
        is_trial = Path(run.generated).name.startswith(TRIAL_STEM)
        is_named = is_file_of(parse_name(self.name).file, run.config, run)
        return Path(run.path, run.identity.file if (is_trial or is_named) and not run.videos else run.file_read)


def feedback_model(library: Library, name: str) -> FeedbackModel:
    """Return the first model trained on a dataset that accepts feedback.

    Raises ConfigError if there is none, and the errors of `find_training_manifest`.
    """
    manifest = find_training_manifest(library, name)
    models = manifest.frozen["models"]
    for label, recipe in models.items():
        if recipe["backend"] == DEFAULT_MODEL:
            return FeedbackModel(name, label, manifest)
    # After a space, a name that starts with a hyphen would be taken for an option.
    option = "--name=" if name.startswith("-") else "--name "
    raise ConfigError(
        f"the model {next(iter(models))} of {name} does not accept feedback, only the model {DEFAULT_MODEL!r} "
        f"does; train that one with `features run VIDEOS {option}{quote_shell(name)}`"
    )


def feedback_models(library: Library, name: str | None = None) -> list[FeedbackModel]:
    """Return all models that accept feedback, or that of one dataset. Raises like `feedback_model`."""
    if name is not None:
        return [feedback_model(library, name)]
    models = []
    for dataset in trained_datasets(library):
        with suppress(ConfigError):
            models.append(feedback_model(library, dataset))
    return models


def apply_marks(store: Store, learned: FeedbackModel, marks: Sequence[Mark]) -> bool:
    """Replace a model's marks with these, in the store and in its config file.

    Returns False if the config file is left unchanged, because it was not generated for this project or this store.
    """
    parameters = {name: getattr(learned.recipe, name) for name in UnusualRecipe.model_fields}
    recipe = validate_options(type(learned.recipe), f"model {DEFAULT_MODEL}", {**parameters, "normal": tuple(marks)})
    with store.open("model", learned.key) as model:
        key = _updated_key(model, learned, recipe)
        if not store.has("model", key):
            _copy_model(store, model, key, recipe)
    generated = _may_rewrite_config(store, learned)
    if generated:
        values = expand_paths(read_config_keys(learned.file))
        write_config(
            learned.file, {**values, "models": with_marks(values.get("models"), [mark.data() for mark in marks])}
        )
    _store_updated_manifest(store, learned.root, _updated_manifest(learned, recipe, key))
    return generated


def _store_updated_manifest(store: Store, training: Manifest, updated: Manifest) -> None:
    """Replace a training's manifest. That of a later, unfinished run stays current, since it protects its features."""
    latest = read_current(store, training.name) or training
    if latest.named != training.named:
        write_replaced(store, updated)
    else:
        replace_manifest(store, training, updated)


def _may_rewrite_config(store: Store, learned: FeedbackModel) -> bool:
    """Return whether a model's config is a generated one. The store names it, so it must name the store in turn."""
    if not (learned.file.is_file() and is_generated_config(learned.file)):
        return False
    if own_config(learned.root) == learned.file:
        return True
    written_to = Path(learned.root.path, load_config(learned.file).store[0])
    return written_to.resolve() == store.path.resolve()


def _updated_key(model: Artifact, learned: FeedbackModel, recipe: UnusualRecipe) -> str:
    """Compute the model's key under another recipe. Raises ConfigError if key derivation has changed since."""
    inputs = model.meta["inputs"]
    if key_of(learned.recipe, inputs) != learned.key:
        raise ConfigError(f"{learned.name} was trained by another version of this program; run it again")
    return key_of(recipe, inputs)


def _copy_model(store: Store, model: Artifact, key: str, recipe: UnusualRecipe) -> None:
    provenance = {name: model.meta[name] for name in ("inputs", "names", "device")}
    with store.create("model", key, recipe=recipe, **provenance) as out:
        for name in model.names:
            out.add(model[name].spec)
            out.append(name, model.raw(name)[:])
        out.note(**{name: value for name, value in model.meta["statistics"].items() if name != "arrays"})


def _updated_manifest(learned: FeedbackModel, recipe: UnusualRecipe, key: str) -> Manifest:
    """Return the config's manifest with the new model. It keeps the last run's scores until the next run."""
    manifest = learned.root
    frozen = {**manifest.frozen, "models": {**manifest.frozen["models"], learned.label: recipe.frozen()}}
    keys = {name: key if old_key == learned.key else old_key for name, old_key in manifest.named["model"].items()}
    recipes = recipes_digest(Stages.unfrozen(frozen))
    return replace(manifest, time=time.time(), frozen=frozen, named={**manifest.named, "model": keys}, recipes=recipes)
