"""The progress display of a running workflow."""

import sys
from collections.abc import Iterable, Sequence
from typing import TYPE_CHECKING

if TYPE_CHECKING:
    from features.pipeline.launcher import RuleProgress


RULE_TITLES = {
    "prepare": "generating videos",
    "index": "indexing videos",
    "survey": "checking videos",
    "frames": "frames",
    "flow": "optical flow",
    "boxes": "object boxes",
    "objects": "object attributes",
    "patches": "appearance embeddings",
    "things": "embeddings for search",
    "poses": "poses",
    "tracks": "tracks",
    "cubes": "spatio-temporal cubes",
    "clips": "clip features",
    "train": "training",
    "score": "scoring",
    "evaluate": "evaluating",
    "report": "writing the report",
}


def show_progress(stands: Iterable[Sequence["RuleProgress"]]) -> None:
    """Show a progress bar per rule from the snapshots in `stands`. Without a terminal, log each finished rule."""
    from rich.console import Console
    from rich.progress import BarColumn, Progress, TaskID, TextColumn, TimeElapsedColumn, TimeRemainingColumn

    console = Console(file=sys.stderr)
    titles, counts = (TextColumn(text, markup=False) for text in ("{task.description:26}", "{task.fields[count]:>14}"))
    columns = (titles, BarColumn(), counts, TimeElapsedColumn(), TimeRemainingColumn())
    tasks: dict[str, TaskID] = {}
    finished: set[str] = set()
    # The bars are erased at the end, so that the results come first on the screen.
    with Progress(*columns, console=console, transient=True, disable=not console.is_interactive) as progress:
        for state in (state for snapshot in stands for state in snapshot):
            title = RULE_TITLES.get(state.rule, state.rule)
            if state.rule not in tasks:
                tasks[state.rule] = progress.add_task(title, total=state.total, count="", start=False)
            if state.done:
                progress.start_task(tasks[state.rule])
            progress.update(tasks[state.rule], completed=state.done, count=f"{int(state.done)} of {state.total}")
            if state.done >= state.total and state.rule not in finished:
                finished.add(state.rule)
                if not console.is_interactive:
                    print(f"{title}: done", file=sys.stderr, flush=True)
