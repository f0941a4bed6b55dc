"""The resumable samplers of `features.torch`."""

import inspect
import operator
import traceback
from collections.abc import Iterator, Mapping
from contextlib import suppress
from typing import TYPE_CHECKING, Any

import numpy as np
from torch.utils.data import Sampler

from features.errors import ConfigError, StoreError

if TYPE_CHECKING:
    from features.torch import Windows

# `Streamed` reads runs of `PART` consecutive windows and interleaves `MIXED` runs at a time.
PART, MIXED = 128, 16


class Shuffled(Sampler[int]):
    """A resumable random sampler whose order depends only on the seed and the epoch.

    Save `state` in a checkpoint and pass it to `load_state_dict`, in any process, so that an interrupted training run
    still sees every item once per epoch.

    Until `set_epoch` is called, each iteration is a new epoch. From then on, a look at a batch changes nothing. With
    `world_size`, neither does a whole pass, so call `set_epoch` in every process before each epoch.

    Only one party may divide an epoch among processes. With `rank` and `world_size`, give
    Lightning's `Trainer` `use_distributed_sampler=False`. Omit both if Accelerate prepares the loader.

    Args:
        count: Number of items in the dataset.
        seed: Random seed. It must be the same in all processes.
        rank: The number of this process in distributed training, from 0.
        world_size: The number of processes. Each gets its own part of an epoch. Up to `world_size - 1` items are
            repeated to make the parts equally long, as in `DistributedSampler`.
        auto_advance: If False, no iteration starts a new epoch, as for a validation set with one fixed order.

    Attributes:
        epoch: The current epoch, from 0. After `load_state_dict`, it is the one to continue with.

    Raises:
        ConfigError: `rank` is not below `world_size`; or, on iteration, a framework divides the epoch again.
    """

    _whole_length = False
    _resumed_at: tuple[int, int] | None = None  # the loaded epoch and position
    _has_set_epoch = False

    def __init__(
        self, count: int, seed: int = 0, *, rank: int = 0, world_size: int = 1, auto_advance: bool = True
    ) -> None:
        count, seed, rank, world_size = map(operator.index, (count, seed, rank, world_size))
        if not 0 <= rank < world_size:
            raise ConfigError(f"rank is {rank} and world_size is {world_size}; expected 0 <= rank < world_size")
        self.count, self.seed, self.epoch = count, seed, 0
        self.rank, self.world_size = rank, world_size
        self.auto_advance = auto_advance
        self._begun = False  # if so, the next iteration starts the next epoch

    def __len__(self) -> int:
        return self._part_length if self._whole_length else max(0, self._part_length - self._first)

    @property
    def _part_length(self) -> int:
        return -(-self.count // self.world_size)

    @property
    def _first(self) -> int:
        """The position at which the current epoch starts."""
        epoch, position = self._resumed_at or (0, 0)
        return position if epoch == self.epoch else 0

    def __iter__(self) -> Iterator[int]:
        if self.world_size > 1:
            _reject_second_division()
        self.epoch += self._begun
        self._begun = False
        order = self.order(np.random.default_rng([self.seed, self.epoch]))
        items = (order if self.world_size == 1 else self._own_part(order))[self._first :].tolist()
        return self._consume(items) if self.auto_advance else iter(items)

    def _consume(self, items: list[int]) -> Iterator[int]:
        """Yield an epoch. It begins with its first item, because a loader may create an iterator and drop it."""
        self._begun = not self._has_set_epoch
        yield from items
        self._begun |= self.world_size == 1

    def _own_part(self, order: np.ndarray, run: int = 1) -> np.ndarray:
        """Deal an epoch to the processes in runs of `run` items, and return this process's part."""
        padded = np.resize(order, len(order) + -len(order) % self.world_size)
        whole = len(padded) - len(padded) % (run * self.world_size)
        runs = padded[:whole].reshape(-1, self.world_size, run)[:, self.rank]
        return np.concatenate([runs.ravel(), padded[whole + self.rank :: self.world_size]])

    def order(self, random: np.random.Generator) -> np.ndarray:
        """Return the order of one epoch, int64 (count,), drawn from the generator `random`."""
        return random.permutation(self.count)

    def set_epoch(self, epoch: int) -> None:
        """Go to an epoch, whatever has been read. A loop in one process need not call this.

        Args:
            epoch: Counted from 0. A loaded position holds for its own epoch, until a later one is set.
        """
        self.epoch = operator.index(epoch)
        self._begun = False
        self._has_set_epoch = True
        if self._resumed_at and self.epoch > self._resumed_at[0]:
            self._resumed_at = None

    def state(self, seen: int) -> dict[str, int]:
        """Return the state that `load_state_dict` or `restore` needs to resume this epoch.

        Take it before any extra pass over the loader, which may count as the next epoch.

        Args:
            seen: Number of this sampler's items that the training has consumed in this epoch, including those before
                a resume. The sampler cannot count them, because loaders prefetch. With `rank`, count in one process;
                its state restores all of them.
        """
        distributed = {"world_size": self.world_size} if self.world_size > 1 else {}
        seen = operator.index(seen)  # `torch.load` rejects NumPy's integers
        return {"count": self.count, "seed": self.seed, "epoch": self.epoch, "seen": seen, **distributed}

    def load_state_dict(self, state: Mapping[str, int]) -> None:
        """Resume from a saved state: with the rest of its epoch, or with the next epoch if no item is left.

        The sampler's length stays that of a whole epoch, because trainers and schedules ask for it only once.

        Args:
            state: The result of `state`.

        Raises:
            StoreError: The state comes from a different sampler class, number of items or number of processes.
        """
        self.restore(state)
        self._whole_length = True
        if self._first >= len(self):  # Lightning's workers prefetch before it calls `set_epoch`
            self.epoch += 1
            self._resumed_at = None

    def restore(self, state: Mapping[str, int]) -> None:
        """Resume from a saved state. Until the next iteration, the length is that of the rest of the epoch.

        Lightning, or a schedule built from `len(loader)`, takes that length for every later epoch. Use
        `load_state_dict` with those.

        Args:
            state: The result of `state`.

        Raises:
            StoreError: The state comes from a different sampler class, number of items or number of processes.
        """
        if (processes := state.get("world_size", 1)) != self.world_size:
            raise StoreError(f"the interrupted training had world_size {processes}, this one has {self.world_size}")
        if state.keys() != self.state(0).keys():
            raise StoreError("the interrupted training used a different sampler; resume with the same one")
        if state["count"] != self.count:
            raise StoreError(f"the interrupted training had {state['count']} items, this one has {self.count}")
        self.seed = operator.index(state["seed"])
        self.epoch = operator.index(state["epoch"])
        self._resumed_at = self.epoch, operator.index(state["seen"])
        self._begun = False
        self._whole_length = False


class Streamed(Shuffled):
    """A resumable sampler that reads files in sequential runs. Use it for stores on a web server or slow disk.

    Each worker randomly interleaves up to 16 runs of consecutive windows. If `batch_size` and `workers` match the
    loader's, workers read the same part of a file only at the end of an epoch.

    Args:
        windows: The dataset.
        batch_size: The loader's `batch_size`.
        workers: The loader's `num_workers`.
        seed: Random seed.
        rank: As in `Shuffled`.
        world_size: As in `Shuffled`.
        auto_advance: As in `Shuffled`.
    """

    def __init__(
        self,
        windows: "Windows",
        batch_size: int,
        workers: int = 0,
        seed: int = 0,
        *,
        rank: int = 0,
        world_size: int = 1,
        auto_advance: bool = True,
    ) -> None:
        super().__init__(len(windows), seed, rank=rank, world_size=world_size, auto_advance=auto_advance)
        self.ends, self.workers = windows.ends, max(1, operator.index(workers))
        self.batch_size = positive_integer("batch_size", batch_size)

    def order(self, random: np.random.Generator) -> np.ndarray:
        """Return the order of one epoch, int64 (count,), drawn from the generator `random`."""
        videos = np.split(np.arange(self.count), self.ends[:-1])
        parts = [part for video in videos for part in np.split(video, range(PART, len(video), PART)) if len(part)]
        parts = [parts[index] for index in random.permutation(len(parts))]
        workers = self.workers * self.world_size
        streams = [_interleave(parts[worker::workers], random) for worker in range(workers)]
        # A loader assigns batches to workers round-robin.
        turns = np.concatenate([np.arange(len(stream)) // self.batch_size for stream in streams])
        return np.concatenate(streams)[np.argsort(turns, kind="stable")]

    def _own_part(self, order: np.ndarray, run: int = 1) -> np.ndarray:
        """Deal whole batches, so that each worker of each process keeps to its own files."""
        return super()._own_part(order, self.batch_size)

    def state(self, seen: int) -> dict[str, int]:
        """Return the state that is needed to resume after `seen` items of this epoch."""
        return super().state(seen) | {"batch_size": self.batch_size, "workers": self.workers}

    def restore(self, state: Mapping[str, int]) -> None:
        """Resume from a saved state, adopting its batch size and worker count so that the order is unchanged.

        Args:
            state: The result of `state`.

        Raises:
            StoreError: The state comes from a different sampler class, number of items or number of processes.
        """
        super().restore(state)
        self.batch_size, self.workers = operator.index(state["batch_size"]), operator.index(state["workers"])


# Pickles and `torch.serialization.safe_globals` identify a class by this path, so it must be the public one.
Shuffled.__module__ = Streamed.__module__ = "features.torch"


def _reject_second_division() -> None:
    """Raise ConfigError if a caller divides the epoch among processes again, as frameworks do by default."""
    for frame, _ in traceback.walk_stack(inspect.currentframe()):
        caller = frame.f_locals.get("self") if frame.f_code.co_varnames[:1] == ("self",) else None
        if _count_parts(caller) > 1:
            raise ConfigError(
                f"both the sampler and {type(caller).__name__} divide the epoch, which loses items; give Lightning "
                "use_distributed_sampler=False, or else omit the sampler's rank and world_size"
            )


def _count_parts(caller: Any) -> int:
    """Return the number of processes among which an object divides what it draws from a sampler."""
    if type(caller).__name__ == "DataLoaderDispatcher":  # Accelerate's `dispatch_batches=True`
        return int(caller.state.num_processes)
    if isinstance(caller, Shuffled) or not isinstance(caller, Sampler):
        return 1
    return getattr(caller, "num_replicas", 0) or getattr(caller, "num_processes", 1)


def _interleave(parts: list[np.ndarray], random: np.random.Generator) -> np.ndarray:
    """Randomly interleave the parts, 16 at a time, keeping the order within each part.

    Items are sorted by a random time. Those of part i fall in the interval [i + 1 - 16, i + 1), clipped at 0.
    """
    times = [
        max(0, i + 1 - MIXED) + min(i + 1, MIXED) * np.sort(random.random(len(part))) for i, part in enumerate(parts)
    ]
    return np.concatenate([*parts, np.empty(0, np.int64)])[np.argsort(np.concatenate([*times, np.empty(0)]))]


def positive_integer(name: str, value: Any, alternative: str = "") -> int:
    """Convert an integer of Python, NumPy or torch to an int. Raises ConfigError unless it is one, and positive."""
    with suppress(TypeError):
        if (number := operator.index(value)) > 0:
            return number
    raise ConfigError(f"{name!r} is {value!r}; expected a positive integer{alternative}")
