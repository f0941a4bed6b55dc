"""The folder of the user's script, as it is on disk or at a commit. A job gets exactly the files that the key covers.

A run archives them before its first job, and each job extracts that archive. So the user may go on editing.
"""

import stat
import tarfile
import tempfile
from collections.abc import Collection, Iterator, Sequence
from contextlib import contextmanager, suppress
from pathlib import Path
from typing import NamedTuple

from features.errors import ConfigError, UserCodeError
from features.programs.script.files.checkout import check_out, run_git
from features.store.digest import digest
from features.user_code.modules import Import, Module, Program, imported_names
from features.utils.files.atomic import atomic_write, make_folder
from features.utils.files.hashing import cached_sha256

# Hidden folders have the scripts of Snakemake's jobs, and virtual environments. Only a clone matches `*/`.
_NEW_MODULES = ("--others", "--exclude-standard", "--exclude=.*", "*.py", "*/")
# The path and the digest of each config outside the folder that the command names.
Configs = Sequence[tuple[str, str]]


class Code(NamedTuple):
    """A folder, and the sorted names of the files in it that count as code."""

    folder: Path
    files: list[str]


@contextmanager
def open_code(folder: Path, commit: str = "") -> Iterator[Code]:
    """Yield the working copy of a folder, or a temporary checkout of it at a commit or tag."""
    if not commit:
        yield Code(folder, list_code(folder))
        return

    with tempfile.TemporaryDirectory(prefix="features-code-") as temporary:
        checkout = Path(temporary).resolve() / "code"
        check_out(folder, commit, checkout)
        yield Code(checkout, sorted(_list_checkout(checkout, folder, [checkout])))


def list_code(folder: Path, outer: Sequence[Path] = ()) -> list[str]:
    """List the files that Git tracks and the new Python files, so that data and checkpoints stay out of the key.

    Git names a submodule, an untracked clone or a linked folder without entering it. The last two may hold data, so
    only their Python files count. `outer` are the folders that have led here.
    """
    entered = (*outer, folder.resolve())
    tracked = set(_git_files(folder, ["--cached"]))
    names = set()
    for name in tracked.union(_git_files(folder, _NEW_MODULES)):
        path = folder / name
        if path.is_file():
            names.add(name)
        elif path.is_dir() and not any(each.is_relative_to(path.resolve()) for each in entered):
            is_submodule = name in tracked and not path.is_symlink()
            inner = (each for each in list_code(path, entered) if is_submodule or each.endswith(".py"))
            names.update(Path(name, each).as_posix() for each in inner)
    return sorted(names)


def _git_files(folder: Path, words: Sequence[str]) -> list[str]:
    """Raises ConfigError if Git fails, unless the folder is merely outside any repository."""
    output, problem = run_git(folder, ["ls-files", "-z", *words])
    if problem and "not a git repository" not in problem:
        raise ConfigError(f"cannot list the files of {folder}: {problem}")
    return output.split("\0")


def _list_checkout(folder: Path, working: Path, entered: Sequence[Path]) -> Iterator[str]:
    """Yield the names that `list_code` would give the same files. `entered` starts with the checkout's root.

    `working` is the same folder in the working copy.
    """
    for path in folder.iterdir():
        if path.is_symlink() and not path.resolve().is_relative_to(entered[0]):
            _reject_linked_code(working / path.name, working / path.readlink())
        elif path.is_file():
            yield path.name
        elif path.is_dir() and not any(each.is_relative_to(path.resolve()) for each in entered):
            inner = _list_checkout(path, working / path.name, [*entered, path.resolve()])
            yield from (f"{path.name}/{each}" for each in inner if each.endswith(".py") or not path.is_symlink())


def _reject_linked_code(link: Path, target: Path) -> None:
    """Raise ConfigError if a link that leaves the folder leads to code. One to a dataset adds nothing to any copy."""
    is_ancestor = link.parent.is_relative_to(target.resolve())
    modules = list_code(target) if target.is_dir() and not is_ancestor else []
    if target.is_file() or any(name.endswith(".py") for name in modules):
        advice = "commit the files in its place, or remove 'commit'"
        raise ConfigError(f"{link} is a link that leaves the folder 'code', so no commit freezes it; {advice}")


def import_folders(folder: Path) -> list[Path]:
    """Return the folders that `pip install -e` would put on the import path. Some call their package `src`."""
    source = folder / "src"
    return [folder, source] if source.is_dir() and not (source / "__init__.py").exists() else [folder]


def code_digest(folder: Path, files: Sequence[str], configs: Configs) -> str:
    """Hash the names and contents of `files`, which are relative so that `folder` can move, and the configs."""
    contents = [(name, cached_sha256(folder / name)) for name in files]
    return digest("code of a script", ascii([*contents, *configs]))


def archive_path(plan_folder: Path, planned: str) -> Path:
    """Return the archive of the code with the `planned` digest. It is deleted with its plan."""
    return plan_folder / "code" / f"{planned}.tar"


def archive_code(code: Code, planned: str, archive: Path, configs: Configs) -> None:
    """Write the files into one archive. Raises ConfigError unless they and the `configs` have the `planned` digest."""
    with atomic_write(archive) as temporary:
        with suppress(FileNotFoundError), tarfile.open(temporary, "w", dereference=True) as tar:
            for name in code.files:
                tar.add(code.folder / name, name)
        if not _has_digest(code.folder, code.files, configs, planned):
            changed = " or ".join([str(code.folder), *dict(configs)])
            raise ConfigError(f"{changed} has changed while the run was starting; start it again")


def copy_code(archive: Path, planned: str, target: Path, configs: Configs, without: Collection[str]) -> None:
    """Extract the files over an earlier attempt's. Raise unless they and the `configs` have the `planned` digest.

    The folders of the files in `without` are created too, since the training may save its own files there.
    """
    try:
        with tarfile.open(archive) as tar:
            for name in tar.getnames():
                make_folder((target / name).parent)
            members = [member for member in tar if member.name not in without]
            for member in members:
                (target / member.name).unlink(missing_ok=True)
            tar.extractall(target, members, filter=_without_owner)  # noqa: S202  # it applies the filter `data`
    except (FileNotFoundError, tarfile.TarError) as error:
        raise UserCodeError(f"cannot extract the run's copy of the code ({error}); start the run again") from None

    if not _has_digest(target, [member.name for member in members], configs, planned):
        raise UserCodeError(f"{archive} has changed since the plan was made; start the run again")


def _without_owner(member: tarfile.TarInfo, target: str) -> tarfile.TarInfo:
    """Keep a file's permissions, which colleagues may need. A training may write over the copy."""
    return tarfile.data_filter(member, target).replace(mode=member.mode & 0o777 | stat.S_IWUSR, deep=False)


def _has_digest(folder: Path, files: Sequence[str], configs: Configs, planned: str) -> bool:
    return all((folder / name).is_file() for name in files) and code_digest(folder, files, configs) == planned


def required_modules(script: Path, folder: Path) -> tuple[str, ...]:
    """Return the libraries that a script and its own modules import unconditionally, until one changes `sys.path`."""
    program = Program([script.parent, *import_folders(folder)])

    def follow(module: Module) -> bool:
        if b"sys.path" in module.source:
            return False
        imports = (node for node in module.tree.body if isinstance(node, Import))
        for name in (name for node in imports for alias in node.names for name in imported_names(module, node, alias)):
            if name not in program.modules and (own := program.read(name)) and not follow(own):
                return False
        return True

    with suppress(ConfigError):  # the script's Python may know newer syntax
        follow(program.read_script(script))
    return tuple(sorted(program.foreign))
