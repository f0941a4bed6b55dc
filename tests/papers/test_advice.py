"""Every setting that the plan advises is accepted, typed as the advice says."""

import re
from dataclasses import replace

import numpy as np
import pytest
import yaml

from features.config.resolve import resolve
from features.config.schema import load_config, read_config
from features.extract.clips.presets import NETWORK_PRESETS, PRESETS
from features.extract.pretrained.weights import allow_missing_weights
from features.installation import config_names, find_config_file
from features.pipeline.estimates import advice as _advice
from features.pipeline.estimates.forecast import Forecast
from features.pipeline.estimates.steps import StepsEstimate
from features.pipeline.planning.inspection import inspect_run
from features.pipeline.planning.run_loader import open_dataset
from features.pipeline.state.training.model_data import ModelData
from features.registry import names

pytestmark = pytest.mark.integration
SLOW = 1e6  # seconds
NOTHING_TO_SHORTEN = ("hr-shanghaitech-checkpoint", "unusual-poses")  # imported poses, and no training schedule
OTHER_FEATURES = {
    "published objects": {"flow": "hf2vad", "boxes": "hf2vad", "objects": {"rules": "published", "look": "mobilenet"}},
    "imported flow": {"flow": "import", "clips": "arnet-released"},
    "things": {"things": "siglip"},
    **{
        name: {
            "frames": {"fps": preset.view["fps"]} if preset.view.get("fps") else "native",
            "flow": dict(preset.vectors),
            "clips": {"preset": name, "weights": "random"},
        }
        for name, preset in (NETWORK_PRESETS | PRESETS).items()
        if not preset.missing and preset.backend in ("i3d", "resnet50-i3d")
    },
}


@pytest.fixture
def advise(monkeypatch):
    """A function that returns a config's stages, and the advice if all of them were slow."""
    empty = inspect_run(read_config({}))
    monkeypatch.setattr(_advice, "_feature_seconds", lambda forecast: dict.fromkeys(forecast.run.stages.features, SLOW))

    def lines(config):
        dataset = open_dataset(config)
        stages = resolve(config, dataset.name)
        steps = StepsEstimate(training={stage.label: SLOW for stage in stages.models if stage.recipe.trains_on})
        found = {f"{name}: {note}" for name, each in stages.features.items() for note in each.plan_notes(480, 856)}
        for device in ("cpu", "cuda"):
            run = replace(empty, config=config.model_copy(update={"device": device}), dataset=dataset, stages=stages)
            found.update(_advice.cheaper_choices(Forecast(run, None), steps))
        return stages, sorted(found)

    with allow_missing_weights():
        yield lines


def settings(text):
    return yaml.safe_load("{" + text.replace(" and ", ", ") + "}")


def add_options(features, name, options):
    """Add options to the entry of a feature or of its variant, which first becomes a mapping."""
    kind, _, label = name.partition("-")
    entries = list(features[kind]) if isinstance(features[kind], list | tuple) else [features[kind]]
    row = next((row for row, entry in enumerate(entries) if isinstance(entry, dict) and entry.get("label") == label), 0)
    entry = entries[row]
    if isinstance(entry, str) and entry.endswith(".onnx"):
        entry = {"backend": "onnx", "weights": entry}
    elif isinstance(entry, str):
        key = "backend" if kind != "clips" and entry in names(kind) else "preset"
        entry = {{"objects": "rules", "things": "look"}.get(kind, key): entry}
    entries[row] = entry | options
    features[kind] = tuple(entries)


def follow(line, config):
    """Return the config as a user would edit it after reading one line of advice."""
    subject, text = re.fullmatch(
        r"(.+?)(?::| takes) .*? set (?:.* such as )?(.+?)(?: to use all of it)?", line
    ).groups()
    if subject.startswith("training "):
        label = subject.removeprefix("training ")
        models = [each for each in config.models if label.startswith(each.get("label", each["name"]))]
        advised = max(models, key=lambda each: len(each.get("label", "")))
        return config.model_copy(update={"models": (advised | settings(text),)})
    features = dict(config.features)
    for step in text.split(", and "):
        setting, _, places = step.partition(" under ")
        if step == "remove all flow settings":
            del features["flow"]
            features["clips"] = tuple({key: each[key] for key in each if key != "flow"} for each in features["clips"])
        elif places or not settings(setting).keys() & set(names("feature")):
            for name in (places or subject).split(" and "):
                add_options(features, name, settings(setting))
        else:
            features |= settings(setting)
    return config.model_copy(update={"features": features})


@pytest.mark.parametrize("name", [*(name for name in config_names() if name != "ucsdped2-vec"), *OTHER_FEATURES])
def test_every_advised_setting_resolves(name, advise):
    shipped = name in config_names()
    config = load_config(find_config_file(name)) if shipped else read_config({"features": OTHER_FEATURES[name]})
    stages, lines = advise(config)
    assert bool(lines) == (name not in NOTHING_TO_SHORTEN)
    for line in lines:
        print(line)
        assert resolve(follow(line, config), open_dataset(config).name).frozen() != stages.frozen()


def test_two_stream_clips_get_two_remedies_for_tvl1(advise):
    text = "\n".join(advise(load_config(find_config_file("lad")))[1])
    assert "set flow: dis, and flow: {backend: dis} under clips and clips-flow\n" in text
    assert "set stream: rgb under clips and clips-flow" in text and "variant: tsn" not in text


def test_a_cheaper_flow_keeps_the_papers_pairing(advise):
    assert "set flow: {preset: lbrspr, backend: dis}" in "\n".join(advise(load_config(find_config_file("lbrspr")))[1])


def test_a_training_that_resumes_gets_no_advice_that_would_restart_it(tmp_path, monkeypatch):
    monkeypatch.setattr(_advice, "_feature_seconds", lambda forecast: {})
    config = load_config(find_config_file("ucsdped2-merge")).model_copy(update={"work": tmp_path})
    with allow_missing_weights():
        stages = resolve(config, "ucsdped2")
    run = replace(inspect_run(read_config({})), config=config, stages=stages)
    monkeypatch.setattr(type(run.videos), "known", np.ones(len(run.videos), bool))
    monkeypatch.setattr(ModelData, "model_key", "key")
    steps = StepsEstimate(SLOW, training={"lbrspr": SLOW})

    def advice():
        return list(_advice.cheaper_choices(Forecast(run, None), steps))

    assert "for a quicker, less accurate run, set epochs" in advice()[-1]
    folder = tmp_path / "checkpoints" / "key"
    folder.mkdir(parents=True)
    (folder / "training.safetensors").touch()
    assert advice() == []
