"""Fixtures for testing against the release samples in `tests/golden/releases`; see `tests.releases.keep`."""

from collections.abc import Iterator

import pytest

from tests.support.commands import Run, commands
from tests.support.lab import a_narrow_network


@pytest.fixture(autouse=True)
def _narrow() -> Iterator[None]:
    with a_narrow_network():
        yield


@pytest.fixture
def features(capsys: pytest.CaptureFixture[str]) -> Run:
    """Run a command in this process."""
    return commands(capsys)
