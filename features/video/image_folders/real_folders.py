"""The real paths of many folders, which share most of their parents."""

import os


class RealFolders(dict[str, str]):
    """A cache of folder -> real path, both with a trailing slash; "" is the current folder. One `lstat` each."""

    def __missing__(self, folder: str) -> str:
        parent, slash, last = folder[:-1].rpartition("/")
        if last in ("", ".", "..") or os.path.islink(folder[:-1]):  # noqa: PTH114
            real = os.path.realpath(folder).rstrip("/") + "/"
        else:
            real = f"{self[parent + slash]}{last}/"
        self[folder] = real
        return real
