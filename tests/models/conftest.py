"""Fixtures shared by the model tests."""

from pathlib import Path

import pytest

from features.store.store import Store


@pytest.fixture
def store(tmp_path: Path) -> Store:
    return Store(tmp_path / "store", create=True)
