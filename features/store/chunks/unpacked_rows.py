"""Random access to the rows of many unpacked arrays, without keeping them or their artifacts open."""

import os
from dataclasses import dataclass

import numpy as np

from features.store.arrays.specs import Array


@dataclass(frozen=True, slots=True)
class UnpackedRows:
    """The rows of a `.npy` file, which are the last bytes of its `size`. A memory map would keep the file open."""

    path: str
    size: int
    shape: tuple[int, ...]
    dtype: np.dtype[np.generic]

    def read(self, start: int, stop: int | None) -> Array | None:
        """Read a range of rows. Return None if the file has another size, or one read does not give them all."""
        rows = range(self.shape[0])[start:stop]
        values = np.empty((len(rows), *self.shape[1:]), self.dtype)
        if not rows:
            return values

        file = os.open(self.path, os.O_RDONLY)
        try:
            count = os.preadv(file, [values.data], self.size - (self.shape[0] - rows.start) * values.strides[0])
            return values if count == values.nbytes and os.lseek(file, 0, os.SEEK_END) == self.size else None
        finally:
            os.close(file)
