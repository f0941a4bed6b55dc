"""Mutations that corrupt a valid file: bytes, numbers, nesting and length, also inside archives."""

import io
import random
import re
import zipfile
from collections.abc import Callable

Mutation = Callable[[random.Random, bytes], bytes]
NUMBERS = (
    b"0",
    b"-1",
    b"1e14",
    b"99999999999",
    b"1e308",
    b"-1e400",
    b"nan",
    b"9" * 5000,
    b"true",
    b"0.5",
    b"[]",
    b'""',
)
BYTES = (b"\x00" * 8, b"\xff" * 8, b"\xff\xff\xff\x7f", b"\x00\x00\x00\x80", b"\n", b"\r\n\r\n", b"\xc3(", b"'", b'"')
NESTS = (b"[", b"{", b"(", b'{"a":', b"&a [*a,", b"<a>", b"- ")
HEADS = (b"\x93NUMPY\x01\x00", b"PK\x03\x04", b"\x89HDF\r\n\x1a\n", b"\x80\x04", b"\xff\xfe", b"GIF89a", b"<?xml")


def flip(rng: random.Random, data: bytes) -> bytes:
    """Flip some bits; half of the time near the start, where headers are."""
    buffer = bytearray(data)
    reach = min(len(buffer), 256) if rng.random() < 0.5 else len(buffer)
    for _ in range(rng.choice((1, 1, 2, 8))):
        buffer[rng.randrange(reach)] ^= 1 << rng.randrange(8)
    return bytes(buffer)


def truncate(rng: random.Random, data: bytes) -> bytes:
    """Cut the data short."""
    return data[: rng.randrange(len(data))]


def remove(rng: random.Random, data: bytes) -> bytes:
    """Delete a span."""
    first, after = _span(rng, data)
    return data[:first] + data[after:]


def insert(rng: random.Random, data: bytes) -> bytes:
    """Insert unusual bytes, or overwrite existing ones with them."""
    offset, junk = rng.randrange(len(data)), rng.choice(BYTES)
    return data[:offset] + junk + data[offset + rng.choice((0, len(junk))) :]


def repeat(rng: random.Random, data: bytes) -> bytes:
    """Repeat a span."""
    first, after = _span(rng, data)
    return data[:after] + data[first:after] * rng.choice((1, 2, 50)) + data[after:]


def swap(rng: random.Random, data: bytes) -> bytes:
    """Swap two spans."""
    a, b, c, d = sorted(rng.randrange(len(data) + 1) for _ in range(4))
    return data[:a] + data[c:d] + data[b:c] + data[a:b] + data[d:]


def number(rng: random.Random, data: bytes) -> bytes:
    """Replace a decimal number with a huge, negative or non-numeric value."""
    matches = list(re.finditer(rb"-?\d+(\.\d+)?", data))
    if not matches:
        return flip(rng, data)
    match = rng.choice(matches)
    return data[: match.start()] + rng.choice(NUMBERS) + data[match.end() :]


def nest(rng: random.Random, data: bytes) -> bytes:
    """Insert deeply nested brackets."""
    offset = rng.randrange(len(data))
    return data[:offset] + rng.choice(NESTS) * rng.choice((3, 1_000, 100_000)) + data[offset:]


def head(rng: random.Random, data: bytes) -> bytes:
    """Prepend the signature of another file format."""
    return rng.choice(HEADS) + data[rng.choice((0, 8)) :]


def recode(rng: random.Random, data: bytes) -> bytes:
    """Re-encode as UTF-16 like PowerShell, add a BOM, or empty the file."""
    return rng.choice((data.decode("latin-1").encode("utf-16"), b"\xef\xbb\xbf" + data, b"", b"\n"))


PLAIN: tuple[Mutation, ...] = (flip, flip, truncate, remove, insert, repeat, swap, number, number, nest, head, recode)


def mutated(rng: random.Random, data: bytes) -> bytes:
    """Apply one to three mutations. For archives, half of the time mutate one member and keep checksums valid."""
    if data[:4] == b"PK\x03\x04" and rng.random() < 0.5:
        return _inside(rng, data)
    for _ in range(rng.choice((1, 1, 2, 3))):
        data = rng.choice(PLAIN)(rng, data or b"0")
    return data


def _inside(rng: random.Random, data: bytes) -> bytes:
    with zipfile.ZipFile(io.BytesIO(data)) as old:
        members = {entry.filename: old.read(entry) for entry in old.infolist()}
    chosen = rng.choice(sorted(name for name, content in members.items() if content))
    members[chosen] = rng.choice(PLAIN)(rng, members[chosen])
    buffer = io.BytesIO()
    with zipfile.ZipFile(buffer, "w") as new:
        for name, content in members.items():
            new.writestr(name, content)
    return buffer.getvalue()


def _span(rng: random.Random, data: bytes) -> tuple[int, int]:
    first = rng.randrange(len(data))
    return first, min(len(data), first + rng.choice((1, 4, 16, 256, 4096)))
