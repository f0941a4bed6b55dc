"""Cheaper settings for a slow feature that suit the rest of the config. A recipe knows nothing of its readers."""

import re
from collections.abc import Iterator
from typing import Any

import yaml

from features.config.resolve import resolve
from features.errors import FeaturesError
from features.extract.clips.networks.base import NetworkRecipe
from features.extract.clips.recipe import ClipsRecipe
from features.extract.costs import LOWER_FRAME_RATE
from features.extract.flow.tvl1 import Tvl1Recipe
from features.extract.pretrained.weights import allow_missing_weights
from features.pipeline.state.run import Run


def cheaper_setting(run: Run, name: str) -> str:
    """Return a feature's `cheaper_choice` with the settings that its readers then need; "" if one would reject it."""
    stages = run.stages
    feature = stages.feature(name)
    choice = feature.cheaper_choice
    # At a low frame rate, fast people lose their tracks or leave before a window is full.
    if choice == LOWER_FRAME_RATE and any("tracks" in stages.below(model) for model in stages.models):
        return ""
    if choice == "flow: dis":
        expected = {
            clips: each.view.flow and each.view.flow.backend for clips, each in _flow_streams(run, name).items()
        }
        if strict := [clips for clips, backend in expected.items() if backend not in (None, "dis")]:
            return f"{choice}, and flow: {{backend: dis}} under {' and '.join(strict)}"
    entry = re.search(rf"\b(frames|{re.escape(feature.kind)}): ([\w-]+|\{{.*\}})$", choice)
    return choice if entry is None or _resolves(run, entry[1], entry[2]) else ""


def faster_variant(run: Run, name: str) -> Iterator[str]:
    """Yield the advice to use a fast variant, if the feature `name` is OpenCV's TV-L1."""
    if run.config.learned:  # its recipes are those of the training run
        return
    recipe = run.stages.features.get(name)
    if type(recipe) is Tvl1Recipe and recipe.variant == "opencv":  # a subclass may have its own algorithm
        yield f"{name}: for TV-L1 that is about 20 times as fast, set variant: tsn"


def flow_alternatives(run: Run, name: str) -> Iterator[str]:
    """Yield the way to avoid computing the feature `name`, if it is the flow of a two-stream network."""
    stages, streams = run.stages, _flow_streams(run, name)
    if not streams:
        return
    readers = [each for each in stages.features if name in stages.reads(each).values()]
    if len(readers) == len(streams) and not any(name in model.reads.values() for model in stages.models):
        yield f"{name}: to do without it, set stream: rgb under {' and '.join(streams)}, and remove all flow settings"


def _flow_streams(run: Run, name: str) -> dict[str, NetworkRecipe]:
    """Return feature name -> network, for the clip networks whose flow is the feature `name`."""
    sources = {each: recipe.source for each, recipe in run.stages.features.items() if isinstance(recipe, ClipsRecipe)}
    return {
        each: source
        for each, source in sources.items()
        if isinstance(source, NetworkRecipe) and run.stages.reads(each).get("flow") == name
    }


def _resolves(run: Run, kind: str, entry: str) -> bool:
    """Return whether the config is valid with this YAML text as the entry of a feature."""
    try:
        features: dict[str, Any] = {**run.config.features, kind: yaml.safe_load(entry)}
        with allow_missing_weights():
            resolve(run.config.model_copy(update={"features": features}), run.dataset.name)
    except FeaturesError, yaml.YAMLError:
        return False
    return True
