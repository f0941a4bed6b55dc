"""Which folders hold a Hub model, `OWNER/NAME` or `OWNER/NAME@COMMIT`, and whether they have all its weights."""

import glob
import json
import logging
import re
from collections.abc import Iterator, Sequence
from contextlib import suppress
from functools import cache
from pathlib import Path

from features import installation
from features.errors import ConfigError
from features.extract.pretrained.catalog import HUB_CONFIG, HUB_WEIGHTS, hub_url
from features.extract.pretrained.failed_downloads import holds_weights
from features.extract.pretrained.hub_cache import (
    COMMIT_FILE,
    SHARD_INDEX,
    find_cached_model,
    read_commit,
    read_file_commit,
    read_words,
    repository_folder,
)
from features.extract.pretrained.search_path import candidate_paths
from features.utils.text.formatting import printable
from features.utils.text.layout import and_more

LOGGER = logging.getLogger(__name__)

UPDATE_FILE = ".updating"  # names each commit that has begun to replace a folder's weights, until one is complete
_WITH_COMMIT = re.compile(r"([\w.-]+(?:/[\w.-]+)?)@([0-9a-f]{7,40})")
_WITH_REVISION = re.compile(r"([\w.-]+(?:/[\w.-]+)?)@(.*)")
# An index comes from the model's publisher, so it must not name another folder, format or pattern.
_SHARD_NAME = re.compile(r"\w[\w.-]*\.safetensors")


def split_commit(name: str) -> tuple[str, str]:
    """Split a model's name from its commit, which is "" if it has none.

    >>> split_commit("lab/net@0123abc"), split_commit("/home/me@lab/net")
    (('lab/net', '0123abc'), ('/home/me@lab/net', ''))
    """
    match = _WITH_COMMIT.fullmatch(name)
    return (match[1], match[2]) if match else (name, "")


def reject_branch(name: str, folders: Sequence[Path]) -> None:
    """Raise ConfigError if a config names a branch or tag. Only the Hub knows its commit, and planning is offline."""
    match = _WITH_REVISION.fullmatch(name)
    if match and not split_commit(name)[1] and not any(model_folders(name, folders)):
        raise ConfigError(
            f"{name}: a config cannot name a branch or tag; replace {match[2]!r} with at least 7 digits of a commit "
            f"from {hub_url(match[1])}/commits"
        )


def model_folders(name: str, folders: Sequence[Path]) -> Iterator[Path]:
    """Yield every folder that has the model's config.json, and its commit if the name has one, in search order."""
    searched = list(_folders_in_search_path(name, folders))
    return (path for path in candidate_paths(name, (), searched) if path in searched or _holds_model(path))


def _holds_model(folder: Path) -> bool:
    return (folder / HUB_CONFIG).is_file() and is_of_one_commit(folder)


def _folders_in_search_path(name: str, folders: Sequence[Path]) -> Iterator[Path]:
    model, commit = split_commit(name)
    for folder in (*folders, installation.SHARED_WEIGHTS_DIR):
        if _holds_model(folder / name):
            yield folder / name
        if commit:
            copies = (folder / model, *sorted(folder.glob(f"{model}@*")))
            yield from (copy for copy in copies if _has_commit(copy, commit))
    if snapshot := find_cached_model(model, commit):
        yield snapshot


def _has_commit(folder: Path, commit: str) -> bool:
    return (folder / HUB_CONFIG).is_file() and read_commit(folder).startswith(commit) and not outdated_weights(folder)


def all_copies(model: str, folders: Sequence[Path]) -> Iterator[Path]:
    """Yield every folder that may hold some commit of `OWNER/NAME`, in search order."""
    for folder in (*folders, installation.SHARED_WEIGHTS_DIR):
        yield from filter(Path.is_dir, (folder / model, *sorted(folder.glob(f"{glob.escape(model)}@*"))))
    yield from sorted(repository_folder(model).glob("snapshots/*"))


def outdated_weights(folder: Path) -> list[str]:
    """List the weights of another commit than config.json, which an interrupted update leaves.

    A manual copy has no record of its commit, and is outdated only while an update replaces it.
    """
    if not (commit := read_commit(folder)):
        return []
    is_updating = commit in read_words(folder / UPDATE_FILE)
    unrecorded = "" if is_updating else copied_commit(folder) or commit
    return [name for name in present_weights(folder) if (read_file_commit(folder / name) or unrecorded) != commit]


def present_weights(folder: Path) -> list[str]:
    """List those of the `weight_files` that exist."""
    return [name for name in weight_files(folder) if (folder / name).is_file()]


def copied_commit(folder: Path) -> str:
    """Return the commit of the cached snapshot that a folder was copied from, or ""."""
    return next(iter(read_words(folder / COMMIT_FILE)), "")


def is_of_one_commit(folder: Path) -> bool:
    """Return whether a folder has no `outdated_weights`. Warns if it has."""
    if outdated := outdated_weights(folder):
        warn_of_shards(folder, f"is partly updated, and has {outdated[0]}{and_more(outdated, 1)} of another commit")
    return not outdated


def recorded_name(name: str, folder: Path) -> str:
    """Return the name under which a recipe records a model: with its commit, and without local directories."""
    name = folder.name if Path(name).is_absolute() else name
    commit = read_commit(folder)
    return f"{split_commit(name)[0]}@{commit}" if commit else name


def shard_names(folder: Path) -> list[str]:
    """Return the files that a model's index lists; [] if it is missing, damaged or lists anything but shards."""
    with suppress(OSError, ValueError, LookupError, TypeError, AttributeError, RecursionError):
        names = sorted(set(json.loads((folder / SHARD_INDEX).read_bytes())["weight_map"].values()))
        return names if all(map(_SHARD_NAME.fullmatch, names)) else []
    return []


def weight_files(folder: Path) -> list[str]:
    """Return the names of the files that `transformers` would load: a single one, or else the shards."""
    return shard_names(folder) if is_sharded(folder) else [HUB_WEIGHTS]


def is_sharded(folder: Path) -> bool:
    """Return whether a model has an index of shards instead of a single file."""
    return (folder / SHARD_INDEX).is_file() and not (folder / HUB_WEIGHTS).is_file()


def shard_problem(folder: Path) -> str:
    """Describe what a sharded model lacks, as the predicate of a sentence; "" if nothing, or if it is not sharded."""
    if not is_sharded(folder):
        return ""
    if not (names := shard_names(folder)):
        return f"should have several safetensors shards, but its {SHARD_INDEX} is not a valid list of them"
    missing = [name for name in names if not (folder / name).is_file() or not (folder / name).stat().st_size]
    others = and_more(missing, 1)
    return f"lacks the shard {missing[0]}{others}" if missing else ""


def has_all_weights(folder: Path) -> bool:
    """Return whether a folder has a model's single weights file, or every shard."""
    return not shard_problem(folder) if is_sharded(folder) else holds_weights(folder / HUB_WEIGHTS)


@cache
def warn_of_shards(folder: Path, problem: str) -> None:
    """Report what a folder lacks once, although a run resolves its config several times."""
    LOGGER.warning("%s counts as missing: it %s", printable(str(folder)), problem)
