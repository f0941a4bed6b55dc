"""A released function of `features weights`."""

from pathlib import Path


def download_one(name: str, folder: Path) -> Path:
    """Download one file or Hub model; see `features.extract.pretrained.downloads.download_weights`."""
    from features.extract.pretrained.downloads import download_weights

    return download_weights(name, folder)
