"""The names of a `Library`: its datasets, videos and features, and their keys."""

from collections.abc import Collection, Mapping
from contextlib import suppress
from itertools import product
from pathlib import Path
from typing import Any

from features.errors import FRAMES_NOT_STORED, StoreError
from features.store.layout import kind_of
from features.store.lookup import naming
from features.store.lookup.dataset_listings import DatasetListings, describing
from features.store.lookup.listings import Listing, describe_difference
from features.store.lookup.selected_manifests import RunSelection, suggest_names
from features.store.lookup.variants import describe_variants
from features.store.lookup.video_metadata import DatasetMetadata
from features.store.manifest import Manifest
from features.store.runs.identity import RESULT_KEYS
from features.store.runs.precedence import competing_runs
from features.store.runs.times import run_time
from features.store.sharing.linked import StorePaths
from features.store.sharing.remote import RemoteStore
from features.store.store import Store
from features.utils.text.layout import MAX_CHOICES


class Catalogue:
    """Resolves names to digests and keys through the selected manifests.

    Planning uses this class, and not `Library`, which imports the pipeline for its method `inputs`.
    """

    _follows_pins = True

    def __init__(
        self,
        store: StorePaths | Store | RemoteStore,
        project: Path | str | None = None,
        config: Path | str | None = None,
    ) -> None:
        # Commands use these two to choose among runs. They are not part of the documented interface.
        self.selection = RunSelection(store, project, config, self._follows_pins)
        self.listings = DatasetListings(self.selection)
        self.store = self.selection.store

    @property
    def roots(self) -> list[Manifest]:
        """The manifests of the selected runs, latest first. Read once and cached.

        Raises:
            StoreError: `config` matches none of the configs in the store.
        """
        return self.selection.roots

    @property
    def earlier_roots(self) -> list[Manifest]:
        """The manifests that the selected configs had before they were changed, newest first."""
        return self.selection.earlier

    def pins(self) -> dict[str, Manifest]:
        """List the pinned manifests of the selected projects. A pin protects its artifacts from `features gc`.

        Returns:
            Manifest name -> manifest. Damaged manifests are logged and skipped.
        """
        return self.selection.pins()

    def projects(self) -> list[str]:
        """List all projects in the store, regardless of which one is selected.

        Returns:
            The project folders, most recently run first.
        """
        return self.selection.projects()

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
        roots = [each.manifest for each in describing(self.listings.of(dataset))]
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
        dataset = self.listings.of(dataset)[0].dataset
        return [manifest for manifest in self.roots if dataset in manifest.datasets]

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
        listings = [each for each in self.listings.of(name) if each.stored.facts.get(name)] or self.listings.of(name)[
            :1
        ]
        listings = [each for each in listings if {*kinds} <= {*each.stored.features.get(name, ())}] or listings
        first, *others = describing(listings)
        for other in others:
            if difference := describe_difference(first, other):
                raise naming.ambiguity_error(f"{difference} of {name!r}", [first.stored, other.stored])
        self._reject_mixed_runs(first, kinds)
        self.selection.require_own_run([first.stored], ["features.frames"])
        return first.metadata(without=self.listings.videos_without(name, kinds))

    def _reject_mixed_runs(self, listing: Listing, kinds: Collection[str]) -> None:
        """Raise StoreError if a later run of a listing's config would supply features that do not belong to it."""
        run, dataset = listing.stored, listing.dataset
        later_runs = (each.stored for each in self.listings.of(dataset) if run_time(each.stored) > run_time(run))
        for later, kind in product(later_runs, kinds):
            keys = later.features[dataset].get(kind, {})
            before = run.features[dataset].get(kind, {})
            has_changed = any(before.get(source, key) != key for source, key in keys.items())
            if (
                has_changed
                and len(competing_runs([later, run])) == 1
                and not self.selection.is_provisional(later, kind, keys.values())
            ):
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
        roots = self.listings.manifests(dataset)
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
        return sorted({name for manifest in self.selection.deciding for name in manifest.named.get(kind, ())})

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
        sources = [(manifest.datasets[dataset].get(video), manifest) for manifest in self.listings.manifests(dataset)]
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
        keys = [(manifest.key(dataset, video, kind), manifest) for manifest in self.listings.manifests(dataset)]
        key = self._unique_digest(keys, f"{dataset}/{video}/{kind}", kind)
        self.selection.require_own_run(run for listed, run in keys if listed)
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
        keys = [(manifest.named.get(kind, {}).get(name), manifest) for manifest in self.selection.deciding]
        key = self._unique_digest(keys, f"{name}/{kind}", kind)
        self.selection.require_own_run((run for listed, run in keys if listed), RESULT_KEYS)
        return key

    def _dataset_of(self, name: str) -> str:
        """Return the dataset part of `dataset/video`. Both may contain slashes, so the longest match wins."""
        matches = [dataset for dataset in self.datasets() if name.startswith(f"{dataset}/")]
        if not matches:
            raise self.listings.unknown_dataset_error(name.split("/", 1)[0])
        return max(matches, key=len)

    def _explain_unknown(self, dataset: str, video: str, kind: str) -> str:
        """Return an error message that explains why a video has no feature of this kind."""
        videos = self.videos(dataset)
        kinds = self.kinds(dataset)
        called = self.called(dataset)
        hint = self.selection.project_hint(
            lambda manifest: (
                (video in manifest.datasets.get(called, ()) and kind in manifest.features.get(called, ()))
                or f"{called}/{video}" in manifest.named.get(kind, ())  # `locate` takes an unknown model for a video
            )
        )
        for listing in self.listings.of(dataset):
            former, current = listing.stored.datasets[called], listing.manifest.datasets[called]
            if kind in listing.stored.features.get(called, ()) and former.get(video) != current.get(video):
                subject = f"{kind} of {dataset}/{video}" if video in videos else f"video {video!r} in {dataset}"
                return f"no {subject}: {listing.outdated_message('videos')}"
        if video not in videos:
            return f"no video {video!r} in {dataset}{suggest_names(video, videos)}{hint}"
        if kind == "frames" and kind not in kinds:
            return f"no kind 'frames' in {dataset}: {FRAMES_NOT_STORED}{hint}"
        if kind not in kinds:
            hint = hint or self.selection.trial_hint(
                lambda manifest: kind in manifest.features.get(called, ())
            )  # for other videos
            return f"no kind {kind!r} in {dataset}{suggest_names(kind, kinds)}{hint}"
        return f"no {kind} of {dataset}/{video} is planned; add it to the project's config{hint}"

    def _read_metadata(self, kind: str, key: str) -> Mapping[str, Any]:
        with self.store.open(kind, key) as artifact:
            return artifact.meta

    def _rivals(self, entries: list[tuple[str, Manifest]], result: str) -> dict[str, Manifest]:
        """Select the digests that compete for a name: no provisional key, and none of a past trial."""
        if result:
            final = [(key, run) for key, run in entries if not self.selection.is_provisional(run, result, [key])]
            entries = final or entries[:1]

        competing = set(map(id, competing_runs([run for _, run in entries])))
        return {digest: run for digest, run in entries if id(run) in competing}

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
                owners = [manifest.path if by_project else str(manifest.identity) for manifest in roots]
                differences = (f"{owner} has {options}" for owner, options in zip(owners, variants, strict=True))
                error = StoreError(f"{error}; {', '.join(differences)}")
        raise error
