"""Whether two runs read the same data. `Manifest.data_digest` says so; manifests before 0.8.0 lack it."""

from collections.abc import Mapping
from typing import Any

from features.store.manifest import Manifest


def read_the_same_data(first: Manifest, second: Manifest) -> bool:
    """Return whether two runs of one project would surely have found the same videos and labels at the same time."""
    if first.project != second.project:
        return False
    if first.data_digest and second.data_digest:
        return first.data_digest == second.data_digest
    # Earlier releases did not record a benchmark's folder, and shortened the paths in options to file names.
    may_be_shortened = any(isinstance(value, str) and "/" not in value for value in _options(first.asked).values())
    return bool(first.place) and has_same_settings(first, second) and not may_be_shortened


def has_same_inputs(run: Manifest, other: Manifest) -> bool:
    """Return whether only an edit of their file can make the results of two runs differ."""
    if any(override.startswith("published") for override in run.identity.data ^ other.identity.data):
        return False
    if run.identity.weights != other.identity.weights and run.recipes != other.recipes:
        return False
    if read_the_same_data(run, other):
        return True
    if (run.data_digest and other.data_digest) or not has_same_settings(run, other):
        return False
    return found_the_same(run, other) if dataset_options(run.asked) else run.datasets == other.datasets


def has_same_settings(first: Manifest, second: Manifest) -> bool:
    """Compare what every release records of the data. A difference proves other data; equality proves nothing."""
    return first.place == second.place and dataset_options(first.asked) == dataset_options(second.asked)


def found_the_same(first: Manifest, second: Manifest) -> bool:
    """Return whether two runs list the same videos, with equal splits, frames and labels."""
    return first is second or (first.facts == second.facts and first.datasets == second.datasets)


def dataset_kind(asked: Mapping[str, Any]) -> Any:
    """Return the name of a config's dataset in the registry, such as `folder`."""
    dataset = asked.get("dataset")
    return dataset.get("name") if isinstance(dataset, Mapping) else dataset


def dataset_options(asked: Mapping[str, Any]) -> dict[str, str]:
    """Return the options of a dataset as text, as which Snakemake passes those of --config."""
    return {name: str(value).lower() for name, value in _options(asked).items()}


def _options(asked: Mapping[str, Any]) -> dict[str, Any]:
    dataset = asked.get("dataset")
    options = dataset if isinstance(dataset, Mapping) else {}
    return {name: value for name, value in options.items() if name not in ("name", "as")}
