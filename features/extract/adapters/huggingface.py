"""Networks of Hugging Face's hub, as its library `transformers` builds them: boxes, poses, vectors of pictures.

A model is a folder below `weights`, as `features weights get hf-hub:OWNER/NAME` makes it, or a snapshot in
`HF_HOME`. Nothing is downloaded here, and no code of a model runs, neither Python nor compiled.
"""

import json
import os
from collections.abc import Iterator, Mapping, Sequence
from contextlib import suppress
from functools import cache
from importlib import import_module
from importlib.util import find_spec
from itertools import islice
from pathlib import Path
from typing import Any, ClassVar, Self, TypedDict

from features import installation
from features.errors import ConfigError, MissingWeights, PackageMissing, WeightsError
from features.extract.feature import BackendRecipe
from features.extract.pretrained.catalog import HUB, HUB_CONFIG, HUB_WEIGHTS, hub_page
from features.extract.pretrained.checkpoints import surplus_blocks
from features.extract.pretrained.hub_cache import PREPROCESSORS, SHARD_INDEX, SHARDED, cached_model, commit_of
from features.extract.pretrained.weights import (
    RANDOM,
    command_to_get,
    find_weights,
    is_placeholder,
    missing_allowed,
    placeholder,
    weights_path,
)
from features.recipe import Context, Weights
from features.store.digest import digest, file_digest
from features.utils.safe_read import reading

CONFIG, WEIGHTS = HUB_CONFIG, HUB_WEIGHTS
READERS = PREPROCESSORS
# With the package `peft`, the library applies an adapter that it finds next to a model.
ADAPTER_FILES = ("adapter_config.json", "adapter_model.safetensors")
TOKENIZER_FILES = ("*token*", "*vocab*", "*.model", "merges.txt", "*.codes", "chat_template.*")
PLACEHOLDER = "LABEL_"  # how the classes of a network are called that has none, or whose classes have no names


class HubRecipe(BackendRecipe):
    """The recipe of a network of Hugging Face's hub, built by `transformers`. It sees pictures as its own files say.

    model    OWNER/NAME on the hub, or another folder below `weights`
    weights  by default the model's own; `random`: `seed` draws them, to try a pipeline, and the results mean nothing
    seed     draws random weights

    task  what the network does, as the library calls it: `ObjectDetection`
    """

    task: ClassVar[str]
    backend: ClassVar[str] = "transformers"
    uses_gpu: ClassVar[bool] = True

    model: Weights
    weights: Weights | None = None
    seed: int = 0

    @classmethod
    def configured(cls, parameters: Mapping[str, Any], context: Context) -> Self:
        """The recipe, with the model by name. Raises MissingWeights if it is in none of the folders."""
        what = f"{cls.kind} backend {cls.backend!r}"
        found = described(what, parameters, context.weights)
        require_task(what, found["model"], (cls.task,))
        return super().configured({**parameters, **found}, context)

    @property
    def untrained(self) -> bool:
        """True if the weights are random, or those of a recipe that it stands on."""
        return self.weights is None or super().untrained

    def built(self) -> Any:
        """The network, in evaluation mode on the CPU."""
        return built(f"AutoModelFor{self.task}", self.model, self.weights, self.seed)


class Described(TypedDict):
    """The fields of a recipe that its parameters `model` and `weights` give."""

    model: Weights
    weights: Weights | None


def described(what: str, parameters: Mapping[str, Any], folders: Sequence[Path]) -> Described:
    """The fields `model` and `weights` of a recipe. `what` names the backend in messages.

    Raises ConfigError without a model, MissingWeights if it is in none of the folders.
    """
    name, chosen = parameters.get("model"), parameters.get("weights")
    if not isinstance(name, str) or not name:
        raise ConfigError(f"{what} needs model: a name of Hugging Face's hub, e.g. facebook/detr-resnet-50")
    if chosen not in (None, RANDOM):
        raise ConfigError(f"{what}: weights is {chosen!r}; leave it out, or set {RANDOM}: the model has its own")
    name = name.removeprefix(HUB)
    if missing_allowed() and _needs_download(name, folders, with_weights=not chosen):
        absent = placeholder(name if Path(name).is_absolute() else HUB + name)
        return {"model": absent, "weights": None if chosen else absent}
    try:
        folder = find_model(name, folders)
    except MissingWeights as error:
        raise MissingWeights(f"{what}: {error}", error.name) from None
    return {"model": _identified(folder, name), "weights": None if chosen else _weights(folder, name, folders)}


