"""The selected runs' views of each dataset, for a `Library` and for the commands that choose among its runs."""

import logging
from collections.abc import Collection

from features.errors import NotStored
from features.store.lookup import naming
from features.store.lookup.listings import Listing, find_listings
from features.store.lookup.selected_manifests import RunSelection, suggest_names
from features.store.manifest import Manifest
from features.store.runs.precedence import deciding_runs
from features.store.runs.trials import is_limited


class DatasetListings:
    """Finds the listings of a dataset once, until a command narrows the selection."""

    def __init__(self, selection: RunSelection) -> None:
        self._selection = selection
        self._found: dict[str, tuple[list[Manifest], list[Listing]]] = {}
        self._warnings: set[str] = set()

    def of(self, dataset: str) -> list[Listing]:
        """Return each deciding run's view of a dataset, latest run first, but those with `limit` last.

        Raises like `Library.roots_of`.
        """
        runs = self._selection.deciding
        dataset = naming.resolve_folder_alias(self._selection.roots, dataset)
        if dataset not in self._found or self._found[dataset][0] is not runs:
            listings = find_listings(dataset, runs, self._selection.listing_runs)
            listings.sort(key=lambda each: is_limited(each.stored))
            naming.filter_by_dataset([each.manifest for each in listings], dataset)  # raises for two datasets
            self._found[dataset] = runs, listings
        _, listings = self._found[dataset]
        if not listings:
            raise self.unknown_dataset_error(dataset)
        return listings

    def manifests(self, dataset: str) -> list[Manifest]:
        """Return the deciding runs on a dataset, each with the dataset's current videos."""
        return [listing.manifest for listing in self.of(dataset)]

    def unchecked(self, dataset: str) -> list[Listing]:
        """Like `of`, for all selected runs, even if they mean different datasets."""
        return find_listings(dataset, self._selection.roots, self._selection.listing_runs)

    def videos_without(self, dataset: str, kinds: Collection[str]) -> set[str]:
        """Return the videos that are too new for all configs with one of these features or `scores`, and warn."""
        omitted: set[str] = set()
        for kind in kinds:
            if suppliers := [each for each in self.of(dataset) if each.supplies(kind)]:
                supplied = (each.manifest.datasets[each.dataset].keys() - each.new_videos for each in suppliers)
                new = {video for each in suppliers for video in each.new_videos}
                new = new.difference(*supplied) if new else new
                self.warn_of_omission(next((each for each in suppliers if each.new_videos & new), suppliers[0]))
                omitted |= new
        return omitted

    def warn_of_omission(self, listing: Listing) -> None:
        """Log which videos a run lacks, once."""
        if listing.omission and listing.omission not in self._warnings:
            self._warnings.add(listing.omission)
            logging.getLogger("features").warning("%s", listing.omission)

    def unknown_dataset_error(self, dataset: str) -> NotStored:
        """Build the error for a dataset that no selected run has."""
        selection = self._selection
        hint = selection.project_hint(lambda run: any(f"{name}/".startswith(f"{dataset}/") for name in run.datasets))
        available = sorted({name for run in selection.roots for name in run.datasets})
        return NotStored(f"no dataset {dataset!r} in {selection.store}{suggest_names(dataset, available)}{hint}")


def describing(listings: list[Listing]) -> list[Listing]:
    """Keep the listings that describe a dataset's videos: those of the runs that supply a feature.

    A run with `limit` would bring a deleted video back, so it counts only if there is no other.
    """
    listings = [each for each in listings if not is_limited(each.stored)] or listings
    kept = set(map(id, deciding_runs([each.stored for each in listings], only_features=True)))
    return [each for each in listings if id(each.stored) in kept]
