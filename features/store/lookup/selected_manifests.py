"""The manifests that a `Library` takes its names from, chosen by project and config."""

import sys
from collections.abc import Callable, Iterable, Sequence
from contextlib import suppress
from dataclasses import replace
from functools import cached_property
from pathlib import Path

from features.errors import StoreError
from features.registry import did_you_mean
from features.store.layout import kind_of
from features.store.lookup import naming
from features.store.lookup.manifest_cache import ManifestCache
from features.store.lookup.naming import is_name_of
from features.store.lookup.recorded_weights import lacked_weights
from features.store.manifest import Manifest, is_pin, project_id, project_of
from features.store.retention.roles import Role, original_name, role_of
from features.store.retention.trainings import has_stored_models, is_training, last_finished
from features.store.runs import trials
from features.store.runs.moves import without_replaced
from features.store.runs.names import name_of, parse_name
from features.store.runs.own import own_run_of_each_file, without_runs
from features.store.runs.times import latest_first, with_recorded_time
from features.store.sharing.linked import StorePaths, open_stores
from features.store.sharing.remote import RemoteStore
from features.store.store import Store
from features.utils.readers.safe_read import read_each
from features.utils.text.quoting import quote_shell


class SelectedManifests:
    """A store and the manifests of the selected project and config. `Library` describes the arguments."""

    _local_file: Path | None = None

    def __init__(
        self,
        store: StorePaths | Store | RemoteStore,
        project: Path | str | None = None,
        config: Path | str | None = None,
    ) -> None:
        self._config = None if config is None else parse_name(str(config))
        file = self._config.file if self._config else None
        self.store = store if isinstance(store, Store | RemoteStore) else open_stores(store, project, file)
        sys.audit("features.open", self.store)  # the user's code may not do this in a job
        # If several stores have a manifest of the same name, the first store wins.
        stores = reversed((self.store, *(self.store.named_others if isinstance(self.store, Store) else ())))
        self._store_by_manifest = {name: each for each in stores for name in each.manifest_names()}
        self._project = self._project_id(project)
        # Outside any project, a file in the current folder may only share its name with a project's config.
        self._local_file = Path(file).absolute() if file and project is None and self._project is None else None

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
        """The manifests of the selected configs, latest run first. Read once and cached.

        Raises:
            StoreError: `config` matches none of the configs in the store.
        """
        if self._config is None:
            return trials.without_limited_trials(self._project_manifests, self._has_provisional_scores)
        runs = [run for run in self._config_runs if run.config is not None]
        exact = _preferred_in_each_project(runs, self._has_exact_name)
        if any(map(self._has_exact_name, exact)) or self._has_read_file:
            exact = [run for run in exact if run.origin_read != "no" or self._has_exact_name(run)]

        # A file that has run as it is does not stand for the other datasets that it was pointed at.
        direct = set(map(trials.config_and_dataset, self._named_manifests))
        runs = _preferred_in_each_project(exact, lambda run: trials.config_and_dataset(run) in direct)
        for run in runs:
            if self._local_file and _differ(self._local_file, Path(run.path, name_of(run).file)):
                raise StoreError(
                    f"{self._local_file} has not run; run it, or to read the other {name_of(run).file} of {run.path}, "
                    f"pass --project {quote_shell(run.path)} (in Python, project= in features.open)"
                )
        legacy = [manifest for manifest in self._named_manifests if manifest.config is None]
        return latest_first([*trials.own_runs(runs), *legacy])

    @cached_property
    def _named_runs(self) -> list[Manifest]:
        """The runs that must agree on a name. An own run counts even if a trial has taken its generated config."""
        if not any(run.origin for run in self.roots):
            return self.roots
        return latest_first([*self.roots, *(run for run in self._displaced_own_runs if run.origin)])

    @cached_property
    def _listing_runs(self) -> list[Manifest]:
        """The runs whose latest decides a dataset's videos and labels."""
        return self.roots

    @cached_property
    def _has_read_file(self) -> bool:
        """Whether a file is selected that a run has read. `run VIDEOS --config clips=i3d` is only named after it."""
        if self._config is None or self._config.overrides_results:
            return False
        return any(run.origin_read != "no" for run in (*self._named_manifests, *self._generated_manifests))

    def _is_provisional(self, run: Manifest, result: str, keys: Iterable[str]) -> bool:
        """Return whether a run planned these keys of a result without its weights, and none of them is stored."""
        return lacked_weights(run, result) and not any(self.store.has(kind_of(result), key) for key in keys)

    def _has_provisional_scores(self, run: Manifest) -> bool:
        """Return whether a run, such as one of a single target, has not scored for lack of weights."""
        keys = run.named.get("scores", {}).values()
        return bool(keys) and self._is_provisional(run, "scores", keys)

    def _has_exact_name(self, run: Manifest) -> bool:
        assert self._config
        names = (run.config, name_of(run).config)
        return any(is_name_of(self._config.config, name, run, exact=True) for name in names)

    @cached_property
    def _project_manifests(self) -> list[Manifest]:
        """The current manifests of all configs. A renamed folder's old name stays valid, as for `learned`."""
        return without_replaced(self._last_written, keep_renamed=True)

    @cached_property
    def _last_written(self) -> list[Manifest]:
        return naming.drop_replaced_datasets(self._read_manifests(earlier=False))

    @cached_property
    def _moved_manifests(self) -> list[Manifest]:
        """The manifests that a run on another folder has replaced, but not overwritten."""
        return without_runs(self._last_written, self._project_manifests)

    @cached_property
    def _listed_runs(self) -> list[Manifest]:
        """The runs that a table of results shows."""
        if self._config:
            # Plain Snakemake generates no file: the overrides are part of its run's name.
            direct = [run for run in self._project_manifests if not run.origin and self._is_of_selected_config(run)]
            named = set(map(id, self._named_manifests))
            further = [*self._generated_manifests, *(run for run in direct if id(run) not in named)]
            if self._has_read_file:
                further = [run for run in further if run.origin_read != "no"]
            if not further:
                return self.roots
            return trials.latest_versions(latest_first([*self._named_manifests, *further]), self._config.data)
        current = without_replaced(self._project_manifests)
        others = without_runs(trials.on_each_folder(self._all_runs), self._project_manifests)
        # Releases before 0.9.0 did not check whether the folders of earlier runs still existed.
        checked = {trials.config_and_dataset(run) for run in self._all_runs if run.folder}
        return [*current, *(run for run in others if trials.config_and_dataset(run) in checked)]

    @cached_property
    def _config_runs(self) -> list[Manifest]:
        """The latest run of the selected config, and that of each of its trials."""
        if self._config is None:
            return self._project_manifests
        return trials.latest_versions(
            latest_first([*self._named_manifests, *self._generated_manifests]), self._config.data
        )

    @cached_property
    def _related_runs(self) -> trials.RelatedRuns:
        """The runs beside which a selected one may be a trial."""
        needs_earlier = self._config or any(name_of(manifest).data for manifest in self._project_manifests)
        return trials.RelatedRuns(self._all_runs if needs_earlier else trials.latest_versions(self._project_manifests))

    @cached_property
    def _all_runs(self) -> list[Manifest]:
        """The latest run of each config, and that of each of its trials."""
        return trials.latest_versions(latest_first([*self._project_manifests, *self._earlier_with_origin]))

    @cached_property
    def _earlier_with_origin(self) -> list[Manifest]:
        """Runs with different overrides share a manifest's name, so these include the last runs of some."""
        return [
            manifest for manifest in (*self._moved_manifests, *self._read_manifests(earlier=True)) if manifest.origin
        ]

    @cached_property
    def _named_manifests(self) -> list[Manifest]:
        """The current manifests that have the selected config's name. Empty if it only ran as a generated config."""
        if self._config is None:
            return self._project_manifests
        try:
            return naming.filter_by_config(self._project_manifests, self._config.config)
        except StoreError:
            if self._generated_manifests:
                return []
            raise

    @cached_property
    def _generated_manifests(self) -> list[Manifest]:
        """All versions of the manifests that have the selected config as their origin, latest run first."""
        if self._config is None:
            return []
        versions = latest_first([*self._project_manifests, *self._earlier_with_origin])
        return [root for root in versions if root.origin and is_name_of(self._config.config, root.origin, root)]

    @cached_property
    def earlier_roots(self) -> list[Manifest]:
        """The manifests that the selected configs had before they were changed, newest first."""
        if self._named_manifests:
            files = {(manifest.project, manifest.config) for manifest in self._named_manifests}
            versions = [
                manifest
                for manifest in self._read_manifests(earlier=True)
                if (manifest.project, manifest.config) in files
            ]
            candidates = self._named_manifests if self._config else []  # a run with --config may have replaced one
        else:
            origins = {(manifest.project, name_of(manifest).config) for manifest in self.roots}
            versions = []
            candidates = [
                manifest
                for manifest in self._generated_manifests
                if (manifest.project, name_of(manifest).config) in origins
            ]
        moved = [manifest for manifest in self._moved_manifests if self._is_of_selected_config(manifest)]
        return [*without_runs(candidates, self.roots), *moved, *versions]

    @cached_property
    def _displaced_own_runs(self) -> list[Manifest]:
        """The own runs whose generated config a trial has taken; none if a config is selected."""
        if self._config:
            return []
        # The default detector has no origin, so only a trial in its place tells it from an earlier version.
        taken = {run.name for run in self._project_manifests if run.origin}
        detectors = [run for run in self._read_manifests(earlier=True) if not run.origin and run.name in taken]
        own_runs = own_run_of_each_file([*self._project_manifests, *self._earlier_with_origin, *detectors])
        return without_runs(own_runs.values(), self._last_written)

    def _is_displaced(self, run: Manifest) -> bool:
        return not without_runs([run], self._displaced_own_runs)

    def _has_run_named(self, name: str) -> bool:
        """Return whether a run's name starts with these very words, apart from the order of its overrides."""
        wanted = parse_name(name)
        recorded = (name_of(run) for run in (*self._project_manifests, *self._earlier_with_origin))
        return any(f"{each.config} ".startswith(f"{wanted.config} ") and wanted.data <= each.data for each in recorded)

    def _is_of_selected_config(self, manifest: Manifest) -> bool:
        return self._config is None or is_name_of(self._config.config, manifest.origin or manifest.config, manifest)

    def _read_manifests(self, earlier: bool) -> list[Manifest]:
        """Read the selected manifests: the superseded ones if `earlier`, otherwise the current ones."""
        return self._read_with_names(name for name in self._selected_names() if (name in self._current) != earlier)

    def _read_with_names(self, names: Iterable[str]) -> list[Manifest]:
        """Read those of the manifests that give names, latest run first. Damaged ones are logged and skipped."""
        return latest_first(read_each(filter(_gives_names, names), self._read_run))

    def _read_run(self, name: str) -> Manifest:
        """Read a manifest with the time of its last run. Who pinned one is not part of what it says."""
        manifest = self._read_manifest(name)
        store = self._store_by_manifest[name]
        if role_of(name) is Role.CURRENT and isinstance(store, Store):
            manifest = with_recorded_time(manifest, self._resolved_paths[store])
        return replace(manifest, pinned_by="") if manifest.pinned_by else manifest

    @cached_property
    def _resolved_paths(self) -> dict[Store, Path]:
        stores = set(self._store_by_manifest.values())
        return {store: store.path.resolve() for store in stores if isinstance(store, Store)}

    @cached_property
    def _current(self) -> set[str]:
        """The names of the current manifests. Where a config's is gone, its newest pin takes its place."""
        names = self._selected_names()
        current = {name for name in names if role_of(name) is Role.CURRENT}
        orphans = [name for name in names if role_of(name) is Role.PIN and original_name(name) not in current]
        pins = self._read_by_name(orphans)
        newest = {original_name(name): name for name in sorted(pins, key=lambda name: pins[name].time)}
        return current | set(newest.values())

    def _last_finished_training(self, manifest: Manifest, same_origin: bool = False) -> Manifest | None:
        """Return the latest version of a config's manifest whose models were trained by it, and are all stored."""
        if is_training(manifest) and has_stored_models(manifest, self.store):
            return manifest
        names = (name for name in self._store_by_manifest if original_name(name) == manifest.name)
        versions = self._read_by_name(name for name in names if role_of(name) is not Role.READER_PIN)
        if same_origin:
            versions = {name: each for name, each in versions.items() if each.origin == manifest.origin}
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

    def _load_manifests(self) -> None:
        """Read the selected manifests now, so that a failed read raises OSError instead of leaving a run out."""
        for name in filter(_gives_names, self._selected_names()):
            if isinstance(self._store_by_manifest[name], Store):  # a server's failure is never skipped
                with suppress(StoreError, FileNotFoundError, PermissionError):  # these are skipped with a warning
                    self._read_manifest(name)

    def _read_manifest(self, name: str) -> Manifest:
        return self._cache.read(self._store_by_manifest[name], name)

    @cached_property
    def _cache(self) -> ManifestCache:
        return ManifestCache()

    def projects(self) -> list[str]:
        """List all projects in the store, regardless of which one is selected.

        Returns:
            The project folders, most recently run first.
        """
        return list(dict.fromkeys(root.path for root in self._read_with_names(self._store_by_manifest)))


def _preferred_in_each_project(runs: Sequence[Manifest], is_preferred: Callable[[Manifest], bool]) -> list[Manifest]:
    """Keep a project's preferred runs, or all if it has none. Files of one name in two projects are different files."""
    with_preferred = {run.project for run in runs if is_preferred(run)}
    return [run for run in runs if run.project not in with_preferred or is_preferred(run)]


def _differ(local: Path, other: Path) -> bool:
    """Return whether both files exist, and may differ. A project that was moved or copied has no other file."""
    try:
        return local.read_bytes() != other.read_bytes()
    except OSError as error:
        return isinstance(error, PermissionError)


def _gives_names(name: str) -> bool:
    """Return whether a manifest can be read from. The others only protect artifacts from `features gc`."""
    return role_of(name) not in (Role.READER_PIN, Role.REPLACED)


def suggest_names(name: str, available: Iterable[str]) -> str:
    """Format the end of an unknown-name message: the closest match and the first eight available names."""
    names = list(available)
    shown = ", ".join(names[:8]) + (", ..." if len(names) > 8 else "")
    return f"{did_you_mean(name, names)}; available: {shown or 'none'}"
