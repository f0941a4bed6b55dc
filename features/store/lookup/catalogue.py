"""The names of a `Library`: its datasets, videos and features, and their keys."""

import logging
from collections.abc import Callable, Collection, Iterable, Mapping
from contextlib import suppress
from functools import cached_property
from itertools import product
from typing import Any

from features.errors import FRAMES_NOT_STORED, NotStored, StoreError
from features.store.layout import kind_of
from features.store.lookup import naming
from features.store.lookup.listings import Listing, describe_difference, find_listings
from features.store.lookup.selected_manifests import SelectedManifests, suggest_names
from features.store.lookup.variants import describe_variants
from features.store.lookup.video_metadata import DatasetMetadata
from features.store.manifest import Manifest, project_of
from features.store.runs.index import RunIndex
from features.store.runs.names import name_of, selecting_options
from features.store.runs.own import without_runs
from features.store.runs.repeats import has_changed, run_identity
from features.store.runs.times import run_time
from features.store.runs.trials import is_limited, is_limited_trial, is_trial, without_superseded
from features.utils.text.layout import MAX_CHOICES
from features.utils.text.quoting import quote_shell

_FEATURE_KEYS = ("features", "learned", "only")  # the overrides that can change a feature


def _without_past_trials(listings: list[Listing]) -> list[Listing]:
    """Drop the trials on other data whose file has run since. They would bring a deleted video back.

    So would a run with `limit`, beside one on all videos.
    """
    listings = [each for each in listings if not is_limited(each.stored)] or listings

    kept = []
    later = RunIndex()
    for listing in listings:
        if not is_trial(listing.stored, later.rivals(listing.stored)):
            kept.append(listing)
        later.add(listing.stored)
    return kept


