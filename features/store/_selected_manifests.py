"""The manifests that a `Library` takes its names from, chosen by project and config."""

import sys
from collections.abc import Iterable
from dataclasses import replace
from functools import cached_property
from pathlib import Path

from features.errors import StoreError
from features.registry import nearest
from features.store import naming
from features.store._retention.roles import Role, original_name, role_of
from features.store._retention.trainings import has_stored_models, is_training, last_finished
from features.store.linked import StorePaths, open_stores
from features.store.manifest import Manifest, is_pin, project_id, project_of, read_manifests
from features.store.naming import _filter_by_origin, _newest_per_config
from features.store.remote import RemoteStore
from features.store.store import Store
from features.utils.safe_read import read_each


class SelectedManifests:
    """A store and the manifests of the selected project and config. `Library` describes the arguments."""

    def __init__(
        self,
        store: StorePaths | Store | RemoteStore,
        project: Path | str | None = None,
        config: Path | str | None = None,
    ) -> None:
        self.store = store if isinstance(store, Store | RemoteStore) else open_stores(store, project, config)
        self._config = config
        sys.audit("features.open", self.store)  # a job warns if the user's code does this
        # If several stores have a manifest of the same name, the first store wins.
        stores = reversed((self.store, *(self.store.named_others if isinstance(self.store, Store) else ())))
        self._store_by_manifest = {name: each for each in stores for name in each.root_names()}
        self._project = self._project_id(project)

    def _project_id(self, project: Path | str | None) -> str | None:
        """Return the ID of the selected project, or None for all projects."""
        project_ids = {project_of(name) for name in self._store_by_manifest}
        if project is None:
            return naming.current_project(map(project_of, filter(_gives_names, self._store_by_manifest)))
        if project == naming.ALL_PROJECTS:
            return None
        for candidate in (str(project), project_id(Path(project).resolve())):
            if candidate in project_ids:
                return candidate
        raise StoreError(f"no project {str(project)!r} in {self.store}{suggest_names(str(project), self.projects())}")

    @cached_property
    def roots(self) -> list[Manifest]:
        """The manifests of the selected configs, newest first. Read once and cached.

        Raises:
            StoreError: `config` matches none of the configs in the store.
        """
        if self._named_roots or self._config is None:
            return self._named_roots
        exact = _filter_by_origin(self._generated_roots, self._config, exact=True)
        return _newest_per_config(exact or self._generated_roots)

    @cached_property
    def _named_roots(self) -> list[Manifest]:
        """The current manifests that have the selected config's name. Empty if it only ran as a generated config."""
        roots = naming.drop_replaced_datasets(self._read_manifests(earlier=False))
        try:
            return roots if self._config is None else naming.filter_by_config(roots, self._config)
        except StoreError:
            if self._generated_roots:
                return []
            raise

    @cached_property
    def _generated_roots(self) -> list[Manifest]:
        """The manifests of all versions of the configs that were generated from the selected one, newest first."""
        if self._config is None:
            return []
        return _filter_by_origin(self._read_with_names(self._selected_names()), self._config)

    @cached_property
    def earlier_roots(self) -> list[Manifest]:
        """The manifests that the selected configs had before they were changed, newest first."""
        if not self._named_roots:
            origins = {(root.project, root.origin) for root in self.roots}
            versions = (root for root in self._generated_roots if (root.project, root.origin) in origins)
            return [root for root in versions if not any(root is current for current in self.roots)]
        chosen = {(root.project, root.config) for root in self.roots}
        return [root for root in self._read_manifests(earlier=True) if (root.project, root.config) in chosen]

    def _read_manifests(self, earlier: bool) -> list[Manifest]:
        """Read the selected manifests: the superseded ones if `earlier`, otherwise the current ones."""
        return self._read_with_names(name for name in self._selected_names() if (name in self._current) != earlier)

    def _read_with_names(self, names: Iterable[str]) -> list[Manifest]:
        """Read those of the manifests that give names, newest first. Who pinned one is not part of what it says."""
        manifests = read_manifests(self._read_manifest, filter(_gives_names, names))
        return [replace(each, pinned_by="") if each.pinned_by else each for each in manifests]

    @cached_property
    def _current(self) -> set[str]:
        """The names of the current manifests. Where a config's is gone, its newest pin takes its place."""
        names = self._selected_names()
        current = {name for name in names if role_of(name) is Role.CURRENT}
        orphans = [name for name in names if role_of(name) is Role.PIN and original_name(name) not in current]
        pins = self._read_by_name(orphans)
        newest = {original_name(name): name for name in sorted(pins, key=lambda name: pins[name].time)}
        return current | set(newest.values())

    def _last_finished_training(self, manifest: Manifest) -> Manifest | None:
        """Return the latest version of a config's manifest whose models were trained by it, and are all stored."""
        if is_training(manifest) and has_stored_models(manifest, self.store):
            return manifest
        names = (name for name in self._store_by_manifest if original_name(name) == manifest.name)
        versions = self._read_by_name(name for name in names if role_of(name) is not Role.READER_PIN)
        finished = last_finished(versions, self.store)
        return replace(versions[finished], pinned_by="") if finished else None

    def _read_by_name(self, names: Iterable[str]) -> dict[str, Manifest]:
        """Read manifests by name. Damaged ones are logged and skipped."""
        return dict(read_each(names, lambda name: (name, self._read_manifest(name))))

    def _selected_names(self) -> list[str]:
        """Return the manifest names of the selected projects."""
        return [name for name in self._store_by_manifest if self._project in (None, project_of(name))]

    def pins(self) -> dict[str, Manifest]:
        """List the pinned manifests of the selected projects. A pin protects its artifacts from `features gc`.

        Returns:
            Manifest name -> manifest. Damaged manifests are logged and skipped.
        """
        return self._read_by_name(filter(is_pin, self._selected_names()))

    def _read_manifest(self, name: str) -> Manifest:
        return self._store_by_manifest[name].root(name)

    def projects(self) -> list[str]:
        """List all projects in the store, regardless of which one is selected.

        Returns:
            The project folders, most recently run first.
        """
        return list(dict.fromkeys(root.path for root in self._read_with_names(self._store_by_manifest)))


def _gives_names(name: str) -> bool:
    """Return whether a manifest can be read from. The others only protect artifacts from `features gc`."""
    return role_of(name) not in (Role.READER_PIN, Role.REPLACED)


def suggest_names(name: str, available: Iterable[str]) -> str:
    """Format the end of an unknown-name message: the closest match and the first eight available names."""
    names = list(available)
    shown = ", ".join(names[:8]) + (", ..." if len(names) > 8 else "")
    return f"{nearest(name, names)}; available: {shown or 'none'}"
