"""Runs by their file and their overrides of the data, so that a run is compared with few of the others."""

from collections import defaultdict
from collections.abc import Iterable, Sequence

from features.store.manifest import Manifest
from features.store.runs.names import name_of


class RunIndex:
    """Lookups return the runs in the order in which they were added."""

    def __init__(self, runs: Iterable[Manifest] = ()) -> None:
        self._by_file: dict[tuple[str, str], list[Manifest]] = defaultdict(list)
        # (project, file, the last override) -> all overrides -> positions among the file's runs.
        # `root` sorts last, so a file that runs on a thousand folders has an entry for each.
        self._positions: dict[tuple[str, str, str], dict[frozenset[str], list[int]]] = defaultdict(dict)
        for run in runs:
            self.add(run)

    def add(self, run: Manifest) -> None:
        """Register a run under its project, its file and its overrides of the data."""
        name = name_of(run)
        of_file = self._by_file[run.project, name.file]
        by_data = self._positions[run.project, name.file, max(name.data, default="")]
        by_data.setdefault(name.data, []).append(len(of_file))
        of_file.append(run)

    def of_file(self, run: Manifest) -> Sequence[Manifest]:
        """Return the runs of a run's file and project."""
        return self._by_file[run.project, name_of(run).file]

    def rivals(self, run: Manifest) -> Sequence[Manifest]:
        """Return the runs beside which one may be a trial: those of its file with fewer overrides of the data."""
        of_file = self.of_file(run)
        if not run.data_digest:  # before 0.8.0, the overrides were not recorded
            return of_file

        name = name_of(run)
        positions = []
        for last in ("", *name.data):
            for data, with_data in self._positions[run.project, name.file, last].items():
                if data < name.data:
                    positions += with_data
        return [of_file[position] for position in sorted(positions)]
