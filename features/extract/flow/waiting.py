"""The encodings that wait for their videos' next turns on a GPU. Callers hold the device lock."""

import logging
from collections.abc import Callable
from typing import Any
from weakref import WeakSet

from features.extract.runtime.offload import may_lack_memory, offload, restore

LOGGER = logging.getLogger(__name__)
_ON_DEVICE: WeakSet[WaitingEncoding] = WeakSet()


class WaitingEncoding:
    """The encoding of the frame that starts a video's next pair. It waits in host memory, unless `on_device`."""

    def __init__(self, on_device: bool) -> None:
        self._on_device = on_device
        self._by_frame: dict[int, Any] = {}

    def get(self) -> dict[int, Any]:
        """Return a new dict of frame number -> encoding on the device. It is empty before the first block."""
        return {number: restore(encoding) for number, encoding in self._by_frame.items()}

    def put(self, number: int, encoding: Any) -> None:
        """Replace the encoding by that of frame `number`."""
        if self._on_device:
            _ON_DEVICE.add(self)
        else:
            encoding = offload(encoding)
        self._by_frame = {number: encoding}

    def move_to_host(self) -> None:
        """Wait in host memory for the rest of the video."""
        self._on_device = False
        self._by_frame = offload(self._by_frame)
        _ON_DEVICE.discard(self)


def retry_with_offloading[ResultT](compute: Callable[[], ResultT]) -> ResultT:
    """Call `compute`. If it runs out of memory, move all videos' encodings to the host, and call it again.

    Halving the batch would not do: it restarts only the video that failed, while the others keep their memory.
    """
    can_free_memory = bool(_ON_DEVICE)  # another video may end meanwhile
    try:
        return compute()
    except RuntimeError as error:
        if not (can_free_memory and may_lack_memory(error)):
            raise

    # Outside `except`, whose traceback holds on to the GPU's tensors.
    LOGGER.info("GPU memory is short; the open videos now keep their encodings in host memory")
    for waiting in list(_ON_DEVICE):
        waiting.move_to_host()
    return compute()
