"""Opens a store together with the other stores that its projects reuse artifacts from."""

import logging
import os
from collections.abc import Iterator, Sequence
from pathlib import Path

from features.errors import FeaturesError, StoreError
from features.store import layout
from features.store.manifest import project_id, project_of
from features.store.ranges import is_remote
from features.store.remote import RemoteStore
from features.store.store import Store
from features.utils.paths import typed_path
from features.utils.text_files import read_text

LOGGER = logging.getLogger(__name__)
CONFIG = "config.yaml"
# The configs that `features run` writes.
GENERATED_CONFIGS = ("work/config.yaml", "work/*/config.yaml")

StorePaths = Path | str | Sequence[Path | str]


def open_stores(
    stores: StorePaths, project: Path | str | None = None, config: Path | str | None = None
) -> Store | RemoteStore:
    """One store or several, for reading. A single folder brings along the stores that it reuses artifacts from.

    `project` and `config` are those of `features.open`. Raises StoreError if a store does not exist.
    """
    paths = _as_list(stores)
    if remote := next(filter(is_remote, paths), None):
        if len(paths) > 1:
            raise StoreError(f"{remote} cannot be in a list of stores; open it alone, or copy it with features pull")
        return RemoteStore(str(remote))
    if len(paths) == 1:
        return with_linked_stores(Store(paths[0]), project, config)
    first, *others = paths if Path(paths[0]).exists() else paths[1:]  # the first run creates the first store
    return Store(first, others=others)


def _as_list(stores: StorePaths) -> list[Path | str]:
    paths = list(stores) if isinstance(stores, list | tuple) else [stores]
    if not paths or not all(isinstance(path, str | os.PathLike) for path in paths):
        raise StoreError(f"the store is {stores!r}; expected a folder, a URL, or a list of folders")
    return paths  # type: ignore[return-value]


def with_linked_stores(
    store: Store, project: Path | str | None = None, config: Path | str | None = None, named: bool = True
) -> Store:
    """The store, also reading from those that configs list after it, or that runs have used with it.

    With `named`, the current folder's `config.yaml` adds their names too, as it does for commands. Names from anywhere
    else could make the store's own names ambiguous.
    """
    own = _listed_after(store, Path(CONFIG), Path()) if named else []
    listed = [
        path
        for folder in _project_folders(store, project)
        for file in _configs(folder, config)
        for path in _listed_after(store, file, folder)
    ]
    paths = _existing(store, [*own, *listed, *store.recorded_others()])
    others, linked = [path for path in paths if path in own], [path for path in paths if path not in own]
    return Store(store.path, store.format, others=others, linked=linked) if paths else store


def _project_folders(store: Store, project: Path | str | None) -> list[Path]:
    """The folders whose configs may name the store: the current and the chosen project, and the store's parent."""
    known, here = {project_of(name) for name in store.root_names()}, Path.cwd()
    above = [folder for folder in here.parents if project_id(folder) in known]
    chosen = [Path(project).absolute()] if project else []
    return list(dict.fromkeys([*chosen, here, *above, store.path.resolve().parent]))


def _configs(folder: Path, config: Path | str | None) -> Iterator[Path]:
    yield from (folder / name for name in (config, CONFIG) if name)
    for pattern in GENERATED_CONFIGS:
        yield from sorted(folder.glob(pattern))


def _listed_after(store: Store, config: Path, folder: Path) -> list[Path]:
    """The other stores of a config that writes to this store. Its paths are relative to `folder`."""
    try:
        listed = _store_key(config)
        paths = [folder / typed_path(str(path)) for path in listed] if isinstance(listed, list) else []
    except (OSError, ValueError, RecursionError, FeaturesError):  # it may not be a config of this package at all
        return []
    return paths[1:] if paths and os.path.realpath(paths[0]) == os.path.realpath(store.path) else []


def _store_key(config: Path) -> object:
    if not config.is_file():
        return None
    try:
        import yaml
    except ImportError:  # reading a store does not require PyYAML
        return None
    try:
        values = yaml.load(read_text(config), yaml.BaseLoader)  # noqa: S506 - builds only strings, lists and dicts
    except yaml.YAMLError:
        return None
    return values.get("store") if isinstance(values, dict) else None


def _existing(store: Store, paths: Sequence[Path]) -> list[Path]:
    """The other stores that can be opened, each once. The rest are logged."""
    unique: dict[str, Path] = {}
    for path in paths:
        unique.setdefault(os.path.realpath(path), path)
    unique.pop(os.path.realpath(store.path), None)
    for real in list(unique):
        try:
            layout.check_layout(unique[real])
        except (StoreError, OSError):
            LOGGER.warning("%s reuses features from %s, which cannot be opened", store.path, unique.pop(real))
    return list(unique.values())
