"""A project's manifests by run, with the options that select each run."""

from collections import Counter, defaultdict
from collections.abc import Mapping
from dataclasses import dataclass

from features.store.manifest import Manifest
from features.store.retention.roles import Role, original_name, role_of
from features.store.runs.moves import has_replaced
from features.store.runs.names import format_options
from features.store.runs.upgrade import is_old_file
from features.store.runs.versions import candidate_files, with_effective_names

DEFAULT_FILE = "config.yaml"


@dataclass(frozen=True)
class StoredRun:
    """A run with all its versions.

    options    the command-line options that select it and no other run
    spellings  all options that match it. They do not depend on other runs, so a repeated `gc` finds no second one
    manifests  the names of its manifests
    """

    options: str
    spellings: tuple[str, ...]
    manifests: set[str]


def _spellings(run: Manifest) -> tuple[str, ...]:
    """Return all options that match a run, the usual ones first.

    `--config X` matches both `features run VIDEOS --config X` and that trial of `config.yaml`. The folder sets the
    first apart, and the file the second.
    """
    name = run.identity
    with_file = format_options(name, with_file=True)
    without_file = format_options(name, with_file=False)
    if not run.videos:
        return (with_file, without_file) if name.file == DEFAULT_FILE else (with_file,)

    return without_file, format_options(name._replace(data=name.data | {f"root={name.videos}"}), with_file=False)


def group_by_run(manifests: Mapping[str, Manifest]) -> list[StoredRun]:
    """Group the manifests of one project by their runs."""
    runs = {name: each for name, each in manifests.items() if each.config and role_of(name) is not Role.READER_PIN}
    named = runs | with_effective_names({name: runs[name] for name in candidate_files(runs)})
    movers = sorted((run for run in named.values() if run.videos and run.replaces), key=lambda run: -run.time)

    groups: dict[tuple[str, ...], set[str]] = defaultdict(set)
    for name, run in named.items():
        current = run if is_old_file(name) else named.get(original_name(name), run)
        # The options of `features run VIDEOS` stay the same when its folder moves.
        latest = next((later for later in movers if _has_moved_to(current, later)), current)
        groups[_spellings(latest)].add(name)

    matches = Counter(spelling for spellings in groups for spelling in set(spellings))
    return [StoredRun(min(spellings, key=matches.__getitem__), spellings, names) for spellings, names in groups.items()]


def _has_moved_to(earlier: Manifest, later: Manifest) -> bool:
    return earlier.identity.without_root == later.identity.without_root and has_replaced(later, earlier)


def with_former_folders(names: set[str], manifests: Mapping[str, Manifest]) -> set[str]:
    """Add a run's versions from before its folder moved. A manifest also records the moves of other runs."""
    versions = [manifests[name] for name in names if manifests[name].replaces]
    return names | {name for name, each in manifests.items() if any(_has_moved_to(each, later) for later in versions)}
