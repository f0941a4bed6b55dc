"""The copies of manifests that protect earlier and pinned results from `features gc`."""

from collections.abc import Collection
from contextlib import suppress
from dataclasses import replace
from pathlib import Path

from features.errors import StoreError
from features.store.commit import delete_file
from features.store.digest import digest
from features.store.links import writable_path
from features.store.lookup.selection import restrict_to_videos
from features.store.manifest import PIN_SUFFIX, READER_PREFIX, Manifest, manifest_path
from features.store.retention.roles import READER_MARK, REPLACED_MARK, Role, original_name, role_of
from features.store.sharing.remote import RemoteStore
from features.store.store import OTHER_STORES_FOLDER, Store


def keep_if_superseded(store: Store | RemoteStore, former: Manifest, current: Manifest) -> None:
    """Keep a manifest that is about to be overwritten: whole after an edit, otherwise the part that it loses."""
    # The models of `learned` are part of a config, although they change with an edit of another one.
    same_models = former.frozen.get("learned") == current.frozen.get("learned")
    same_config = bool(former.config_digest) and former.config_digest == current.config_digest and same_models
    if former.recipes != current.recipes or not (same_config or keys_of(former) <= keys_of(current)):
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


def keep_copy(store: Store | RemoteStore, name: str, manifest: Manifest) -> str:
    """Write a superseded or pinned manifest, and return its name: after its keys, if `name` protects something else."""
    try:
        is_free = name not in store.strict_manifest_names() or keys_of(store.read_manifest(name)) <= keys_of(manifest)
    except StoreError:  # damaged, or of a newer version
        is_free = False
    if not is_free:
        suffix = PIN_SUFFIX if role_of(name) is Role.PIN else ""
        name = f"{manifest.name}.{_keys_digest(manifest)}{suffix}"
    store.write_manifest(name, manifest)
    return name


def write_reader_pin(store: Store, pin: Manifest, held: Collection[str]) -> str:
    """Pin the `held` keys in a store that a project only reads, and return the name. It learns of no other video."""
    part = _with_videos_of(pin, held)
    features = {
        dataset: {name: {source: key for source, key in keys.items() if key in held} for name, keys in kinds.items()}
        for dataset, kinds in part.features.items()
    }
    named = {kind: {name: key for name, key in keys.items() if key in held} for kind, keys in part.named.items()}
    part = replace(part, features=features, named=named, file_digests=None)
    part = replace(part, overrides=())  # marks among these would name videos
    name = f"{READER_PREFIX}{pin.name}{READER_MARK}{_keys_digest(part)}{PIN_SUFFIX}"
    store.write_manifest(name, part)
    return name


def delete_pin(store: Path, name: str) -> None:
    """Delete a pin, and then the empty manifest that earlier releases wrote beside a reader's pin."""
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
