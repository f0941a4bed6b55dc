"""Weights files: found by name in the config's folders, known by their digest, loaded without running their code."""

import pickle
import shlex
import zipfile
from collections.abc import Iterator, Sequence
from contextlib import contextmanager
from contextvars import ContextVar
from functools import lru_cache
from itertools import product
from pathlib import Path, PurePath
from typing import Any

from features import installation
from features.errors import ConfigError, MissingWeights, WeightsError
from features.extract.pretrained.catalog import HUB_WEIGHTS, catalogue_entry, known_weights, suggest
from features.extract.pretrained.checkpoints import find_state_dicts, strip_wrappers
from features.extract.pretrained.export_advice import export_command
from features.extract.pretrained.hub_cache import cached_model
from features.extract.pretrained.torch_check import STAND_INS, check_torch_file, pickled_globals
from features.extract.runtime.onnx_header import external_data_files
from features.recipe import Weights
from features.store.digest import digest, file_digest
from features.utils.safe_read import reading, refuse_pointer
from features.utils.subprocess_reader import read_in_subprocess
from features.utils.system import memory_advice, reports_out_of_memory

# What a config says in place of a file's name for a network whose weights are drawn by chance.
RANDOM = "random"
# File suffix -> a subfolder that a config, or a folder of weights, may leave out.
OPTIONAL_SUBFOLDERS = {".onnx": "onnx", ".tar": "stgnf"}

_ULTRALYTICS_MODELS = ("ultralytics.nn.tasks.", "models.yolo.")
_NOT_ONNX = (".pt", ".pth", ".safetensors", ".npz", ".pkl", ".tar")
_PLACEHOLDER = "missing:"  # not hexadecimal, so it equals no digest
_MISSING_ALLOWED = ContextVar("missing_weights_allowed", default=False)


@contextmanager
def allow_missing_weights() -> Iterator[None]:
    """Let recipes resolve without their weights files, for planning.

    A file that is not found becomes `Weights(path=None)`. Its digest is the catalogue's if that is complete, so keys
    are the true keys. Otherwise it is a placeholder that matches no stored key: resolve again once the file is there.
    `features.extract.pretrained.missing` lists such files.
    """
    token = _MISSING_ALLOWED.set(True)
    try:
        yield
    finally:
        _MISSING_ALLOWED.reset(token)


def missing_allowed() -> bool:
    """Whether the caller runs inside `allow_missing_weights`."""
    return _MISSING_ALLOWED.get()


def placeholder(name: str) -> Weights:
    """Missing weights whose digest is unknown."""
    return Weights(name=name, sha256=f"{_PLACEHOLDER}{canonical_name(name)}")


def is_placeholder(weights: Weights) -> bool:
    """Whether these weights are missing and their digest is unknown, so that keys made from them are provisional."""
    return weights.sha256.startswith(_PLACEHOLDER)


def is_present(weights: Weights) -> bool:
    """Whether this machine has the file, or the folder of a hub model. The content is not read."""
    return weights.path is not None and (weights.path.exists() or (installation.WEIGHTS / weights.name).exists())


def canonical_name(name: str) -> str:
    """A name without its optional subfolder.

    >>> canonical_name("onnx/yolox_s.onnx"), canonical_name("finetuned/yolox_s.onnx")
    ('yolox_s.onnx', 'finetuned/yolox_s.onnx')
    """
    file = PurePath(name)
    return file.name if file.parent.as_posix() == OPTIONAL_SUBFOLDERS.get(file.suffix, ".") else name


