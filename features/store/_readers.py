"""The choice between the Zarr and the HDF5 reader."""

from pathlib import Path
from typing import TYPE_CHECKING

from features.errors import StoreError
from features.store.layout import SUFFIXES

if TYPE_CHECKING:
    from features.store.hdf5 import Hdf5Reader
    from features.store.zarr_zip import ZarrReader


def open_reader(address: str | Path) -> "ZarrReader | Hdf5Reader":
    """Open the reader that matches the file's suffix."""
    name = str(address)
    if name.endswith(SUFFIXES["zarr"]):
        from features.store.zarr_zip import ZarrReader

        return ZarrReader(address)
    if name.endswith(SUFFIXES["hdf5"]):
        from features.store.hdf5 import Hdf5Reader

        return Hdf5Reader(address)
    raise StoreError(f"{name} is not an artifact; expected a name that ends in {' or '.join(SUFFIXES.values())}")
