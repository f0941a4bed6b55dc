"""`features export outputs`: the files that a script's commands have left.

The training's are stored as its model, and those of `score` with its scores. So `gc`, `pin` and `pull` handle them.
"""

import logging
import os
import tarfile
from collections.abc import Collection, Iterable, Sequence
from pathlib import Path

from features.errors import ConfigError, NotStored
from features.exchange.export.output import staged_export
from features.exchange.file_archive import extract_files, has_files, is_script_model, restore_times
from features.store.library import Library
from features.store.manifest import Manifest
from features.utils.files.atomic import make_folder, write_text
from features.utils.text.formatting import format_count

_LOGGER = logging.getLogger("features")


def export_outputs(library: Library, datasets: Collection[str], out: Path, replace: bool) -> list[str]:
    """Write each script's files into a folder that is named after its row, and return a line on each."""
    from features.programs.script.names import NAMES_FILE, format_names  # lazy: it imports the exports

    runs = library.selection.deciding
    learned = {pair for manifest in runs for pair in _learned_models(manifest)}
    owners = _dataset_by_model(runs, datasets)
    keys = {label: library.named_key(f"{dataset}/{label}", "model") for label, dataset in owners.items()}
    scripts = {label: key for label, key in keys.items() if key and is_script_model(library.store, key)}
    if not scripts:
        raise NotStored("no `script` has finished in this run; a failed one leaves its files in work/checkpoints")

    lines = []
    folders = {label: out / label.replace("/", "_").lstrip(".") for label in scripts}
    new = [folder for folder in folders.values() if not os.path.lexists(folder)]  # one rename moves each
    members: dict[Path, list[tarfile.TarInfo]] = {}
    with staged_export(out, replace, whole=new) as staging:
        for label, key in scripts.items():
            folder = folders[label]
            staged = staging / folder.name
            dataset = owners[label]
            with library.store.open("model", key) as model:
                stored = extract_files(model, staged)
                parameters = model.meta["recipe"]["parameters"]
            stored += _extract_test(library, f"{dataset}/{label}", staged)

            # The files of a `learned` model name the videos of its training, which are not this dataset's.
            table = "" if (dataset, label) in learned else format_names(library, dataset, label, parameters)
            if table:
                write_text(staged / NAMES_FILE, table)
            count = sum(len(names) for _, _, names in staged.walk())
            lines.append(f"{folder}: {format_count(count, 'file')}")
            # Inside the script's repository, these Python files would count as new code, and it would train again.
            write_text(staged / ".gitignore", "*.py\n")

            members[folder] = _latest_members(stored, staged)
            if folder not in new:
                _withhold_links(members[folder], staged, folder, replace)

    for folder, exported in members.items():
        _complete(exported, folder)
    return lines


def _extract_test(library: Library, name: str, folder: Path) -> list[tarfile.TarInfo]:
    """Write what a script's `score` has added or changed, if it has one that has succeeded."""
    key = library.named_key(name, "scores")
    if not (key and library.store.has("scores", key)):
        return []
    with library.store.open("scores", key) as scores:
        return extract_files(scores, folder) if has_files(scores) else []


def _latest_members(members: Iterable[tarfile.TarInfo], staged: Path) -> list[tarfile.TarInfo]:
    """Return each name's last member, without those in a folder that `score` has replaced."""
    latest = {member.name: member for member in members}
    names = (f"{parent}/{name}" for parent, folders, files in os.walk(staged) for name in (*folders, *files))
    present = {name.removeprefix(f"{staged}/") for name in names}
    return [member for name, member in latest.items() if name in present]


def _withhold_links(members: Iterable[tarfile.TarInfo], staged: Path, folder: Path, replace: bool) -> None:
    """Prepare an export over an earlier one, which moves only files. Raises ConfigError if something is in the way."""
    for member in members:
        path = folder / member.name
        if os.path.lexists(path) and not _may_take_place(member, path, replace):
            advice = "delete it" if replace or path.is_dir(follow_symlinks=False) else "pass --replace"
            raise ConfigError(f"{path} would be replaced; choose another folder, or {advice}")
        if member.issym():
            (staged / member.name).unlink()


def _may_take_place(member: tarfile.TarInfo, path: Path, replace: bool) -> bool:
    """Nothing is written through a link, and no folder is deleted. Two files are compared when they are moved."""
    is_folder = path.is_dir(follow_symlinks=False)
    if member.isdir() or is_folder:
        return member.isdir() and is_folder
    if member.issym():
        return replace or (path.is_symlink() and str(path.readlink()) == member.linkname)
    return replace or not path.is_symlink()


def _complete(members: Sequence[tarfile.TarInfo], folder: Path) -> None:
    """Create the empty folders and the links that were not moved, and restore the times."""
    for member in members:
        path = folder / member.name
        if member.isdir():
            make_folder(path)
        elif member.issym() and not (path.is_symlink() and str(path.readlink()) == member.linkname):
            path.unlink(missing_ok=True)
            path.symlink_to(member.linkname)
    try:
        restore_times(members, folder)
    except PermissionError:  # as on a disk that is mounted for another user
        _LOGGER.warning("%s does not accept the files' times, so they do not show which is the newest", folder)


def _dataset_by_model(runs: Iterable[Manifest], datasets: Collection[str]) -> dict[str, str]:
    """Return label -> dataset for the models that these runs have on these datasets."""
    names = (name for manifest in runs for name in manifest.named.get("model", ()))
    return {name.removeprefix(f"{each}/"): each for name in names for each in datasets if name.startswith(f"{each}/")}


def _learned_models(manifest: Manifest) -> list[tuple[str, str]]:
    """Return the dataset and the label of each model that a run takes from another training."""
    labels = [label for label, key in manifest.frozen.get("learned", {}).items() if key]
    return [(dataset, label) for dataset in manifest.datasets for label in labels]
