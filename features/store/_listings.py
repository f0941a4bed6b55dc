"""One list of videos and labels for a dataset's name, although each config has a manifest of its own.

A manifest says what its run found. If the project has since listed the same dataset with another config, that later
run decides which videos exist, and their names, splits and labels. The older config still supplies its features, which
belong to a video's content. Other projects, other dataset options and partial copies keep their own lists.
"""

import json
from collections.abc import Callable, Mapping, Sequence
from dataclasses import dataclass, replace
from functools import cached_property
from typing import Any, NamedTuple

import numpy as np

from features.errors import NotStored, StoreError
from features.store.manifest import Manifest
from features.store.selection import restrict_to_videos
from features.store.video_metadata import DatasetMetadata
from features.utils.quoting import quote_shell
from features.utils.run_lengths import _expand_runs, encode_runs

VALIDATION = "validation"


class Row(NamedTuple):
    """A video's entry in `Manifest.facts`; see `VideoMetadata`."""

    split: str
    category: str
    frames: int
    height: int
    width: int
    time_base: list[int]
    ticks: list[list[int]]
    labels: list[list[int]] | None

    @property
    def sampling(self) -> tuple[Any, ...]:
        return self.frames, self.height, self.width, self.time_base, self.ticks


@dataclass(frozen=True)
class Listing:
    """A config's view of a dataset.

    stored  the config's manifest
    latest  the manifest of the latest run that listed the same dataset, which may be `stored`
    """

    dataset: str
    stored: Manifest
    latest: Manifest

    @cached_property
    def manifest(self) -> Manifest:
        """The config's manifest with the current videos. Their metadata is in `rows`."""
        if self._is_identical:
            return self.stored
        videos = {**self.latest.datasets[self.dataset], **self._validation_videos}
        return replace(self.stored, datasets={self.dataset: videos})

    @cached_property
    def rows(self) -> dict[str, Row]:
        """The current videos' metadata, on the frames that the config samples.

        Raises StoreError if the latest run has sampled other frames, and does not tell what has changed for these.
        """
        if self._is_identical:
            return self._stored_rows
        own, latest = self._rows_by_content, self._latest_rows
        same_frames = all(own[video].sampling == latest[video].sampling for video in own.keys() & latest.keys())
        if not (same_frames or latest.keys() <= own.keys()):
            raise StoreError(self.outdated_message("videos"))
        rows = {video: self._updated(own[video], row) if video in own else row for video, row in latest.items()}
        return (rows or own) | {video: own[video] for video in self._validation_videos}

    def updated_manifest(self) -> Manifest:
        """Return `manifest` with `rows` as its metadata, for a store that lacks the latest run."""
        manifest = restrict_to_videos(self.manifest, self.manifest.datasets)  # without the keys of removed videos
        return replace(manifest, facts={self.dataset: json.dumps(self.rows, separators=(",", ":"))})

    def metadata(self) -> DatasetMetadata:
        """Wrap `rows`. Raises NotStored if the config last ran with a version that stored none."""
        if not self.stored.facts.get(self.dataset):
            raise NotStored(f"no video metadata is stored for {self.dataset}; run its config again")
        return DatasetMetadata(self.dataset, self.rows)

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
        config = quote_shell(self.stored.origin or self.stored.config or "")
        return (
            f"the {change} of {self.dataset!r} have changed since the config {config} ran; run it again, "
            "or choose one config with --config-file (in Python, config= in features.open)"
        )

    @cached_property
    def _is_identical(self) -> bool:
        stored, latest = self.stored, self.latest
        return stored is latest or (stored.facts, stored.datasets) == (latest.facts, latest.datasets)

    @cached_property
    def _stored_rows(self) -> dict[str, Row]:
        return _read_rows(self.stored, self.dataset)

    @cached_property
    def _latest_rows(self) -> dict[str, Row]:
        """The latest run's rows, without validation videos that this config has no use for."""
        rows = _read_rows(self.latest, self.dataset)
        return {video: row for video, row in rows.items() if row.split != VALIDATION or video in self._rows_by_content}

    @cached_property
    def _rows_by_content(self) -> dict[str, Row]:
        """The config's own rows, under the current names of their videos. Copies of a video may differ in labels."""
        sources, rows = self.stored.datasets[self.dataset], self._stored_rows
        names = {sources.get(video): video for video in rows}
        return {
            video: rows[video if video in rows and sources.get(video) == source else names[source]]
            for video, source in self.manifest.datasets[self.dataset].items()
            if source in names
        }

    @cached_property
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
        ticks, known = _expand_runs(own.ticks), _expand_runs(latest.ticks)
        nearest = np.searchsorted(known, ticks).clip(max=len(known) - 1)
        labels, common = _expand_runs(latest.labels)[nearest], known[nearest] == ticks
        if common.all():
            return encode_runs(labels)
        if own.labels is None or (_expand_runs(own.labels) != labels)[common].any():
            raise StoreError(self.outdated_message("labels"))
        return own.labels


