"""Pinning in each store that holds an artifact, because `gc` reads only the manifests of its own store."""

from collections import Counter
from collections.abc import Iterable
from dataclasses import dataclass, field, replace
from pathlib import Path

from features.errors import StoreError
from features.store.digest import digest
from features.store.manifest import PIN_SUFFIX, READER_PREFIX, Manifest, is_pin, project_id, project_of
from features.store.retention.kept import delete_pin, keep_copy, write_reader_pin
from features.store.retention.roles import Role, original_name, role_of
from features.store.store import Store
from features.utils.readers.safe_read import read_each


@dataclass(frozen=True)
class Pin:
    """A pinned manifest, with its name and the folder of its store."""

    store: Path
    name: str
    manifest: Manifest


@dataclass
class PinResult:
    """What a pin could not cover.

    unprotected  store -> (kind, key) of the artifacts that are in it, and in no store that took the pin
    absent       (kind, key) of the artifacts that are in none of the stores
    """

    unprotected: dict[Path, set[tuple[str, str]]] = field(default_factory=dict)
    absent: set[tuple[str, str]] = field(default_factory=set)


def holder_folder(pin: Manifest) -> str:
    """Return the folder in which `features pin` was run. The pin belongs to that project."""
    return pin.pinned_by or pin.path


def holder_id(pin: Manifest) -> str:
    """Return the ID of the project that set a pin, which need not be the one whose run it protects."""
    return project_id(Path(pin.pinned_by)) if pin.pinned_by else pin.project


def find_pins(stores: Store) -> list[Pin]:
    """List the pins of all projects in the first store and the named others. Damaged ones are logged and skipped."""
    files = [
        (store, name) for store in (stores, *stores.named_others) for name in store.manifest_names() if is_pin(name)
    ]
    return list(read_each(files, lambda file: _read_pin(*file)))


def _read_pin(store: Store, name: str) -> Pin:
    return Pin(store.path, name, store.read_manifest(name))


def pin_manifest(stores: Store, manifest: Manifest, result: PinResult) -> None:
    """Pin a manifest for the current folder, in the first store and the named others. Adds the shortfall to `result`.

    A pin of another project's run replaces the folder's earlier ones of that run.
    Linked stores are not written to: another store names them, and not the user.
    Raises StoreError if the first store cannot be written to.
    """
    folder = Path.cwd()
    is_own = manifest.project == project_id(folder)
    pin = replace(manifest, pinned_by="" if is_own else str(folder))
    _delete_renewed(stores, pin, keep_copy(stores, _pin_name(pin), pin))
    artifacts = set(pin.keys())
    protected = _held_by(Store(stores.path), artifacts)
    exposed = {}
    for other in stores.others:
        held = _held_by(other, artifacts)
        if held and other in stores.named_others and _try_pin(other, pin, held):
            protected |= held
        else:
            exposed[other.path] = held
    for path, held in exposed.items():
        if only_there := held - protected:
            result.unprotected.setdefault(path, set()).update(only_there)
    result.absent |= artifacts.difference(protected, *exposed.values())


def missing_from_renewal(stores: Store, manifest: Manifest, earlier: Manifest) -> list[str]:
    """Return the kinds that a run has not computed, although an earlier pin of it holds more of them."""
    planned = Counter(kind for kind, _ in set(manifest.keys()))
    stored, held = (Counter(kind for kind, _ in _held_by(stores, set(each.keys()))) for each in (manifest, earlier))
    return sorted(kind for kind in planned if stored[kind] < min(planned[kind], held[kind]))


def _pin_name(pin: Manifest) -> str:
    if not pin.pinned_by:
        return pin.pin_name
    return f"{pin.name}.{digest('pin', [pin.recipes, pin.pinned_by])[:16]}{PIN_SUFFIX}"


def _try_pin(store: Store, pin: Manifest, held: Iterable[tuple[str, str]]) -> bool:
    """Pin in a further store. The one that has the run gets all of the pin, since readers may open only that store."""
    try:
        if pin.pinned_by and _has_run(store, pin):
            name = keep_copy(store, _pin_name(pin), pin)
        else:
            name = write_reader_pin(store, pin, {key for _, key in held})
    except StoreError:  # the caller reports what this leaves unprotected
        return False
    _delete_renewed(store, pin, name)
    return True


def _has_run(store: Store, run: Manifest) -> bool:
    """Return whether a store has this version of a run, so that a pin of it reveals nothing there."""
    files = (each for each in store.manifest_names() if project_of(each) == run.project)
    return run in read_each(files, store.read_manifest)


def _delete_renewed(store: Store, pin: Manifest, name: str) -> None:
    """Delete the holder's other pins of another project's run, now that `name` is written."""
    if not pin.pinned_by:
        return
    others = [each for each in store.manifest_names() if is_pin(each) and each != name]
    for earlier in list(read_each(others, lambda each: _read_pin(store, each))):
        if earlier.manifest.pinned_by == pin.pinned_by and _run_name(earlier) == pin.name:
            delete_pin(store.path, earlier.name)


def _run_name(pin: Pin) -> str:
    """A reader's pin lacks the overrides, so only its file name says which run it is of."""
    if role_of(pin.name) is Role.READER_PIN:
        return original_name(pin.name).removeprefix(READER_PREFIX)
    return pin.manifest.name


def _held_by(store: Store, artifacts: Iterable[tuple[str, str]]) -> set[tuple[str, str]]:
    """Return the artifacts that a store has, listing each of its folders once."""
    by_kind: dict[str, list[str]] = {}
    for kind, key in artifacts:
        by_kind.setdefault(kind, []).append(key)
    present = store.all_present(by_kind)
    return {(kind, key) for kind, keys in by_kind.items() for key, has in zip(keys, present[kind], strict=True) if has}
