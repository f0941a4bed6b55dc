"""Saving the weights of networks that the stored model may not restore, so that their training is not lost."""

import logging
import re
from collections.abc import Iterator, Mapping
from pathlib import Path
from types import ModuleType
from typing import Any

from features.models.user_model.fit_effects import Instance
from features.user_code.object_graph.nodes import children, is_network, loaded_torch
from features.utils.files.atomic import atomic_write

LOGGER = logging.getLogger(__name__)


def save_networks(fitted: Instance, returned: Any, folder: Path) -> None:
    """Save the `state_dict` of each network that `fit` has left or returned, in a file such as `self.net.pt`."""
    for name, network in _find_networks({**fitted.graph(), "state": returned}, fitted.code.modules()):
        file = folder / (re.sub(r"[^\w.]", "_", name) + ".pt")
        try:
            with fitted.code.running(), atomic_write(file) as partial:
                loaded_torch().save(network.state_dict(), partial)
        except Exception as error:  # the rest of the model is still worth storing
            LOGGER.warning("%s: cannot save the weights of %s: %s", fitted.code.where, name, error)
        else:
            LOGGER.info("saved the state_dict of %s in %s", name, file)


def _find_networks(roots: Mapping[str, Any], own: Mapping[str, ModuleType]) -> Iterator[tuple[str, Any]]:
    """Yield the outermost torch modules, each under its shortest name."""
    queue = list(roots.items())
    seen = set[int]()
    for name, value in queue:
        if id(value) in seen:
            continue
        seen.add(id(value))
        if is_network(value):
            yield name, value
        else:
            queue += [(f"{name}.{key}", part) for (_, key), part in (children(value, own) or {}).items()]
