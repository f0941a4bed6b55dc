"""The role of a manifest, which its file name gives."""

from enum import Enum, auto

from features.store.manifest import READER_PREFIX, is_pin, is_superseded

REPLACED_MARK = ".replaced-"
READER_MARK = ".reader-"


class Role(Enum):
    """Why a store has a manifest. It decides whether that gives names, and how long `gc` keeps its artifacts."""

    CURRENT = auto()  # of a run's latest version
    PIN = auto()
    READER_PIN = auto()  # the part of a pin that is in a store other than its manifest's; it gives no names
    SUPERSEDED = auto()  # of a config before it was edited, pulled or pushed; kept until `gc --changed`
    REPLACED = auto()  # what an unchanged config lost when its videos or labels changed; kept for the grace period


IN_USE = (Role.CURRENT, Role.PIN, Role.READER_PIN)


def role_of(name: str) -> Role:
    """Classify a manifest by the marks in its file name, without reading it."""
    if name.startswith(READER_PREFIX):
        return Role.READER_PIN
    if is_pin(name):
        return Role.READER_PIN if READER_MARK in name else Role.PIN
    if is_superseded(name):
        return Role.REPLACED if REPLACED_MARK in name else Role.SUPERSEDED
    return Role.CURRENT


def original_name(name: str) -> str:
    """Return the name of the current manifest that a pinned or earlier one is a version of."""
    if is_pin(name):
        return name.rsplit(".", 2)[0]
    return name.rpartition(".")[0] if is_superseded(name) else name
