"""Input past a limit gets one line, before it is read or expanded."""

import os
from pathlib import Path

import numpy as np
import pytest

from features.datasets.annotations import frame_tables
from features.errors import DatasetError
from features.forensics import audit_files
from features.utils.readers import tables, text_files
from tests.support.typed_commands import typed as typed
from tests.support.typed_commands import write_videos


@pytest.fixture
def huge(monkeypatch):
    """A function that writes a sparse file of one byte over the limit. Reading such a file fails the test."""
    real_open = Path.open

    def open_small(path, *arguments, **options):
        assert not path.is_file() or path.stat().st_size <= text_files._MAX_BYTES, f"{path} is read"
        return real_open(path, *arguments, **options)

    def write(name):
        Path(name).parent.mkdir(parents=True, exist_ok=True)
        Path(name).touch()
        os.truncate(name, text_files._MAX_BYTES + 1)

    monkeypatch.setattr(Path, "open", open_small)
    return write


def test_text_and_tables_have_the_limit_of_the_manual():
    assert text_files._MAX_BYTES == tables.MAX_BYTES == 500_000_000


@pytest.mark.integration
@pytest.mark.parametrize(
    ("line", "file"),
    [
        ("run --config-file {}", "long.mp4"),
        ("run . --config-file {}", "long.mp4"),
        ("plan --config-file {}", "long.mp4"),
        ("audit {} --ground-truth labels.npz", "scores.json"),
    ],
)
def test_a_huge_file_is_not_read(typed, huge, line, file):
    np.savez("labels.npz", a=[0, 1])
    huge(file)
    (message,) = typed(line.format(file), status=2).splitlines()
    assert f"{file} has 500,000,001 bytes, the limit for a text file is 500,000,000;" in message


@pytest.mark.integration
def test_a_huge_label_file_leaves_its_video_unevaluated(typed, huge):
    write_videos("videos/a")
    huge("videos/labels/a.csv")
    assert "a.csv has 500,000,001 bytes, the limit for a table" in typed("plan videos")


def score_rows(video, first):
    return "".join(f"{video},{first + frame},0.{frame}\n" for frame in range(3))


def test_the_limit_on_frames_applies_to_the_sum_of_a_tables_videos(tmp_path, monkeypatch):
    monkeypatch.setattr(frame_tables, "MAX_FRAMES", 100)
    file = tmp_path / "scores.csv"
    file.write_text("video,frame,score\n" + score_rows("a", 37) + score_rows("b", 57))
    assert {video: len(row) for video, row in audit_files.read_values(file).items()} == {"a": 40, "b": 60}

    file.write_text("video,frame,score\n" + score_rows("a", 37) + score_rows("b", 58))
    monkeypatch.setattr(frame_tables, "_scatter", lambda *_: pytest.fail("an array was allocated"))
    with pytest.raises(DatasetError, match=r"scores\.csv line 7: frame 60 is too large, .* 100 frames in all"):
        audit_files.read_values(file)


def test_the_tables_of_a_folder_share_a_limit_on_skipped_frames(tmp_path, monkeypatch):
    monkeypatch.setattr(audit_files, "MAX_FRAMES", 100)
    for video, first in (("a", 40), ("b", 60)):
        (tmp_path / f"{video}.csv").write_text("video,frame,score\n" + score_rows(video, first))
    assert audit_files.read_values(tmp_path).keys() == {"a", "b"}

    (tmp_path / "c.csv").write_text("video,frame,score\n" + score_rows("c", 1))
    with pytest.raises(DatasetError, match=r"\.csv and the tables before it skip more than 100 frames"):
        audit_files.read_values(tmp_path)


@pytest.mark.integration
def test_times_are_rejected_until_they_are_frame_numbers(typed):
    np.savez("labels.npz", **dict.fromkeys("abc", np.array([0, 0, 1])))

    def audit(first, status):
        Path("scores.csv").write_text("video,frame,score\n" + "".join(score_rows(video, first) for video in "abc"))
        return typed("audit scores.csv --ground-truth labels.npz", status)

    assert audit(50_000_000, status=2).endswith("give frame numbers within each video, not times\n")
    assert "one score per frame" in audit(0, status=1)  # a trivial baseline matches these scores
