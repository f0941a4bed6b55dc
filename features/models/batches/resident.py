"""Keeping the rows of the bags on a GPU, so that a training step sends only row numbers."""

import gc
from collections.abc import Callable

import numpy as np
import torch
from torch import Tensor

from features.extract.runtime.offload import may_lack_memory
from features.models.base import ProgressCallback
from features.models.cuda_graphs import upload
from features.utils.text.formatting import format_size

UPLOAD_BYTES = 64 * 2**20


class ResidentRows:
    """A copy of float32 rows (rows, ...) on a GPU, made if they take at most half of its free memory.

    The first step runs without the copy. PyTorch then holds the memory of a step, which no longer counts as free, and
    cuDNN has chosen its algorithms as it would without the copy.
    """

    def __init__(self, rows: np.ndarray, device: str, progress: ProgressCallback) -> None:
        self._rows = rows
        self._device = torch.device(device)
        self._progress = progress
        self._steps = 0
        self._uses_device = False  # set before the upload, which can run out of memory too
        self._copy = torch.empty(0)

    def run_training(self, train: Callable[[], None]) -> None:
        """Call `train`, and call it again without the copy if memory runs out.

        A later batch may be longer than the first, or another process may take memory. `train` must build its network
        anew and resume from its checkpoint, because a failed step may have updated batch norm's statistics.
        """
        try:
            train()
            return
        except RuntimeError as error:
            if not (self._uses_device and may_lack_memory(error)):
                raise
        finally:
            self._release()

        self._progress("the GPU needs the bags' memory for training; resuming with batches from the host")
        train()

    def begin_step(self) -> bool:
        """Count a training step, and return whether it can use `gather`."""
        self._steps += 1
        if self._steps == 2 and self._device.type != "cpu":
            self._upload_if_small()
        return self._uses_device

    def gather(self, numbers: np.ndarray) -> Tensor:
        """Return the rows with these numbers, which are int64 of any shape. -1 gives a row of zeros."""
        return self._copy[upload(torch.from_numpy(numbers), self._device)]

    def _upload_if_small(self) -> None:
        rows = self._rows
        size = format_size(rows.nbytes)
        if 2 * rows.nbytes > _free_bytes(self._device):
            self._progress(f"the bags ({size}) exceed half of the GPU's free memory; sending batches from the host")
            return

        self._uses_device = True
        self._copy = torch.zeros((len(rows) + 1, *rows.shape[1:]), dtype=torch.float32, device=self._device)
        length = max(1, UPLOAD_BYTES // rows[0].nbytes)
        for start in range(0, len(rows), length):
            block = np.array(rows[start : start + length])  # torch warns of a read-only map
            self._copy[start : start + len(block)].copy_(torch.from_numpy(block))
        self._progress(f"keeping the bags ({size}) on the GPU")

    def _release(self) -> None:
        """Return the copy's memory to the driver, so that it counts as free for the next seed or fold."""
        if self._uses_device:
            self._uses_device = False
            self._copy = torch.empty(0)
            gc.collect()  # a reference cycle may hold the network and the optimiser
            torch.cuda.empty_cache()


def _free_bytes(device: torch.device) -> int:
    """Return the device's free memory, or 0 if it is not a CUDA device."""
    try:
        return torch.cuda.mem_get_info(device)[0]
    except ValueError:
        return 0
