"""Builds pickles from raw opcodes."""

import pickletools
from typing import Any


def opcodes(*parts: Any) -> bytes:
    codes = {opcode.name: opcode.code.encode("latin-1") for opcode in pickletools.opcodes}
    return b"".join(part if isinstance(part, bytes) else codes[part] for part in parts)


def nested(times: int, depth: int) -> bytes:
    """Return a pickled dict whose key is a deeply nested tuple, so hashing it visits every level."""
    more = {1: opcodes("TUPLE1"), 2: opcodes("DUP", "TUPLE2")}[times]
    return opcodes("EMPTY_DICT", "EMPTY_TUPLE") + more * depth + opcodes("NONE", "SETITEM", "STOP")
