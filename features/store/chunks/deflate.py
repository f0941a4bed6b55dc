"""Locating and decoding the chunks of an HDF5 dataset, so that they can be read without opening the file in HDF5."""

import zlib
from functools import partial
from math import prod
from typing import Any

import numpy as np

from features.errors import Damaged
from features.store.arrays.specs import Array
from features.store.formats.codecs import Decode

# HDF5's filter identifiers.
DEFLATE, SHUFFLE = 1, 2


def locate_chunks(dataset: Any) -> tuple[Decode, Array] | None:
    """Return an h5py dataset's decoder and the (start, stop) of each chunk.

    None unless all its chunks exist, hold whole rows, and have only been shuffled and deflated.
    """
    properties = dataset.id.get_create_plist()
    filters = [properties.get_filter(number)[0] for number in range(properties.get_nfilters())]
    expected_filters = [SHUFFLE, DEFLATE] if dataset.dtype.itemsize > 1 else [DEFLATE]
    shape = properties.get_chunk()
    if filters != expected_filters or shape[1:] != dataset.shape[1:]:
        return None

    chunks: list[Any] = []
    dataset.id.chunk_iter(chunks.append)
    first_rows = [chunk.chunk_offset[0] for chunk in chunks if not chunk.filter_mask]
    if first_rows != list(range(0, dataset.shape[0], shape[0])):
        return None
    spans = [(chunk.byte_offset, chunk.byte_offset + chunk.size) for chunk in chunks]
    return partial(decode_chunk, dataset.dtype, shape), np.array(spans, np.int64)


def decode_chunk(dtype: np.dtype[Any], shape: tuple[int, ...], data: bytes) -> Array:
    """Inflate and unshuffle a chunk. Raises Damaged if its Adler-32 checksum or its size is wrong."""
    count = prod(shape)
    try:
        inflated = zlib.decompress(data, bufsize=count * dtype.itemsize)
        planes = np.frombuffer(inflated, np.uint8).reshape(dtype.itemsize, count)
    except (zlib.error, ValueError) as error:
        raise Damaged(f"cannot decode a chunk ({error})") from error

    values = np.empty((count, dtype.itemsize), np.uint8)
    for byte, plane in enumerate(planes):  # several times faster than copying the transpose
        values[:, byte] = plane
    return values.view(dtype).reshape(shape)
