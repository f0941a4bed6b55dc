"""One list of videos and labels for a dataset's name, although each config has a manifest of its own.

A manifest says what its run found. If the project has since read the same data with another config, that later run
decides which videos exist, and their names, splits and labels. The older config supplies the features of those that it
has, since they belong to a video's content. Other projects, other data and partial copies keep their own lists.
"""

import json
from collections import defaultdict
from collections.abc import Callable, Container, Hashable, Sequence
from dataclasses import dataclass, field, replace
from functools import cached_property, wraps
from heapq import merge
from itertools import takewhile
from typing import Any, NamedTuple

import numpy as np

from features.errors import NotStored, StoreError
from features.store.lookup.selection import restrict_to_videos
from features.store.lookup.video_metadata import DatasetMetadata
from features.store.manifest import Manifest
from features.store.runs.data import found_the_same, read_the_same_data
from features.store.runs.times import latest_first, run_time
from features.utils.run_lengths import encode_runs, expand_runs
from features.utils.text.formatting import format_count
from features.utils.text.quoting import quote_shell

VALIDATION = "validation"


class Row(NamedTuple):
    """A video's entry in `Manifest.facts`; see `VideoMetadata`."""

    split: str
    category: str
    frames: int
    height: int
    width: int
    time_base: list[Any]  # followed by the recording gaps
    ticks: list[list[int]]
    labels: list[list[int]] | None

    @property
    def sampling(self) -> tuple[Any, ...]:
        """The frames' number, size and timestamps. Two runs' features fit together only if these are equal."""
        return self.frames, self.height, self.width, self.time_base[:2], self.ticks


def _shared_property[Value](compute: Callable[[Listing], Value]) -> cached_property[Value]:
    """Like `cached_property`, for a value that depends only on `_video_identity`, and that listings can thus share."""

    @wraps(compute)
    def look_up(listing: Listing) -> Any:
        if compute.__name__ not in listing.shared:
            listing.shared[compute.__name__] = compute(listing)
        return listing.shared[compute.__name__]

    return cached_property(look_up)


