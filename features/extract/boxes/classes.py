"""The option `only`, which keeps the detections of chosen classes."""

from collections.abc import Collection, Mapping
from typing import Any

import numpy as np

from features.errors import ConfigError
from features.extract.boxes.backend import NAMES_EXAMPLE, BoxBackendRecipe
from features.extract.pretrained.weights import is_placeholder
from features.extract.user_function import UserFunctionRecipe
from features.validation import require_known

ONLY = "only"


def chosen_labels(detector: BoxBackendRecipe, only: Collection[str]) -> list[int] | None:
    """Return the labels of the classes named in `only`; None if it is empty, which keeps all."""
    return [label for label, name in detector.classes.items() if name in only] if only else None


def keep_labels(boxes: np.ndarray, labels: list[int] | None) -> np.ndarray:
    """Return the detections (k, 6) that have one of the labels, in their order. None keeps all."""
    return boxes if labels is None else boxes[np.isin(boxes[:, 5], labels)]


def require_classes(detector: BoxBackendRecipe, only: Collection[str]) -> None:
    """Raise ConfigError for a class that the detector lacks, unless its classes are in a file that is still missing."""
    weights = detector._weights_file
    if weights is not None and is_placeholder(weights):
        return

    names = sorted({*detector.classes.values()})
    unknown = [name for name in only if name not in names]
    if unknown and names and all(map(str.isdecimal, names)):
        raise ConfigError(
            f"boxes: 'only' lists {unknown[0]!r}, but the detector's {len(names)} classes have only numbers; name them "
            f"all in order, as in {NAMES_EXAMPLE}"
        )
    require_known("boxes: 'only': the detector", only, names, "class")


def person_labels(detector: BoxBackendRecipe) -> tuple[int, ...]:
    """Return the labels of all classes that are named `person`."""
    return tuple(label for label, name in detector.classes.items() if name.lower() == "person")


def takes_only(backend: type[BoxBackendRecipe], parameters: Mapping[str, Any]) -> bool:
    """Return whether `only` is an option of the backend itself. It then stays in the backend's part of the key."""
    if issubclass(backend, UserFunctionRecipe):
        return backend._reads_option(ONLY, parameters)
    return ONLY in backend.model_fields
