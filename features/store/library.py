"""The read API: look up artifacts by dataset, video and feature name.

Reading needs only NumPy, and zarr or h5py. Names come from the manifests that runs write to the store.
"""

import json
from collections.abc import Iterable, Mapping
from dataclasses import dataclass
from functools import cached_property
from pathlib import Path
from typing import Any

from features.errors import NotStored, StoreError
from features.registry import nearest
from features.store import naming
from features.store.artifact import Artifact
from features.store.layout import kind_of
from features.store.linked import StorePaths, open_stores
from features.store.manifest import Manifest, is_pin, is_superseded, project_id, project_of, read_manifests
from features.store.ranges import is_remote
from features.store.remote import RemoteStore
from features.store.store import Store
from features.store.video_metadata import DatasetMetadata
from features.utils.safe_read import read_each

NOT_COMPUTED_MESSAGE = "it has not been computed yet; run the pipeline, which lists any failures at the end"


def open_store(address: Path | str) -> Store | RemoteStore:
    """Open the store at a folder or fsspec URL."""
    return RemoteStore(str(address)) if is_remote(address) else Store(address)


@dataclass(frozen=True)
class Variant:
    """One of several artifacts of the same video and kind, computed with different recipes.

    Attributes:
        key: Key of the artifact.
        configs: Configs that request it, or did so before they were changed.
        recipe: All parameters that it was computed with.
    """

    key: str
    configs: tuple[str, ...]
    recipe: Mapping[str, Any]


