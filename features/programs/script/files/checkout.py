"""A folder as a commit has it. Only the repository is read, so the working copy cannot change the result."""

import os
import shutil
import subprocess
import tempfile
from collections.abc import Iterator, Sequence
from pathlib import Path
from typing import NamedTuple

from features.errors import ConfigError
from features.utils.files.atomic import make_folder

_SUBMODULE_MODE = "160000"
_LFS_POINTER = b"version https://git-lfs.github.com/spec/"
_MAX_POINTER_BYTES = 1024


class _Repository(NamedTuple):
    """The folder of a repository's objects, and the root of its working copy, which need not exist."""

    git_folder: Path
    working: Path


def run_git(folder: Path, words: Sequence[str], **variables: str) -> tuple[str, str]:
    """Return the output of a Git command, and its message if it fails."""
    if not shutil.which("git"):
        raise ConfigError(f"the files of {folder} are those that Git tracks, but git is not installed; install it")
    command = ["git", "-C", str(folder), *words]
    environment = {**os.environ, "LC_ALL": "C", **variables}
    done = subprocess.run(command, stdin=subprocess.DEVNULL, capture_output=True, env=environment, check=False)
    message = " ".join(os.fsdecode(done.stderr).split()) or f"git ended with status {done.returncode}"
    return os.fsdecode(done.stdout), message if done.returncode else ""


def check_out(folder: Path, commit: str, target: Path) -> None:
    """Write a folder's files at a commit, with all its submodules, or raise ConfigError. The repository stays as it is.

    Unlike reading the objects, a checkout applies Git LFS and the line endings, so it equals a clean working copy.
    """
    existing = next(each for each in (folder, *folder.parents) if each.is_dir())
    name, problem = run_git(existing, ["rev-parse", "--verify", "--end-of-options", f"{commit}^{{commit}}"])
    if "Needed a single revision" in problem:
        raise ConfigError(f"{folder} has no commit or tag {commit!r}; correct 'commit', or fetch it")
    if problem:
        raise ConfigError(f"cannot find {commit!r} in {folder}: {problem}")

    repository = _Repository(Path(_ask(existing, "--absolute-git-dir")), Path(_ask(existing, "--show-toplevel")))
    prefix = _ask(existing, "--show-prefix") + "".join(f"{part}/" for part in folder.relative_to(existing).parts)
    try:
        _check_out_tree(repository, name.strip(), prefix, target)
        _reject_pointers(target)
    except ConfigError as error:
        raise ConfigError(f"cannot check out {commit!r} of {folder}: {error}") from None
    if not any(target.iterdir()):
        raise ConfigError(f"{folder} has no files at {commit!r}; correct 'code', or commit them and correct 'commit'")


def _ask(folder: Path, option: str) -> str:
    """Return a path of the repository around a folder; "" if there is none."""
    return run_git(folder, ["rev-parse", option])[0].removesuffix("\n")


def _run_in(repository: _Repository, words: Sequence[str]) -> tuple[str, str]:
    """Run a command that only reads objects. A submodule's settings may name a working copy that is gone."""
    folder = str(repository.git_folder)
    return run_git(repository.git_folder, words, GIT_DIR=folder, GIT_WORK_TREE=folder)


def _check_out_tree(repository: _Repository, commit: str, prefix: str, target: Path) -> None:
    """Write the files under `prefix`. The work tree is empty, since Git prefers the `.gitattributes` on disk."""
    make_folder(target.parent)
    with tempfile.TemporaryDirectory(dir=target.parent) as scratch:
        tree = Path(scratch, "tree")
        make_folder(tree / prefix)
        places = {"GIT_DIR": str(repository.git_folder), "GIT_WORK_TREE": str(tree), "GIT_INDEX_FILE": f"{scratch}/i"}
        settings = ["-c", "core.splitIndex=false", "-c", "core.sparseCheckout=false", "-c", "core.fsmonitor="]

        def git(*words: str) -> str:
            output, problem = run_git(tree / prefix, [*settings, *words], **places)
            if problem:
                raise ConfigError(problem)
            return output

        git("read-tree", "--no-recurse-submodules", commit)
        entries = git("ls-files", "--stage", "-z").split("\0")[:-1]
        git("checkout-index", "--all")
        (tree / prefix).replace(target)

    for facts, _, path in (entry.partition("\t") for entry in entries):
        mode, pinned, _ = facts.split()
        if mode == _SUBMODULE_MODE:
            _check_out_tree(_find_submodule(repository, commit, prefix + path, pinned), pinned, "", target / path)


def _find_submodule(parent: _Repository, commit: str, path: str, pinned: str) -> _Repository:
    """Return a repository that has the `pinned` commit. Any will do, since that hash decides the files."""
    for candidate in _submodule_candidates(parent, commit, path):
        _, problem = _run_in(candidate, ["cat-file", "-e", f"{pinned}^{{commit}}"])
        if not problem:
            return candidate
    advice = "check that commit out once, and run git submodule update --init --recursive"
    raise ConfigError(f"the repository lacks {pinned[:12]} of its submodule {path}; {advice}")


def _submodule_candidates(parent: _Repository, commit: str, path: str) -> Iterator[_Repository]:
    """Yield the copies that Git keeps by name, also after a removal, and then the clones in the working copy."""
    common = parent.git_folder / _run_in(parent, ["rev-parse", "--git-common-dir"])[0].removesuffix("\n")
    for name in _submodule_names(parent, commit, path):
        for owner in (common, *sorted(common.glob("worktrees/*"))):
            yield _Repository(owner / "modules" / name, parent.working / path)

    entries = run_git(parent.working, ["ls-files", "--stage", "-z"])[0].split("\0")
    current = [entry.partition("\t")[2] for entry in entries if entry.startswith(_SUBMODULE_MODE)]
    for clone in (parent.working / each for each in (path, *current)):
        if (clone / ".git").exists() and (git_folder := _ask(clone, "--absolute-git-dir")):
            yield _Repository(Path(git_folder), clone)


def _submodule_names(parent: _Repository, commit: str, path: str) -> list[str]:
    """Return the names that a commit's `.gitmodules` gives a path. Like Git, ignore those that leave `modules`."""
    output, _ = _run_in(parent, ["config", "-z", "--blob", f"{commit}:.gitmodules", "--get-regexp", r"\.path$"])
    settings = (entry.partition("\n") for entry in output.split("\0"))
    names = [key.removeprefix("submodule.").removesuffix(".path") for key, _, value in settings if value == path]
    return [name for name in names if not name.startswith("/") and ".." not in name.split("/")]


def _reject_pointers(checkout: Path) -> None:
    """Raise ConfigError if Git LFS has left a pointer in place of a file, as it does if it is not set up."""
    for path in checkout.rglob("*"):
        is_small = path.is_file(follow_symlinks=False) and path.stat().st_size < _MAX_POINTER_BYTES
        if is_small and path.read_bytes().startswith(_LFS_POINTER):
            advice = "run git lfs install and git lfs fetch --all"
            raise ConfigError(f"{path.relative_to(checkout)} is only a pointer of Git LFS; {advice}")
