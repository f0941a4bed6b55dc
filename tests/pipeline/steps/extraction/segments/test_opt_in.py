"""An optimisation applies only to the class that declares it, never to a subclass."""

from typing import ClassVar

import pytest

from features.extract.clips.mobilenet import MobileNetRecipe
from features.extract.clips.networks.base import NetworkRecipe
from features.extract.clips.preprocessing.view import View
from features.extract.clips.recipe import ClipsRecipe
from features.extract.flow.dis import DisRecipe
from features.extract.frames.recipe import FramesRecipe
from features.extract.motion.recipe import MotionRecipe
from features.registry import BUILTIN, find

GROUPS = ("feature", "flow", "boxes", "poses", "tracks", "clips", "maps")
RECIPES = [find(group, name) for group in GROUPS for name in BUILTIN[group]]


def subclass(base):
    return type("Plugin", (base,), {"__module__": __name__})


@pytest.mark.parametrize("name", ["segmentable", "threaded"])
def test_no_subclass_of_a_built_in_recipe_inherits_an_optimisation(name):
    assert any(getattr(recipe, name, False) is True for recipe in RECIPES)
    assert [recipe for recipe in RECIPES if getattr(subclass(recipe), name, False) is not False] == []


def test_a_subclass_may_opt_in_but_not_for_its_own_subclasses():
    class Stateless(DisRecipe):
        segmentable: ClassVar[bool] = True

    frames = FramesRecipe()
    assert MotionRecipe(frames=frames, flow=Stateless(frames=frames)).segmentable
    assert not MotionRecipe(frames=frames, flow=subclass(Stateless)(frames=frames)).segmentable


def test_clips_are_cut_only_for_a_network_that_allows_it():
    def is_cut(network):
        source = network.model_construct(view=View.model_construct(length=16))
        return ClipsRecipe.model_construct(source=source).segmentable

    assert all(is_cut(recipe) for recipe in RECIPES if issubclass(recipe, NetworkRecipe))
    assert not is_cut(subclass(MobileNetRecipe))