class Library:
    """A read-only view of a feature store that finds artifacts by name. Usually created with `features.open`.

    Names come from manifests, in which each config lists its videos and artifacts. If the selected configs use one name
    for different artifacts, looking it up raises `StoreError`: narrow the choice with `project`, `config` or `recipe`.

    Args:
        store: A folder, an fsspec URL, a list of folders, or an open store.
        project: Folder of the project whose names are used, or "all". Defaults to the project that contains the current
            folder, or to all projects if there is none.
        config: A config file, such as "config/ucsdped2.yaml", to use only its names.

    Attributes:
        store: The underlying local or remote store, which finds artifacts by key.

    Raises:
        StoreError: The store does not exist, cannot be reached, or does not contain the project.
        PackageMissing: The URL needs a package that is not installed.

    Example:
        ```python
        library = features.open("store")
        for video in library.videos("plaza"):
            with library.read("plaza", video, "flow") as flow:
                print(flow["flow"][0:5].shape)
        ```
    """

    def __init__(
        self,
        store: StorePaths | Store | RemoteStore,
        project: Path | str | None = None,
        config: Path | str | None = None,
    ) -> None:
        self.store = store if isinstance(store, Store | RemoteStore) else open_stores(store, project, config)
        self._config = config
        # If several stores have a manifest of the same name, the first store wins.
        stores = reversed((self.store, *(self.store.named_others if isinstance(self.store, Store) else ())))
        self._store_by_manifest = {name: each for each in stores for name in each.root_names()}
        self._project = self._project_id(project)
        self._by_dataset: dict[str, list[Manifest]] = {}

    def __repr__(self) -> str:
        return f"Library({str(self.store)!r})"

    def _project_id(self, project: Path | str | None) -> str | None:
        """Return the ID of the selected project, or None for all projects."""
        project_ids = {project_of(name) for name in self._store_by_manifest}
        if project is None:
            return naming.current_project(project_ids)
        if project == naming.ALL_PROJECTS:
            return None
        for candidate in (str(project), project_id(Path(project).resolve())):
            if candidate in project_ids:
                return candidate
        raise StoreError(f"no project {str(project)!r} in {self.store}{_suggestions(str(project), self.projects())}")

    @cached_property
    def roots(self) -> list[Manifest]:
        """The manifests of the selected configs, newest first. Read once and cached.

        Raises:
            StoreError: `config` matches none of the configs in the store.
        """
        if self._named_roots or self._config is None:
            return self._named_roots
        exact = naming._filter_by_origin(self._generated_roots, self._config, exact=True)
        return naming._newest_per_config(exact or self._generated_roots)

    @cached_property
    def _named_roots(self) -> list[Manifest]:
        """The current manifests that have the selected config's name. Empty if it only ran as a generated config."""
        roots = naming.drop_replaced_datasets(self._read_manifests(earlier=False))
        try:
            return roots if self._config is None else naming.filter_by_config(roots, self._config)
        except StoreError:
            if self._generated_roots:
                return []
            raise

    @cached_property
    def _generated_roots(self) -> list[Manifest]:
        """The manifests of all versions of the configs that were generated from the selected one, newest first."""
        if self._config is None:
            return []
        return naming._filter_by_origin(read_manifests(self._read_manifest, self._selected_names()), self._config)

    @cached_property
    def earlier_roots(self) -> list[Manifest]:
        """The manifests that the selected configs had before they were changed, newest first."""
        if not self._named_roots:
            origins = {(root.project, root.origin) for root in self.roots}
            versions = (root for root in self._generated_roots if (root.project, root.origin) in origins)
            return [root for root in versions if not any(root is current for current in self.roots)]
        chosen = {(root.project, root.config) for root in self.roots}
        return [root for root in self._read_manifests(earlier=True) if (root.project, root.config) in chosen]

    def _read_manifests(self, earlier: bool) -> list[Manifest]:
        """Read the selected manifests: the superseded ones if `earlier`, otherwise the current ones."""
        return read_manifests(
            self._read_manifest, [name for name in self._selected_names() if self._is_earlier(name) == earlier]
        )

    def _is_earlier(self, name: str) -> bool:
        """Return whether a manifest has been superseded. A pin counts as current if its original is gone."""
        return name.rsplit(".", 2)[0] in self._store_by_manifest if is_pin(name) else is_superseded(name)

    def _selected_names(self) -> list[str]:
        """Return the manifest names of the selected projects."""
        return [name for name in self._store_by_manifest if self._project in (None, project_of(name))]

    def pins(self) -> dict[str, Manifest]:
        """List the pinned manifests of the selected projects. A pin protects its artifacts from `features gc`.

        Returns:
            Manifest name -> manifest. Damaged manifests are logged and skipped.
        """
        return dict(read_each(filter(is_pin, self._selected_names()), lambda name: (name, self._read_manifest(name))))

    def _read_manifest(self, name: str) -> Manifest:
        return self._store_by_manifest[name].root(name)

    def projects(self) -> list[str]:
        """List all projects in the store, regardless of which one is selected.

        Returns:
            The project folders, most recently run first.
        """
        return list(dict.fromkeys(root.path for root in read_manifests(self._read_manifest, self._store_by_manifest)))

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
        return sorted({name for root in self.roots for name in root.datasets})

    def videos(self, dataset: str) -> list[str]:
        """List the videos of a dataset.

        Args:
            dataset: Dataset name, such as "ucsdped2".

        Returns:
            The video IDs, in dataset order.

        Raises:
            NotStored: The dataset is unknown. The message suggests the closest name.
            StoreError: The name refers to different datasets in different configs.
        """
        dataset = self.called(dataset)
        return list(dict.fromkeys(video for root in self.roots_of(dataset) for video in root.datasets[dataset]))

    def roots_of(self, dataset: str) -> list[Manifest]:
        """Find the manifests that list a dataset.

        Args:
            dataset: Dataset name.

        Returns:
            The manifests, newest first.

        Raises:
            NotStored: The dataset is unknown.
            StoreError: The name refers to different datasets in different configs.
        """
        dataset = self.called(dataset)
        if dataset not in self._by_dataset:
            self._by_dataset[dataset] = naming.filter_by_dataset(self.roots, dataset)
        if not self._by_dataset[dataset]:
            raise self._unknown_dataset_error(dataset)
        return self._by_dataset[dataset]

    def _unknown_dataset_error(self, dataset: str) -> NotStored:
        has_other_projects = any(self._project not in (None, project_of(name)) for name in self._store_by_manifest)
        hint = (
            "; to include other projects, pass --project all (in Python, project='all')" if has_other_projects else ""
        )
        return NotStored(f"no dataset {dataset!r} in {self.store}{_suggestions(dataset, self.datasets())}{hint}")

    def dataset(self, name: str) -> DatasetMetadata:
        """Read the metadata of a dataset's videos: split, category, frame labels, size and timestamps.

        Args:
            name: Dataset name.

        Returns:
            A mapping from video ID to metadata, in dataset order.

        Raises:
            NotStored: The dataset is unknown, or was last run by a version that did not store this metadata.
            StoreError: The name is ambiguous, the configs sample different frames (so that labels and timestamps
                differ), or the metadata is damaged.
        """
        name = self.called(name)
        manifests = [root for root in self.roots_of(name) if root.facts.get(name)]
        if not manifests:
            raise NotStored(f"no video metadata is stored for {name}; run its config again")
        if other := next((root for root in manifests if root.facts[name] != manifests[0].facts[name]), None):
            raise naming.ambiguity_error(f"the frame sampling of {name!r}", [manifests[0], other])
        try:
            return DatasetMetadata(name, dict(json.loads(manifests[0].facts[name])))
        except (ValueError, TypeError):
            advice = "run its config again"
            raise StoreError(f"cannot read the video metadata of {name} from {manifests[0].path}; {advice}") from None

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
        return list(dict.fromkeys(kind for root in self.roots_of(dataset) for kind in root.features.get(dataset, ())))

    def names(self, kind: str) -> list[str]:
        """List the dataset-level artifacts of one kind, whether computed or not.

        Args:
            kind: "model", "scores" or "evaluation".

        Returns:
            The sorted names, such as "plaza/lbrspr", to pass to `read_named`.

        Raises:
            StoreError: `config` matches none of the configs in the store.
        """
        return sorted({name for root in self.roots for name in root.named.get(kind, ())})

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
        sources = {root.datasets[dataset].get(video): root for root in self.roots_of(dataset)}
        return _unique_digest(sources, f"{dataset}/{video}")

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
        keys = {root.key(dataset, video, kind): root for root in self.roots_of(dataset)}
        return _unique_digest(keys, f"{dataset}/{video}/{kind}")

    def variants(self, dataset: str, video: str, kind: str) -> list[Variant]:
        """List the stored variants of a video's feature, including those from earlier versions of a config.

        Args:
            dataset: Dataset name.
            video: Video ID, as returned by `videos()`.
            kind: Feature kind without a variant suffix, such as "flow".

        Returns:
            One entry per recipe, with its key and the configs that request it.

        Raises:
            NotStored: The dataset is unknown.
            Damaged: The file of a variant is corrupt.
            StoreError: The name refers to different videos in different configs.
        """
        source, configs = self.source(dataset, video), dict[str, list[str]]()
        for root in [*self.roots, *self.earlier_roots]:
            for name, keys in ((name, keys) for each in root.features.values() for name, keys in each.items()):
                if kind_of(name) == kind and (key := keys.get(source or "")) and self.store.has(kind, key):
                    configs.setdefault(key, []).append(root.config or "")
        return [
            Variant(key, tuple(dict.fromkeys(named)), self._read_recipe(kind, key)) for key, named in configs.items()
        ]

    def _read_recipe(self, kind: str, key: str) -> Mapping[str, Any]:
        with self.store.open(kind, key) as artifact:
            recipe: Mapping[str, Any] = artifact.meta["recipe"]
            return recipe

    def read(self, dataset: str, video: str, kind: str, recipe: str | Mapping[str, Any] | None = None) -> Artifact:
        """Open one feature of a video. Arrays are read lazily.

        Args:
            dataset: Dataset name, such as "ucsdped2".
            video: Video ID, as returned by `videos()`.
            kind: Feature name, such as "flow".
            recipe: A backend name, or parameters such as `{"threshold": 25}`, to select one of several `variants()`.

        Returns:
            The open artifact. Use it as a context manager.

        Raises:
            NotStored: The dataset, video or feature is unknown; the feature has not been computed or has failed; or
                `recipe` does not match exactly one variant. The message gives the closest name or the reason for the
                failure.
            Damaged: The file is corrupt.
            StoreError: The name refers to different artifacts in different configs.
        """
        key = self.key(dataset, video, kind) if recipe is None else self._by_recipe(dataset, video, kind, recipe)
        if key is None:
            raise NotStored(self._explain_unknown(dataset, video, kind))
        return self._open_artifact(kind, key, f"{dataset}/{video}/{kind}")

    def _by_recipe(self, dataset: str, video: str, kind: str, wanted: str | Mapping[str, Any]) -> str | None:
        """Return the key of the one variant that matches a recipe, or the planned key if none is stored yet.

        Raises NotStored unless exactly one variant matches.
        """
        variants = self.variants(dataset, video, kind_of(kind))
        if not variants:
            return self.key(dataset, video, kind)
        keys = [variant.key for variant in variants if naming.recipe_matches(variant.recipe, wanted)]
        if len(keys) != 1:
            available = ", ".join(f"{variant.key[:12]} ({', '.join(variant.configs)})" for variant in variants)
            raise NotStored(
                f"{len(keys)} variants of {dataset}/{video}/{kind} match {wanted!r}; available: {available}"
            )
        return keys[0]

    def read_named(self, name: str, kind: str) -> Artifact:
        """Open a dataset-level artifact: a model, its scores or its evaluation.

        Args:
            name: Artifact name, such as "plaza/lbrspr", as returned by `names()`.
            kind: "model", "scores" or "evaluation".

        Returns:
            The open artifact. Use it as a context manager.

        Raises:
            NotStored: The name is unknown, or the artifact has not been computed or has failed.
            Damaged: The file is corrupt.
            StoreError: The name refers to different artifacts in different configs.
        """
        key = self.named_key(name, kind)
        if key is None:
            raise NotStored(f"no {kind} {name!r} in {self.store}{_suggestions(name, self.names(kind))}")
        return self._open_artifact(kind, key, f"{name}/{kind}")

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
        keys = {root.named.get(kind, {}).get(name): root for root in self.roots}
        return _unique_digest(keys, f"{name}/{kind}")

    def locate(self, reference: str) -> tuple[str, str]:
        """Resolve a reference to a stored artifact, written as on the command line.

        Args:
            reference: A key prefix of at least two hex digits, "dataset/video/kind" or "name/kind".

        Returns:
            The kind and key of the artifact.

        Raises:
            NotStored: No stored artifact matches.
            Damaged: The reference is a name, and the artifact's file is corrupt.
            StoreError: Several artifacts match.
        """
        if "/" not in reference:
            return self._by_prefix(reference)
        name, kind = self.called(reference).rsplit("/", 1)
        if name in self.names(kind):
            artifact = self.read_named(name, kind)
        else:
            dataset = self._dataset_of(name)
            artifact = self.read(dataset, name[len(dataset) + 1 :], kind)
        with artifact:
            return artifact.kind, artifact.key

    def _open_artifact(self, kind: str, key: str, name: str) -> Artifact:
        """Open an artifact, or raise NotStored with the reason why it is missing."""
        kind = kind_of(kind)
        if self.store.has(kind, key):
            return self.store.open(kind, key)
        failure = self.store.failure(kind, key)
        absent = (
            NOT_COMPUTED_MESSAGE
            if isinstance(self.store, Store)
            else "it is not stored there; compute it in a local store"
        )
        reason = f"it failed: {failure.reason}" if failure else absent
        raise NotStored(f"no {name} in {self.store}; {reason}")

    def _by_prefix(self, prefix: str) -> tuple[str, str]:
        """Return the (kind, key) of the one artifact whose key starts with `prefix`."""
        matches = self.store.matching(prefix)
        if not matches:
            raise NotStored(
                f"no artifact {prefix!r} in {self.store}; pass a key prefix, dataset/video/kind or "
                "name/kind, as shown by `features ls`"
            )
        if len(set(matches)) > 1:
            examples = ", ".join(f"{key[:12]} ({kind})" for kind, key in matches[:4])
            raise StoreError(f"{prefix!r} matches {len(matches)} keys: {examples}; use a longer prefix")
        return matches[0]

    def _dataset_of(self, name: str) -> str:
        """Return the dataset part of `dataset/video`. Both may contain slashes, so the longest match wins."""
        matches = [dataset for dataset in self.datasets() if name.startswith(f"{dataset}/")]
        if not matches:
            raise self._unknown_dataset_error(name.split("/", 1)[0])
        return max(matches, key=len)

    def _explain_unknown(self, dataset: str, video: str, kind: str) -> str:
        """Return an error message that explains why a video has no feature of this kind."""
        videos, kinds = self.videos(dataset), self.kinds(dataset)
        if video not in videos:
            return f"no video {video!r} in {dataset}{_suggestions(video, videos)}"
        if kind not in kinds:
            return f"no kind {kind!r} in {dataset}{_suggestions(kind, kinds)}"
        return f"no {kind} of {dataset}/{video} is planned; add it to the project's config"


def _unique_digest(manifests: Mapping[str | None, Manifest], name: str) -> str | None:
    """Return the one digest or key that the manifests give a name, or None. Raises StoreError if they disagree."""
    candidates = {digest: root for digest, root in manifests.items() if digest}
    if len(candidates) > 1:
        raise naming.ambiguity_error(name, list(candidates.values()))
    return next(iter(candidates), None)


def _suggestions(name: str, available: Iterable[str]) -> str:
    """Format the end of an unknown-name message: the closest match and the first eight available names."""
    names = list(available)
    shown = ", ".join(names[:8]) + (", ..." if len(names) > 8 else "")
    return f"{nearest(name, names)}; available: {shown or 'none'}"
