"""What jobs request from Snakemake, after the user's overrides: GPUs, cores, memory and time."""

from collections.abc import Iterable
from typing import Any, NamedTuple, Self

from features.utils.text.formatting import format_count

HEAD = ("GPUs", "cores", "memory", "time limit")


class Request(NamedTuple):
    """The resources of one job."""

    gpus: int
    cores: int
    megabytes: int
    minutes: int

    @classmethod
    def of(cls, resources: Any) -> Self:
        """Read Snakemake's resources of a job. One that the user has removed counts as 0."""
        values = (resources.get(name) for name in ("gpu", "_cores", "mem_mb", "runtime"))
        return cls(*(value if isinstance(value, int) else 0 for value in values))

    @classmethod
    def largest(cls, requests: Iterable[Self]) -> Self:
        """Return the most that any of these jobs requests of each resource."""
        return cls(*map(max, zip(*requests, strict=True)))

    def cells(self) -> list[str]:
        """Format the columns of `HEAD`, in the units of `set-resources`."""
        return [str(self.gpus), str(self.cores), f"{self.megabytes} MB", f"{self.minutes} min"]

    def __str__(self) -> str:
        """Format the request for a job's message.

        >>> print(Request(1, 4, 6000, 30))
        1 GPU, 4 cores, 6000 MB, 30 min
        """
        return ", ".join([format_count(self.gpus, "GPU"), format_count(self.cores, "core"), *self.cells()[2:]])