def find_listings(
    dataset: str, selected: Sequence[Manifest], runs: Sequence[Manifest], run_time: Callable[[Manifest], float]
) -> list[Listing]:
    """Pair each `selected` manifest that has a dataset with the latest of the `runs` that listed the same."""
    # A published manifest has no owner, and only the videos of the published features.
    complete = [run for run in runs if dataset in run.datasets and run.owner and not run.partial]
    times = {id(each): (run_time(each), each.time) for each in (*selected, *complete) if dataset in each.datasets}
    complete.sort(key=lambda run: times[id(run)], reverse=True)
    listings = []
    for manifest in (each for each in selected if dataset in each.datasets):
        later = (run for run in complete if times[id(run)] > times[id(manifest)])
        latest = next((run for run in later if _lists_the_same(run, manifest, dataset)), manifest)
        listings.append(Listing(dataset, manifest, latest))
    return listings


def _lists_the_same(first: Manifest, second: Manifest, dataset: str) -> bool:
    """Return whether two runs of one project would have found the same videos and labels at the same time."""
    settings = [(each.project, each.place, dataset_options(each.asked)) for each in (first, second)]
    if settings[0] != settings[1]:
        return False
    if first.place:
        return True
    # A benchmark's folder is not recorded. Its videos and its precomputed features have no content in common.
    sources = set(first.datasets[dataset].values())
    return bool(first.asked and second.asked) and not sources.isdisjoint(second.datasets[dataset].values())


def dataset_options(asked: Mapping[str, Any]) -> dict[str, str]:
    """Return the options of a dataset as text, as which Snakemake passes those of --config."""
    dataset = asked.get("dataset")
    options = dataset if isinstance(dataset, Mapping) else {}
    return {name: str(value).lower() for name, value in options.items() if name not in ("name", "as")}


def describe_difference(first: Listing, second: Listing) -> str:
    """Name what differs between the metadata of two listings, or return ""."""
    pairs = [(row, second.rows[video]) for video, row in first.rows.items() if video in second.rows]
    if any(one.sampling != other.sampling for one, other in pairs):
        return "the frame sampling"
    if first.latest is second.latest or first.rows == second.rows:
        return ""
    if first.rows.keys() != second.rows.keys():
        return "the list of videos"
    return "the split" if any(one.split != other.split for one, other in pairs) else "the labelling"


def _validation_sources(manifest: Manifest, dataset: str) -> dict[str, str]:
    if f'["{VALIDATION}"' not in manifest.facts.get(dataset, ""):  # searching is faster than parsing
        return {}
    videos = {video for video, row in _read_rows(manifest, dataset).items() if row.split == VALIDATION}
    return {video: source for video, source in manifest.datasets[dataset].items() if video in videos}


def _read_rows(manifest: Manifest, dataset: str) -> dict[str, Row]:
    try:
        return {video: Row(*row) for video, row in dict(json.loads(manifest.facts.get(dataset) or "{}")).items()}
    except (ValueError, TypeError):
        advice = "run its config again"
        raise StoreError(f"cannot read the video metadata of {dataset} from {manifest.path}; {advice}") from None
