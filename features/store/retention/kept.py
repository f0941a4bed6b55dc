"""The copies of manifests that protect earlier and pinned results from `features gc`."""

from collections.abc import Collection
from contextlib import suppress
from dataclasses import replace
from pathlib import Path

from features.errors import StoreError
from features.store.commit import delete_file, move_file
from features.store.digest import digest
from features.store.links import writable_path
from features.store.lookup.selection import restrict_to_videos
from features.store.manifest import PIN_SUFFIX, READER_PREFIX, Manifest, manifest_path
from features.store.retention.partial_copies import IsStored, joined
from features.store.retention.roles import READER_MARK, REPLACED_MARK, Role, original_name, role_of
from features.store.runs.names import name_of
from features.store.runs.times import forget_run_time
from features.store.sharing.remote import RemoteStore
from features.store.store import OTHER_STORES_FOLDER, Store
from features.utils.readers.safe_read import read_each


def keep_if_superseded(store: Store | RemoteStore, former: Manifest, current: Manifest) -> None:
    """Keep a manifest that is about to be overwritten: whole after an edit, otherwise the part that it loses."""
    other_recipes = former.recipes != current.recipes or former.origin not in ("", current.origin)
    # The default detector has no origin, and a trial may have all of its results.
    other_run = bool(former.data_digest) and name_of(former).config != name_of(current).config
    # The models of `learned` are part of a config, although they change with an edit of another one.
    same_models = former.frozen.get("learned") == current.frozen.get("learned")
    same_config = bool(former.config_digest) and former.config_digest == current.config_digest and same_models
    if other_recipes or other_run or not (same_config or keys_of(former) <= keys_of(current)):
        keep_copy(store, former.earlier_name, former)
    else:
        keep_replaced(store, former, current)


def keep_replaced(store: Store | RemoteStore, former: Manifest, current: Manifest) -> None:
    """Record what `current` no longer lists, so that its grace period starts now.

    Only the affected videos are listed, since a camera's folder may change before every run. A replaced training is
    kept whole, because it stays in use until the next one has finished.
    """
    lost = set(former.keys()) - set(current.keys())
    if any(store.has(kind, key) for kind, key in lost if kind == "model"):
        write_replaced(store, former)
    elif any(store.has(kind, key) for kind, key in lost):
        write_replaced(store, _with_videos_of(former, {key for _, key in lost}))


def write_replaced(store: Store | RemoteStore, manifest: Manifest) -> None:
    """Keep a copy of a manifest, named after its keys, so that `gc` spares them for the grace period."""
    store.write_manifest(f"{manifest.name}{REPLACED_MARK}{_keys_digest(manifest)}", manifest)


def keep_displaced(store: Store | RemoteStore, run: Manifest, is_stored: IsStored) -> None:
    """Add another store's run as a superseded manifest, so that no name moves. It joins this store's latest copy."""
    names = (name for name in store.strict_manifest_names() if role_of(name) is Role.SUPERSEDED)
    versions = read_each(
        (name for name in names if original_name(name) == run.name), lambda n: (n, store.read_manifest(n))
    )
    copies = [(name, copy) for name, copy in versions if copy.origin == run.origin]
    name, existing = max(copies, key=lambda pair: pair[1].time, default=(run.earlier_name, run))

    run = replace(run, config_digest="")  # so that it never counts as an unchanged config
    whole = replace(joined(existing, run, is_stored), config_digest="")
    keep_copy(store, name if whole.time == existing.time else run.earlier_name, whole)
    if whole.time != run.time:
        keep_if_superseded(store, run, whole)


def keep_copy(store: Store | RemoteStore, name: str, manifest: Manifest) -> None:
    """Write a superseded or pinned manifest. If `name` protects something else, it is named after its keys instead."""
    try:
        is_free = name not in store.strict_manifest_names() or _covers(manifest, store.read_manifest(name))
    except StoreError:  # damaged, or of a newer version
        is_free = False
    if not is_free:
        suffix = PIN_SUFFIX if role_of(name) is Role.PIN else ""
        name = f"{manifest.name}.{_keys_digest(manifest)}{suffix}"
    store.write_manifest(name, manifest)


def _covers(manifest: Manifest, other: Manifest) -> bool:
    """A trial may have all the artifacts of its config's own run, but it does not have that run's name."""
    is_other_run = bool(other.data_digest) and name_of(other).config != name_of(manifest).config
    return not is_other_run and keys_of(other) <= keys_of(manifest)


def restore_manifest(store: Path, superseded: str) -> None:
    """Put a superseded manifest back in place of the current one, as if that had never run."""
    current = original_name(superseded)
    move_file(writable_path(store, manifest_path(superseded)), writable_path(store, manifest_path(current)))
    forget_run_time(store, current)
    with suppress(StoreError, OSError):  # most manifests have no list of other stores
        record = writable_path(store, Path(OTHER_STORES_FOLDER, f"{superseded}.json"))
        move_file(record, record.with_stem(current))


def write_reader_pin(store: Store, pin: Manifest, held: Collection[str]) -> None:
    """Pin the `held` keys in a store that a project only reads. The store learns of no other video."""
    part = _with_videos_of(pin, held)
    features = {
        dataset: {name: {source: key for source, key in keys.items() if key in held} for name, keys in kinds.items()}
        for dataset, kinds in part.features.items()
    }
    named = {kind: {name: key for name, key in keys.items() if key in held} for kind, keys in part.named.items()}
    part = replace(part, features=features, named=named, origin="")  # 0.5.0 finds any manifest by its origin
    ending = f"{READER_MARK}{_keys_digest(part)}{PIN_SUFFIX}"
    placeholder = f"{READER_PREFIX}{part.project}.{digest('reader', [part.name, ending])[:16]}"
    store.write_manifest(placeholder, Manifest(part.project, part.owner, part.path, time=0.0))
    store.write_manifest(placeholder + ending, part)
    with suppress(StoreError):  # the same pin as 0.6.0 named it; the new one protects as much
        delete_pin(store.path, part.name + ending)


def delete_pin(store: Path, name: str) -> None:
    """Delete a pin, and then its placeholder if it has one."""
    for each in (name, original_name(name)) if name.startswith(READER_PREFIX) else (name,):
        delete_file(writable_path(store, manifest_path(each)))
        delete_store_record(store, each)


def delete_store_record(store: Path, name: str) -> None:
    """Delete the list of a deleted manifest's other stores. Readers ignore it by now, so it may stay if it must."""
    with suppress(StoreError):  # a colleague's, or behind a link
        delete_file(writable_path(store, Path(OTHER_STORES_FOLDER, f"{name}.json")))


def _with_videos_of(manifest: Manifest, keys: Collection[str]) -> Manifest:
    """Restrict a manifest to the videos that have a feature among these keys."""
    videos = {}
    for dataset, listed in manifest.datasets.items():
        features = manifest.features.get(dataset, {}).values()
        sources = {source for by_source in features for source, key in by_source.items() if key in keys}
        videos[dataset] = {video for video, source in listed.items() if source in sources}
    return restrict_to_videos(manifest, videos)


def keys_of(manifest: Manifest) -> set[str]:
    """Return the key of each artifact that a manifest lists, without its kind."""
    return {key for _, key in manifest.keys()}  # noqa: SIM118


def _keys_digest(manifest: Manifest) -> str:
    """Identify a copy by its keys. The pins of two projects stay apart, since each removes only its own."""
    holder = [manifest.pinned_by] if manifest.pinned_by else []
    return digest("keys", [*sorted(keys_of(manifest)), *holder])[:16]
