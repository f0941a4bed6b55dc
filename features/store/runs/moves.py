"""The runs that a later one has replaced, because their folder had moved when it was planned.

`Manifest.replaces` records that decision, so a reader looks for no folder, and a copy of the store gives the same.
"""

from collections.abc import Sequence

from features.store.manifest import Manifest
from features.store.runs.times import run_time


def without_replaced(runs: Sequence[Manifest], keep_renamed: bool = False) -> list[Manifest]:
    """Drop the runs that one of the others has replaced.

    A renamed folder gives its dataset another name. With `keep_renamed`, the run under the old name stays.
    """
    replacing: dict[str, list[Manifest]] = {}
    for later in runs:
        for replaced in later.replaces:
            replacing.setdefault(replaced, []).append(later)

    def is_replaced(run: Manifest) -> bool:
        candidates = (*replacing.get(run.name, ()), *replacing.get(run.former_id, ()))
        return any(has_replaced(later, run, keep_renamed) for later in candidates)

    return [run for run in runs if not is_replaced(run)]


def records_replacement(later: Manifest, run: Manifest) -> bool:
    """Return whether `later` lists `run` as moved, and `run` has not run again since."""
    until = later.replaces.get(run.name, later.replaces.get(run.former_id))
    return until is not None and run_time(run) <= until and later.project == run.project


def has_replaced(later: Manifest, run: Manifest, keep_renamed: bool = False) -> bool:
    """Return whether `later` stands for `run`. Under another dataset name, it must share a video's content.

    With `keep_renamed`, a run under another dataset name is never replaced.
    """
    if not records_replacement(later, run):
        return False
    if later.datasets.keys() == run.datasets.keys():
        return True
    # Planning knew only the videos' names, which the folders of two cameras may share.
    return not keep_renamed and not _sources(later).isdisjoint(_sources(run))


def _sources(run: Manifest) -> set[str]:
    return {source for videos in run.datasets.values() for source in videos.values()}
