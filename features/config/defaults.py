"""The config for a user's own videos: the best that can be had with the networks that are there."""

import os
from collections.abc import Mapping, Sequence
from pathlib import Path
from typing import Any

import yaml

from features.config.schema import with_paths
from features.errors import MissingWeights
from features.extract.adapters.huggingface import has_model
from features.extract.pretrained.catalog import HUB, known_weights
from features.extract.pretrained.weights import find_weights
from features.installation import snakemake
from features.utils.atomic import write_text
from features.utils.paths import path_to_type
from features.utils.quoting import in_shell

# The first of these that is there is used. Without them, all that moves is judged by its speed alone.
DETECTORS = ("yolox_nano.onnx", "rtmdet_nano.onnx", "nanodet.onnx")
POSES = ("ultralight_simplepose_256x192.onnx", "movenet-lightning.onnx")
FOLDERS = ("", "onnx/")
MODEL = "unusual"
# What is found in videos only with networks, and with which.
NEEDS: dict[str, tuple[tuple[str, ...], ...]] = {"how persons move and stand": (DETECTORS, POSES)}
# The networks of the feature `things`, and how large they are.
SEARCHING = {"facebook/detr-resnet-50": "167 MB", "google/siglip-base-patch16-224": "816 MB"}

HEAD = """\
# Written by a command of `features`, and written anew by the next one. To change it, copy it, and name the copy:
#   features run --config-file COPY
# The same by Snakemake alone, on this machine or on a cluster:
#   {local} --cores 4 --configfile {file}
#   {cluster} --configfile {file}
"""


def own_features(weights: Sequence[Path]) -> dict[str, Any]:
    """The features for videos that nobody knows.

    Ten frames a second show how people move, and take less than half the time of all frames.
    """
    detector, poses = (_first(names, weights) for names in (DETECTORS, POSES))
    features: dict[str, Any] = {"frames": {"fps": 10, "max_side": 640}, "motion": "dis"}
    if detector and poses:
        features["boxes"] = {"backend": "onnx", "weights": detector}
        features["poses"] = {"backend": "onnx", "weights": poses}
        features["tracks"] = {"track_activation_threshold": 0.5, "high_conf_det_threshold": 0.4}
    return features


def searchable(weights: Sequence[Path]) -> dict[str, Any]:
    """The feature that `features find` needs. Raises MissingWeights with one command for all networks that lack."""
    lacking = [model for model in SEARCHING if not has_model(model, weights)]
    if lacking:
        sizes = " and ".join(SEARCHING[model] for model in lacking)
        get = " ".join(f"{HUB}{model}" for model in lacking)
        raise MissingWeights(
            f"--search needs networks that are not here ({sizes}); say features weights get --everywhere {get}",
            f"{HUB}{lacking[0]}",
        )
    return {"things": "siglip"}


def own_model(features: Mapping[str, Any]) -> str:
    """The model that judges videos with these features."""
    return "attributes" if "objects" in features and "motion" not in features else "unusual"


def project_choices(new: Mapping[str, Any], former: Mapping[str, Any], features_given: bool) -> dict[str, Any]:
    """The `features` and `models` of a project's `former` config, if the `new` one would replace them; else nothing.

    Defaults change between versions, and another model has other names and another score scale. Features that are only
    added, because the user has downloaded networks for them, replace nothing.
    """
    if former.get("learned") or not isinstance(former.get("features"), Mapping):
        return {}
    # `things` follows --search in each run, and no model reads it.
    old = {kind: choice for kind, choice in former["features"].items() if kind != "things"}
    unchanged = all(new["features"].get(kind) == choice for kind, choice in old.items())
    models = _entries(former.get("models"))
    if (unchanged and with_marks(models, []) == new["models"]) or (features_given and not unchanged):
        return {}
    searched = {kind: choice for kind, choice in new["features"].items() if kind == "things"}
    return {"features": new["features"] if features_given else old | searched, "models": with_marks(models, [])}


def not_looked_for(weights: Sequence[Path]) -> dict[str, list[str]]:
    """What is not found in videos, since networks are missing: for each the files to get."""
    lacking = {what: [names[0] for names in needed if not _first(names, weights)] for what, needed in NEEDS.items()}
    return {what: files for what, files in lacking.items() if files}


def to_get(lacking: Mapping[str, Sequence[str]]) -> str:
    """The command that gets the files of `not_looked_for`."""
    files = dict.fromkeys(file for needed in lacking.values() for file in needed)
    return f"features weights get --everywhere {' '.join(files)}"


def how_to_see_more(weights: Sequence[Path]) -> str:
    """How to find people where nothing moved, and how large the download is; "" if all that is there."""
    lacking = not_looked_for(weights)
    sizes = [known_weights()[file].size for files in lacking.values() for file in files]
    who = "to find people who stand or lie still, get networks"
    return f"{who} ({' and '.join(sizes)}) and run this again: {to_get(lacking)}" if lacking else ""


def _first(names: Sequence[str], weights: Sequence[Path]) -> str:
    """The first weights file of these that is there, as a config names it; "" if none is."""
    for name in (f"{folder}{name}" for name in names for folder in FOLDERS):
        try:
            return find_weights(name, weights).name
        except MissingWeights:
            pass
    return ""


def write_config(file: Path, values: Mapping[str, Any]) -> None:
    """Write a config file that says how to use it. Its paths are real ones, which may hold a `$`."""
    # Marks are rows of numbers. Each is a line.
    form: dict[str, Any] = {"default_flow_style": None, "width": 120, "sort_keys": False, "allow_unicode": True}
    text = yaml.safe_dump(with_paths(values, path_to_type), **form)
    named = HEAD.format(file=in_shell(os.path.relpath(file)), local=snakemake(), cluster=snakemake("slurm"))
    write_text(file, named + text)


def is_own(file: Path) -> bool:
    """Whether `write_config` has written a file. All others belong to the user."""
    return file.read_text(encoding="utf-8", errors="replace").startswith(HEAD.partition("\n")[0])


def marks_in(values: Mapping[str, Any]) -> list[Any]:
    """What people have called normal, in a config for own videos."""
    entries = _entries(values.get("models"))
    return next((entry["normal"] for entry in entries if entry.get("name") == MODEL and entry.get("normal")), [])


def with_marks(models: Any, marks: Sequence[Any]) -> list[Any]:
    """A config's `models`, with these marks alone."""
    entries = _entries(models)
    for entry in (entry for entry in entries if entry.get("name") == MODEL):
        entry.pop("normal", None)
        entry |= {"normal": list(marks)} if marks else {}
    return [entry["name"] if entry.keys() == {"name"} else entry for entry in entries]


def _entries(models: Any) -> list[dict[str, Any]]:
    """A config's `models`, which may be one name, as mappings."""
    listed = [models] if isinstance(models, str | Mapping) else models or ()
    return [dict(entry) if isinstance(entry, Mapping) else {"name": entry} for entry in listed]