def find_weights(name: str, folders: Sequence[Path]) -> Weights:
    """Find a weights file by its path below one of the folders, or by an absolute path, and compute its digest.

    The first folder that has it wins; the installation's own folder comes last. If none has it, the same is tried with
    or without the optional subfolder (`onnx/`, `stgnf/`). The weights of a hub model are also found in `HF_HOME`.

    Raises ConfigError if `name` is not a file name, and MissingWeights outside `allow_missing_weights`.
    """
    if not isinstance(name, str) or not name:
        raise ConfigError(f"weights is {name!r}, expected the name of a file; name one, or leave weights out")
    for spelling, path in _candidates(name, folders):
        if path.is_file():
            refuse_pointer(path, WeightsError)
            # A recipe travels with its artifacts, so it must not contain folders of this machine.
            recorded = path.name if Path(spelling).is_absolute() else spelling
            return Weights(name=recorded, sha256=_digest(path), path=path.absolute())
    if missing_allowed():
        # In any other folder, a file with a published name may be a fine-tuned one.
        published = known_weights().get(canonical_name(name))
        return Weights(name=name, sha256=published.sha256) if published and published.full_digest else placeholder(name)
    searched, known = ", ".join(map(str, folders)) or ".", catalogue_entry(name)
    # What to do comes last: a long message loses its middle.
    facts, advice = (
        (f" ({known})", f"run {command_to_get(name, folders)}") if known else ("", f"put them there{suggest(name)}")
    )
    raise MissingWeights(f"weights {name!r}{facts} are in none of {searched}; {advice}", name)


def _candidates(name: str, folders: Sequence[Path]) -> Iterator[tuple[str, Path]]:
    """(name to record, path) of each place where a file may be, in the order of the search."""
    for spelling, folder in product(_spellings(name), (*(folders or [Path()]), installation.WEIGHTS)):
        yield spelling, Path(folder) / spelling
    if name.endswith(f"/{HUB_WEIGHTS}") and (snapshot := cached_model(name.removesuffix(f"/{HUB_WEIGHTS}"))):
        yield name, snapshot / HUB_WEIGHTS


def _spellings(name: str) -> list[str]:
    """The name itself, then its equivalent with or without the optional subfolder."""
    bare, subfolder = canonical_name(name), OPTIONAL_SUBFOLDERS.get(PurePath(name).suffix)
    if subfolder is None or bare != PurePath(name).name:
        return [name]
    return list(dict.fromkeys([name, bare, f"{subfolder}/{bare}"]))


def command_to_get(name: str, folders: Sequence[Path]) -> str:
    """The command that downloads a published file to where it is looked for: below the first of the folders."""
    return command_to_get_all([name], folders)


def command_to_get_all(names: Sequence[str], folders: Sequence[Path]) -> str:
    """The same for several files."""
    folder = Path(folders[0]) if folders else Path()
    default = folder.absolute() == Path("weights").absolute() or all(Path(name).is_absolute() for name in names)
    return shlex.join(["features", "weights", "get", *names, *([] if default else ["--weights", str(folder)])])


def weights_path(weights: Weights) -> Path:
    """The path of the file: where it was found, or else in the installation's own folder.

    A trained model records the path of its weights, and the environment of that time may be gone.

    Raises MissingWeights if the file was never found, and WeightsError if it has changed since.
    """
    known = catalogue_entry(weights.name)
    if weights.path is None:
        advice = f"run features weights get {shlex.quote(weights.name)}, or " if known else ""
        raise MissingWeights(
            f"weights {weights.name!r} are needed but were not found when the run was planned; {advice}name their "
            "folder under 'weights', then start the run again",
            weights.name,
        )
    for path in (weights.path, installation.WEIGHTS / weights.name):
        if path.is_file() and _digest(path) == weights.sha256:
            return path
    advice = f", or run features weights get {weights.name} --everywhere" if known else ""
    raise WeightsError(f"weights {weights.path} have changed since the plan was made; start the run again{advice}")


