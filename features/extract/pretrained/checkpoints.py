"""Extraction of a state dict from a training checkpoint, and detection of unexpected parameters."""

import re
from collections.abc import Iterable, Iterator, Mapping
from typing import Any

# Where training scripts put the parameters, in the order of preference.
STATE_KEYS = ("state_dict", "model_state_dict", "model_state", "model", "module", "net", "network", "weights", "params")
# Entries of a checkpoint that may hold tensors, but never a network.
TRAINING_STATE = re.compile(r"optim|sched|scaler|rng|loss|criterion|metric|callback|hyper_param|^meta$|^loops$")
# Attributes under which DataParallel, Lightning modules and training scripts hold a network.
WRAPPERS = ("module.", "model.", "net.", "network.")
COMPILED = re.compile(r"(?<![^.])_orig_mod\.")  # torch.compile inserts it, also for a single submodule
# Tensors that only training uses: moving averages, loss weights, a teacher, input statistics, an unused class token.
TRAINING_ONLY = re.compile(
    r"^(ema_|ema\.|teacher\.|data_preprocessor\.)|(^|\.)(loss|criterion)\w*\.|(num_batches_tracked|cls_token)$"
)
MAX_DEPTH = 3


def find_state_dicts(content: Any, depth: int = MAX_DEPTH) -> dict[str, Mapping[Any, Any]]:
    """Return the candidate state dicts by their path in a checkpoint. A match in `STATE_KEYS` takes precedence."""
    import torch

    if not isinstance(content, Mapping):
        return {}
    if content and all(isinstance(value, torch.Tensor) for value in content.values()):
        return {"": content}
    if not depth:
        return {}

    candidates: dict[str, Mapping[Any, Any]] = {}
    standard = [key for key in STATE_KEYS if key in content]
    others = [key for key in content if key not in standard and not TRAINING_STATE.search(str(key))]
    for key in [*standard, *others]:
        nested = find_state_dicts(content[key], depth - 1)
        children = {f"{key}/{path}".rstrip("/"): state for path, state in nested.items()}
        if children and key in standard:
            return children
        candidates |= children
    return candidates


def strip_wrappers(state: Mapping[Any, Any]) -> dict[str, Any]:
    """Remove the prefixes that wrapper modules add to parameter names.

    >>> strip_wrappers({"module._orig_mod.model.conv.weight": 1, "module._orig_mod.loss_fn.weight": 2})
    {'conv.weight': 1}
    """
    named = {COMPILED.sub("", str(name)).removeprefix("module."): value for name, value in state.items()}
    while needed := [name for name in named if not TRAINING_ONLY.search(name)]:
        prefix = next((each for each in WRAPPERS if all(_is_below(name, each) for name in needed)), None)
        if prefix is None:
            break
        named = {name.removeprefix(prefix): value for name, value in named.items() if name.startswith(prefix)}
    return named


def surplus_parameters(unexpected: Iterable[str]) -> list[str]:
    """Return the unexpected keys that indicate a different architecture, ignoring training-only tensors."""
    return [name for name in unexpected if not TRAINING_ONLY.search(name)]


def surplus_blocks(unexpected: Iterable[str], own: Iterable[str]) -> Iterator[str]:
    """Yield the unexpected keys that belong to extra blocks of the network, ignoring the heads of other tasks.

    >>> list(surplus_blocks(["vit.layer.2.weight", "classifier.weight", "decoder.layer.0.weight"], ["layer.1.weight"]))
    ['vit.layer.2.weight']
    """
    expected = set(own)
    patterns = {_without_indices(name) for name in expected}
    for name in unexpected:
        prefix, _, rest = name.partition(".")  # a task model nests the base model under one attribute
        spellings = [name] if prefix == "decoder" else [name, rest]
        if any(each not in expected and _without_indices(each) in patterns for each in spellings):
            yield name


def _is_below(name: str, prefix: str) -> bool:
    """Return whether a tensor is inside a wrapper module, as opposed to a layer with the same name."""
    return name.startswith(prefix) and "." in name.removeprefix(prefix)


def _without_indices(name: str) -> str:
    """Replace the layer indices in a parameter name with `*`."""
    return re.sub(r"\.\d+\.", ".*.", name)