def _needs_download(name: str, folders: Sequence[Path], with_weights: bool) -> bool:
    """Whether a model is absent, or its download was interrupted. A sharded model is complete, and rejected later."""
    for folder in islice(_model_folders(name, folders), 1):
        return with_weights and not (folder / WEIGHTS).is_file() and not (folder / SHARD_INDEX).is_file()
    return True


def _model_folders(name: str, folders: Sequence[Path]) -> Iterator[Path]:
    """Every folder that has the config.json of a model, in the order of the search."""
    yield from (place / name for place in (*folders, installation.WEIGHTS) if (place / name / CONFIG).is_file())
    if snapshot := cached_model(name):
        yield snapshot


def require_task(what: str, model: Weights, tasks: Sequence[str]) -> None:
    """Raise ConfigError for a model whose config.json names a network for none of these tasks.

    A network without a task, such as `Dinov2Model`, describes pictures. If it names none, the library decides.
    """
    named = next(iter(stated(model)["architectures"]), "")
    task = named.partition("For")[2]
    if named and task not in tasks:
        wanted = " or ".join(f"...For{each}" if each else "...Model" for each in tasks[:2])
        raise ConfigError(f"{what}: {model.name} is a {named}, which does something else; name a {wanted}")


def find_model(name: str, folders: Sequence[Path]) -> Path:
    """Where the model OWNER/NAME lies. Raises MissingWeights if it is in none of the folders."""
    for folder in _model_folders(name, folders):
        return folder
    searched = ", ".join(map(str, folders)) or "."
    raise MissingWeights(
        f"{name} (from {hub_page(name)}) is in none of {searched}; run {command_to_get(HUB + name, folders)}",
        HUB + name,
    )


def has_model(name: str, folders: Sequence[Path]) -> bool:
    """Whether `find_model` finds it, with its weights: a download may have been interrupted."""
    with suppress(MissingWeights):
        return (find_model(name, folders) / WEIGHTS).is_file()
    return False


def find_again(name: str, folders: Sequence[Path]) -> Weights:
    """A model, or a weights file of any kind, by the name that a recipe has of it. Raises MissingWeights."""
    model, at, _ = name.partition("@")
    if missing_allowed() and at and _needs_download(model, folders, with_weights=False):
        return placeholder(HUB + name)
    if at or has_model(model, folders):
        return _identified(find_model(model, folders), model)
    if name.endswith(f"/{WEIGHTS}") and not missing_allowed():
        find_model(name.removesuffix(f"/{WEIGHTS}"), folders)  # its message says how to get the whole model
    return find_weights(name, folders)


def _identified(folder: Path, name: str) -> Weights:
    """A model by what its network and its pictures depend on, beside the weights. Its name tells the revision."""
    files = [folder / file for file in (CONFIG, *READERS, *ADAPTER_FILES) if (folder / file).is_file()]
    known = revision(folder)
    return Weights(
        name=(folder.name if Path(name).is_absolute() else name) + (f"@{known}" if known else ""),
        sha256=digest("hub model", {file.name: file_digest(file) for file in files}),
        path=folder.absolute(),
    )


def tokenizer_digest(model: Weights) -> str:
    """The digest of a model's tokenizer files, for the keys of results that depend on text; "" if it is missing."""
    if model.path is None:
        return ""
    files = {file for pattern in TOKENIZER_FILES for file in model.path.glob(pattern) if file.is_file()}
    return digest("tokenizer", {file.name: file_digest(file) for file in files})


def _weights(folder: Path, name: str, folders: Sequence[Path]) -> Weights:
    if not (folder / WEIGHTS).is_file():
        if (folder / SHARD_INDEX).is_file():
            raise WeightsError(f"{folder} {SHARDED}")
        raise WeightsError(
            f"{folder} has no {WEIGHTS}, the only form that is read: other forms may hold code; "
            "get the model again, or name another one"
        )
    weights = find_weights(f"{name}/{WEIGHTS}", folders)
    if weights.path == (folder / WEIGHTS).absolute():
        return weights
    # An earlier folder has a file of this name but no config. The library reads the one next to the config.
    return find_weights(str((folder / WEIGHTS).absolute()), folders).model_copy(update={"name": weights.name})


def revision(folder: Path) -> str:
    """The commit of the hub that a downloaded model is of; "" if nobody knows."""
    return commit_of(folder)


