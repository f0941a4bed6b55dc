"""`features run` finishes without Snakemake if, and only if, there is nothing to do."""

from pathlib import Path

import pytest

from features.pipeline.commands import launcher
from tests.support.commands import commands
from tests.support.in_process import in_this_process
from tests.support.lab import write_video

pytestmark = pytest.mark.integration
CONFIG = "dataset: folder\nroot: videos\nfeatures: {boxes: motion}\n"


def test_snakemake_starts_only_for_work(tmp_path, monkeypatch, capsys):
    monkeypatch.chdir(tmp_path)
    started = []

    def starts_snakemake():
        started.clear()
        status, output, errors = commands(capsys)("run", "--cores", 1)
        assert status == 0 and "Report: " in output, errors
        return bool(started)

    monkeypatch.setattr(launcher, "run_workflow", lambda *given: started.append(given) or in_this_process(*given))
    write_video(Path("videos/test/a.mp4"))
    Path("config.yaml").write_text(CONFIG, encoding="utf-8")
    assert starts_snakemake()
    assert not starts_snakemake()
    boxes = next(line for line in Path("work/summary.txt").read_text().splitlines() if line.startswith("boxes"))
    assert boxes.split()[4:6] == ["0", "1"]  # computed, reused

    changes = {
        "no report": Path("work/report.html").unlink,
        "no artifact": next(Path("store").rglob("*.boxes.zarr.zip")).unlink,
        "a new name": lambda: Path("videos/test/a.mp4").rename("videos/test/b.mp4"),
        "a new protocol": lambda: Path("config.yaml").write_text(CONFIG + "protocols: gaussian-per-video\n"),
    }
    for name, change in changes.items():
        change()
        assert starts_snakemake(), name
        assert not starts_snakemake(), name
