"""Adapter for timm models: look-up by name or folder without importing torch, and construction with weights.

A model folder has the Hugging Face Hub layout: `config.json` (architecture and preprocessing) and `model.safetensors`.
Without such a folder, timm is queried in a subprocess, because it imports torch.
"""

import json
import os
import subprocess
import sys
from collections.abc import Mapping, Sequence
from contextlib import suppress
from importlib import import_module
from importlib.metadata import PackageNotFoundError, version
from pathlib import Path
from typing import Any
from urllib.parse import quote

from features import installation
from features.errors import ConfigError, MissingWeights, PackageMissing, WeightsError
from features.extract.pretrained.catalog import HUB_CONFIG, HUB_PREFIX, HUB_WEIGHTS, hub_url
from features.extract.pretrained.hub_cache import find_cached_model
from features.extract.pretrained.hub_folders import is_of_one_commit, model_folders, reject_branch, split_commit
from features.extract.pretrained.search_path import candidate_paths
from features.extract.pretrained.weights import missing_allowed, weights_get_command
from features.recipe import Context, Weights
from features.registry import did_you_mean
from features.utils.files.atomic import write_text
from features.utils.process.environment import user_folder
from features.utils.readers.safe_read import reading

CONFIG, WEIGHTS = HUB_CONFIG, HUB_WEIGHTS
# Up to 0.19.0, keys held timm's version, although the weights and the recipe decide the values. This is the last one
# that they held, so it never changes. `features.config.timm_keys` finds the features that have another.
RELEASE = "1.1.0"

# timm's default preprocessing, from timm/data/constants.py and config.py.
DEFAULT_PREPROCESSING = {
    "input_size": (3, 224, 224),
    "interpolation": "bicubic",
    "crop_pct": 0.875,
    "crop_mode": "center",
    "mean": (0.485, 0.456, 0.406),
    "std": (0.229, 0.224, 0.225),
}


def resolve_timm_model(
    what: str, parameters: Mapping[str, Any], context: Context
) -> tuple[dict[str, Any], dict[str, Any]]:
    """Resolve the `model` parameter. Return the recipe fields and the model's preprocessing settings.

    The fields are `model`, `arguments`, `release`, `weights`, and `mean` and `std` on a 0 to 255 scale. `what` names
    the backend in messages. Raises ConfigError if `model` is missing or unknown, and WeightsError if its weights are
    missing.
    """
    name = parameters.get("model")
    if not isinstance(name, str) or not name:
        raise ConfigError(
            f"{what} needs the option 'model'; set it to a timm model name, e.g. resnet50.a1_in1k, or a folder"
        )
    folder, config = find_timm_model(name.removeprefix(HUB_PREFIX), parameters.get("weights") is None, context.weights)
    preprocessing: dict[str, Any] = DEFAULT_PREPROCESSING | {
        name: value for name, value in config["pretrained_cfg"].items() if value is not None
    }
    fields = {"model": config["architecture"], "arguments": config.get("model_args") or {}, "release": RELEASE}
    # timm gives mean and std on a 0 to 1 scale.
    normalization = {name: tuple(round(255 * value, 6) for value in preprocessing[name]) for name in ("mean", "std")}
    return {"weights": f"{folder}/{WEIGHTS}", **normalization, **parameters, **fields}, preprocessing


def build_timm_model(model: str, arguments: Mapping[str, Any], weights: Weights | None, seed: int) -> Any:
    """Build the full network, pretrained or, if `weights` is None, randomly initialised from `seed`.

    Raises WeightsError if the weights do not match.
    """
    from features.extract.runtime.networks import init_random

    if weights is None:
        return init_random(lambda: import_timm().create_model(model, **arguments), seed)
    return load_pretrained(model, arguments, weights)


def load_pretrained(model: str, arguments: Mapping[str, Any], weights: Weights) -> Any:
    """Build the full network with pretrained weights, in evaluation mode. timm remaps the names in older files.

    Raises WeightsError if the weights do not match the architecture.
    """
    from features.extract.pretrained.weights import load_state_dict

    timm = import_timm()
    parameters = load_state_dict(weights)
    config = timm.get_pretrained_cfg(model) or timm.models.PretrainedCfg()
    classifier_weight = parameters.get(f"{config.classifier}.weight")
    classes = config.num_classes if classifier_weight is None else len(classifier_weight)
    overlay = {"state_dict": parameters, "num_classes": classes, "label_offset": 0}
    try:
        network = timm.create_model(
            model, pretrained=True, pretrained_cfg_overlay=overlay, **{**arguments, "num_classes": classes}
        )
    except (RuntimeError, KeyError) as error:
        reason = " ".join(str(error).split())[:200]
        raise WeightsError(f"{weights.name} is not timm's {model}: {reason}") from None
    return network.eval()


def find_timm_model(name: str, weights: bool, folders: Sequence[Path]) -> tuple[str, dict[str, Any]]:
    """Return a model's folder, relative to one of `folders`, and its config from config.json or from timm.

    Raises ConfigError if timm has no such model, and WeightsError if `weights` are required but missing.
    """
    if found := _find_local_model(name, weights, folders):
        return found
    if weights and "/" in name and (snapshot := find_cached_model(name)):
        return name, _read_config(snapshot / CONFIG)

    repo = name if "/" in name else f"timm/{name}"
    reject_branch(repo, folders)
    if split_commit(name)[1]:
        return _find_commit(repo, weights, folders)
    return _find_registered_model(name, weights, folders)


