"""No writer reports success, or crashes, if the disk ends within its file."""

import errno
import os
from pathlib import Path

import numpy as np
import pytest

from features.datasets.clip_formats.base import ClipFile
from features.datasets.clip_formats.mist import MistFormat
from features.errors import FeaturesError, Transient, Unwritable
from features.exchange.export.tables import write_table
from features.exchange.trainers.cubes.files import (
    DatasetPaths,
    FrameCubes,
    write_hf2vad_cubes,
    write_lbrspr_cubes,
)
from features.extract.poses.alphapose import _write_frames
from features.live.alarm_archive import AlarmFolder
from features.report import charts
from features.report.results.figures.files import save_figure
from features.report.view import write_clip
from features.utils.files.output_files import OutputFile, map_temporary_array, pipe_to
from tests.support.full_disk import file_contents, files_ending_at

PIXELS = np.random.default_rng(0).integers(0, 255, (5, 32, 32, 3), np.uint8)
CUBES = [FrameCubes(PIXELS[None], np.ones((1, 5, 32, 32, 2), np.float32), np.float32([[1, 1, 9, 9]]))]
CLIPS = ClipFile("a", 4, 1, 256, lambda first, after: np.ones((after - first, 1, 256), np.float32))
PED2 = DatasetPaths("ped2", "training", "testing")
COLUMNS = {"x": np.arange(999)}


def refuse(message):
    raise FeaturesError(message)


def write_parquet(out):
    pytest.importorskip("pyarrow")
    write_table(out / "a", COLUMNS, "parquet")


def draw(save):
    with charts.styled_figure(60, 40) as figure:
        figure.text(0.5, 0.5, "a")
        save(figure)


WRITERS = {
    "csv": lambda out: write_table(out / "a", COLUMNS, "csv"),
    "npy": lambda out: write_table(out / "a", COLUMNS, "npy"),
    "parquet": write_parquet,
    "lbrspr": lambda out: write_lbrspr_cubes(out, PED2, "test", CUBES, (240, 360)),
    "hf2vad": lambda out: write_hf2vad_cubes(out, PED2, "test", CUBES, (240, 360)),
    "mist": lambda out: MistFormat().write(out, [("a", CLIPS), ("b", CLIPS)]),
    "alarm": lambda out: AlarmFolder(out, 1e9, refuse).picture("a", PIXELS[0]),
    "gif": lambda out: write_clip(out / "a.gif", PIXELS, 25),
    "png": lambda out: write_clip(out / "a.png", PIXELS, 25),
    "mp4": lambda out: write_clip(out / "a.mp4", PIXELS, 25),
    "chart": lambda out: draw(lambda figure: charts.save(figure, out / "a.png")),
    "svg": lambda out: draw(lambda figure: save_figure(figure, out / "a", ["svg"])),
    "pdf": lambda out: draw(lambda figure: save_figure(figure, out / "a", ["pdf"])),
}
SLOW = ("lbrspr", "chart", "svg", "pdf")


@pytest.mark.parametrize(
    "name", [pytest.param(name, marks=[pytest.mark.integration] if name in SLOW else []) for name in WRITERS]
)
def test_a_failed_write_gives_its_reason_and_leaves_nothing(name, tmp_path):
    WRITERS[name](tmp_path / "whole")
    whole = file_contents(tmp_path / "whole")
    size = max(map(len, whole.values()))

    for limit in (0, size // 3, size // 2, size - 200, size - 1):
        with pytest.raises(FeaturesError, match=r"cannot write .*cut.* \(File too large\)"), files_ending_at(limit):
            WRITERS[name](tmp_path / "cut")
        assert not file_contents(tmp_path / "cut")

    WRITERS[name](tmp_path / "cut")
    assert file_contents(tmp_path / "cut") == whole


def test_alphapose_gets_no_cut_frame(tmp_path):
    write_clip(tmp_path / "a.mp4", PIXELS, 25)
    _write_frames(tmp_path / "a.mp4", tmp_path / "whole")
    size = max(map(len, file_contents(tmp_path / "whole").values()))
    with pytest.raises(Transient, match="File too large"), files_ending_at(size - 1):
        _write_frames(tmp_path / "a.mp4", tmp_path / "cut")


def test_a_library_behind_a_pipe_finishes_although_the_file_is_cut(tmp_path):
    content = PIXELS.tobytes() * 100  # more than a pipe holds
    with OutputFile(tmp_path / "whole") as file, pipe_to(file) as pipe:
        Path(pipe).write_bytes(content)
    assert (tmp_path / "whole").read_bytes() == content

    written = []
    with (
        pytest.raises(OSError, match="File too large"),
        files_ending_at(99),
        OutputFile(tmp_path / "cut") as file,
        pipe_to(file) as pipe,
    ):
        written.append(Path(pipe).write_bytes(content))
    assert written == [len(content)]


@pytest.mark.skipif(not hasattr(os, "posix_fallocate"), reason="this system cannot reserve space")
def test_the_space_of_a_memory_map_is_reserved_where_that_is_possible(tmp_path, monkeypatch):
    with pytest.raises(Unwritable, match="File too large"), files_ending_at(3 * 500 * 2 - 1):
        map_temporary_array((3, 500), np.int16, tmp_path)

    def unsupported(*_):
        raise OSError(errno.EOPNOTSUPP, "Operation not supported")

    monkeypatch.setattr(os, "posix_fallocate", unsupported)
    array = map_temporary_array((3, 500), np.int16, tmp_path)
    array[:] = 7
    assert array.sum() == 7 * 3 * 500 and not file_contents(tmp_path)
