"""Selection of parts of a manifest by names such as `plaza/test/flow`.

Artifacts are shared by content: a copy of a video, or a file scored with a model, refers to the same keys under other
names. Exports therefore select by name, never by key.
"""

import json
from collections.abc import Collection, Iterable, Iterator, Mapping
from dataclasses import dataclass, field, replace
from typing import Any

from features.store.manifest import Manifest


@dataclass
class ManifestSelection:
    """A subset of one manifest.

    videos    dataset -> IDs of the selected videos
    features  dataset -> feature -> source digest -> key
    named     kind (`model`, `scores`, `evaluation`) -> name -> key
    """

    videos: dict[str, set[str]] = field(default_factory=dict)
    features: dict[str, dict[str, dict[str, str]]] = field(default_factory=dict)
    named: dict[str, dict[str, str]] = field(default_factory=dict)

    def __bool__(self) -> bool:
        return bool(self.features or self.named)

    def results_of(self, dataset: str) -> bool:
        """Return whether a model, scores or an evaluation of this dataset is selected."""
        return any(_is_in(name, dataset) for keys in self.named.values() for name in keys)


def select_by_names(manifest: Manifest, names: Iterable[str]) -> ManifestSelection:
    """Select the part of a manifest that the names refer to: datasets, some of their videos, or one kind."""
    selection = ManifestSelection()
    all_kinds = {*manifest.named, *(feature for features in manifest.features.values() for feature in features)}
    for name in names:
        parent, _, last = name.rpartition("/")
        prefix, kinds = (parent, {last}) if parent and last in all_kinds else (name, all_kinds)
        for dataset, video, feature, source, key in _video_features(manifest, prefix, kinds):
            selection.videos.setdefault(dataset, set()).add(video)
            selection.features.setdefault(dataset, {}).setdefault(feature, {})[source] = key
        for kind, keys in manifest.named.items():
            if kind in kinds and (chosen := {each: key for each, key in keys.items() if _is_in(each, prefix)}):
                selection.named.setdefault(kind, {}).update(chosen)
    return selection


def _video_features(
    manifest: Manifest, prefix: str, kinds: Collection[str]
) -> Iterator[tuple[str, str, str, str, str]]:
    """Yield (dataset, video, feature, source, key) for the videos under a prefix."""
    for dataset, videos in manifest.datasets.items():
        if _is_in(prefix, dataset):
            folder = prefix[len(dataset) + 1 :]
            chosen = [(video, source) for video, source in videos.items() if _is_in(video, folder)]
            for feature, keys in manifest.features[dataset].items():
                if feature in kinds:
                    yield from (
                        (dataset, id_, feature, source, keys[source]) for id_, source in chosen if source in keys
                    )


def _is_in(name: str, folder: str) -> bool:
    """Return whether a name equals `folder` or is below it; an empty folder matches everything."""
    return not folder or f"{name}/".startswith(f"{folder}/")


def restrict_to_videos(manifest: Manifest, videos: Mapping[str, Collection[str]]) -> Manifest:
    """Restrict a manifest to the given videos (dataset -> video IDs)."""
    datasets = {
        dataset: {video: source for video, source in listed.items() if video in videos[dataset]}
        for dataset, listed in manifest.datasets.items()
        if dataset in videos
    }
    features = {
        name: _of_sources(manifest.features.get(name, {}), {*listed.values()}) for name, listed in datasets.items()
    }
    facts = {name: _facts_of(text, videos[name]) for name, text in manifest.facts.items() if name in videos}
    omitted = manifest.datasets.keys() - videos.keys()
    named = {
        kind: {name: key for name, key in keys.items() if not any(_is_in(name, dataset) for dataset in omitted)}
        for kind, keys in manifest.named.items()
    }
    frozen = _without_mark_names(manifest.frozen, {video for listed in datasets.values() for video in listed})
    return replace(manifest, datasets=datasets, features=features, facts=facts, named=named, frozen=frozen)


def _of_sources(features: Mapping[str, Mapping[str, str]], sources: Collection[str]) -> dict[str, dict[str, str]]:
    """Restrict each feature's keys to the videos with these source digests."""
    return {
        feature: {source: key for source, key in keys.items() if source in sources}
        for feature, keys in features.items()
    }


def _facts_of(facts: str, videos: Collection[str]) -> str:
    """Restrict the JSON video metadata to the given videos."""
    rows = json.loads(facts or "{}")
    kept = {video: row for video, row in rows.items() if video in videos}
    return facts if len(kept) == len(rows) else json.dumps(kept)


def _without_mark_names(value: Any, videos: Collection[str]) -> Any:
    """Remove the names of other videos from the marks (`features normal`) in serialised recipes.

    A mark's name is not part of any key.
    """
    if isinstance(value, list):
        return [_without_mark_names(entry, videos) for entry in value]
    if not isinstance(value, Mapping):
        return value
    is_foreign_mark = "camera" in value and value.get("name") not in videos
    return {
        key: _without_mark_names(entry, videos) for key, entry in value.items() if key != "name" or not is_foreign_mark
    }
