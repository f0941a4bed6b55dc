"""Reads a store by names: data set, video and kind.

    library = features.open("store")
    for video in library.videos("plaza"):
        with library.read("plaza", video, "flow") as flow:
            print(flow["flow"][0:5].shape)

This needs numpy, and zarr or h5py. Names come from the roots that configs write into the store. In a project's folder
and below it, only the project's own names are used; anywhere else, those of all projects. If a name has several
meanings, that is an error: choose one with `project`, `config` or `recipe`.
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
from features.store.facts import DatasetFacts
from features.store.layout import kind_of
from features.store.linked import StorePaths, open_stores
from features.store.manifest import Root, is_earlier, is_pin, project_id, project_of, read_all
from features.store.ranges import is_remote
from features.store.remote import RemoteStore
from features.store.store import Store
from features.utils.safe_read import readable

NOT_YET = "it has not been computed yet; run the pipeline, which ends with a list of what failed"


def opened(address: Path | str) -> Store | RemoteStore:
    """The store in a folder, or behind an fsspec address."""
    return RemoteStore(str(address)) if is_remote(address) else Store(address)


@dataclass(frozen=True)
class Variant:
    """One of several artifacts of the same video and kind, made by different recipes.

    key      its key
    configs  the configs that ask for it, or did before they were changed
    recipe   all parameters that it was made with
    """

    key: str
    configs: tuple[str, ...]
    recipe: Mapping[str, Any]


class Library:
    """The artifacts of a store (a folder, an fsspec URL, or a list of folders), found by names.

    project  use the names of this project (its folder), or of `all` projects. Default: the project that the current
             folder belongs to, or all projects if it belongs to none
    config   use only the names of this config file, e.g. `config/ucsdped2.yaml`

    Raises StoreError if there is no store, or if the project is not in it.
    """

    def __init__(
        self,
        store: StorePaths | Store | RemoteStore,
        project: Path | str | None = None,
        config: Path | str | None = None,
    ) -> None:
        self.store = store if isinstance(store, Store | RemoteStore) else open_stores(store, project, config)
        self._config = config
        # If two stores have a root of one name, that of the first store counts.
        stores = reversed((self.store, *(self.store.named_others if isinstance(self.store, Store) else ())))
        self._names = {name: each for each in stores for name in each.root_names()}
        self._project = self._project_id(project)
        self._by_dataset: dict[str, list[Root]] = {}

    def __repr__(self) -> str:
        return f"Library({str(self.store)!r})"

    def _project_id(self, project: Path | str | None) -> str | None:
        """The id of the chosen project, None for all."""
        known = {project_of(name) for name in self._names}
        if project is None:
            return naming.current_project(known)
        if project == naming.ALL:
            return None
        for found in (str(project), project_id(Path(project).resolve())):
            if found in known:
                return found
        raise StoreError(f"no project {str(project)!r} in {self.store}{_others(str(project), self.projects())}")

    @cached_property
    def roots(self) -> list[Root]:
        """What the chosen configs refer to, the newest first. It is read once."""
        roots = naming.without_replaced(self._read(earlier=False))
        return roots if self._config is None else naming.of_config(roots, self._config)

    @cached_property
    def earlier_roots(self) -> list[Root]:
        """What the chosen configs referred to before they were changed."""
        chosen = {(root.project, root.config) for root in self.roots}
        return [root for root in self._read(earlier=True) if (root.project, root.config) in chosen]

    def _read(self, earlier: bool) -> list[Root]:
        return read_all(self._root, [name for name in self._chosen() if self._is_earlier(name) == earlier])

    def _is_earlier(self, name: str) -> bool:
        """True for the root of a config that has another one now. A pin takes the place of a root that is gone."""
        return name.rsplit(".", 2)[0] in self._names if is_pin(name) else is_earlier(name)

    def _chosen(self) -> list[str]:
        """The names of the roots of the chosen projects."""
        return [name for name in self._names if self._project in (None, project_of(name))]

    def pins(self) -> dict[str, Root]:
        """What the user wants to keep in the chosen projects: name of the root -> its content."""
        return dict(readable(filter(is_pin, self._chosen()), lambda name: (name, self._root(name))))

    def _root(self, name: str) -> Root:
        return self._names[name].root(name)

    def projects(self) -> list[str]:
        """The folders of all projects in this store, the newest first."""
        return list(dict.fromkeys(root.path for root in read_all(self._root, self._names)))

    def called(self, name: str) -> str:
        """The name that a data set, or what belongs to it, has in this store.

        A config that says `dataset: folder` gives no name, so `folder` is another name of that data set.
        Raises StoreError if there are several.
        """
        return naming.own_videos(self.roots, name)

    def datasets(self) -> list[str]:
        """The names of the data sets."""
        return sorted({name for root in self.roots for name in root.datasets})

    def videos(self, dataset: str) -> list[str]:
        """The ids of a data set's videos, in its order.

        Raises NotStored if there is no such data set. The message names the most similar one.
        """
        dataset = self.called(dataset)
        return list(dict.fromkeys(video for root in self.roots_of(dataset) for video in root.datasets[dataset]))

    def roots_of(self, dataset: str) -> list[Root]:
        """The roots that name a data set. Raises NotStored if there are none, StoreError if they mean two data sets."""
        dataset = self.called(dataset)
        if dataset not in self._by_dataset:
            self._by_dataset[dataset] = naming.same_dataset(self.roots, dataset)
        if not self._by_dataset[dataset]:
            raise self._no_dataset(dataset)
        return self._by_dataset[dataset]

    def _no_dataset(self, dataset: str) -> NotStored:
        hidden = any(self._project not in (None, project_of(name)) for name in self._names)
        more = "; those of other projects are seen with project='all', in a command --project all" if hidden else ""
        return NotStored(f"no data set {dataset!r} in {self.store}{_others(dataset, self.datasets())}{more}")

    def dataset(self, name: str) -> DatasetFacts:
        """What is known of a data set's videos: split, category, labels, size and times.

        Raises NotStored if there is no such data set, or if it was last run by a version that did not write this.
        Raises StoreError if configs chose different frames, so that labels and times differ.
        """
        name = self.called(name)
        known = [root for root in self.roots_of(name) if root.facts.get(name)]
        if not known:
            raise NotStored(f"nothing is known of the videos of {name}; run its config once more")
        if other := next((root for root in known if root.facts[name] != known[0].facts[name]), None):
            raise naming.ambiguous(f"the frames of {name!r}", [known[0], other])
        try:
            return DatasetFacts(name, dict(json.loads(known[0].facts[name])))
        except (ValueError, TypeError):
            advice = "run its config once more"
            raise StoreError(f"what {known[0].path} says of the videos of {name} cannot be read; {advice}") from None

    def kinds(self, dataset: str) -> list[str]:
        """The features that configs ask for in a data set, e.g. `flow`; a variant of it is called `flow-raft`."""
        dataset = self.called(dataset)
        return list(dict.fromkeys(kind for root in self.roots_of(dataset) for kind in root.features.get(dataset, ())))

    def names(self, kind: str) -> list[str]:
        """The names of artifacts made from many videos. `kind` is `model`, `scores` or `evaluation`."""
        return sorted({name for root in self.roots for name in root.named.get(kind, ())})

    def source(self, dataset: str, video: str) -> str | None:
        """The digest of a video's content. None if the video was never read.

        Raises StoreError if configs mean different videos by this name.
        """
        dataset = self.called(dataset)
        sources = {root.datasets[dataset].get(video): root for root in self.roots_of(dataset)}
        return _only(sources, f"{dataset}/{video}")

    def key(self, dataset: str, video: str, kind: str) -> str | None:
        """The key of a video's artifact, which may not exist yet. None if no config asks for it.

        Raises StoreError if configs mean different artifacts by this name.
        """
        dataset = self.called(dataset)
        keys = {root.key(dataset, video, kind): root for root in self.roots_of(dataset)}
        return _only(keys, f"{dataset}/{video}/{kind}")

    def variants(self, dataset: str, video: str, kind: str) -> list[Variant]:
        """All artifacts of a video and kind, one per recipe. Includes those of configs before they were changed."""
        source, configs = self.source(dataset, video), dict[str, list[str]]()
        for root in [*self.roots, *self.earlier_roots]:
            for name, keys in ((name, keys) for each in root.features.values() for name, keys in each.items()):
                if kind_of(name) == kind and (key := keys.get(source or "")) and self.store.has(kind, key):
                    configs.setdefault(key, []).append(root.config or "")
        return [Variant(key, tuple(dict.fromkeys(named)), self._recipe(kind, key)) for key, named in configs.items()]

    def _recipe(self, kind: str, key: str) -> Mapping[str, Any]:
        with self.store.open(kind, key) as artifact:
            recipe: Mapping[str, Any] = artifact.meta["recipe"]
            return recipe

    def read(self, dataset: str, video: str, kind: str, recipe: str | Mapping[str, Any] | None = None) -> Artifact:
        """A video's artifact, e.g. its `flow`. Its arrays are read when they are indexed.

        `recipe` chooses one of several `variants`: by its backend, or by some parameters, e.g. `{"threshold": 25}`.

        Raises NotStored if there is no such data set, video or kind, with the most similar name; or if the artifact
        could not be computed, with the reason. Raises StoreError if the name means several artifacts.
        """
        key = self.key(dataset, video, kind) if recipe is None else self._by_recipe(dataset, video, kind, recipe)
        if key is None:
            raise NotStored(self._unknown(dataset, video, kind))
        return self._open(kind, key, f"{dataset}/{video}/{kind}")

    def _by_recipe(self, dataset: str, video: str, kind: str, wanted: str | Mapping[str, Any]) -> str | None:
        """The key of the only variant that matches a recipe. If there are no variants yet, the key of what is planned.

        Raises NotStored if no variant matches, or several do.
        """
        variants = self.variants(dataset, video, kind_of(kind))
        if not variants:
            return self.key(dataset, video, kind)
        found = [variant.key for variant in variants if naming.matches(variant.recipe, wanted)]
        if len(found) != 1:
            listed = ", ".join(f"{variant.key[:12]} ({', '.join(variant.configs)})" for variant in variants)
            raise NotStored(f"{len(found)} variants of {dataset}/{video}/{kind} are by {wanted!r}; there are: {listed}")
        return found[0]

    def read_named(self, name: str, kind: str) -> Artifact:
        """An artifact made from many videos: `read_named("plaza/lbrspr", "scores")`.

        Raises NotStored if there is none of this name, with the most similar one. Raises StoreError if the name means
        several artifacts.
        """
        key = self.named_key(name, kind)
        if key is None:
            raise NotStored(f"no {kind} {name!r} in {self.store}{_others(name, self.names(kind))}")
        return self._open(kind, key, f"{name}/{kind}")

    def named_key(self, name: str, kind: str) -> str | None:
        """The key of an artifact made from many videos, which may not exist yet. None if no config asks for it."""
        name = self.called(name)
        keys = {root.named.get(kind, {}).get(name): root for root in self.roots}
        return _only(keys, f"{name}/{kind}")

    def locate(self, reference: str) -> tuple[str, str]:
        """(kind, key) of what a user writes: the first digits of a key, `dataset/video/kind`, or `name/kind`.

        Raises NotStored if there is no such artifact, and StoreError if there are several.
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

    def _open(self, kind: str, key: str, name: str) -> Artifact:
        kind = kind_of(kind)
        if self.store.has(kind, key):
            return self.store.open(kind, key)
        failure = self.store.failure(kind, key)
        absent = NOT_YET if isinstance(self.store, Store) else "it is not there; compute it in a store of yours"
        reason = f"it failed: {failure.reason}" if failure else absent
        raise NotStored(f"no {name} in {self.store}; {reason}")

    def _by_prefix(self, prefix: str) -> tuple[str, str]:
        found = self.store.matching(prefix)
        if not found:
            raise NotStored(
                f"no artifact {prefix!r} in {self.store}; give a key's first digits, dataset/video/kind or "
                "name/kind, as `features ls` shows them"
            )
        if len(set(found)) > 1:
            listed = ", ".join(f"{key[:12]} ({kind})" for kind, key in found[:4])
            raise StoreError(f"{prefix!r} begins {len(found)} keys: {listed}; give more digits")
        return found[0]

    def _dataset_of(self, name: str) -> str:
        """The data set in `dataset/video`. Both may contain slashes, so the longest match is taken."""
        found = [dataset for dataset in self.datasets() if name.startswith(f"{dataset}/")]
        if not found:
            raise self._no_dataset(name.split("/", 1)[0])
        return max(found, key=len)

    def _unknown(self, dataset: str, video: str, kind: str) -> str:
        videos, kinds = self.videos(dataset), self.kinds(dataset)
        if video not in videos:
            return f"no video {video!r} in {dataset}{_others(video, videos)}"
        if kind not in kinds:
            return f"no kind {kind!r} in {dataset}{_others(kind, kinds)}"
        return f"no {kind} of {dataset}/{video} is planned; add it to the project's config"


def _only(meanings: Mapping[str | None, Root], name: str) -> str | None:
    """The digest or key that roots mean by a name. None if there is none. Raises StoreError if there are several."""
    known = {meaning: root for meaning, root in meanings.items() if meaning}
    if len(known) > 1:
        raise naming.ambiguous(name, list(known.values()))
    return next(iter(known), None)


def _others(name: str, known: Iterable[str]) -> str:
    """The end of a message about an unknown name: the most similar name, and the first eight names there are."""
    listed = list(known)
    shown = ", ".join(listed[:8]) + (", ..." if len(listed) > 8 else "")
    return f"{nearest(name, listed)}; there are: {shown or 'none'}"
