"""Converts the decision trees that scikit-learn stored before 1.10, which added splits on categories.

Each earlier split is a numerical one, so all predictions stay the same.
"""

import sys
from collections.abc import Sequence
from typing import Any

import numpy as np

_NUMERICAL_FEATURE = -1  # in place of a number of categories
_LEAF = -1  # both a leaf's child and its kind of split; a numerical split is 0
_ESTIMATOR_MODULES = ("sklearn.tree._classes", "sklearn.ensemble._base")


def current_arguments(cls: type, arguments: Sequence[Any]) -> Sequence[Any]:
    """Return the arguments of a stored object's constructor, as the installed scikit-learn needs them."""
    if not (_is_current_tree(cls) and len(arguments) == 3):
        return arguments
    return [*arguments, np.full(arguments[0], _NUMERICAL_FEATURE, np.intp)]


def current_state(cls: type, state: Any) -> Any:
    """Return the state of a stored object, as the installed scikit-learn needs it."""
    return state | {"nodes": _current_nodes(state["nodes"])} if _is_current_tree(cls) else state


def complete_estimator(value: Any) -> None:
    """Give a restored estimator the attributes that it lacks, which state that no feature is categorical."""
    if not any(cls.__module__ in _ESTIMATOR_MODULES for cls in type(value).__mro__):
        return

    attributes = vars(value)
    if "categorical_features" in value._get_param_names():
        attributes.setdefault("categorical_features", None)
    if _is_current_tree(type(attributes.get("tree_"))):
        attributes.setdefault("is_categorical_", None)


def _is_current_tree(cls: type) -> bool:
    return cls.__module__ == "sklearn.tree._tree" and hasattr(cls, "split_kind")


def _current_nodes(stored: np.ndarray) -> np.ndarray:
    fields = stored.dtype.names or ()
    if "split_kind" in fields:
        return stored

    nodes = np.zeros(len(stored), sys.modules["sklearn.tree._tree"].NODE_DTYPE)
    for name in fields:
        nodes[name] = stored[name]
    nodes["split_kind"][stored["left_child"] == _LEAF] = _LEAF
    return nodes