def stated(model: Weights) -> dict[str, Any]:
    """What a model's config.json says of its network. `architectures` and `id2label` are there, perhaps empty."""
    if is_placeholder(model):
        return {"architectures": [], "id2label": {}}
    path = _folder(model) / CONFIG
    with reading(path, "config.json of a model", WeightsError):
        found = dict(json.loads(path.read_text(encoding="utf-8")))
        named = {int(number): str(name) for number, name in dict(found.get("id2label") or {}).items()}
        return {**found, "architectures": list(map(str, found.get("architectures") or ())), "id2label": named}


def picture_rule(model: Weights) -> dict[str, Any]:
    """How a model wants its pictures, as the first of its files says that does; {} if none does."""
    for path in (_folder(model) / file for file in READERS):
        if path.is_file():
            with reading(path, "file of a model's picture rule", WeightsError):
                found = json.loads(path.read_text(encoding="utf-8"))
                # The last of these files has rules for text, too.
                return dict(found.get("image_processor") or found.get("video_processor") or found)
    return {}


def classes(model: Weights) -> dict[int, str]:
    """Number -> name of what a network can find; {} if it names nothing."""
    named: dict[int, str] = stated(model)["id2label"]
    return {} if all(name == f"{PLACEHOLDER}{number}" for number, name in named.items()) else named


def _folder(model: Weights) -> Path:
    """Where a model lies. Raises WeightsError where its files are not those that were found."""
    if model.path is None or not model.path.is_dir() or _identified(model.path, "").sha256 != model.sha256:
        raise WeightsError(f"the model {model.path or model.name} has changed since the plan was made; start again")
    return model.path


def built(task: str, model: Weights, weights: Weights | None, seed: int) -> Any:
    """The network for a task, such as `AutoModelForObjectDetection`, in evaluation mode on the CPU.

    Raises WeightsError for a model that does something else, or whose file lacks parameters.
    """
    from features.extract.runtime.networks import drawn

    auto, folder = getattr(package(), task), _folder(model)
    safe = {"local_files_only": True, "trust_remote_code": False}
    with reading(folder, f"model for {task}", WeightsError, "name another model"):
        if weights is None:
            config = package().AutoConfig.from_pretrained(folder, **safe)
            return drawn(lambda: auto.from_config(config), seed)
        weights_path(weights)
        if (other := stated(model).get("transformers_weights", WEIGHTS)) != WEIGHTS:
            raise WeightsError(f"{folder / CONFIG} names {other} as its weights; only {WEIGHTS} is read, so rename it")
        safe |= {"use_safetensors": True, "use_kernels": False}
        safe |= {"output_loading_info": True, "ignore_mismatched_sizes": True}  # what is wrong is said below
        network, found = auto.from_pretrained(folder, dtype=import_module("torch").float32, **safe)
        lacking = {name for name in found["missing_keys"] if not name.startswith("pooler.")}
        if wrong := sorted(lacking | {name for name, *_ in found["mismatched_keys"]}):
            raise WeightsError(f"{folder} has no fitting parameters for {', '.join(wrong[:3])}; get the model again")
        if surplus := sorted(surplus_blocks(found["unexpected_keys"], network.state_dict())):
            raise WeightsError(f"{folder} has more layers than its {CONFIG}, e.g. {surplus[0]}; get the model again")
        if lacking != found["missing_keys"]:
            network.pooler = None  # classifiers are published without this layer; it would hold random numbers
    return network.eval()


def picture_reader(model: Weights) -> Any:
    """What prepares pictures for a network, and reads its results. Always Pillow's: others differ by a grey level."""
    folder = _folder(model)
    with reading(folder, "model that reads pictures", WeightsError, "name another model"):
        return package().AutoImageProcessor.from_pretrained(
            folder, backend="pil", local_files_only=True, trust_remote_code=False
        )


@cache
def package() -> Any:
    """The package. Importing it takes seconds. Raises PackageMissing if it is not installed."""
    if find_spec("transformers") is None:
        raise PackageMissing("transformers is not installed; install it: pip install transformers sentencepiece")
    from features.extract.runtime.torchvision_shim import torchvision

    torchvision()  # transformers imports it, which by itself fails where its extension does not load
    os.environ["USE_HUB_KERNELS"] = "0"  # read at the import; it would replace layers by compiled code of the hub
    transformers = import_module("transformers")
    transformers.utils.logging.set_verbosity_error()
    transformers.utils.logging.disable_progress_bar()
    return transformers
