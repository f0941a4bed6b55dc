"""Fixtures for testing against the release samples in `tests/golden/releases`; see `tests.releases.keep`."""

import shutil
from collections.abc import Iterator

import pytest

from tests.support.commands import Run, commands
from tests.support.lab import a_narrow_network
from tests.support.paths import PROJECT


@pytest.fixture(autouse=True)
def _narrow() -> Iterator[None]:
    with a_narrow_network():
        yield


@pytest.fixture(autouse=True)
def _recorded_plaza(monkeypatch: pytest.MonkeyPatch) -> None:
    """Give `plaza` the videos that the samples were computed on. Today's libraries render other bytes."""

    def copy_video(path, images, view):
        list(images)  # rendering also collects the poses
        shutil.copyfile(PROJECT / f"tests/golden/plaza/{path.parents[1].name}.mp4", path)

    monkeypatch.setattr("features.plaza.writer.write_video", copy_video)


@pytest.fixture
def features(capsys: pytest.CaptureFixture[str]) -> Run:
    """Run a command in this process."""
    return commands(capsys)
