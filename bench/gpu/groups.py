"""The groups of cases. Each runs in a process of its own."""

from collections.abc import Sequence
from dataclasses import dataclass, field
from typing import Any


@dataclass(frozen=True)
class Group:
    """`cases` is a function of `bench.gpu`, as `module:name`, that takes the settings and the `arguments`.

    `gpu_gb` is a generous guess at the group's peak. It decides only how many groups are loaded at once.
    """

    cases: str
    gpu_gb: int
    arguments: dict[str, Any] = field(default_factory=dict)


# In the order of their turns: a run that is cut short has the results with targets.
GROUPS = {
    "raft-large-480p": Group("raft:cases", 10, {"model": "large", "resolution": "480p"}),
    "i3d": Group("i3d:cases", 8),
    "flow": Group("stages:cases", 8, {"feature": "flow"}),
    "clips-ten-crops": Group("stages:cases", 5, {"feature": "clips", "crops": "torchvision"}),
    "boxes": Group("stages:cases", 2, {"feature": "boxes"}),
    "poses": Group("stages:cases", 3, {"feature": "poses"}),
    "train-stgnf": Group("training:cases", 1, {"model": "stgnf"}),
    "train-lbrspr": Group("training:cases", 3, {"model": "lbrspr"}),
    "raft-large-1080p": Group("raft:cases", 24, {"model": "large", "resolution": "1080p"}),
    "memory-cap": Group("limits:memory_cap_cases", 9),
    "cold-start": Group("limits:cold_start_cases", 2),  # its jobs start when the groups before it are idle
    "clips-one-crop": Group("stages:cases", 4, {"feature": "clips"}),
    "raft-small-480p": Group("raft:cases", 8, {"model": "small", "resolution": "480p"}),
    "raft-small-1080p": Group("raft:cases", 24, {"model": "small", "resolution": "1080p"}),
    "train-arnet": Group("training:cases", 1, {"model": "arnet"}),
    "train-rtfm": Group("training:cases", 4, {"model": "rtfm"}),
    "train-lad": Group("training:cases", 1, {"model": "lad"}),
}


def select_groups(prefixes: Sequence[str]) -> list[str]:
    """Return the groups that start with one of the prefixes; all if there is none. Raises ValueError for a typo."""
    for prefix in prefixes:
        if not any(name.startswith(prefix) for name in GROUPS):
            raise ValueError(f"no group starts with {prefix!r}; available: {', '.join(GROUPS)}")
    return [name for name in GROUPS if name.startswith(tuple(prefixes) or "")]
