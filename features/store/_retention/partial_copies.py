"""Joining two copies of a config's manifest, so that copying a part of a dataset removes no video's name."""

import json
from dataclasses import replace
from typing import Any

from features.store.layout import kind_of
from features.store.manifest import Manifest


def joined(existing: Manifest, incoming: Manifest) -> Manifest:
    """Return the manifest that becomes current: the later run's, with the videos that a partial one leaves out."""
    if existing.time == incoming.time and existing.recipes == incoming.recipes:
        return _join_one_run(existing, incoming)
    newer, older = (incoming, existing) if incoming.time >= existing.time else (existing, incoming)
    return _filled(newer, older) if newer.partial else newer


def _join_one_run(existing: Manifest, incoming: Manifest) -> Manifest:
    """Parts of one run add up. Until 0.5.0 they were not marked, so an unmarked manifest may be a part too."""
    if existing.partial and not incoming.partial:
        return incoming  # without the videos that an earlier run has contributed
    fuller, other = sorted((incoming, existing), key=_completeness, reverse=True)
    kinds = dict.fromkeys([*fuller.named, *other.named])
    named = {kind: {**other.named.get(kind, {}), **fuller.named.get(kind, {})} for kind in kinds}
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
