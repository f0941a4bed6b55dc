"""The single numbers that the user's own model has logged in training, such as its number of parameters."""

from collections.abc import Iterator, Mapping, Sequence
from statistics import fmean
from typing import TYPE_CHECKING, Any

from features.models.history import read_histories, single_values
from features.store.manifest import Manifest
from features.store.store import Store
from features.user_code.references import is_reference

if TYPE_CHECKING:
    from features.store.sharing.remote import RemoteStore

LOGGED = "logged:"  # prefix of such a number's column


def logged_values(
    store: "Store | RemoteStore", manifest: Manifest, dataset: str, seeds: Sequence[str]
) -> dict[str, float]:
    """Return column -> the mean over the models with these labels, for each number that all of them have."""
    first, *others = (values for label in seeds for values in _of_trainings(store, manifest, dataset, label))
    shared = {name: [each[name] for each in (first, *others)] for name in first if all(name in each for each in others)}
    return {LOGGED + name: values[0] if len(set(values)) == 1 else fmean(values) for name, values in shared.items()}


def _of_trainings(
    store: "Store | RemoteStore", manifest: Manifest, dataset: str, label: str
) -> Iterator[dict[str, float]]:
    """Yield the numbers of a model, or of each of its folds."""
    recipe = manifest.frozen.get("models", {}).get(label)
    key = manifest.named.get("model", {}).get(f"{dataset}/{label}")
    histories = []
    if recipe and key and _is_users_own(recipe) and store.has("model", key):
        with store.open("model", key) as model:
            histories = [history for _, history in read_histories(model.meta["statistics"])]
    yield from map(single_values, histories or [[]])


def _is_users_own(recipe: Mapping[str, Any]) -> bool:
    if recipe["backend"] == "folds":
        return _is_users_own(recipe["parameters"]["model"])
    return recipe["backend"] == "script" or is_reference(recipe["backend"])


def format_logged(value: float) -> str:
    """Format a number for a paper's table.

    >>> [format_logged(value) for value in (24_700_113, 1523.4, 31.256, 0.5)]
    ['24,700,113', '1,523', '31.26', '0.5']
    """
    return f"{value:,.0f}" if 1000 <= abs(value) < 1e15 else f"{value:.4g}"
