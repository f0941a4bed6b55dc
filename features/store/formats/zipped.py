"""Deterministic, uncompressed zip files that are written in one pass and read by byte range.

Python's `zipfile` is unsuitable: its output depends on its version, it seeks back to patch headers, and it cannot read
adjacent entries in one request. The structures are defined in PKWARE's APPNOTE.TXT, sections 4.3 and 4.5.
"""

import hashlib
import struct
import zlib
from dataclasses import dataclass
from functools import cached_property
from typing import Any

from features.errors import Damaged
from features.store.formats.checksums import SEAL_LENGTH, format_seal, is_seal
from features.store.formats.ranges import Ranges

LOCAL = struct.Struct("<4s5H3I2H")
CENTRAL = struct.Struct("<4s6H3I5H2I")
_END = struct.Struct("<4s4H2IH")
_END64 = struct.Struct("<4sQ2H2I4Q")
_LOCATOR64 = struct.Struct("<4sIQI")
_LOCAL_MARK, CENTRAL_MARK, _END_MARK = b"PK\x03\x04", b"PK\x01\x02", b"PK\x05\x06"
_END64_MARK, _LOCATOR64_MARK = b"PK\x06\x06", b"PK\x06\x07"
# The earliest zip timestamp, 1980-01-01 00:00.
_DATE, _TIME = 0x21, 0
_UTF8 = 0x800
_VERSION, _VERSION64 = 20, 45
_UNIX = 3 << 8
_FILE_MODE = 0o100644 << 16
_MAX_UINT16, _MAX_UINT32 = 0xFFFF, 0xFFFFFFFF
# Bytes read from the end when a file is opened: enough for the metadata and a directory of about 700 entries.
_TAIL = 65_536


@dataclass(frozen=True, slots=True)
class ZipEntry:
    """One file in a zip: the offset of its header, its size and its CRC-32."""

    name: str
    offset: int
    size: int
    crc: int


# An entry, and the offset at which it stops.
Located = tuple[ZipEntry, int]


class ZipWriter:
    """A zip writer that appends entries, then the central directory and the seal, without seeking."""

    def __init__(self, file: Any) -> None:
        self._file = file
        self._digest = hashlib.sha256()
        self._entries: list[ZipEntry] = []
        self._position = 0

    def add(self, name: str, data: bytes) -> None:
        """Append one entry."""
        entry = ZipEntry(name, self._position, len(data), zlib.crc32(data))
        encoded = name.encode()
        header = LOCAL.pack(
            *(_LOCAL_MARK, _VERSION, _UTF8, 0, _TIME, _DATE, entry.crc, entry.size, entry.size),
            *(len(encoded), 0),
        )
        self._write_and_hash(header + encoded + data)
        self._entries.append(entry)

    def close(self) -> None:
        """Write the directory, the end records, and the seal as the archive's comment."""
        start = self._position
        for entry in self._entries:
            self._write_and_hash(_central_header(entry))
        self._write_and_hash(_end_records(len(self._entries), start, self._position))
        self._file.write(format_seal(self._digest))

    def _write_and_hash(self, data: bytes) -> None:
        self._file.write(data)
        self._digest.update(data)
        self._position += len(data)


def _central_header(entry: ZipEntry) -> bytes:
    """Encode an entry's record in the zip central directory, using zip64 for large offsets."""
    encoded = entry.name.encode()
    zip64 = entry.offset >= _MAX_UINT32
    extra = struct.pack("<2HQ", 1, 8, entry.offset) if zip64 else b""
    version = _VERSION64 if zip64 else _VERSION
    header = CENTRAL.pack(
        *(CENTRAL_MARK, _UNIX | version, version, _UTF8, 0, _TIME, _DATE, entry.crc, entry.size, entry.size),
        *(len(encoded), len(extra), 0, 0, 0, _FILE_MODE, _MAX_UINT32 if zip64 else entry.offset),
    )
    return header + encoded + extra


def _end_records(count: int, start: int, stop: int) -> bytes:
    """Build the end-of-central-directory record, preceded by the zip64 records for large files."""
    size = stop - start
    large = count >= _MAX_UINT16 or start >= _MAX_UINT32 or size >= _MAX_UINT32
    records = b""
    if large:
        records = _END64.pack(_END64_MARK, _END64.size - 12, _VERSION64, _VERSION64, 0, 0, count, count, size, start)
        records += _LOCATOR64.pack(_LOCATOR64_MARK, 0, stop, 1)
    count16 = min(count, _MAX_UINT16)
    fields = (_MAX_UINT16, _MAX_UINT16, _MAX_UINT32, _MAX_UINT32) if large else (count16, count16, size, start)
    return records + _END.pack(_END_MARK, 0, 0, *fields, SEAL_LENGTH)


