"""Several variants of a feature in one config: their dependents and their names."""

from pathlib import Path
from typing import Any

import pytest

from features.config.keys import video_keys
from features.config.resolve import resolve
from features.config.schema import read_config
from features.config.stages import Stages
from features.errors import ConfigError
from features.pipeline.workflow import Workflow
from tests.support.plans import ROOM, plan_in

FAST = {"backend": "dis", "quality": "ultrafast", "label": "fast"}
SOURCE = "ab" * 32


def stages(models: Any = (), **features: Any) -> Stages:
    return resolve(read_config({"features": features, "models": models}), "plaza")


def test_dependents_of_a_variant_are_variants_too() -> None:
    resolved = stages(["lbrspr"], flow=["dis", FAST], boxes="motion", cubes="lbrspr")
    assert list(resolved.features) == ["flow", "flow-fast", "boxes", "cubes", "cubes-fast"]
    assert resolved.reads("cubes-fast") == {"flow": "flow-fast", "boxes": "boxes"}
    assert {stage.label: stage.reads for stage in resolved.models} == {
        "lbrspr": {"cubes": "cubes"},
        "lbrspr-fast": {"cubes": "cubes-fast"},
    }
    assert list(resolved.below(resolved.model("lbrspr-fast"))) == ["flow", "boxes", "cubes"]


def test_a_variant_has_the_key_that_it_has_alone_in_a_config() -> None:
    both = video_keys(stages(flow=["dis", FAST], boxes="motion", cubes="lbrspr"), SOURCE, {})
    first = video_keys(stages(flow="dis", boxes="motion", cubes="lbrspr"), SOURCE, {})
    alone = {name: value for name, value in FAST.items() if name != "label"}
    second = video_keys(stages(flow=alone, boxes="motion", cubes="lbrspr"), SOURCE, {})
    assert first == {kind: both[kind] for kind in first}
    assert second == {"flow": both["flow-fast"], "boxes": both["boxes"], "cubes": both["cubes-fast"]}


def test_a_single_variant_may_keep_its_label() -> None:
    assert list(stages(flow=FAST).features) == ["flow"]


def test_the_target_of_a_feature_is_all_its_variants(tmp_path: Path) -> None:
    workflow = Workflow(plan_in(tmp_path, frozen=stages(flow=["dis", FAST], boxes="motion").frozen()), ROOM)
    assert workflow.variants("flow") == ["flow", "flow-fast"]
    assert workflow.variants("flow-fast") == ["flow-fast"]


def test_variants_of_several_features_are_combined() -> None:
    resolved = stages(flow=["dis", "tvl1"], boxes=["motion", {"backend": "gradient"}], cubes="lbrspr")
    cubes = [name for name in resolved.features if name.startswith("cubes")]
    assert cubes == ["cubes", "cubes-gradient", "cubes-tvl1", "cubes-tvl1-gradient"]
    assert resolved.reads("cubes-tvl1-gradient") == {"flow": "flow-tvl1", "boxes": "boxes-gradient"}


def test_variants_and_seeds_of_one_model() -> None:
    models = [{"name": "lbrspr", "seeds": [0, 1]}, "attributes"]
    resolved = stages(models, flow=["dis", FAST], boxes="motion", cubes="lbrspr", objects={"look": "off"})
    assert [stage.label for stage in resolved.models] == [
        *("lbrspr 0", "lbrspr 1", "lbrspr-fast 0", "lbrspr-fast 1"),
        *("attributes", "attributes-fast"),
    ]


def test_a_plan_keeps_the_variants() -> None:
    for more in ({}, {"boxes": "motion", "cubes": "lbrspr"}):
        resolved = stages(["lbrspr"] if more else [], flow=["dis", FAST], **more)
        assert Stages.unfrozen(resolved.frozen()) == resolved
    assert "variants" not in stages(flow="dis").frozen(), "the roots of other configs stay as they are"


@pytest.mark.parametrize(
    ("features", "message"),
    [
        ({"flow": []}, "'flow' is an empty list; specify a preset or a backend"),
        ({"flow": ["dis", "dis", "dis"]}, "two feature variants are named 'dis'; give one a different 'label'"),
        (
            {"flow": ["dis", {"backend": "dis", "label": "a/b"}]},
            "a variant of 'flow' needs a 'label' of letters and dig",
        ),
        ({"frames": ["native", "jpeg"]}, "'frames' cannot have variants"),
        (
            {
                "flow": ["dis", {**FAST, "label": "a"}, {**FAST, "quality": "fast", "label": "a-b"}],
                "boxes": ["motion", {"backend": "gradient", "label": "b"}],
                "cubes": "lbrspr",
            },
            "two variants are named 'cubes-a-b'; give one a different 'label'",
        ),
        ({"flow": ["dis", "rafd"]}, "did you mean 'raft'"),
    ],
)
def test_invalid_variants_are_rejected(features: Any, message: str) -> None:
    with pytest.raises(ConfigError, match=message):
        stages(**features)
