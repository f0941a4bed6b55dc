"""Slow work that tests skip in their own process, because they cannot see its effect. Subprocesses do all of it."""

import os
import sys

import pytest
from markupsafe import Markup

from features.store.commit import Disk
from tests.support.paths import TESTS


def skip_unobserved_work(item: pytest.Item, patch: pytest.MonkeyPatch) -> None:
    """Wait for no disk, and outside tests/report, draw neither the page's bar charts nor `work/figures`.

    A module that needs the disk or the figures sets `FSYNC = True` or `FIGURES = True`.
    """
    module = getattr(item, "module", None)
    if not getattr(module, "FSYNC", False):  # fstat, too, rejects a closed descriptor
        patch.setattr(os, "fsync", os.fstat)
        patch.setattr(Disk, "sync", staticmethod(os.fstat))
    if "features.pipeline.steps.report" in sys.modules and not item.path.is_relative_to(TESTS / "report"):
        patch.setattr("features.report.charts.plot_bars", lambda *arguments: Markup())
        if not getattr(module, "FIGURES", False):
            patch.setattr("features.pipeline.steps.report.write_figures", lambda *arguments: [])
