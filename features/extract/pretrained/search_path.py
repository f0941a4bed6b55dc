"""The order in which the weights folders and the current folder are searched for a name."""

from collections.abc import Iterable
from pathlib import Path


def candidate_paths(name: str, folders: Iterable[Path], variants: Iterable[Path] = ()) -> list[Path]:
    """List the paths that a name can stand for, in search order.

    The current folder comes first for a name that starts with `./` or `../`, and otherwise last. `variants` are further
    paths in the search path, such as those with an optional subfolder.

    >>> [path.as_posix() for path in candidate_paths("./best.onnx", [Path("weights")])]
    ['best.onnx', 'weights/best.onnx']
    >>> [path.as_posix() for path in candidate_paths("best.onnx", [Path("weights")])]
    ['weights/best.onnx', 'best.onnx']
    """
    searched = [*(Path(folder, name) for folder in folders), *variants]
    paths = [Path(name), *searched] if name.startswith(("./", "../")) else [*searched, Path(name)]
    return list(dict.fromkeys(paths))