class ZipReader:
    """A reader for sealed zip files.

    Opening reads the last 64 kB, plus the rest of the central directory if it is longer. Raises Damaged if the end
    record or the seal is missing, which means that the file is truncated or incomplete.
    """

    def __init__(self, ranges: Ranges, where: str) -> None:
        self._ranges, self._address = ranges, where
        self._tail_start = max(0, ranges.size - _TAIL)
        self._tail = ranges.read(self._tail_start, ranges.size)
        self._count, size, start = self._end_record()
        self._directory = start, start + size
        self._read_directory()

    def _read_directory(self) -> None:
        self._located  # noqa: B018  parse now, so that errors surface here

    @cached_property
    def _located(self) -> dict[str, Located]:
        try:
            entries = _parse_directory(self.bytes_between(*self._directory), self._count)
        except (struct.error, UnicodeDecodeError, ValueError) as error:
            raise self._damage_error(f"cannot read the zip directory ({error})") from error
        order = sorted(entries, key=lambda entry: entry.offset)
        stops = [*(entry.offset for entry in order), self._directory[0]][1:]
        located = {entry.name: (entry, stop) for entry, stop in zip(order, stops, strict=True)}
        if len(located) != len(entries):
            raise self._damage_error("duplicate entry name")
        return located

    @cached_property
    def entries(self) -> dict[str, ZipEntry]:
        """The entries by name, in file order."""
        return {name: entry for name, (entry, _) in self._located.items()}

    def _locate(self, name: str) -> Located:
        if name not in self._located:
            raise self._damage_error(f"{name} is missing")
        return self._located[name]

    def span(self, name: str) -> tuple[int, int]:
        """Return the (start, stop) offsets of an entry and its header. Raises Damaged if it is missing."""
        entry, stop = self._locate(name)
        return entry.offset, stop

    def bytes_between(self, start: int, stop: int) -> bytes:
        """Read a byte range, from the cached tail of the file if possible."""
        if start >= self._tail_start:
            return self._tail[start - self._tail_start : stop - self._tail_start]
        return self._ranges.read(start, stop)

    def content(self, name: str, data: bytes | memoryview) -> bytes | memoryview:
        """Extract an entry's content from the bytes of its span.

        Raises Damaged if the header belongs to another entry or the CRC-32 does not match.
        """
        return self.content_of(self.entries[name], data)

    def content_of(self, entry: ZipEntry, data: bytes | memoryview) -> bytes | memoryview:
        """Cut an entry out of `data`, which starts at its header. Raises Damaged for a wrong name or CRC-32."""
        name = entry.name
        if len(data) < LOCAL.size:
            raise self._damage_error(f"{name} has no header")
        mark, *_, name_length, extra_length = LOCAL.unpack(data[: LOCAL.size])
        start = LOCAL.size + name_length
        if mark != _LOCAL_MARK or bytes(data[LOCAL.size : start]) != name.encode():
            raise self._damage_error(f"the header of {name} belongs to another entry")
        content = data[start + extra_length : start + extra_length + entry.size]
        if len(content) != entry.size or zlib.crc32(content) != entry.crc:
            raise self._damage_error(f"CRC-32 mismatch in {name}")
        return content

    def read(self, name: str) -> bytes:
        """Read the content of one entry."""
        entry, stop = self._locate(name)
        return bytes(self.content_of(entry, self.bytes_between(entry.offset, stop)))

    def _damage_error(self, problem: str) -> Damaged:
        return Damaged._with_remedy(
            f"{self._address}: {problem}", "delete it and run again, or check it with features verify"
        )

    def _end_record(self) -> tuple[int, int, int]:
        """Return the number of entries, and the size and offset of the central directory."""
        position = len(self._tail) - SEAL_LENGTH - _END.size
        if position < 0 or self._tail[position : position + 4] != _END_MARK or not is_seal(self._tail[-SEAL_LENGTH:]):
            raise self._damage_error("the file is truncated or incomplete (no zip directory and seal at its end)")
        *_, count, size, start, comment = _END.unpack(self._tail[position : position + _END.size])
        if comment != SEAL_LENGTH:
            raise self._damage_error("invalid zip end record")
        locator = self._tail[max(0, position - _LOCATOR64.size) : position]
        if locator[:4] == _LOCATOR64_MARK:
            count, size, start = self._read_zip64_end(position - _LOCATOR64.size - _END64.size)
        if start + size > self._ranges.size:
            raise self._damage_error("the zip directory extends past the end of the file")
        return count, size, start

    def _read_zip64_end(self, position: int) -> tuple[int, int, int]:
        """Return the central directory's entry count, size and offset from the zip64 end record."""
        if position < 0 or self._tail[position : position + 4] != _END64_MARK:
            raise self._damage_error("the zip64 end record is missing")
        *_, count, size, start = _END64.unpack(self._tail[position : position + _END64.size])
        return count, size, start


def _parse_directory(data: bytes, count: int) -> list[ZipEntry]:
    """Parse the entries of a zip central directory; they must be uncompressed."""
    entries = []
    position = 0
    for _ in range(count):
        entry, position = parse_record(data, position)
        entries.append(entry)
    if position != len(data):
        raise ValueError("its length does not match the end record")
    return entries


def parse_record(data: bytes, position: int) -> tuple[ZipEntry, int]:
    """Parse one record of the central directory. Returns its entry and the position of the next record."""
    fields = CENTRAL.unpack_from(data, position)
    mark, method, offset = fields[0], fields[4], fields[16]
    crc, compressed_size, size, name_length, extra_length, comment_length = fields[7:13]
    if mark != CENTRAL_MARK or method != 0 or compressed_size != size:
        raise ValueError("an entry is invalid or compressed")
    start = position + CENTRAL.size
    extra = start + name_length
    if offset == _MAX_UINT32:
        offset = _offset64(data[extra : extra + extra_length])
    return ZipEntry(data[start:extra].decode(), offset, size, crc), extra + extra_length + comment_length


def _offset64(extra: bytes) -> int:
    """Read an entry's offset from its zip64 extra field (tag 1). Sizes fit in 32 bits, so it is the only value."""
    tag, length, offset = struct.unpack("<2HQ", extra[:12])
    if (tag, length) != (1, 8):
        raise ValueError("an entry lacks its zip64 offset")
    return int(offset)
