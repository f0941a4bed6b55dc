"""`make test` uses the cores that the memory allows."""

from types import SimpleNamespace

import pytest

from features.utils.process import system
from tests.support import workers

GB = 1 << 30


@pytest.mark.parametrize(
    ("platform", "available", "files", "expected"),
    [
        ("linux", 60, {"own": "0::/", "memory.max": "max"}, 16),
        ("linux", 16, {}, 4),
        ("linux", 1, {}, 1),
        ("linux", 60, {"own": "0::/user/job", "user/memory.max": 8 * GB, "user/job/memory.max": "max"}, 2),
        ("linux", 60, {"own": "0::/", "memory.high": 16 * GB}, 4),
        ("linux", 60, {"own": "3:memory:/box", "memory/memory.limit_in_bytes": 8 * GB}, 2),
        ("darwin", 1, {}, 16),
    ],
)
def test_worker_count(platform, available, files, expected, tmp_path, monkeypatch):
    for name, text in files.items():
        (tmp_path / name).parent.mkdir(parents=True, exist_ok=True)
        (tmp_path / name).write_text(f"{text}\n")
    monkeypatch.setattr(system, "CGROUPS", tmp_path)
    monkeypatch.setattr(system, "OWN_CGROUPS", tmp_path / "own")
    monkeypatch.setattr(workers, "sys", SimpleNamespace(platform=platform))
    monkeypatch.setattr(workers, "usable_cores", lambda: 16)
    monkeypatch.setattr("psutil.virtual_memory", lambda: SimpleNamespace(total=64 * GB, available=available * GB))
    assert workers.worker_count() == expected
