"""A released function of the Hugging Face adapter."""

from pathlib import Path

from features.extract.pretrained.hub_cache import read_commit


def revision(folder: Path) -> str:
    """Return the Hub commit of a downloaded model; "" if it is unknown."""
    return read_commit(folder)
