"""The copies of manifests that protect earlier and pinned results from `features gc`."""

from features.errors import StoreError
from features.store.digest import digest
from features.store.manifest import PIN_SUFFIX, Manifest, is_pin
from features.store.remote import RemoteStore
from features.store.store import Store


def keep_if_superseded(store: Store | RemoteStore, former: Manifest, current: Manifest) -> None:
    """Keep a manifest that is about to be replaced, unless the same config has merely run on changed data."""
    other_recipes = former.recipes != current.recipes or former.origin not in ("", current.origin)
    # The models of `learned` are part of a config, although they change with an edit of another one.
    same_models = former.frozen.get("learned") == current.frozen.get("learned")
    same_config = bool(former.config_digest) and former.config_digest == current.config_digest and same_models
    if other_recipes or not (same_config or _keys(former) <= _keys(current)):
        keep_copy(store, former.earlier_name, former)


def keep_copy(store: Store | RemoteStore, name: str, manifest: Manifest) -> None:
    """Write a superseded or pinned manifest. If `name` protects other artifacts, it is named after its keys instead."""
    keys = _keys(manifest)
    try:
        is_free = name not in store.root_names() or _keys(store.root(name)) <= keys
    except StoreError:  # damaged, or of a newer version
        is_free = False
    if not is_free:
        name = f"{manifest.name}.{digest('keys', sorted(keys))[:16]}{PIN_SUFFIX if is_pin(name) else ''}"
    store.write_root(name, manifest)


def _keys(manifest: Manifest) -> set[str]:
    return {key for _, key in manifest.keys()}  # noqa: SIM118
