"""An export over an older, different one is rejected once, with all that is in the way."""

import re
from contextlib import chdir
from pathlib import Path

import pytest

from features.utils.files.atomic import remove_path
from tests.exchange.export.compute import compute
from tests.support.commands import commands
from tests.support.full_disk import file_contents
from tests.support.lab import Lab, write_video

pytestmark = pytest.mark.integration

FEATURES = {"flow": {"backend": "dis", "pairing": "hf2vad"}, "boxes": "motion", "cubes": "hf2vad"}
TRAIN, TEST = "data/avenue/training", "data/avenue/testing"


@pytest.fixture(scope="module")
def projects(tmp_path_factory):
    """Two projects, whose videos have the same names but other lengths."""
    folders = [tmp_path_factory.mktemp("project") for _ in range(2)]
    for frames, folder in enumerate(folders, 7):
        for seed, video in enumerate(("train/a", "train/b", "test/c")):
            write_video(folder / f"videos/{video}.mp4", frames, seed=seed)
        with chdir(folder):
            compute(Lab(folder), "config.yaml", FEATURES)
    return folders


@pytest.mark.parametrize(
    ("kind", "options", "obstacles"),
    [
        ("cubes", [], [f"{TRAIN}/chunked_samples", f"{TEST}/chunked_samples", "data/avenue/test.csv"]),
        ("cubes", ["--replace"], [f"{TRAIN}/chunked_samples", f"{TEST}/chunked_samples"]),
        ("flow", [], [f"{TRAIN}/flows", f"{TEST}/flows"]),
        ("frames", [], [f"{TRAIN}/frames", f"{TEST}/frames"]),
    ],
)
def test_the_export_succeeds_after_following_one_rejection(kind, options, obstacles, projects, tmp_path, capsys):
    def export(project, out):
        with chdir(project):
            return commands(capsys)("export", kind, "--layout", "hf2vad", "--out", out, *options)

    old, new = projects
    out, fresh = tmp_path / "out", tmp_path / "fresh"
    assert export(old, out)[0] == export(new, fresh)[0] == 0
    before = file_contents(out)

    status, _, errors = export(new, out)
    assert (status, errors.count("\n"), file_contents(out)) == (2, 1, before)
    named = [*map(Path, re.search("; delete (.*), or choose another folder", errors)[1].split(" and "))]
    assert named == [out / path for path in obstacles]

    for path in named:
        remove_path(path)
    assert export(new, out)[0] == 0 and file_contents(out) == file_contents(fresh)