def load_torch(weights: Weights) -> dict[str, Any]:
    """The parameters in a torch or safetensors file, by name, on the CPU.

    They may be nested in a training checkpoint, and have the prefixes of DataParallel, torch.compile or Lightning.

    Of a TorchScript file, such as OpenAI's of CLIP, only the parameters are read.

    Raises WeightsError for a file of anything else.
    """
    from features.extract.pretrained.torchscript import is_torchscript, read_parameters

    path = weights_path(weights)
    if is_torchscript(path):
        with reading(path, "TorchScript file of a network", WeightsError):
            read_in_subprocess(check_torch_file, path)
            return read_parameters(path)
    if path.suffix == ".safetensors":
        from safetensors.torch import load_file

        with reading(path, "safetensors file", WeightsError):
            content: Any = load_file(path)
    else:
        content = torch_content(path)
    return state_dict_of(content, path)


def state_dict_of(content: Any, path: Path) -> dict[str, Any]:
    """The parameters in what a checkpoint holds, by the network's own names.

    Raises WeightsError unless it holds one network.
    """
    candidates = find_state_dicts(content)
    if len(candidates) > 1:
        raise WeightsError(f"{path} holds several networks ({', '.join(candidates)}); save one as 'state_dict'")
    if not candidates:
        raise WeightsError(f"{path} does not hold tensors by name; export the network's state_dict")
    return strip_wrappers(*candidates.values())


def torch_content(path: Path) -> Any:
    """What a torch file holds, tensors on the CPU. Only tensors and plain containers are unpickled.

    Checkpoints hold more beside them: the command line, statistics of the training. In place of each other class or
    function that the file names stands one that does nothing, so no code of the file runs.

    Raises WeightsError, in words of our own, for a file of anything else, and for a damaged one.
    """
    import torch

    with reading(path, "torch file", WeightsError):
        named = read_in_subprocess(pickled_globals, path)
    if any(name.startswith(_ULTRALYTICS_MODELS) for name in named):
        raise WeightsError(f"{path} is a checkpoint of Ultralytics; use its ONNX export: {export_command(str(path))}")
    try:
        # torch still uses its own classes for tensors and containers, not these replacements.
        with torch.serialization.safe_globals([(STAND_INS[use], name) for name, use in named.items()]):
            return torch.load(path, map_location="cpu", weights_only=True)
    except Exception as error:  # damaged bytes make the unpickler stumble over anything: struct.error, IndexError, ...
        if isinstance(error, MemoryError) or reports_out_of_memory(str(error)):
            reason = f"does not fit into memory; {memory_advice()}"
        elif isinstance(error, pickle.UnpicklingError) and zipfile.is_zipfile(path):
            reason = "holds more than tensors and settings, and was not opened; export its state_dict"
        else:
            reason = (
                "is not a torch file that can be read safely, or is damaged; get it again, or export its state_dict"
            )
        raise WeightsError(f"{path} {reason}") from None


def _digest(path: Path) -> str:
    """The sha256 of a file; for an ONNX file with external data, a digest of all its files."""
    external = {name: _single_digest(_external_file(path, name)) for name in _external_names(path)}
    return digest("onnx model", [_single_digest(path), external]) if external else _single_digest(path)


def _external_names(path: Path) -> tuple[str, ...]:
    return () if path.suffix in _NOT_ONNX else external_data_files(path)


def _external_file(model: Path, name: str) -> Path:
    if PurePath(name).is_absolute() or ".." in PurePath(name).parts:
        raise WeightsError(f"{model} keeps tensors in {name!r}, outside its folder; export it again")
    path = model.parent / name
    if not path.is_file():
        raise WeightsError(f"{model} keeps tensors in {name!r}, which is missing; copy that file next to it")
    refuse_pointer(path, WeightsError)
    return path


def _single_digest(path: Path) -> str:
    stat = path.stat()
    return _digest_of(path, stat.st_size, stat.st_mtime_ns, stat.st_ino)


@lru_cache(maxsize=256)
def _digest_of(path: Path, size: int, mtime_ns: int, inode: int) -> str:
    """The digest of a file that size, time and inode say is unchanged."""
    return file_digest(path)