def _find_local_model(name: str, weights: bool, folders: Sequence[Path]) -> tuple[str, dict[str, Any]] | None:
    """Find a folder of this name that has a config, and weights if they are required."""
    for repo in (name, f"timm/{name}"):
        for folder in candidate_paths(repo, (*folders, installation.SHARED_WEIGHTS_DIR)):
            has_weights = (folder / WEIGHTS).is_file() and is_of_one_commit(folder)
            if (folder / CONFIG).is_file() and (has_weights or not weights):
                return repo, _read_config(folder / CONFIG)
    return None


def _find_registered_model(name: str, weights: bool, folders: Sequence[Path]) -> tuple[str, dict[str, Any]]:
    """Ask timm for a model's repository, and find that in `folders` or in the Hub's cache."""
    config = _query_config(name)
    repo = config["pretrained_cfg"].get("hf_hub_id") or ""
    if not weights:
        return repo, config

    if repo:
        if any((folder / repo / WEIGHTS).is_file() for folder in folders):
            return repo, config
        if snapshot := find_cached_model(repo):
            return repo, _read_config(snapshot / CONFIG)
        if missing_allowed():
            return repo, config
    raise _missing_weights_error(name, repo, config, folders)


def _missing_weights_error(name: str, repo: str, config: Mapping[str, Any], folders: Sequence[Path]) -> WeightsError:
    """Explain how to get a model's weights. `repo` is "" if they are not on the Hub."""
    details = f"{config['size']} MB, {config['pretrained_cfg'].get('license') or 'licence not stated'}"
    if not repo:
        url = config["pretrained_cfg"].get("url") or "an unknown URL"
        return WeightsError(
            f"timm: {name} is published at {url} ({details}); download it, and set 'weights' to the file"
        )

    searched = ", ".join(map(str, folders)) or "."
    return MissingWeights(
        f"timm: {repo} ({details}, from {hub_url(repo)}) not found in {searched}; run "
        f"{weights_get_command(HUB_PREFIX + repo, folders)}; or, for an untrained network, set weights: random",
        HUB_PREFIX + repo,
    )


def _find_commit(repo: str, weights: bool, folders: Sequence[Path]) -> tuple[str, dict[str, Any]]:
    """Do the work of `find_timm_model` for `OWNER/NAME@COMMIT`."""
    for folder in model_folders(repo, folders):
        if not weights or (folder / WEIGHTS).is_file():
            return repo, _read_config(folder / CONFIG)
    if missing_allowed() or not weights:
        return repo, _query_config(split_commit(repo)[0].removeprefix("timm/"))
    command = weights_get_command(HUB_PREFIX + repo, folders)
    raise MissingWeights(f"timm: {repo} not found; run {command}", HUB_PREFIX + repo)


def _read_config(path: Path) -> dict[str, Any]:
    """Read a config.json: `architecture`, `pretrained_cfg` (which includes preprocessing) and `model_args`."""
    with reading(path, "timm config.json", WeightsError):
        config = json.loads(path.read_text(encoding="utf-8"))
        # Older files have the preprocessing settings at the top level.
        return {"pretrained_cfg": config, **config, "architecture": str(config["architecture"])}


def _query_config(name: str) -> dict[str, Any]:
    """Query timm for a model's config and the `size` of its weights in MB.

    Importing timm takes seconds, so the result is cached in the user's cache directory.
    """
    caches = user_folder() or Path(os.devnull)  # without a home, nothing is cached
    cache_file = caches / "vad-features" / f"timm-{timm_version()}" / f"{quote(name, safe='')}.json"
    with suppress(OSError, ValueError):
        return dict(json.loads(cache_file.read_text(encoding="utf-8")))
    config = _query_subprocess(name)
    if isinstance(config, list):
        raise ConfigError(f"timm has no model {name!r}{did_you_mean(name, config)}, and there is no such folder")
    with suppress(OSError):
        write_text(cache_file, json.dumps(config))
    return config


def _query_subprocess(name: str) -> dict[str, Any] | list[str]:
    """Query timm about a model in a subprocess, so that this process does not import PyTorch."""
    code = f"from {__name__} import _print_config; _print_config({name!r})"
    environment = {**os.environ, "PYTHONPATH": os.pathsep.join(filter(None, sys.path))}
    command = [sys.executable, "-P", "-c", code]
    process = subprocess.run(command, capture_output=True, text=True, env=environment, check=False)
    if process.returncode:
        reason = (process.stderr.strip().splitlines() or ["no reason given"])[-1]
        raise ConfigError(f"timm cannot describe {name!r} ({reason}); check that `import timm` works")
    result: dict[str, Any] | list[str] = json.loads(process.stdout.splitlines()[-1])
    return result


def _print_config(name: str) -> None:
    """Print a model's config as JSON, or all model names if timm does not know it. Runs in the subprocess."""
    import torch

    timm = import_timm()
    names = {*timm.list_models(), *timm.list_models(pretrained=True)}
    if name not in names:
        print(json.dumps(sorted(names)))
        return
    with torch.device("meta"):  # allocates no memory for parameters
        size = sum(value.numel() for value in timm.create_model(name).parameters()) * 4 // 10**6
    config = timm.get_pretrained_cfg(name)
    pretrained_cfg = config.to_dict() if config else {}
    print(json.dumps({"architecture": name.partition(".")[0], "pretrained_cfg": pretrained_cfg, "size": size}))


def import_timm() -> Any:
    """Import `timm`, which takes seconds."""
    from features.extract.runtime.torchvision_shim import import_torchvision

    import_torchvision()  # timm imports torchvision, which needs the shim if its extension does not load
    return import_module("timm")


def timm_version() -> str:
    """Return the installed timm version. Raises PackageMissing if timm is not installed."""
    try:
        return version("timm")
    except PackageNotFoundError:
        raise PackageMissing("timm is not installed; pip install timm") from None
