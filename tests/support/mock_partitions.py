"""A cluster that only lists its partitions."""

from pathlib import Path

import pytest
from snakemake.settings.types import ResourceSettings

SINFO = """\
cpu*|1-00:00:00|64|500000|(null)
gpu|12:00:00|32|250000|gpu:a100:4(S:0-1)
gpu|12:00:00|128|1000000|gpu:h200:8
long|infinite|16|64000|(null)
"""
ON_CLUSTER = ResourceSettings(nodes=100)


@pytest.fixture
def cluster(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> Path:
    """A folder on PATH with a mock `sinfo`, and an `sbatch` that cannot be asked. test_sites.py has one that can."""
    monkeypatch.setenv("PATH", str(tmp_path), prepend=":")
    program(tmp_path / "sinfo", SINFO)
    program(tmp_path / "scontrol", "")
    program(tmp_path / "sbatch", "sbatch: unrecognized option '--test-only'\n", status=1)
    return tmp_path


def program(path: Path, output: str, status: int = 0) -> None:
    path.write_text(f"#!/bin/sh\n/bin/cat <<'END'\n{output}END\nexit {status}\n", encoding="utf-8")
    path.chmod(0o755)
