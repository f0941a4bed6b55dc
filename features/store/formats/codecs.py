"""Chunk compression for the Zarr format, using Zarr v3 codec names."""

from collections.abc import Callable, Mapping, Sequence
from functools import cache, reduce
from math import prod
from typing import Any

import numpy as np

from features.errors import Damaged, PackageMissing, StoreError
from features.store.arrays.specs import Array, ArraySpec
from features.utils.process.signal_errors import raise_if_from_handler

PCODEC = "numcodecs.pcodec"
_PAGE_VALUES = 2**16
Codecs = Sequence[Mapping[str, Any]]
Encode = Callable[[Array], bytes]
Decode = Callable[[bytes], Array]
_BytesToBytes = Callable[[Any], Any]


def codecs_for(spec: ArraySpec) -> list[dict[str, Any]]:
    """Return the `codecs` entry of an array's zarr.json. See docs/benchmarks/performance.md for benchmarks."""
    itemsize = np.dtype(spec.dtype).itemsize
    fixed_point = spec.scale_factor is not None and itemsize > 1
    if spec.codec == "pcodec" or (spec.codec == "default" and fixed_point):
        return [{"name": PCODEC, "configuration": {"level": 8}}]
    as_bytes = {"name": "bytes", "configuration": {"endian": "little"}} if itemsize > 1 else {"name": "bytes"}
    if spec.codec == "zstd":
        return [as_bytes, {"name": "zstd", "configuration": {"level": 3, "checksum": False}}]
    level = spec.level if spec.level and spec.codec == "default" else 5
    blosc = {"typesize": itemsize, "cname": "zstd", "clevel": level, "shuffle": "shuffle", "blocksize": 0}
    return [as_bytes, {"name": "blosc", "configuration": blosc}]


def make_encoder(codecs: Codecs) -> Encode:
    """Return a deterministic function that compresses a chunk (little-endian, C order) to bytes."""
    last = codecs[-1]
    settings = last.get("configuration", {})
    if last["name"] == PCODEC:
        codec = _import_numcodecs("pcodec").PCodec
        general = codec(level=settings["level"])
        # For flow, a search for common multiples gains nothing, and pages that fit the CPU's cache are sorted faster.
        short = codec(level=settings["level"], mode_spec="classic", equal_pages_up_to=_PAGE_VALUES)
        return lambda chunk: bytes((short if _is_large_int16(chunk) else general).encode(chunk.reshape(-1)))
    if last["name"] == "zstd":
        zstd = _import_numcodecs("zstd").Zstd(level=settings["level"], checksum=settings["checksum"])
        return lambda chunk: bytes(zstd.encode(chunk))
    blosc = import_blosc()
    compressor = blosc.Blosc(cname=settings["cname"], clevel=settings["clevel"], shuffle=blosc.SHUFFLE)
    return lambda chunk: bytes(compressor.encode(chunk))


def _is_large_int16(chunk: Array) -> bool:
    return chunk.dtype == np.int16 and chunk.size > _PAGE_VALUES


def make_decoder(codecs: Codecs, array: str, dtype: str, shape: tuple[int, ...]) -> Decode:
    """Return a function that decompresses a chunk to an array of the given dtype and shape.

    Raises StoreError for unsupported codecs, and PackageMissing if pcodec is not installed. The returned function
    raises Damaged if the bytes are not a valid chunk.
    """
    unpack = _make_decompressor(codecs, array, np.dtype(dtype).newbyteorder("<"))

    def decode(data: bytes) -> Array:
        try:
            values = unpack(data)
        except MemoryError:  # the chunk may be intact
            raise
        except Exception as error:  # codecs raise many exception types
            raise_if_from_handler(error)
            raise Damaged(f"cannot decode a chunk of {array!r} ({error})") from error
        if values.size != prod(shape) or values.dtype != np.dtype(dtype):
            raise Damaged(f"a chunk of {array!r} has {values.size} x {values.dtype}, expected {shape} x {dtype}")
        return values.reshape(shape)

    return decode


def _make_decompressor(codecs: Codecs, array: str, dtype: np.dtype[Any]) -> Decode:
    """Return a function that decodes a chunk's bytes with this Zarr codec chain."""
    names = [codec["name"] for codec in codecs]
    if names == [PCODEC]:
        pcodec = _import_numcodecs("pcodec").PCodec()
        return lambda data: np.asarray(pcodec.decode(data))
    if names[:1] == ["bytes"] and codecs[0].get("configuration", {}).get("endian", "little") == "little":
        steps = [_bytes_decoder(codec, array) for codec in reversed(codecs[1:])]
        return lambda data: np.frombuffer(reduce(lambda buffer, step: step(buffer), steps, data), dtype)
    raise _unsupported_codec(names[0] if names else "none", array)


def _bytes_decoder(codec: Mapping[str, Any], array: str) -> _BytesToBytes:
    """Return the decode function of a bytes-to-bytes codec."""
    if codec["name"] == "blosc":
        return import_blosc().Blosc().decode  # type: ignore[no-any-return]
    if codec["name"] == "zstd":
        return _import_numcodecs("zstd").Zstd().decode  # type: ignore[no-any-return]
    if codec["name"] == "gzip":
        return _import_numcodecs("gzip").GZip().decode  # type: ignore[no-any-return]
    raise _unsupported_codec(codec["name"], array)


def _unsupported_codec(codec: str, array: str) -> StoreError:
    package = f"numcodecs ({codec.removeprefix('numcodecs.')})" if codec.startswith("numcodecs.") else "zarr"
    return StoreError(
        f"array {array!r} uses the unsupported codec {codec!r}; read it with the package "
        f"{package}, or update vad-features"
    )


@cache
def _import_numcodecs(module: str) -> Any:
    try:
        return __import__(f"numcodecs.{module}", fromlist=[module])
    except ImportError as error:
        raise PackageMissing(f"this artifact needs {module} ({error}); pip install numcodecs pcodec") from error


@cache
def import_blosc() -> Any:
    """Return the Blosc module of numcodecs, set up for deterministic output."""
    blosc = _import_numcodecs("blosc")
    # Blosc's threads write blocks in completion order, which makes the output non-deterministic. They are also not
    # fork-safe.
    blosc.use_threads = False
    return blosc