@dataclass(frozen=True)
class Listing:
    """A config's view of a dataset.

    stored  the config's manifest
    latest  the manifest of the latest run that read the same data, which may be `stored`
    shared  the cache of all listings whose two manifests have the same videos and metadata as these
    """

    dataset: str
    stored: Manifest
    latest: Manifest
    shared: dict[str, Any] = field(default_factory=dict, compare=False, repr=False)

    @cached_property
    def manifest(self) -> Manifest:
        """The config's manifest with the current videos. Their metadata is in `rows`."""
        if self._is_identical:
            return self.stored
        return replace(self.stored, datasets={self.dataset: self._current_videos})

    @_shared_property
    def _current_videos(self) -> dict[str, str]:
        return {**self.latest.datasets[self.dataset], **self._validation_videos}

    @_shared_property
    def rows(self) -> dict[str, Row]:
        """The metadata of the current videos that the config has, on the frames that it samples.

        Raises StoreError if the latest run has found other labels, but skips some of these frames.
        """
        if self._is_identical:
            return self._stored_rows
        return {video: row for video in self.manifest.datasets[self.dataset] if (row := self.row(video))}

    def row(self, video: str) -> Row | None:
        """Return one entry of `rows`, or None. Raises like it, but only for this video."""
        own = self.rows_by_content.get(video)
        if own is None or self._is_identical or video in self._validation_videos or not self._latest_rows:
            return own
        latest = self._latest_rows.get(video)
        return self._updated(own, latest) if latest else None

    @cached_property
    def new_videos(self) -> set[str]:
        """The current videos of which the config has nothing. A partial copy may list them too."""
        if self._is_identical and not self.stored.partial:
            return set()
        features = self.stored.features.get(self.dataset, {}).values()
        return {
            video
            for video, source in self.manifest.datasets[self.dataset].items()
            if video not in self.rows_by_content and not any(source in keys for keys in features)
        }

    @cached_property
    def omission(self) -> str:
        """A warning that counts the new videos, and those that are gone; "" if there are none."""
        if self._is_identical and not self.new_videos:
            return ""
        current = self.manifest.datasets[self.dataset]
        sources = set(current.values())
        former = self.stored.datasets[self.dataset].items()
        removed = [video for video, source in former if video not in current and source not in sources]
        new = self.new_videos - _validation_sources(self.latest, self.dataset).keys()
        counts = {"new video": len(new), "removed video": len(removed)}
        omitted = " and ".join(format_count(count, noun) for noun, count in counts.items() if count)
        return omitted and f"leaving out {omitted}: {self.outdated_message('videos')}"

    def updated_manifest(self) -> Manifest:
        """Return `manifest` with `rows` as its metadata, for a store that lacks the latest run."""
        manifest = restrict_to_videos(self.manifest, self.manifest.datasets)  # without the keys of removed videos
        return replace(manifest, facts={self.dataset: json.dumps(self.rows, separators=(",", ":"))})

    def supplies(self, kind: str) -> bool:
        """Return whether the config has a feature, or `scores`."""
        return kind in self.stored.features.get(self.dataset, ()) or bool(self.stored.named.get(kind))

    def metadata(self, without: Container[str] = ()) -> DatasetMetadata:
        """Wrap `rows`, `without` some videos. Raises NotStored if the run was of a version that stored none."""
        if not self.stored.facts.get(self.dataset):
            raise NotStored(f"no video metadata is stored for {self.dataset}; run its config again")
        rows = {video: row for video, row in self.rows.items() if video not in without} if without else self.rows
        return DatasetMetadata(self.dataset, rows)

    @property
    def change(self) -> str:
        """What has changed since the config ran: `videos`, `labels`, or "" for nothing."""
        if self._is_identical:
            return ""
        if self._train_and_test(self.stored) != self._train_and_test(self.latest):
            return "videos"
        try:
            pairs = [(row, self.rows.get(video, row)) for video, row in self._stored_rows.items()]
        except StoreError:
            return "labels"
        return "labels" if any(self._is_relabelled(*pair) for pair in pairs) else ""

    def outdated_message(self, change: str) -> str:
        """Explain that the dataset's `change`, such as "labels", is newer than this config's run, and what to do."""
        config = quote_shell(str(self.stored.identity))
        return (
            f"the {change} of {self.dataset!r} have changed since the config {config} ran; run it again, "
            "or choose one config with --config-file (in Python, config= in features.open)"
        )

    @_shared_property
    def _is_identical(self) -> bool:
        return found_the_same(self.stored, self.latest)

    @_shared_property
    def _stored_rows(self) -> dict[str, Row]:
        return _read_rows(self.stored, self.dataset)

    @_shared_property
    def _latest_rows(self) -> dict[str, Row]:
        return _read_rows(self.latest, self.dataset)

    @_shared_property
    def rows_by_content(self) -> dict[str, Row]:
        """The config's own rows, under the current names of their videos. Copies of a video may differ in labels."""
        sources, rows = self.stored.datasets[self.dataset], self._stored_rows
        names = {sources.get(video): video for video in rows}
        return {
            video: rows[video if video in rows and sources.get(video) == source else names[source]]
            for video, source in self.manifest.datasets[self.dataset].items()
            if source in names
        }

    @_shared_property
    def _validation_videos(self) -> dict[str, str]:
        """The config's validation videos, if the latest run has not looked for any: only some models ask for them."""
        own = _validation_sources(self.stored, self.dataset)
        if not own or _validation_sources(self.latest, self.dataset):
            return {}
        listed = self.latest.datasets[self.dataset]
        moved = set(listed.values()) - set(self._train_and_test(self.stored).values())
        return {video: source for video, source in own.items() if video not in listed and source not in moved}

    def _train_and_test(self, manifest: Manifest) -> dict[str, str]:
        """Return the digests of a manifest's training and test videos."""
        validation = _validation_sources(manifest, self.dataset)
        return {video: source for video, source in manifest.datasets[self.dataset].items() if video not in validation}

    def _updated(self, own: Row, latest: Row) -> Row:
        labels = latest.labels if own.ticks == latest.ticks else self._resampled_labels(own, latest)
        is_unchanged = (own.split, own.labels) == (latest.split, labels)
        category = latest.category or (own.category if is_unchanged and self._may_derive_category(own) else "")
        return own._replace(split=latest.split, category=category, labels=labels)

    def _may_derive_category(self, row: Row) -> bool:
        """Return whether a run that trains on test videos gives this one a category, even if other runs give none."""
        return row.labels is not None or not self.stored.place

    def _is_relabelled(self, own: Row, current: Row) -> bool:
        is_derived = not own.category and self._may_derive_category(own)
        return own != (current._replace(category="") if is_derived else current)

    def _resampled_labels(self, own: Row, latest: Row) -> list[list[int]] | None:
        """Return the latest labels of the frames in `own`. If it has further frames, the common ones must agree."""
        if latest.labels is None:
            return None
        ticks, known = expand_runs(own.ticks), expand_runs(latest.ticks)
        nearest = np.searchsorted(known, ticks).clip(max=len(known) - 1)
        labels = expand_runs(latest.labels)[nearest]
        common = known[nearest] == ticks
        if common.all():
            return encode_runs(labels)
        if own.labels is None or (expand_runs(own.labels) != labels)[common].any():
            raise StoreError(self.outdated_message("labels"))
        return own.labels


