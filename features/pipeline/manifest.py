"""The config's root in the store: the names of its videos, and the keys that it uses."""

from dataclasses import replace
from pathlib import Path

from features.config.stages import Stages
from features.errors import ConfigError, StoreError
from features.pipeline.run import Run
from features.store.digest import digest
from features.store.manifest import Root, new_root
from features.store.store import Store


def write_root(run: Run, evaluation: str, facts: str | None = None) -> None:
    """Write the root of a run's config. The roots of other configs stay as they are.

    `facts` are those of its videos, see `features.pipeline.ground_truth.facts_of`; None: as they are in the root.
    """
    root, former = root_of(run, evaluation), former_root(run)
    known = former.facts if facts is None and former else {run.called: facts or "{}"}
    replace_root(run.store, former, replace(root, facts=known))


def replace_root(store: Store, former: Root | None, root: Root) -> None:
    """Write a config's root.

    If the config has changed since its last run, its former root is kept under another name. So the artifacts of that
    run stay in use, and can be read by recipe.
    """
    if former and former.recipes != root.recipes:
        store.write_root(former.earlier_name, former)
    store.write_root(root.name, root)


def root_of(run: Run, evaluation: str) -> Root:
    """The root of a run's config with its present recipes."""
    datasets, features = {run.called: _sources(run)}, {run.called: _feature_keys(run)}
    named, known = _named_keys(run, evaluation), (recipes_digest(run.stages), run.stages.frozen())
    root = new_root(Path.cwd(), datasets, features, named, run.named, run.config.own_folder, *known)
    return replace(root, asked=run.config.asked)


def recipes_digest(stages: Stages) -> str:
    """The digest of all recipes that a config asks for."""
    recipes = [*stages.features.values(), *(stage.recipe for stage in stages.models)]
    return digest("recipes", [recipe.digest for recipe in recipes])


def former_root(run: Run) -> Root | None:
    """The root that a run's config has in the store; None if there is none or it cannot be read."""
    name = new_root(Path.cwd(), {run.called: {}}, {}, {}, run.named).name
    try:
        return run.store.root(name)
    except (FileNotFoundError, StoreError):
        return None


def same_content(former: Root | None, now: Root) -> bool:
    """True if the root in the store says what a new one would say. An earlier version wrote no facts of the videos.

    Frozen recipes also say where weights files are. These are looked for when a model is used again.
    """
    return (
        former is not None
        and former.facts.keys() == former.datasets.keys()
        and former.frozen.keys() == now.frozen.keys()
        and (
            (former.datasets, former.features, former.named, former.place, former.recipes, former.asked)
            == (now.datasets, now.features, now.named, now.place, now.recipes, now.asked)
        )
    )


def refuse_taken_name(run: Run, former: Root | None) -> None:
    """Check that a folder of videos does not take the name of another folder, unless the config gives that name.

    Raises ConfigError if both folders have the same name. A former folder that no longer exists counts as moved.
    """
    if former is None or run.config.given_name or former.place == run.config.own_folder:
        return
    if not former.place or Path(former.place).is_dir():
        raise ConfigError(
            f"the name {run.called!r} is taken by {former.place or 'a published data set'}; call this data set "
            "something else in the config: dataset: {name: " + run.config.dataset_name + ", as: NAME}"
        )


def _sources(run: Run) -> dict[str, str]:
    return {video.id: source for video, source in zip(run.videos, run.videos.digests, strict=True) if source}


def _feature_keys(run: Run) -> dict[str, dict[str, str]]:
    return {
        name: {source: key for source, key in zip(run.videos.digests, keys, strict=True) if source}
        for name, keys in run.keys.items()
    }


def _named_keys(run: Run, evaluation: str) -> dict[str, dict[str, str]]:
    return {
        "model": {f"{run.called}/{stage.label}": run.model_key(stage) for stage in run.stages.models},
        "scores": {f"{run.called}/{stage.label}": run.scores_key(stage) for stage in run.stages.models},
        "evaluation": {run.called: evaluation} if evaluation else {},
    }