class Catalogue(SelectedManifests):
    """Resolves names to digests and keys through the selected manifests.

    Planning uses this class, and not `Library`, which imports the pipeline for its method `inputs`.
    """

    _has_chosen_runs = False  # a command has, and names them to its user

    @cached_property
    def _by_dataset(self) -> dict[str, list[Listing]]:
        """The results of `_listings` so far."""
        return {}

    def _take_results_from(self, roots: list[Manifest]) -> None:
        """Read only the artifacts of these manifests. All that were selected still decide the videos and labels."""
        self._listing_runs = list(self._listing_runs)
        self.roots = self._named_runs = roots
        self._by_dataset.clear()
        self._has_chosen_runs = True

    def _require_own_run(self, runs: Iterable[Manifest], keys: Iterable[str] = _FEATURE_KEYS) -> None:
        """Raise StoreError if a file's name selects a trial that overrides one of these keys, as it has no own run."""
        if self._config is None or self._config.overrides_results or self._has_chosen_runs:
            return
        starts = [f" {key}{end}" for key in keys for end in "=."]
        for run in (run for run in runs if run.origin_read != "no" and not name_of(run).is_import):
            name = name_of(run)
            if any(start in name.config for start in starts) and self._is_of_selected_config(run):
                raise StoreError(
                    f"{name.file} has run only as a trial; run it as it is, or pass {selecting_options(run)} "
                    f"(in Python, config={str(name)!r} in features.open)"
                )

    def called(self, name: str) -> str:
        """Resolve the dataset alias "folder" in a name.

        A config with `dataset: folder` stores its videos under the name of their folder, and "folder" remains an alias
        for that dataset.

        Args:
            name: A dataset name, optionally followed by "/" and a path within the dataset.

        Returns:
            The name as used in the store. Names without the alias are returned unchanged.

        Raises:
            StoreError: The alias matches several datasets.
        """
        return naming.resolve_folder_alias(self.roots, name)

    def datasets(self) -> list[str]:
        """List the datasets of the selected configs.

        Returns:
            The dataset names, sorted.

        Raises:
            StoreError: `config` matches none of the configs in the store.
        """
        return sorted({name for manifest in self.roots for name in manifest.datasets})

    def videos(self, dataset: str) -> list[str]:
        """List the videos of a dataset, as the latest run of the selected configs found them.

        Args:
            dataset: Dataset name, such as "ucsdped2".

        Returns:
            The video IDs, in dataset order.

        Raises:
            NotStored: The dataset is unknown. The message suggests the closest name.
            StoreError: The name refers to different datasets in different configs.
        """
        dataset = self.called(dataset)
        roots = [each.manifest for each in _without_past_trials(self._listings(dataset))]
        return list(dict.fromkeys(video for manifest in roots for video in manifest.datasets[dataset]))

    def roots_of(self, dataset: str) -> list[Manifest]:
        """Find the manifests that list a dataset.

        Args:
            dataset: Dataset name.

        Returns:
            The manifests, latest run first.

        Raises:
            NotStored: The dataset is unknown.
            StoreError: The name refers to different datasets in different configs.
        """
        dataset = self._listings(dataset)[0].dataset
        return [manifest for manifest in self.roots if dataset in manifest.datasets]

    def _current_manifests(self, dataset: str) -> list[Manifest]:
        """Like `roots_of`, but without superseded runs, and each manifest has the dataset's current videos."""
        return [listing.manifest for listing in self._listings(dataset)]

    def _listings(self, dataset: str) -> list[Listing]:
        """Return each selected config's view of a dataset, latest run first, but those with `limit` last.

        Raises like `roots_of`.
        """
        dataset = self.called(dataset)
        if dataset not in self._by_dataset:
            listings = find_listings(dataset, without_superseded(self._named_runs), self._listing_runs)
            listings.sort(key=lambda each: is_limited(each.stored))
            naming.filter_by_dataset([each.manifest for each in listings], dataset)  # raises for two datasets
            self._by_dataset[dataset] = listings
        if not self._by_dataset[dataset]:
            raise self._unknown_dataset_error(dataset)
        return self._by_dataset[dataset]

    def _unchecked_listings(self, dataset: str) -> list[Listing]:
        return find_listings(dataset, self.roots, self._listing_runs)

    def _videos_without(self, dataset: str, kinds: Collection[str]) -> set[str]:
        """Return the videos that are too new for all configs with one of these features or `scores`, and warn."""
        omitted: set[str] = set()
        for kind in kinds:
            if suppliers := [each for each in self._listings(dataset) if each.supplies(kind)]:
                supplied = (each.manifest.datasets[each.dataset].keys() - each.new_videos for each in suppliers)
                new = {video for each in suppliers for video in each.new_videos}
                new = new.difference(*supplied) if new else new
                self._warn_of_omission(next((each for each in suppliers if each.new_videos & new), suppliers[0]))
                omitted |= new
        return omitted

    def _warn_of_omission(self, listing: Listing) -> None:
        if listing.omission and listing.omission not in self._warnings:
            self._warnings.add(listing.omission)
            logging.getLogger("features").warning("%s", listing.omission)

    @cached_property
    def _warnings(self) -> set[str]:
        """The warnings that have been logged."""
        return set()

    def _unknown_dataset_error(self, dataset: str) -> NotStored:
        hint = self._project_hint(
            lambda manifest: any(f"{name}/".startswith(f"{dataset}/") for name in manifest.datasets)
        )
        return NotStored(f"no dataset {dataset!r} in {self.store}{suggest_names(dataset, self.datasets())}{hint}")

    @cached_property
    def _other_manifests(self) -> list[Manifest]:
        """The manifests of the projects that are not selected."""
        names = [name for name in self._store_by_manifest if self._project not in (None, project_of(name))]
        return self._read_with_names(names)

    def _trial_hint(self, has_it: Callable[[Manifest], bool]) -> str:
        """Return the end of a "not found" message, which selects a trial with `limit` that has the item; "" if none."""
        for manifest in without_runs(filter(is_limited_trial, self._project_manifests), self.roots):
            if has_it(manifest):
                in_python = f"in Python, config={str(name_of(manifest))!r} in features.open"
                return f"; a trial has it: pass {selecting_options(manifest)} ({in_python})"
        return ""

    def _project_hint(self, has_it: Callable[[Manifest], bool]) -> str:
        """Return the end of a "not found" message, which names a trial or other projects with the item; "" if none."""
        if hint := self._trial_hint(has_it):
            return hint
        projects = list(
            dict.fromkeys(quote_shell(manifest.path) for manifest in self._other_manifests if has_it(manifest))
        )
        if not projects:
            return ""
        owners = f"another project has it ({', '.join(projects[:3])}{', ...' if projects[3:] else ''})"
        return f"; {owners}; to include other projects, pass --project all (in Python, project='all' in features.open)"

    def dataset(self, name: str, kinds: Collection[str] = ()) -> DatasetMetadata:
        """Read the metadata of a dataset's videos: split, category, frame labels, size and timestamps.

        Args:
            name: Dataset name.
            kinds: Feature names. If some of the selected configs have them all, the metadata refers to their frames.
                Videos that were added after their configs ran are left out, with a warning.

        Returns:
            A mapping from video ID to metadata, in dataset order.

        Raises:
            NotStored: The dataset is unknown, or was last run by a version that did not store this metadata.
            StoreError: The name is ambiguous, the configs differ in their frame sampling or dataset options, one
                of them must run again, or the metadata is damaged.
        """
        name = self.called(name)
        listings = [each for each in self._listings(name) if each.stored.facts.get(name)] or self._listings(name)[:1]
        listings = [each for each in listings if {*kinds} <= {*each.stored.features.get(name, ())}] or listings
        first, *others = _without_past_trials(listings)
        for other in others:
            if difference := describe_difference(first, other):
                raise naming.ambiguity_error(f"{difference} of {name!r}", [first.stored, other.stored])
        self._reject_mixed_runs(first, kinds)
        self._require_own_run([first.stored], ["features.frames"])
        return first.metadata(without=self._videos_without(name, kinds))

    def _reject_mixed_runs(self, listing: Listing, kinds: Collection[str]) -> None:
        """Raise StoreError if a later run of a listing's name would supply features that do not belong to it."""
        run, dataset = listing.stored, listing.dataset
        later_runs = (each.stored for each in self._listings(dataset) if run_time(each.stored) > run_time(run))
        for later, kind in product(later_runs, kinds):
            keys = later.features[dataset].get(kind, {})
            if has_changed(run, later, dataset, kind) and not self._is_provisional(later, kind, keys.values()):
                raise naming.ambiguity_error(f"{dataset}/{kind}", [later, run])

    def kinds(self, dataset: str) -> list[str]:
        """List the features that the selected configs request for a dataset, whether computed or not.

        Args:
            dataset: Dataset name.

        Returns:
            Feature names, such as "flow", or "flow-raft" for an additional variant.

        Raises:
            NotStored: The dataset is unknown.
            StoreError: The name refers to different datasets in different configs.
        """
        dataset = self.called(dataset)
        roots = self._current_manifests(dataset)
        return list(dict.fromkeys(kind for manifest in roots for kind in manifest.features.get(dataset, ())))

    def names(self, kind: str) -> list[str]:
        """List the dataset-level artifacts of one kind, whether computed or not.

        Args:
            kind: "model", "scores" or "evaluation".

        Returns:
            The sorted names, such as "plaza/lbrspr", to pass to `read_named`.

        Raises:
            StoreError: `config` matches none of the configs in the store.
        """
        return sorted(
            {name for manifest in without_superseded(self._named_runs) for name in manifest.named.get(kind, ())}
        )

    def source(self, dataset: str, video: str) -> str | None:
        """Look up the digest of a video's content.

        Args:
            dataset: Dataset name.
            video: Video ID, as returned by `videos()`.

        Returns:
            The digest (64 hex digits), or None if the video is unknown or has never been read.

        Raises:
            NotStored: The dataset is unknown.
            StoreError: The name refers to different videos in different configs.
        """
        dataset = self.called(dataset)
        sources = [(manifest.datasets[dataset].get(video), manifest) for manifest in self._current_manifests(dataset)]
        return self._unique_digest(sources, f"{dataset}/{video}")

    def key(self, dataset: str, video: str, kind: str) -> str | None:
        """Look up the key of one feature of a video. The artifact need not have been computed.

        Args:
            dataset: Dataset name.
            video: Video ID, as returned by `videos()`.
            kind: Feature name, such as "flow".

        Returns:
            The key (64 hex digits), or None if no selected config requests this feature for the video.

        Raises:
            NotStored: The dataset is unknown.
            StoreError: The name refers to different artifacts in different configs.
        """
        dataset = self.called(dataset)
        keys = [(manifest.key(dataset, video, kind), manifest) for manifest in self._current_manifests(dataset)]
        key = self._unique_digest(keys, f"{dataset}/{video}/{kind}", kind)
        self._require_own_run(run for listed, run in keys if listed)
        return key

    def named_key(self, name: str, kind: str) -> str | None:
        """Look up the key of a dataset-level artifact. The artifact need not have been computed.

        Args:
            name: Artifact name, as returned by `names()`.
            kind: "model", "scores" or "evaluation".

        Returns:
            The key (64 hex digits), or None if no selected config requests the artifact.

        Raises:
            StoreError: The name refers to different artifacts in different configs.
        """
        name = self.called(name)
        keys = [(manifest.named.get(kind, {}).get(name), manifest) for manifest in without_superseded(self._named_runs)]
        key = self._unique_digest(keys, f"{name}/{kind}", kind)
        self._require_own_run((run for listed, run in keys if listed), naming.RESULT_KEYS)
        return key

    def _dataset_of(self, name: str) -> str:
        """Return the dataset part of `dataset/video`. Both may contain slashes, so the longest match wins."""
        matches = [dataset for dataset in self.datasets() if name.startswith(f"{dataset}/")]
        if not matches:
            raise self._unknown_dataset_error(name.split("/", 1)[0])
        return max(matches, key=len)

    def _explain_unknown(self, dataset: str, video: str, kind: str) -> str:
        """Return an error message that explains why a video has no feature of this kind."""
        videos = self.videos(dataset)
        kinds = self.kinds(dataset)
        called = self.called(dataset)
        hint = self._project_hint(
            lambda manifest: (
                (video in manifest.datasets.get(called, ()) and kind in manifest.features.get(called, ()))
                or f"{called}/{video}" in manifest.named.get(kind, ())  # `locate` takes an unknown model for a video
            )
        )
        for listing in self._listings(dataset):
            former, current = listing.stored.datasets[called], listing.manifest.datasets[called]
            if kind in listing.stored.features.get(called, ()) and former.get(video) != current.get(video):
                subject = f"{kind} of {dataset}/{video}" if video in videos else f"video {video!r} in {dataset}"
                return f"no {subject}: {listing.outdated_message('videos')}"
        if video not in videos:
            return f"no video {video!r} in {dataset}{suggest_names(video, videos)}{hint}"
        if kind == "frames" and kind not in kinds:
            return f"no kind 'frames' in {dataset}: {FRAMES_NOT_STORED}{hint}"
        if kind not in kinds:
            hint = hint or self._trial_hint(
                lambda manifest: kind in manifest.features.get(called, ())
            )  # for other videos
            return f"no kind {kind!r} in {dataset}{suggest_names(kind, kinds)}{hint}"
        return f"no {kind} of {dataset}/{video} is planned; add it to the project's config{hint}"

    def _read_metadata(self, kind: str, key: str) -> Mapping[str, Any]:
        with self.store.open(kind, key) as artifact:
            return artifact.meta

    def _rivals(self, entries: list[tuple[str, Manifest]], result: str) -> dict[str, Manifest]:
        """Select the digests that compete for a name: no provisional key, and one for all runs of the same name."""
        if result:
            final = [(key, run) for key, run in entries if not self._is_provisional(run, result, [key])]
            entries = final or entries[:1]

        oldest_first = sorted(entries, key=lambda entry: run_time(entry[1]))
        latest = {run_identity(run): run for _, run in oldest_first}
        return {digest: run for digest, run in entries if latest[run_identity(run)] is run}

    def _unique_digest(self, listed: list[tuple[str | None, Manifest]], name: str, result: str = "") -> str | None:
        """Return the one digest, or key of a feature or kind `result`, that the manifests give a name, or None.

        Raises StoreError if they disagree. It says how the artifacts differ, if all of them can be read.
        """
        entries = [(digest, manifest) for digest, manifest in listed if digest]
        candidates = dict(entries)
        if len(candidates) > 1:
            candidates = self._rivals(entries, result)
        if len(candidates) <= 1:
            return next(iter(candidates), None)
        error = naming.ambiguity_error(name, list(candidates.values()))
        if result:
            with suppress(StoreError, OSError):
                shown = list(candidates)[:MAX_CHOICES]
                variants = describe_variants([self._read_metadata(kind_of(result), key) for key in shown])
                roots = [candidates[key] for key in shown]
                by_project = len({manifest.project for manifest in candidates.values()}) > 1
                owners = [manifest.path if by_project else manifest.origin or manifest.config for manifest in roots]
                differences = (f"{owner} has {options}" for owner, options in zip(owners, variants, strict=True))
                error = StoreError(f"{error}; {', '.join(differences)}")
        raise error
