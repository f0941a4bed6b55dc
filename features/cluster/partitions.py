"""What a SLURM cluster grants, so that jobs ask for what they can get."""

import math
import re
import subprocess
from collections.abc import Mapping, Sequence
from dataclasses import dataclass
from shutil import which
from types import SimpleNamespace
from typing import Any

from features.errors import ConfigError
from features.registry import nearest


@dataclass(frozen=True)
class Partition:
    """The limits of a partition.

    minutes         longest run time of a job; infinite if there is no limit
    cores           the most that a job gets on a node; 0 if not known
    memory          the same in MB; 1 if SLURM was not told what the nodes have: it refuses jobs that ask for more
    gpus            the most that a node has
    preempted       what happens to jobs that are preempted: REQUEUE, CANCEL, SUSPEND, ...; OFF if none is
    """

    name: str
    minutes: float
    cores: int
    memory: int
    gpus: int
    default: bool = False
    preempted: str = "OFF"


def partitions() -> list[Partition]:
    """The partitions of the cluster, hidden ones too; none without SLURM."""
    nodes: dict[str, list[list[str]]] = {}
    # Else SLURM writes 1,024 cores as `1K`, and of different nodes the smallest one.
    exact = ("--all", "--exact", "--noconvert", "--noheader")
    for line in _said("sinfo", *exact, "--format=%P|%l|%c|%m|%G").splitlines():
        name, *limits = line.split("|")
        if len(limits) == 4:
            nodes.setdefault(name, []).append(limits)
    settings = _settings() if nodes else {}
    return [_partition(name, kinds, settings.get(name.rstrip("*"), {})) for name, kinds in nodes.items()]


def _partition(name: str, kinds: Sequence[Sequence[str]], settings: Mapping[str, str]) -> Partition:
    """A partition with these kinds of nodes. Its settings may grant less than a node has."""
    return Partition(
        name.rstrip("*"),
        minutes(kinds[0][0]),
        _least(max(_number(cores) for _, cores, _, _ in kinds), _number(settings.get("MaxCPUsPerNode", ""))),
        _least(max(_number(memory) for _, _, memory, _ in kinds), _number(settings.get("MaxMemPerNode", ""))),
        max(gpus(generic) for _, _, _, generic in kinds),
        name.endswith("*"),
        settings.get("PreemptMode", "OFF"),
    )


def _settings() -> dict[str, dict[str, str]]:
    """Partition -> its settings."""
    lines = _said("scontrol", "--all", "--oneliner", "show", "partition").splitlines()
    listed = [dict(re.findall(r"(\w+)=(\S+)", line)) for line in lines]
    return {each["PartitionName"]: each for each in listed if "PartitionName" in each}


def _number(text: str) -> int:
    """The number that a text begins with, such as `64+`; 0 if there is none."""
    found = re.match(r"\d+", text)
    return int(found[0]) if found else 0


def _least(*limits: int) -> int:
    """The least of the limits that are known; 0 if none is."""
    return min(filter(None, limits), default=0)


def granted(known: Sequence[Partition], names: Sequence[str] = ()) -> Partition | None:
    """What a job gets in any of the partitions with these names, or in the default one. None if none is known.

    SLURM starts a job in the first of them that has room. So a job asks for no more than each of them grants. GPUs
    count if one of them has some: a job that asks for a GPU starts there.

    Raises ConfigError for a name that the cluster does not know.
    """
    by_name = {each.name: each for each in known}
    for name in names if known else ():
        if name not in by_name:
            listed = ", ".join(by_name)
            raise ConfigError(f"slurm_partition: no partition {name!r}{nearest(name, by_name)}; there are: {listed}")
    chosen = [each for each in known if (each.name in names if names else each.default)]
    if not chosen:
        return None
    return Partition(
        ",".join(each.name for each in chosen),
        min(each.minutes for each in chosen),
        _least(*(each.cores for each in chosen)),
        _least(*(each.memory for each in chosen)),
        max(each.gpus for each in chosen),
        any(each.default for each in chosen),
    )


def named_partitions(resources: Any) -> list[str] | None:
    """The partitions that Snakemake's resource settings name; [] if they name none, None if each job has its own.

    Snakemake takes a text for an expression if it is one, and SLURM takes several names: `gpu`, `'gpu'`, `two,main`,
    `$PARTITION`, `"long" if attempt > 1 else "short"`.

    Raises ConfigError for a name that means something else in Python.
    """
    from snakemake.resources import Resources

    wanted = Resources.from_mapping(resources or {}).get("slurm_partition")
    job = {"input": [], "attempt": 1, "threads": 1, "rulename": "", "async_run": None}
    try:
        found = wanted.evaluate(SimpleNamespace(), **job)
    except Exception:  # an expression that needs a job may raise anything
        return None
    if found.is_evaluable():
        raise ConfigError(
            f"slurm_partition: {wanted.raw} is a function of Python; write the name in two kinds of quotes, "
            f"\"'{wanted.raw}'\""
        )
    return [name.strip() for name in str(found.value or "").split(",") if name.strip()]


def accounting() -> bool:
    """True if SLURM can tell the state of jobs that have ended long ago."""
    return which("sacct") is not None and "disabled" not in _said("sacct", "--noheader", "--starttime=now")


def minutes(text: str) -> float:
    """Minutes of a time as SLURM writes it.

    >>> minutes("1-12:00:00"), minutes("30:00"), minutes("infinite")
    (2160.0, 30.0, inf)
    """
    if not text[:1].isdigit():
        return math.inf
    days, _, clock = text.rpartition("-")
    seconds = 0
    for part in clock.split(":"):
        seconds = 60 * seconds + int(part)
    return int(days or 0) * 1440 + seconds / 60


def gpus(text: str) -> int:
    """Number of GPUs in a node's generic resources.

    >>> gpus("gpu:a100:4(S:0-1),gpu:t4:no_consume:1"), gpus("(null)")
    (5, 0)
    """
    return sum(map(int, re.findall(r"gpu(?::[^:,()]+)*:(\d+)", text)))


def _said(*command: str) -> str:
    """What a program prints; "" if it does not exist or does not answer."""
    try:
        done = subprocess.run(command, capture_output=True, text=True, timeout=60, check=False)
    except (OSError, subprocess.TimeoutExpired):
        return ""
    return done.stdout + done.stderr
