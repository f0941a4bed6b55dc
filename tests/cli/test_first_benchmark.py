"""A new user's first real result: from an empty folder to the default detector's table on Ped2, in one command."""

import re
import shutil
import subprocess
import sys
from dataclasses import replace

import av
import pytest

from bench.support.unusual_videos import ped2_clips, ped2_intervals
from features.cli import main
from features.datasets.benchmarks import ucsd
from features.store.digest import file_digest
from tests.datasets.layouts import intervals
from tests.support.paths import PROJECT
from tests.support.web_server import serving


def write_archive(site):
    """Pack Ped2's real frames in the publisher's layout, and return the archive."""
    base = site / ucsd.ARCHIVE.folder / "UCSDped2"
    for split in ("Train", "Test"):
        for clip in ped2_clips(split):
            (folder := base / split / clip.stem).mkdir(parents=True)
            with av.open(str(clip)) as container:
                for number, frame in enumerate(container.decode(video=0), 1):
                    frame.to_image().convert("L").save(folder / f"{number:03}.tif")
    listed = [", ".join(f"{first}:{last}" for first, last in clip) for clip in ped2_intervals()]
    intervals(base / "Test" / "UCSDped2.m", listed)
    shutil.make_archive(site / "UCSD_Anomaly_Dataset", "gztar", site, ucsd.ARCHIVE.folder)
    return site / ucsd.ARCHIVE.name


@pytest.mark.slow
@pytest.mark.shared
def test_one_command_gets_ped2_and_prints_its_table(tmp_path, monkeypatch, capsys):
    archive = write_archive(tmp_path / "site")
    (tmp_path / "empty").mkdir()
    monkeypatch.chdir(tmp_path / "empty")
    with serving(archive.parent) as web:
        copy = replace(ucsd.ARCHIVE, url=f"{web.address}/{archive.name}", sha256=file_digest(archive))
        monkeypatch.setattr(ucsd, "ARCHIVE", copy)
        assert main(["run", "--config-file", "unusual", "--get-data"]) == 0
    output = capsys.readouterr().out
    assert "12 test videos" in output and float(re.search(r"^unusual +([\d.]+)", output, re.MULTILINE)[1]) > 95
    files = ["--snakefile", PROJECT / "Snakefile", "--configfile", PROJECT / "config/unusual.yaml"]
    again = subprocess.run(
        [sys.executable, "-m", "snakemake", "-n", *files], capture_output=True, text=True, check=True
    )
    assert not re.search(r"^rule (motion|train|score)", again.stdout + again.stderr, re.MULTILINE)
