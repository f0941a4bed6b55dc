"""The warnings of Snakemake's main process."""

import atexit
import sys
from collections.abc import Sequence
from contextlib import suppress


class Notes:
    """Prints each warning once: immediately, or after `defer` when Snakemake exits.

    weights  the warnings about missing weights; they come last, and are replaced if the scope grows
    """

    def __init__(self) -> None:
        self.weights: list[str] = []
        self._given: set[str] = set()
        self._deferred: list[str] | None = None

    def add(self, *notes: str) -> None:
        """Give the notes that are new."""
        new = [note for note in notes if note not in self._given]
        self._given.update(new)
        if self._deferred is None:
            print_notes(new)
        else:
            self._deferred.extend(new)

    def defer(self) -> None:
        """Print further notes at the end, where a dry run's list of jobs cannot bury them."""
        if self._deferred is not None:
            return
        self._deferred = []
        # Exit handlers run in reverse order, so a summary that is registered later comes first.
        atexit.register(lambda: print_notes(self.weights))
        atexit.register(print_notes, self._deferred)


def print_notes(notes: Sequence[str]) -> None:
    """Print each distinct note to standard error."""
    with suppress(BrokenPipeError):  # as with `2>&1 | head`
        for note in dict.fromkeys(notes):
            print(f"features: {note}", file=sys.stderr)
