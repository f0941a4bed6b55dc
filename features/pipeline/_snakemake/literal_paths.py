"""Keeping the name of a work folder as text in the paths of rules. Snakemake has no escape for its `<pathvars>`."""

from collections.abc import Callable
from functools import cache
from pathlib import Path
from typing import Any


def protect_from_pathvars(*folders: Path) -> None:
    """Make Snakemake leave these folders alone at the start of a path, as in `work/a<b>/report.html`."""
    for folder in folders:
        if "<" in str(folder):
            _protect(f"{folder}/")


@cache
def _protect(prefix: str) -> None:
    from snakemake.pathvars import Pathvars

    apply: Callable[[Any, str], str] = Pathvars.apply

    def apply_after_prefix(pathvars: Any, path: str) -> str:
        if not path.startswith(prefix):
            return apply(pathvars, path)
        return prefix + apply(pathvars, path.removeprefix(prefix))

    Pathvars.apply = apply_after_prefix
