"""The GPU settings under which the user's own code and plug-ins run."""

from collections.abc import Iterator
from contextlib import AbstractContextManager, ExitStack, contextmanager, nullcontext

from features.extract.runtime.precision import INFERENCE_LOCK, ieee_float32
from features.user_code.plugin_source import plugin_classes

_precision = ExitStack()
_users: list[str] = []


@contextmanager
def own_code_on(device: str) -> Iterator[None]:
    """Make a GPU this thread's current one, so that `.cuda()` means it, and compute in full float32 there.

    Unlike `deterministic_float32`, it lets other threads work meanwhile. The precision lasts until the last one leaves.
    """
    if not device.startswith("cuda"):
        yield
        return
    import torch

    with INFERENCE_LOCK:
        if not _users:
            _precision.enter_context(ieee_float32())
        _users.append(device)
    try:
        with torch.cuda.device(device):
            yield
    finally:
        with INFERENCE_LOCK:
            _users.remove(device)
            if not _users:
                _precision.close()


@contextmanager
def fresh_precision(device: str) -> Iterator[None]:
    """Start in full float32 on a GPU, and undo the block's changes to the precision. Use it inside `own_code_on`.

    That may span an import and a call, or all calls for a video. What one of them sets must not reach the next.
    """
    if not device.startswith("cuda"):
        yield
        return
    settings = ExitStack()
    with INFERENCE_LOCK:
        settings.enter_context(ieee_float32())
    try:
        yield
    finally:
        with INFERENCE_LOCK:
            settings.close()


def plugins_on(device: str, *recipes: object) -> AbstractContextManager[None]:
    """Like `own_code_on` if a recipe uses a plug-in. Built-in networks set their device and precision themselves."""
    needed = device != "cpu" and any(any(plugin_classes(each)) for each in recipes)
    return own_code_on(device) if needed else nullcontext()
