"""Slow work that tests skip in their own process, because they cannot see its effect. Subprocesses do all of it."""

import os
import sys
from functools import wraps
from importlib import import_module

import pytest

from features.store.commit import Disk
from tests.support.paths import TESTS


def skip_unobserved_work(item: pytest.Item, patch: pytest.MonkeyPatch) -> None:
    """Wait for no disk, and outside tests/report, do not draw `work/figures`.

    A module that needs the disk or the figures sets `FSYNC = True` or `FIGURES = True`.
    """
    module = getattr(item, "module", None)
    if not getattr(module, "FSYNC", False):  # fstat, too, rejects a closed descriptor
        patch.setattr(os, "fsync", os.fstat)
        patch.setattr(Disk, "sync", staticmethod(os.fstat))
    needs_figures = getattr(module, "FIGURES", False) or item.path.is_relative_to(TESTS / "report")
    if "features.pipeline.steps.report" in sys.modules and not needs_figures:
        _replace(patch, "features.pipeline.steps.report", "write_figures", [])


def _replace(patch, module, name, result):
    """Make a function return `result`. It keeps its signature, which the tests of releases check."""
    original = getattr(import_module(module), name)
    patch.setattr(f"{module}.{name}", wraps(original)(lambda *arguments: result))
