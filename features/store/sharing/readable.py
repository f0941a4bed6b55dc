"""The videos that may leave a store: those that a read by name gives. An older run may still list a removed one."""

import logging
from collections.abc import Collection, Container, Iterator, Sequence
from dataclasses import replace

from features.store.lookup.listings import find_listings
from features.store.lookup.selected_manifests import RunSelection
from features.store.lookup.selection import restrict_to_videos, select_by_names
from features.store.manifest import Manifest
from features.store.runs.names import selecting_options
from features.store.runs.trials import is_limited
from features.utils.text.formatting import format_count


class ReadableVideos:
    """The content of the videos that the selected runs give a reader."""

    def __init__(self, selection: RunSelection) -> None:
        self._selection = selection
        self._sources: dict[str, set[str]] = {}

    def restrict(self, run: Manifest, names: Sequence[str], kept: Container[str] = ()) -> Manifest:
        """Leave out a run's other videos, with a warning if `names` select any of that.

        A run that has such videos also loses its results, except the `kept` kinds. They hold the videos' labels and
        scores, and whatever a training has saved or drawn of their frames.
        """
        readable = {
            dataset: {video for video, source in videos.items() if source in self._sources_of(dataset)}
            for dataset, videos in run.datasets.items()
        }
        omitted = sum(map(len, run.datasets.values())) - sum(map(len, readable.values()))
        if not omitted:
            return run

        named = {kind: keys for kind, keys in run.named.items() if kind in kept}
        restricted = replace(restrict_to_videos(run, readable), named=named)
        if select_by_names(restricted, names) != select_by_names(run, names):
            logging.getLogger("features").warning(
                "leaving out %s that %s no longer has, and the results of the run %s; repeat that run, or select it",
                format_count(omitted, "video"),
                ", ".join(run.datasets),
                selecting_options(run),
            )
        return restricted

    def _sources_of(self, dataset: str) -> set[str]:
        if dataset not in self._sources:
            listings = find_listings(dataset, self._selection.deciding, self._selection.listing_runs)
            # A run with `limit` would bring a deleted video back, so it counts only if there is no other.
            listings = [each for each in listings if not is_limited(each.stored)] or listings
            self._sources[dataset] = {
                source for each in listings for source in each.manifest.datasets[dataset].values()
            }
        return self._sources[dataset]


def unread_placeholders(selection: RunSelection) -> set[str]:
    """Return the keys that a run planned without its weights, where a read by name takes another run's instead."""
    results = [(run, *result) for run in selection.roots for result in _results_of(run)]
    placeholders = []
    real = set()
    for run, result, owner, keys in results:
        if selection.is_provisional(run, result, keys):
            placeholders.append(((result, owner), keys))
        else:
            real.add((result, owner))
    return {key for name, keys in placeholders if name in real for key in keys}


def _results_of(run: Manifest) -> Iterator[tuple[str, str, Collection[str]]]:
    """Yield (feature, dataset, keys), and for a model or its results (kind, name, keys)."""
    for dataset, features in run.features.items():
        yield from ((feature, dataset, keys.values()) for feature, keys in features.items())
    for kind, named in run.named.items():
        yield from ((kind, name, [key]) for name, key in named.items())
