"""The cases of a network alone: ours in each precision, and its three peers."""

from collections.abc import Callable, Iterator, Sequence
from concurrent.futures import ThreadPoolExecutor
from contextlib import contextmanager
from dataclasses import dataclass, field
from functools import partial
from typing import Any, get_args

import numpy as np
import torch

from bench.gpu.inputs import locked
from bench.gpu.settings import Case, Row, Settings
from bench.gpu.timing import errors, median_seconds, peak_memory, release_memory, seconds_of

# Computes the same items in each call, and returns them in parts. Joining those is not timed.
Run = Callable[[], Sequence[Any]]


def precisions(settings: Settings, recipe: Any) -> list[str]:
    """Return the values that a recipe's `precision` can have, starting with `float32`.

    A CPU gets only the recipe's own besides: it emulates float16 up to a hundred times more slowly.
    """
    values = get_args(type(recipe).model_fields["precision"].annotation) if settings.on_gpu else ()
    return list(dict.fromkeys(["float32", *values, recipe.precision]))


def compile_part(settings: Settings, function: Callable[..., Any]) -> Callable[..., Any]:
    """Compile for fixed shapes. A CPU only traces, since its kernels would take minutes to build."""
    return torch.compile(function, dynamic=False, backend="inductor" if settings.on_gpu else "eager")


@contextmanager
def peer_mode(settings: Settings, peer: str) -> Iterator[None]:
    half = settings.on_gpu and peer != "documented"
    with torch.inference_mode(), torch.autocast(torch.device(settings.device).type, torch.float16, enabled=half):
        yield


def with_cudnn_benchmark(run: Run) -> Sequence[Any]:
    torch.backends.cudnn.benchmark = True
    try:
        return run()
    finally:
        torch.backends.cudnn.benchmark = False


def joined(parts: Sequence[Any]) -> np.ndarray:
    return np.concatenate([torch.as_tensor(part).float().cpu().numpy() for part in parts])


@dataclass
class Comparison:
    """One network on one input.

    items  the pairs or clips that a call computes, which are its `unit`
    ours   loads the network in a precision
    peer   loads the peer `documented`, `autocast` or `compiled`
    kept   what a call leaves on the device for the next; emptied after each case
    """

    settings: Settings
    unit: str
    items: int
    ours: Callable[[str], Run]
    peer: Callable[[str], Run]
    kept: dict[str, Any] = field(default_factory=dict)
    expected: np.ndarray | None = None

    def cases(self, recipe: Any) -> dict[str, Case]:
        """Return all cases. `recipe` is the one that `chain` ships."""
        cases: dict[str, Case] = {}
        for precision in precisions(self.settings, recipe):
            cases[f"ours {precision}"] = partial(self.prepare_ours, precision, precision == recipe.precision)

        cases["documented"] = lambda: self.prepare(self.peer("documented"), {})
        if self.settings.compiles:  # before `autocast`, whose search must wait until the other groups are quiet
            cases["compiled"] = partial(self.prepare_tuned, "compiled")
        cases["autocast"] = partial(self.prepare_tuned, "autocast")
        return cases

    def prepare_ours(self, precision: str, is_shipped: bool) -> Callable[[], Row]:
        self.kept.clear()  # a case that failed may have left something
        run = self.ours(precision)
        first = joined(run())
        if precision == "float32":
            self.expected = first
        return self.prepare(run, {"as_shipped": is_shipped}, first)

    def prepare_tuned(self, peer: str) -> Callable[[], Row]:
        """Let cuDNN time its algorithms while no other group does, or the peer would get slow ones by chance."""
        run = self.peer(peer)
        facts = {}
        if peer == "compiled":
            # Each thread remembers cuDNN's choices, so those of this untuned first call end with its thread.
            with ThreadPoolExecutor(1) as thread:
                facts["compile_seconds"] = thread.submit(seconds_of, self.settings, run).result()

        with locked(self.settings.folder / "cudnn"):
            return self.prepare(partial(with_cudnn_benchmark, run), facts)

    def prepare(self, run: Run, facts: Row, earlier: np.ndarray | None = None) -> Callable[[], Row]:
        found = joined(run())
        self.kept.clear()
        if earlier is not None:
            facts["same_bits"] = np.array_equal(found, earlier)
        if self.expected is not None:
            facts |= errors(found, self.expected)
        return partial(self.measure, run, facts)

    def measure(self, run: Run, facts: Row) -> Row:
        release_memory(self.settings)
        try:
            seconds = median_seconds(self.settings, run)
        finally:
            self.kept.clear()
        return {"ms": 1000 * seconds / self.items, "per": self.unit, **facts, **peak_memory(self.settings)}
