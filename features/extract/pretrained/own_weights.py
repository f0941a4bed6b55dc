"""The option `weights` of the user's own code: a file, a folder or a Hub model."""

from collections.abc import Collection
from pathlib import Path
from typing import Any

from features.errors import MissingWeights, WeightsError
from features.extract.pretrained.catalog import HUB_MODELS, HUB_PREFIX, HUB_WEIGHTS
from features.extract.pretrained.hub_folders import (
    all_copies,
    has_all_weights,
    model_folders,
    recorded_name,
    reject_branch,
    shard_problem,
    split_commit,
    warn_of_shards,
)
from features.extract.pretrained.search_path import candidate_paths
from features.extract.pretrained.weights import (
    find_weights,
    missing_allowed,
    placeholder_weights,
    weights_get_command,
    weights_path,
)
from features.recipe import Weights
from features.user_code.running.opened_files import content_digest, files_in


def find_own_weights(name: Any, folders: Collection[Path]) -> Weights:
    """Find a weights file, or a folder such as a downloaded model."""
    if not isinstance(name, str) or not name:
        return find_weights(name, tuple(folders))  # for its error

    for path in candidate_paths(name, folders):
        if path.is_dir() and files_in(path):
            recorded = path.name if Path(name).is_absolute() else name
            return Weights(name=recorded, sha256=content_digest(path), path=path.absolute())
        if path.is_file():
            break
    if name.startswith(HUB_PREFIX) or split_commit(name)[0] in HUB_MODELS:
        return _find_hub_model(name.removeprefix(HUB_PREFIX), tuple(folders))
    return find_weights(name, tuple(folders))


def _find_hub_model(name: str, folders: tuple[Path, ...]) -> Weights:
    """Find a Hub model where the built-in backends do. A missing one is planned as a download."""
    from features.extract.adapters.huggingface import find_model

    reject_branch(name, folders)
    path = next(filter(has_all_weights, model_folders(name, folders)), None)
    if path is None:
        _report_missing_shards(name, folders)
        if missing_allowed():
            return placeholder_weights(HUB_PREFIX + name)
        path = find_model(name, folders)
    return Weights(name=recorded_name(name, path), sha256=content_digest(path), path=path.absolute())


def _report_missing_shards(name: str, folders: tuple[Path, ...]) -> None:
    """Name what a partial copy lacks: in a warning while planning, and otherwise in MissingWeights."""
    for folder in filter(shard_problem, model_folders(name, folders)):
        if not missing_allowed():
            command = weights_get_command(HUB_PREFIX + name, folders)
            raise MissingWeights(f"{folder} {shard_problem(folder)}; run {command}", HUB_PREFIX + name)
        warn_of_shards(folder, shard_problem(folder))


def find_by_content(name: str, sha256: str, folders: Collection[Path]) -> Path | None:
    """Find a recorded folder, or a Hub model's weights file, among the copies of all commits."""
    model = name.removesuffix(f"/{HUB_WEIGHTS}")
    copies = all_copies(split_commit(model)[0], tuple(folders))
    paths = (copy if model == name else copy / HUB_WEIGHTS for copy in copies)
    return next((path.absolute() for path in paths if content_digest(path) == sha256), None)


def verified_path(weights: Weights) -> Path:
    """Return the file or folder. Raises WeightsError if it has changed since planning."""
    if weights.path is None or not weights.path.is_dir():
        return weights_path(weights)
    if content_digest(weights.path) != weights.sha256:
        raise WeightsError(f"weights {weights.path} have changed since the plan was made; start the run again")
    return weights.path


def size_on_disk(weights: Weights | None) -> int:
    """Return the bytes of the file or folder; 0 if it is missing."""
    files = files_in(weights.path) if weights and weights.path else []
    return sum(file.stat().st_size for file in files if file.is_file())
