"""Joining two copies of a config's manifest, so that copying a part of a dataset removes no name."""

import json
from collections.abc import Callable, Iterator
from dataclasses import replace
from functools import partial
from typing import Any

from features.store.layout import kind_of
from features.store.lookup.selection import restrict_to_videos
from features.store.manifest import Manifest

# Whether the target has the artifact of this kind and key once the copy is done.
IsStored = Callable[[str, str], bool]


def joined(existing: Manifest, incoming: Manifest, is_stored: IsStored) -> Manifest:
    """Return the manifest that becomes current.

    That is the later run's. If only a part of it is copied, the earlier run keeps the names that would otherwise lead
    to nothing. With other settings, it keeps all, since one name must not mix two recipes.
    """
    if existing.time == incoming.time and existing.recipes == incoming.recipes:
        return _join_one_run(existing, incoming, is_stored)
    newer, older = (incoming, existing) if incoming.time >= existing.time else (existing, incoming)
    if not newer.partial:
        return newer
    later = _filled(_without_uncopied_replacements(newer, older, is_stored), older)
    # Whoever copies a model or its results means to use them.
    if _has_other_results(newer, older, is_stored) or not any(displaced_names(older, later, is_stored)):
        return later
    if newer.recipes == older.recipes:
        return replace(later, named=older.named)
    if newer is existing:
        return later
    return replace(_filled(existing, incoming), partial=True)


def displaced_names(former: Manifest, current: Manifest, is_stored: IsStored) -> Iterator[str]:
    """Yield the features and results whose name leads to a stored artifact in `former`, but not in `current`."""

    def is_displaced(kind: str, before: str | None, now: str | None) -> bool:
        return bool(before and before != now and is_stored(kind, before) and not (now and is_stored(kind, now)))

    for dataset, features in former.features.items():
        for name in features:
            videos = former.datasets[dataset]
            keys = ((former.key(dataset, video, name), current.key(dataset, video, name)) for video in videos)
            if any(is_displaced(kind_of(name), before, now) for before, now in keys):
                yield name
    for kind, named in former.named.items():
        if any(is_displaced(kind, key, current.named.get(kind, {}).get(name)) for name, key in named.items()):
            yield kind


def _has_other_results(manifest: Manifest, other: Manifest, is_stored: IsStored) -> bool:
    """Return whether the target has a model, scores or an evaluation that only the first manifest lists."""
    return any(
        key not in other.named.get(kind, {}).values() and is_stored(kind, key)
        for kind, named in manifest.named.items()
        for key in named.values()
    )


def _without_uncopied_replacements(newer: Manifest, older: Manifest, is_stored: IsStored) -> Manifest:
    """Leave out the videos whose content has changed, if none of their new features is in the target."""

    def is_uncopied_replacement(dataset: str, video: str) -> bool:
        if not _has_other_content(newer, older, dataset, video):
            return False
        keys = {name: newer.key(dataset, video, name) for name in newer.features.get(dataset, ())}
        return not any(key and is_stored(kind_of(name), key) for name, key in keys.items())

    return _without_videos(newer, is_uncopied_replacement)


def _without_videos(manifest: Manifest, is_left_out: Callable[[str, str], bool]) -> Manifest:
    kept = {
        dataset: {video for video in videos if not is_left_out(dataset, video)}
        for dataset, videos in manifest.datasets.items()
    }
    is_whole = all(len(kept[dataset]) == len(videos) for dataset, videos in manifest.datasets.items())
    return manifest if is_whole else restrict_to_videos(manifest, kept)


def _has_other_content(one: Manifest, other: Manifest, dataset: str, video: str) -> bool:
    return other.datasets.get(dataset, {}).get(video) not in (None, one.datasets[dataset][video])


def _join_one_run(existing: Manifest, incoming: Manifest, is_stored: IsStored) -> Manifest:
    """Parts of one run add up. Until 0.5.0 they were not marked, so an unmarked manifest may be a part too."""
    if existing.partial and not incoming.partial:
        return incoming  # without the names that an earlier run has kept
    # An earlier run may have kept a video's name until now.
    incoming = _without_uncopied_replacements(incoming, existing, is_stored)
    existing = _without_videos(existing, partial(_has_other_content, existing, incoming))
    fuller, other = sorted((incoming, existing), key=_completeness, reverse=True)
    brings_results = _has_other_results(incoming, existing, is_stored)
    first, second = (incoming, existing) if brings_results else (existing, incoming)
    kinds = dict.fromkeys([*first.named, *second.named])
    named = {kind: {**second.named.get(kind, {}), **first.named.get(kind, {})} for kind in kinds}
    return replace(_filled(fuller, other), named=named, partial=existing.partial and incoming.partial)


def _completeness(manifest: Manifest) -> tuple[bool, int, bool]:
    """A published manifest has no recipes, and a partial one lacks the names in marks."""
    return bool(manifest.frozen), sum(map(len, manifest.datasets.values())), not manifest.partial


def _filled(manifest: Manifest, other: Manifest) -> Manifest:
    """Add the videos of `other` that a manifest lacks, and their features if these have the same recipe."""
    datasets, features, facts = dict(manifest.datasets), dict(manifest.features), dict(manifest.facts)
    for name, videos in other.datasets.items():
        own = manifest.datasets.get(name, {})
        datasets[name] = {**own, **{video: source for video, source in videos.items() if video not in own}}
        features[name] = _filled_features(manifest, other, name, set(datasets[name].values()))
        if len(datasets[name]) > len(own) and name in other.facts:
            rows = json.loads(facts.get(name) or "{}")
            added = {video: row for video, row in json.loads(other.facts[name] or "{}").items() if video not in own}
            facts[name] = json.dumps(rows | added, separators=(",", ":"))
    return replace(manifest, datasets=datasets, features=features, facts=facts)


def _filled_features(manifest: Manifest, other: Manifest, dataset: str, sources: set[str]) -> dict[str, Any]:
    features: dict[str, Any] = dict(manifest.features.get(dataset, {}))
    for name, keys in other.features.get(dataset, {}).items():
        # Under one name, videos must never have features of different recipes.
        if manifest.recipes == other.recipes or _has_same_recipe(manifest, other, name):
            listed = {source: key for source, key in keys.items() if source in sources}
            features[name] = {**listed, **features.get(name, {})}
    return features


def _has_same_recipe(manifest: Manifest, other: Manifest, feature: str) -> bool:
    recipe = _frozen_recipe(manifest, feature)
    return recipe is not None and recipe == _frozen_recipe(other, feature)


def _frozen_recipe(manifest: Manifest, feature: str) -> Any:
    recipes = manifest.frozen.get("features", [])
    if names := manifest.frozen.get("names"):
        return dict(zip(names, recipes, strict=False)).get(feature)
    return next((each for each in recipes if isinstance(each, dict) and each.get("kind") == kind_of(feature)), None)
