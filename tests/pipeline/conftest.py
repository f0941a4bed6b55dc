"""Fixtures for tests that run the whole pipeline."""

import pytest
from markupsafe import Markup

from tests.support.lab import finished, lab, narrow_network, template  # noqa: F401


@pytest.fixture(autouse=True)
def _no_bar_charts(monkeypatch: pytest.MonkeyPatch) -> None:
    """The report's two charts of time and size take a fifth of a small run. tests/report and tests/cli draw them."""
    monkeypatch.setattr("features.report.charts.plot_bars", lambda *arguments: Markup())


@pytest.fixture(autouse=True)
def _no_figure_files(request: pytest.FixtureRequest, monkeypatch: pytest.MonkeyPatch) -> None:
    """The files in `work/figures` are slow to draw. A module that inspects them sets `FIGURES = True`."""
    if not getattr(request.module, "FIGURES", False):
        monkeypatch.setattr("features.pipeline.steps.report.write_figures", lambda *arguments: [])