def find_listings(dataset: str, selected: Sequence[Manifest], runs: Sequence[Manifest]) -> list[Listing]:
    """Pair each `selected` manifest that has a dataset with the latest of the `runs` that read the same data."""
    # A published manifest has no owner, and only the videos of the published features.
    complete = latest_first(run for run in runs if dataset in run.datasets and run.owner and not run.partial)
    # Without a digest, which releases before 0.8.0 did not record, a run must be compared with each of the others.
    by_digest: dict[str, list[int]] = defaultdict(list)
    for position, run in enumerate(complete):
        by_digest[run.data_digest].append(position)

    def latest_like(manifest: Manifest) -> Manifest:
        digest = manifest.data_digest
        rivals = (complete[position] for position in merge(by_digest[digest], by_digest[""])) if digest else complete
        later = takewhile(lambda run: run_time(run) > run_time(manifest), rivals)
        return next((run for run in later if read_the_same_data(run, manifest)), manifest)

    listings = []
    caches: dict[Hashable, dict[str, Any]] = {}
    for manifest in (each for each in selected if dataset in each.datasets):
        latest = latest_like(manifest)
        shared = caches.setdefault((_video_identity(manifest), _video_identity(latest)), {})
        listings.append(Listing(dataset, manifest, latest, shared))
    return listings


def _video_identity(manifest: Manifest) -> Hashable:
    """Identify a manifest's videos and their metadata. Equal columns that were read together are one object."""
    columns = tuple((dataset, id(videos)) for dataset, videos in manifest.datasets.items())
    return columns, tuple(manifest.facts.items()), bool(manifest.place)


def describe_difference(first: Listing, second: Listing) -> str:
    """Name what differs between the metadata of two listings, or return "". The second may have a subset."""
    if first.rows is second.rows:
        return ""
    pairs = [(row, second.rows[video]) for video, row in first.rows.items() if video in second.rows]
    if any(one.sampling != other.sampling for one, other in pairs):
        return "the frame sampling"
    if first.latest is second.latest:
        return ""
    if second.rows.keys() - first.rows.keys() - first.new_videos:
        return "the list of videos"
    if any(one.split != other.split for one, other in pairs):
        return "the split"
    return "the labelling" if any(one != other for one, other in pairs) else ""


def _validation_sources(manifest: Manifest, dataset: str) -> dict[str, str]:
    if f'["{VALIDATION}"' not in manifest.facts.get(dataset, ""):  # searching is faster than parsing
        return {}
    videos = {video for video, row in _read_rows(manifest, dataset).items() if row.split == VALIDATION}
    return {video: source for video, source in manifest.datasets[dataset].items() if video in videos}


def _read_rows(manifest: Manifest, dataset: str) -> dict[str, Row]:
    try:
        return {video: Row(*row) for video, row in dict(json.loads(manifest.facts.get(dataset) or "{}")).items()}
    except ValueError, TypeError:
        advice = "run its config again"
        raise StoreError(f"cannot read the video metadata of {dataset} from {manifest.path}; {advice}") from None
