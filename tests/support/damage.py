"""Corrupts stored files."""

from pathlib import Path

from features.store.store import Store


def flip(store: Store, key: str, at: float = 0.4) -> Path:
    """Flip one bit of an artifact's file."""
    path = store.find("flow", key)
    assert path is not None
    content = bytearray(path.read_bytes())
    content[int(at * len(content))] ^= 4
    path.write_bytes(content)
    return path
