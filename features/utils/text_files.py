"""Text files of people and of other programs: their characters, and JSON in which each key stands once.

Call these functions inside `features.utils.safe_read.reading`, which makes a line with the file's name of any error.
"""

import json
from codecs import BOM_UTF16_BE, BOM_UTF16_LE
from pathlib import Path
from typing import Any, NoReturn


def read_text(path: Path) -> str:
    """The text of a file, see `decoded`."""
    return decoded(path.read_bytes())


def read_json(path: Path, nan: bool = False) -> Any:
    """The content of a JSON file, see `parse_json`."""
    return parse_json(read_text(path), nan)


def decoded(data: bytes) -> str:
    """A text in the encoding in which editors, spreadsheets and shells save it. Lines end with a line feed.

    That is UTF-8 with or without a mark at its beginning, UTF-16, or else Windows' code page 1252.

    Raises ValueError if the bytes are no text.
    """
    if encoding := _wide(data):
        text = data.decode(encoding)
    elif b"\0" in data:
        raise ValueError("it is no text")
    else:
        try:
            text = data.decode("utf-8-sig")
        except UnicodeDecodeError:
            text = data.decode("cp1252")
    return text.replace("\r\n", "\n").replace("\r", "\n")


def _wide(data: bytes) -> str:
    """The encoding of a text with two bytes for each character; "" for another one. Not all have a mark."""
    if data.startswith((BOM_UTF16_LE, BOM_UTF16_BE)):
        return "utf-16"
    begin = data[:64]
    if len(data) % 2 or b"\0" not in begin:
        return ""
    return "utf-16-le" if not any(begin[1::2]) else "" if any(begin[::2]) else "utf-16-be"


def parse_json(text: str, nan: bool = False) -> Any:
    """The content of a JSON text. Raises ValueError also for a key that stands twice, and for NaN unless it may be."""
    return json.loads(text, parse_constant=float if nan else _refuse, object_pairs_hook=_once)


def _refuse(word: str) -> NoReturn:
    raise ValueError(f"it holds {word}, which is no number")


def _once(pairs: list[tuple[str, Any]]) -> dict[str, Any]:
    found = dict(pairs)
    if len(found) != len(pairs):
        names = [name for name, _ in pairs]
        twice = next(name for name in names if names.count(name) > 1)
        raise ValueError(f"{twice[:80]!r} is there twice in one object")
    return found
