"""The one list of a project's runs, and the part of it that a config selects."""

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
from features.store.lookup.held_pins import find_held_pins, with_pinned_runs
from features.store.lookup.manifest_cache import ManifestCache
from features.store.lookup.recorded_weights import lacked_weights
from features.store.manifest import Manifest, is_pin, project_id, project_of
from features.store.retention.roles import Role, original_name, role_of
from features.store.retention.trainings import has_stored_models, is_training, last_finished
from features.store.runs import trials
from features.store.runs.identity import parse_name
from features.store.runs.moves import without_replaced
from features.store.runs.names import selecting_options
from features.store.runs.outdated import LatestFiles, training_projects
from features.store.runs.precedence import deciding_runs
from features.store.runs.times import latest_first
from features.store.runs.upgrade import is_old_file
from features.store.sharing.linked import StorePaths, open_stores
from features.store.sharing.remote import RemoteStore
from features.store.store import Store
from features.utils.readers.safe_read import read_each
from features.utils.text.quoting import quote_shell

_FEATURE_KEYS = ("features", "learned", "only")  # the overrides that can change a feature


class RunSelection:
    """A store and the runs of the selected project and config. `Library` describes the arguments.

    Each list is a part of the one before, with the latest run first: `runs`, `matching`, `roots`, `deciding`.

    config   the name that was asked for, or None
    project  the ID of the selected project, or None for all
    """

    def __init__(
        self,
        store: StorePaths | Store | RemoteStore,
        project: Path | str | None = None,
        config: Path | str | None = None,
        follows_pins: bool = True,
    ) -> None:
        self.config = None if config is None else parse_name(str(config))
        file = self.config.file if self.config else None
        self.store = store if isinstance(store, Store | RemoteStore) else open_stores(store, project, file)
        sys.audit("features.open", self.store)  # the user's code may not do this in a job
        # If several stores have a manifest of the same name, the first store wins.
        stores = reversed((self.store, *(self.store.named_others if isinstance(self.store, Store) else ())))
        self._store_by_manifest = {name: each for each in stores for name in each.manifest_names()}
        self._cache = ManifestCache()
        self.project = self._project_id(project)
        self._follows_pins = follows_pins
        self._folder = Path.cwd()  # a notebook may change it later
        self._has_chosen_project = project is not None
        self._has_chosen_runs = False  # a command has, and names them to its user
        # Outside any project, a file in the current folder may only share its name with a project's config.
        self._local_file = Path(file).absolute() if file and project is None and self.project is None else None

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
    def runs(self) -> list[Manifest]:
        """All runs of the project. A renamed folder's old name stays valid, as for `learned`."""
        return without_replaced(self._with_moved_runs, keep_renamed=True)

    @cached_property
    def _with_moved_runs(self) -> list[Manifest]:
        files = {name: self._store_by_manifest[name] for name in self._project_files}
        runs = list(self._cache.read_runs(files).values())
        if self.held_pins:
            runs = with_pinned_runs(runs, self.held_pins, self.config, keep_other_projects=self._has_chosen_project)
        return naming.drop_replaced_datasets(latest_first(map(_without_holder, runs)))

    @cached_property
    def held_pins(self) -> list[Manifest]:
        """The current folder's pins of the selected projects' runs, without those of its own."""
        if not self._follows_pins or self.project == project_id(self._folder):
            return []
        pins = self.read_files(name for name in self._project_files if role_of(name) is Role.PIN)
        projects = set(map(project_of, filter(_gives_names, self._store_by_manifest)))
        return find_held_pins(pins, self._folder, projects)

    @cached_property
    def matching(self) -> list[Manifest]:
        """The runs that have the selected file and overrides, and possibly more. Raises like `Library.roots`.

        If none has the overrides of the data, these only say where the videos are now.
        """
        if self.config is None:
            return self._standing
        of_config = naming.filter_by_config(self._with_moved_runs, self.config)
        data = self.config.data
        # A run that is chosen by its overrides opens even if its folder is gone.
        on_data = [run for run in of_config if data and data <= {*run.identity.data, f"root={run.videos}"}]
        return on_data or self._only_standing(of_config) or of_config

    @property
    def listed(self) -> list[Manifest]:
        """The `matching` runs that a table shows. A config only filters them, so it adds none whose folder is gone."""
        return self._only_standing(self.matching)

    @cached_property
    def _standing(self) -> list[Manifest]:
        return without_replaced(self.runs)

    def _only_standing(self, runs: Iterable[Manifest]) -> list[Manifest]:
        standing = set(map(id, self._standing))
        return [run for run in runs if id(run) in standing]

    @cached_property
    def roots(self) -> list[Manifest]:
        """The runs that a reader gets: of a selected config, the one with the fewest further overrides."""
        wanted = self.config
        if wanted is None:
            return trials.without_limited_trials(self.runs, self._has_provisional_scores)
        runs = _preferred_in_each_project(self.matching, lambda run: naming.has_exact_name(run, wanted))
        # A file that has run as it is does not stand for the other datasets that a command pointed it at.
        runs = _preferred_in_each_project(runs, lambda run: not (run.generated and run.identity.data))
        for run in runs:
            if self._local_file and _differ(self._local_file, Path(run.path, run.config or "")):
                raise StoreError(
                    f"{self._local_file} has not run; run it, or to read the other {run.config} of {run.path}, "
                    f"pass --project {quote_shell(run.path)} (in Python, project= in features.open)"
                )
        return latest_first([*trials.own_runs(runs), *(run for run in self.runs if run.config is None)])

    @cached_property
    def deciding(self) -> list[Manifest]:
        """The runs that names are looked up in."""
        return deciding_runs(self.roots)

    @cached_property
    def listing_runs(self) -> list[Manifest]:
        """The runs whose latest decides a dataset's videos and labels."""
        return self.roots

    @cached_property
    def related(self) -> trials.RelatedRuns:
        """All runs, to tell which of them are trials."""
        return trials.RelatedRuns(self._standing)

    @cached_property
    def latest_files(self) -> LatestFiles:
        """The config files as they last ran, to tell which results are outdated."""
        others = training_projects(self._standing) - {run.project for run in self._standing}
        files = {name: store for name, store in self._store_by_manifest.items() if project_of(name) in others}
        return LatestFiles([*self._standing, *latest_first(self._cache.read_runs(files).values())])

    def take_results_from(self, roots: list[Manifest]) -> None:
        """Read only the artifacts of these manifests. All that were selected still decide the videos and labels."""
        self.listing_runs = list(self.listing_runs)
        self.roots = roots
        self.deciding = deciding_runs(roots)
        self._has_chosen_runs = True

    def narrow_to(self, roots: list[Manifest]) -> None:
        """Read only these manifests, also for the videos and labels."""
        self.listing_runs = roots
        self.take_results_from(roots)

    @cached_property
    def versions(self) -> list[Manifest]:
        """The current, earlier and pinned versions of all runs, newest first."""
        return latest_first(map(_without_holder, self.read_files(filter(_gives_names, self._project_files)).values()))

    @cached_property
    def earlier(self) -> list[Manifest]:
        """The versions of the selected config's runs that an edit, a move or a copy has replaced."""
        current = {(run.project, run.time) for run in self._standing}
        earlier = [run for run in self.versions if (run.project, run.time) not in current]
        with suppress(StoreError):
            return naming.filter_by_config(earlier, self.config) if self.config else earlier
        return []

    def has_run_named(self, name: str) -> bool:
        """Return whether a run has this very file, or any for "", and at least these overrides."""
        wanted = parse_name(name)
        return any(wanted.file in ("", run.config) and {*wanted.overrides} <= {*run.overrides} for run in self.runs)

    def require_own_run(self, runs: Iterable[Manifest], keys: Iterable[str] = _FEATURE_KEYS) -> None:
        """Raise StoreError if a file's name selects a trial that overrides one of these keys, as it has no own run."""
        if self.config is None or self.config.results or self._has_chosen_runs:
            return
        starts = tuple(key + end for key in keys for end in "=.")
        for run in runs:
            name = run.identity
            is_of_file = not (run.videos or name.is_import) and naming.is_file_of(self.config.file, run.config, run)
            if is_of_file and any(word.startswith(starts) for word in name.results):
                raise StoreError(f"{name.file} has run only as a trial; run it as it is, or {_how_to_select(run)}")

    def is_provisional(self, run: Manifest, result: str, keys: Iterable[str]) -> bool:
        """Return whether a run planned these keys of a result without its weights, and none of them is stored."""
        return lacked_weights(run, result) and not any(self.store.has(kind_of(result), key) for key in keys)

    def _has_provisional_scores(self, run: Manifest) -> bool:
        """Return whether a run, such as one of a single target, has not scored for lack of weights."""
        keys = run.named.get("scores", {}).values()
        return bool(keys) and self.is_provisional(run, "scores", keys)

    def last_finished_training(self, run: Manifest) -> Manifest | None:
        """Return the latest version of a run whose models were trained by it, and are all stored."""
        if is_training(run) and has_stored_models(run, self.store):
            return run
        of_project = (name for name in self._store_by_manifest if project_of(name) == run.project)
        names = (name for name in of_project if original_name(name) == run.name or is_old_file(name))
        files = self.read_files(name for name in names if role_of(name) is not Role.READER_PIN)
        versions = {name: each for name, each in files.items() if each.name == run.name}
        finished = last_finished(versions, self.store)
        return _without_holder(versions[finished]) if finished else None

    def trial_hint(self, has_it: Callable[[Manifest], bool]) -> str:
        """Return the end of a "not found" message, which selects a trial that has the item; "" if none does."""
        deciding = set(map(id, self.deciding))
        trial = next((run for run in self.runs if run.overrides and id(run) not in deciding and has_it(run)), None)
        return f"; a trial has it: {_how_to_select(trial)}" if trial else ""

    def project_hint(self, has_it: Callable[[Manifest], bool]) -> str:
        """Return the end of a "not found" message, which names a trial or other projects with the item; "" if none."""
        if hint := self.trial_hint(has_it):
            return hint
        projects = list(
            dict.fromkeys(quote_shell(manifest.path) for manifest in self._other_manifests if has_it(manifest))
        )
        if not projects:
            return ""
        owners = f"another project has it ({', '.join(projects[:3])}{', ...' if projects[3:] else ''})"
        return f"; {owners}; to include other projects, pass --project all (in Python, project='all' in features.open)"

    @cached_property
    def _other_manifests(self) -> list[Manifest]:
        """The manifests of the projects that are not selected."""
        names = filter(_gives_names, self._store_by_manifest.keys() - set(self._project_files))
        return latest_first(self.read_files(sorted(names)).values())

    @cached_property
    def _project_files(self) -> list[str]:
        return [name for name in self._store_by_manifest if self.project in (None, project_of(name))]

    def read_files(self, names: Iterable[str] | None = None) -> dict[str, Manifest]:
        """Read manifests by file name, by default all of the project's. Damaged ones are logged and skipped."""
        chosen = self._project_files if names is None else names
        return dict(read_each(chosen, lambda name: (name, self._cache.read(self._store_by_manifest[name], name))))

    def load_manifests(self) -> None:
        """Read the selected manifests now, so that a failed read raises OSError instead of leaving a run out."""
        for name in filter(_gives_names, self._project_files):
            store = self._store_by_manifest[name]
            if isinstance(store, Store):  # a server's failure is never skipped
                with suppress(StoreError, FileNotFoundError, PermissionError):  # these are skipped with a warning
                    self._cache.read(store, name)

    def pins(self) -> dict[str, Manifest]:
        """See `Library.pins`."""
        return self.read_files(filter(is_pin, self._project_files))

    def projects(self) -> list[str]:
        """See `Library.projects`."""
        runs = self._cache.read_runs(self._store_by_manifest).values()
        others = self.read_files(filter(_gives_names, self._store_by_manifest)).values()
        return list(dict.fromkeys(run.path for run in latest_first([*runs, *others])))


def _without_holder(run: Manifest) -> Manifest:
    """Who pinned a manifest is not part of what it says."""
    return replace(run, pinned_by="") if run.pinned_by else run


def _how_to_select(run: Manifest) -> str:
    return f"pass {selecting_options(run)} (in Python, config={str(run.identity)!r} in features.open)"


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
