"""Lookups in a large zip directory that neither parse it nor keep it in memory.

Flow has a chunk per frame, so the directory of a long video takes far longer to parse than a window takes to read. But
the chunks of an array are listed in order, so bisection finds one in a few small reads, and the metadata is listed
last. Whatever does not fit this layout is left to the parser, which either finds the entry or names the damage.
"""

import re
import struct
from contextlib import suppress

from features.store.formats.zipped import CENTRAL, CENTRAL_MARK, LOCAL, Located, ZipReader, parse_record

# A directory of at most this many entries is parsed when the file is opened.
SMALL_DIRECTORY = 64
# Bisection ends at a block of this many bytes. Reads overlap by more than two records, so that none is cut.
BLOCK_BYTES, OVERLAP_BYTES = 4096, 1024
_INDEX = re.compile(rb"\d{1,18}(?:/\d{1,18})*")


class SearchingZipReader(ZipReader):
    """A reader that parses a large directory only for `entries`, or if a search fails."""

    # Where the last chunk was found. The next one is usually there too.
    _block = b""

    def _read_directory(self) -> None:
        if self._count <= SMALL_DIRECTORY:
            super()._read_directory()

    @property
    def parsed(self) -> bool:
        """Whether the whole directory has been parsed and checked."""
        return "_located" in vars(self)

    def expect_entries(self, count: int | None) -> None:
        """Parse the directory unless it has this many entries. A search cannot see that an extra one is a duplicate."""
        if count != self._count:
            super()._read_directory()

    def _locate(self, name: str) -> Located:
        found = None if self.parsed else self._search(name)
        return found or super()._locate(name)

    def _search(self, name: str) -> Located | None:
        start, stop = self._directory
        array, is_chunk, index = name.encode().rpartition(b"/c/")
        if not is_chunk or not _INDEX.fullmatch(index):
            return _find_entry(self.bytes_between(max(start, self._tail_start), stop), name, last_stop=start)
        if found := _find_entry(self._block, name):
            return found
        self._block = block = self._bisect(array + is_chunk, _parse_index(index))
        return _find_entry(block, name)

    def _bisect(self, prefix: bytes, index: list[int]) -> bytes:
        """Return the block of the directory that should list a chunk of the array whose names start with `prefix`."""
        low, high = self._directory
        while high - low > BLOCK_BYTES:
            middle = (low + high) // 2
            following = self._first_chunk(prefix, middle, high)
            if following and following[1] <= index:
                low = following[0]
            else:
                high = middle
        return self._read_block(low)

    def _first_chunk(self, prefix: bytes, start: int, stop: int) -> tuple[int, list[int]] | None:
        """Return the position and index of an array's first chunk from `start` on, looking at least up to `stop`."""
        for first in range(start, stop, BLOCK_BYTES):
            block = self._read_block(first)
            at = CENTRAL.size - 1
            while 0 <= (at := block.find(prefix, at + 1)) < BLOCK_BYTES + CENTRAL.size:
                if _starts_name(block, at) and (index := _INDEX.match(block, at + len(prefix))):
                    return first + at - CENTRAL.size, _parse_index(index[0])
        return None

    def _read_block(self, start: int) -> bytes:
        return self.bytes_between(start, min(start + BLOCK_BYTES + OVERLAP_BYTES, self._directory[1]))


def _parse_index(text: bytes) -> list[int]:
    return [*map(int, text.split(b"/"))]


def _starts_name(block: bytes, position: int) -> bool:
    """Return whether a record's name starts here, since one array's name may end in another's."""
    return block.startswith(CENTRAL_MARK, position - CENTRAL.size)


def _find_entry(block: bytes, name: str, last_stop: int | None = None) -> Located | None:
    """Find an entry in a part of the directory; None unless its record is sound and the next entry adjoins it.

    If the block ends with the directory, `last_stop` is where the last entry stops.
    """
    encoded = name.encode()
    at = len(block)
    while (at := block.rfind(encoded, CENTRAL.size, at)) >= 0:
        with suppress(struct.error, ValueError):
            entry, following = parse_record(block, at - CENTRAL.size)
            if entry.name == name:
                stop = entry.offset + LOCAL.size + len(encoded) + entry.size
                if following == len(block):
                    return (entry, stop) if stop == last_stop else None
                return (entry, stop) if stop == parse_record(block, following)[0].offset else None
    return None
