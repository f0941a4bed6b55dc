"""Networks of timm: found by name or in a folder, described without importing torch, and built with their weights.

A model lies in a folder as Hugging Face's hub has it: `config.json`, which states its architecture and its picture
rule, and `model.safetensors`. Where there is no such folder, timm is asked, in a process of its own: it imports torch.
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
from features.extract.pretrained.catalog import HUB, HUB_CONFIG, HUB_WEIGHTS, hub_page
from features.extract.pretrained.hub_cache import cached_model
from features.extract.pretrained.weights import command_to_get, missing_allowed
from features.recipe import Context, Weights
from features.registry import nearest
from features.utils.atomic import write_text
from features.utils.safe_read import reading

CONFIG, WEIGHTS = HUB_CONFIG, HUB_WEIGHTS

# timm/data/constants.py and config.py: what holds where a model states nothing.
USUAL = {
    "input_size": (3, 224, 224),
    "interpolation": "bicubic",
    "crop_pct": 0.875,
    "crop_mode": "center",
    "mean": (0.485, 0.456, 0.406),
    "std": (0.229, 0.224, 0.225),
}


def described(what: str, parameters: Mapping[str, Any], context: Context) -> tuple[dict[str, Any], dict[str, Any]]:
    """The fields of a recipe that its parameter `model` gives, and the picture rule that this model states.

    The fields are `model`, `arguments`, `release`, `weights`, and `mean` and `std` of values from 0 to 255. `what`
    names the backend in messages. Raises ConfigError and WeightsError as `found`, and without a `model`.
    """
    name = parameters.get("model")
    if not isinstance(name, str) or not name:
        raise ConfigError(f"{what} needs model: a name as timm has it, e.g. resnet50.a1_in1k, or a folder")
    folder, stated = found(name.removeprefix(HUB), parameters.get("weights") is None, context.weights)
    rule = USUAL | {name: value for name, value in stated["pretrained_cfg"].items() if value is not None}
    own = {"model": stated["architecture"], "arguments": stated.get("model_args") or {}, "release": release()}
    # timm states them for values from 0 to 1.
    values = {name: tuple(round(255 * value, 6) for value in rule[name]) for name in ("mean", "std")}
    return {"weights": f"{folder}/{WEIGHTS}", **values, **parameters, **own}, rule


def built(model: str, arguments: Mapping[str, Any], weights: Weights | None, seed: int, recorded: str) -> Any:
    """The whole network, trained or, without weights, drawn from `seed`.

    Raises WeightsError unless this is the `recorded` release of timm, or if the file is of another network.
    """
    from features.extract.runtime.networks import drawn

    require_release(recorded)
    if weights is None:
        return drawn(lambda: package().create_model(model, **arguments), seed)
    return trained(model, arguments, weights)


def trained(model: str, arguments: Mapping[str, Any], weights: Weights) -> Any:
    """The whole network with the parameters of the file, in evaluation mode. timm renames those of older files.

    Raises WeightsError if the file is of another network.
    """
    from features.extract.pretrained.weights import load_torch

    timm = package()
    parameters = load_torch(weights)
    stated = timm.get_pretrained_cfg(model) or timm.models.PretrainedCfg()
    last = parameters.get(f"{stated.classifier}.weight")
    classes = stated.num_classes if last is None else len(last)
    overlay = {"state_dict": parameters, "num_classes": classes, "label_offset": 0}
    try:
        made = timm.create_model(
            model, pretrained=True, pretrained_cfg_overlay=overlay, **{**arguments, "num_classes": classes}
        )
    except (RuntimeError, KeyError) as error:
        reason = " ".join(str(error).split())[:200]
        raise WeightsError(f"{weights.name} is not timm's {model}: {reason}") from None
    return made.eval()


def found(name: str, weights: bool, folders: Sequence[Path]) -> tuple[str, dict[str, Any]]:
    """The folder of a model, as a path below one of `folders`, and what its config.json, or timm, states.

    Raises ConfigError if timm has no such model, WeightsError if `weights` are wanted and missing.
    """
    for place in (name, f"timm/{name}"):
        for folder in (*folders, installation.WEIGHTS):
            if (folder / place / CONFIG).is_file() and (not weights or (folder / place / WEIGHTS).is_file()):
                return place, _stated(folder / place / CONFIG)
    if weights and "/" in name and (snapshot := cached_model(name)):
        return name, _stated(snapshot / CONFIG)
    stated = _asked(name)
    place = stated["pretrained_cfg"].get("hf_hub_id") or ""
    if not weights or (place and any((folder / place / WEIGHTS).is_file() for folder in folders)):
        return place, stated
    if place and (snapshot := cached_model(place)):
        return place, _stated(snapshot / CONFIG)
    if place and missing_allowed():
        return place, stated
    facts = f"{stated['size']} MB, {stated['pretrained_cfg'].get('license') or 'licence not stated'}"
    searched = ", ".join(map(str, folders)) or "."
    if not place:
        url = stated["pretrained_cfg"].get("url") or "nowhere"
        raise WeightsError(f"timm: {name} is published at {url} ({facts}); get it, and name the file by weights")
    raise MissingWeights(
        f"timm: {place} ({facts}, from {hub_page(place)}) is in none of {searched}; run "
        f"{command_to_get(HUB + place, folders)}; or, for an untrained network, set weights: random",
        HUB + place,
    )


def _stated(path: Path) -> dict[str, Any]:
    """What a config.json says: `architecture`, `pretrained_cfg` (the picture rule, among others), `model_args`."""
    with reading(path, "config.json of a timm model", WeightsError):
        stated = json.loads(path.read_text(encoding="utf-8"))
        # Older files have no part of its own for the rule.
        return {"pretrained_cfg": stated, **stated, "architecture": str(stated["architecture"])}


def _asked(name: str) -> dict[str, Any]:
    """The same of a model that timm knows by name, and the `size` of its weights in MB.

    Importing timm takes seconds, so the answer is kept in the user's cache folder.
    """
    caches = Path(os.environ.get("XDG_CACHE_HOME") or Path.home() / ".cache")
    kept = caches / "vad-features" / f"timm-{release()}" / f"{quote(name, safe='')}.json"
    with suppress(OSError, ValueError):
        return dict(json.loads(kept.read_text(encoding="utf-8")))
    answer = _answer_of_subprocess(name)
    if isinstance(answer, list):
        raise ConfigError(f"timm has no model {name!r}{nearest(name, answer)}, and there is no such folder")
    with suppress(OSError):
        write_text(kept, json.dumps(answer))
    return answer


def _answer_of_subprocess(name: str) -> dict[str, Any] | list[str]:
    code = f"from {__name__} import _answer; _answer({name!r})"
    environment = {**os.environ, "PYTHONPATH": os.pathsep.join(filter(None, sys.path))}
    done = subprocess.run([sys.executable, "-c", code], capture_output=True, text=True, env=environment, check=False)
    if done.returncode:
        reason = (done.stderr.strip().splitlines() or ["no reason given"])[-1]
        raise ConfigError(f"timm cannot describe {name!r} ({reason}); does `import timm` work?")
    answer: dict[str, Any] | list[str] = json.loads(done.stdout.splitlines()[-1])
    return answer


def _answer(name: str) -> None:
    """Print what `_asked` returns, or all names where timm does not know this one. It runs in the subprocess."""
    import torch

    timm = package()
    names = {*timm.list_models(), *timm.list_models(pretrained=True)}
    if name not in names:
        print(json.dumps(sorted(names)))
        return
    with torch.device("meta"):  # parameters without memory
        size = sum(value.numel() for value in timm.create_model(name).parameters()) * 4 // 10**6
    stated = timm.get_pretrained_cfg(name)
    rule = stated.to_dict() if stated else {}
    print(json.dumps({"architecture": name.partition(".")[0], "pretrained_cfg": rule, "size": size}))


def package() -> Any:
    """The package. Importing it takes seconds."""
    from features.extract.runtime.torchvision_shim import torchvision

    torchvision()  # timm imports it, which by itself fails where its extension does not load
    return import_module("timm")


def release() -> str:
    """timm's version. Raises PackageMissing without timm."""
    try:
        return version("timm")
    except PackageNotFoundError:
        raise PackageMissing("timm is not installed; install it: pip install timm") from None


def require_release(recorded: str) -> None:
    """Raise WeightsError unless this version of timm is installed: another may build another network."""
    if recorded != release():
        raise WeightsError(f"this needs timm {recorded}, installed is {release()}; start the run again")
