"""A small store for the commands to read."""

from pathlib import Path

import pytest

from features.store.manifest import Manifest
from features.store.store import Store
from tests.support.commands import Run, commands
from tests.support.sample_store import FAILED, FIRST, MISSING, SECOND, Dis, put


@pytest.fixture
def store(tmp_path: Path) -> Store:
    """Four videos: two with flow, one whose flow is missing, one whose flow failed."""
    store = Store(tmp_path / "store", create=True)
    put(store, FIRST, Dis(), "a")
    put(store, SECOND, Dis(iterations=20), "a")
    store.fail("flow", FAILED, "no frame could be decoded", name="Test/d")
    sources = [letter * 64 for letter in "abcd"]
    videos = dict(zip(("Test/a", "Test/b", "Test/c", "Test/d"), sources, strict=True))
    flow = dict(zip(sources, (FIRST, SECOND, MISSING, FAILED), strict=True))
    root = Manifest(
        "mine", "user", "/p", 0.0, {"ped2": videos}, {"ped2": {"flow": flow}}, {"model": {"ped2/x": MISSING}}
    )
    store.write_manifest("mine", root)
    return store


@pytest.fixture
def features(store: Store, capsys: pytest.CaptureFixture[str], monkeypatch: pytest.MonkeyPatch) -> Run:
    """Run a command on the store and return its exit code, stdout and stderr."""
    monkeypatch.setenv("FEATURES_STORE", str(store.path))

    return commands(capsys)
