"""A key ignores the order of a mapping, but no result of another order is reused."""

from pathlib import Path

import pytest

import features
from features.errors import ConfigError
from features.pipeline.checks.stale_results import require_current_results
from features.pipeline.planning.inspection import inspect_run
from features.user_code.mapping_order import TOP_LEVEL, find_reordered, read_orders
from tests.support.own_code import VIDEO, notices, run, steps, stored
from tests.support.own_models import CONFIG, write

AB = {"a": 1, "b": 2}
BA = {"b": 2, "a": 1}
SOURCE = """
def first(values):
    value = next(iter(values.values()))
    return first(value) if isinstance(value, dict) else value

def gained(clips, gains):
    return np.full((len(clips), 1), first(gains))

class Model(Base):
    def __init__(self, gains=None, a=0, b=0):
        self.gains = gains or {"a": a}

    def fit(self, videos, checkpoints):
        if not (checkpoints / "gain").exists():
            (checkpoints / "gain").write_text(str(first(self.gains)))
        if os.environ.get("FAIL"):
            raise RuntimeError("interrupted")
        return {"gain": float((checkpoints / "gain").read_text())}

    def score(self, state, video):
        return np.full(video.frames, state["gain"])

class Keywords(Model):
    def __init__(self, **gains):
        self.gains = gains

class Free:
    reads = ("clips",)

    def __init__(self, gains):
        self.gains = gains

    def score(self, video):
        return np.full(video.frames, first(self.gains))
"""


@pytest.fixture
def idea(lab):
    write(SOURCE)
    return lab


def config(name="Model", **options):
    return CONFIG | {"models": [{"name": f"idea.py:{name}", "label": "model", **options}]}


def score(lab, keys):
    notices(lab, **keys)
    steps(lab, **keys)
    return stored(lab, "scores", "model", **keys)["scores"][0]


@pytest.mark.parametrize(
    ("before", "now", "places"),
    [
        ({"x": AB}, {"x": AB}, []),
        ({"x": AB}, {"x": BA}, ["x"]),
        ({"x": {"y": AB, "z": AB}}, {"x": {"y": AB, "z": BA}}, ["x.z"]),
        ({"x": [0, [AB]]}, {"x": [0, [BA]]}, ["x.1.0"]),
        ({"x": AB, "y": 1}, {"y": 1, "x": AB}, []),  # named parameters have no order
    ],
)
def test_a_reordered_mapping_is_found_at_any_depth(before, now, places):
    assert [*find_reordered(read_orders(before), now)] == places


@pytest.mark.parametrize(("now", "places"), [({"a": 1, "c": 3, "b": 2}, []), (BA, [TOP_LEVEL])])
def test_only_the_recorded_options_have_an_order(now, places):
    assert [*find_reordered({TOP_LEVEL: ["a", "b"]}, now)] == places


@pytest.mark.integration
@pytest.mark.parametrize(
    ("name", "before", "now", "what"),
    [
        ("Model", {"gains": AB}, {"gains": BA}, "'gains'"),
        ("Model", {"gains": {"deep": AB}}, {"gains": {"deep": BA}}, "'gains.deep'"),
        ("Free", {"gains": AB}, {"gains": BA}, "'gains'"),
        ("Keywords", AB, BA, "the options"),
    ],
)
def test_a_reordered_model_stops_and_both_remedies_work(idea, name, before, now, what):
    assert score(idea, config(name, **before)) == 1
    with pytest.raises(ConfigError, match=rf"model: the order of {what} changed.*restore it \(a, b\), or raise 'vers"):
        score(idea, config(name, **now))
    assert score(idea, config(name, **before)) == 1
    assert score(idea, config(name, **now, version=2)) == 2


@pytest.mark.integration
def test_named_options_may_be_reordered(idea):
    assert score(idea, config(**AB)) == score(idea, config(**BA)) == 1


@pytest.mark.integration
def test_an_interrupted_training_starts_again(idea, monkeypatch, caplog):
    with monkeypatch.context() as patch:
        patch.setenv("FAIL", "1")
        assert "interrupted" in run(idea, **config(gains=AB))[1]["model"]
    assert score(idea, config(gains=BA)) == 2
    assert "the order of 'gains' changed since the interrupted training read it; starting again" in caplog.text


@pytest.mark.integration
def test_a_reordered_function_stops_a_run_and_compute(idea):
    def clips(gains, **more):
        return {"backend": "idea.py:gained", "length": 4, "gains": gains, **more}

    steps(idea, features={"clips": clips(AB)}, models=[])
    with pytest.raises(ConfigError, match="clips: the order of 'gains' changed"):
        require_current_results(inspect_run(idea.config(features={"clips": clips(BA)}, models=[])))
    with pytest.raises(ConfigError, match="clips: the order of 'gains' changed"):
        features.compute(VIDEO, clips=clips(BA), store=Path("store"))
    assert features.compute(VIDEO, clips=clips(BA, version=2), store=Path("store"))["clips"]["features"][0] == 2


def variants(**more):
    entry = {"backend": "idea.py:gained", "gains": AB}
    return {"features": {"clips": [entry, entry | {"gains": BA, "label": "other", **more}]}, "models": []}


def models(**more):
    entry = {"name": "idea.py:Model", "gains": AB}
    return CONFIG | {"models": [entry, entry | {"gains": BA, "label": "other", **more}]}


@pytest.mark.parametrize("pair", [variants, models])
def test_two_orders_in_one_config_need_two_versions(idea, pair):
    with pytest.raises(ConfigError, match="other' differ only in the order of a mapping"):
        inspect_run(idea.config(**pair()))
    inspect_run(idea.config(**pair(version=2)))
