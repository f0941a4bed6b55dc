"""Whether the features in `features run VIDEOS --config ...` adjust the default detector or replace it."""

import argparse
import sys
from collections.abc import Iterator, Mapping
from typing import Any

from features.cli.short_forms.dotted_keys import apply_overrides
from features.config.defaults import DEFAULT_MODEL, default_features, has_default_model
from features.config.expansion.only import list_models
from features.config.files.inline import inline_yaml
from features.utils.text.quoting import quote_shell

OTHER_SAMPLING = ("every", "policy")  # options of `frames` that take the place of the default `fps`


def adjusts_detector(args: argparse.Namespace, changes: Mapping[str, Any]) -> bool:
    """Return whether the overrides of features only sample frames, and nothing else asks for other features."""
    features = {key: value for key, value in changes.items() if key.startswith("features.")}
    if {key.split(".")[1] for key in features} != {"frames"} or args.search or getattr(args, "appearance", False):
        return False
    if not has_default_model(list_models(changes.get("models", DEFAULT_MODEL))):
        return False
    frames = apply_overrides({}, features)["features"].get("frames", {})
    options = frames if isinstance(frames, Mapping) else {"preset": frames}
    return bool(options.get("preset", "native") == "native" and options.get("codec", "none") == "none")


def warn_of_replaced_detector(args: argparse.Namespace, values: Mapping[str, Any]) -> None:
    """Warn if a short form looks like a request for the default detector, and name the settings that it lacks."""
    features = values["features"]
    models = list_models(values.get("models"))
    missing = list(_missing_settings(features, default_features(args.weights)))
    if not models and (args.normal or "motion" in features):
        problem = "no model is trained, because --config names features; for the default detector"
        missing.insert(0, f"models={DEFAULT_MODEL}")
    elif missing and has_default_model(models):
        problem = f"{DEFAULT_MODEL} gets only the features in --config, and may miss events; for its default ones"
    else:
        return
    print(f"warning: {problem}, add to --config:", *map(quote_shell, missing), file=sys.stderr)


def _missing_settings(features: Mapping[str, Any], defaults: Mapping[str, Any]) -> Iterator[str]:
    """Yield KEY=VALUE for each default that the user has not set."""
    for kind, default in defaults.items():
        chosen = features.get(kind)
        if chosen is None:
            yield f"{kind}={inline_yaml(default)}"
        elif kind in ("frames", "motion") and isinstance(chosen, str | Mapping):  # others' options suit one network
            stated = {"backend", *(chosen if isinstance(chosen, Mapping) else ())}
            if not stated.isdisjoint(OTHER_SAMPLING):
                stated.add("fps")
            yield from (f"{kind}.{name}={inline_yaml(value)}" for name, value in default.items() if name not in stated)
