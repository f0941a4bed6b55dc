"""Each form of `features export` fails cleanly on a disk that fills, and can be repeated."""

import shutil
from contextlib import chdir
from pathlib import Path

import numpy as np
import pytest

from features.cli import main
from features.datasets.clip_formats import clip_format
from features.datasets.files import write_array
from features.datasets.formats import pose_format
from features.exchange.export.cubes import WRITERS
from features.exchange.export.labels import LABEL_LAYOUTS
from features.exchange.export.tables import TABLE_SUFFIXES
from features.exchange.trainers.clips.table import TRAINERS
from features.exchange.trainers.cubes.table import CUBE_TRAINERS
from features.exchange.trainers.poses.table import POSE_LAYOUTS
from features.registry import names
from tests.datasets.clip_formats.samples import clips, table
from tests.datasets.formats.crowds import crowd
from tests.exchange.export.compute import compute
from tests.support.commands import commands
from tests.support.full_disk import file_contents, files_ending_at
from tests.support.hub_folders import saved
from tests.support.lab import Lab, write_video

pytestmark = pytest.mark.slow

FRAMES = 32
# The trainers of XD-Violence read the label from the name.
VIDEOS = ("train/normal/a_label_A", "train/abnormal/b_label_B1-0-0", "test/c_label_A", "test/d_label_B1-0-0")
FEATURES = {
    "frames": "jpeg",
    "motion": {"quality": "ultrafast", "size": 32},
    "boxes": "motion",
    "tracks": {"of": "boxes"},
    "objects": {"look": "off"},
    "cells": "grid",
}
NETWORK_FEATURES = {
    "motion": {**FEATURES["motion"], "thumbnails": 48},
    "patches": {"model": "tiny/dinov2"},
    "maps": {"backend": "mobilenet", "weights": "random"},
    "things": {
        "detector": {"backend": "transformers", "model": "tiny/yolos"},
        "look": {"backend": "transformers", "model": "tiny/siglip"},
    },
}
# Project -> the arguments of its exports. The computed projects are named after the trainer that their cubes are for.
FORMS = {
    "lbrspr": [
        *(f"{what} --format {name}" for what in (*FEATURES, "flow", "cubes", "scores") for name in TABLE_SUFFIXES),
        "tracks --format mot",
        *(f"labels --layout {name}" for name in LABEL_LAYOUTS),
        *(f"{what} --layout lbrspr" for what in WRITERS),
    ],
    "hf2vad": [f"{what} --layout hf2vad" for what in WRITERS],
    "networks": [f"{what} --format {name}" for what in NETWORK_FEATURES for name in TABLE_SUFFIXES],
    "poses": [
        *(f"person_labels --format {name}" for name in TABLE_SUFFIXES),
        *(f"poses videos --format {name}" for name in (*TABLE_SUFFIXES, *names("format"))),
        *(f"poses --layout {name}" for name in POSE_LAYOUTS),
    ],
    "clips": [
        *(f"clips videos --format {name}" for name in (*TABLE_SUFFIXES, *names("clip-format"))),
        *(f"clips --layout {name}" for name in TRAINERS if name != "anomalyclip"),
    ],
    "clips of one frame": ["clips --layout anomalyclip"],
}


def make_project(project):
    """Write four labelled videos in the current folder, and compute or import the project's features."""
    lab = Lab(Path.cwd())
    for seed, video in enumerate(VIDEOS):
        write_video(lab.videos / f"{video}.mp4", FRAMES, seed=seed)
        write_array(lab.videos / f"labels/{video}.npy", np.repeat([0, "B1" in video], FRAMES // 2))
    Path("config.yaml").write_text("{root: videos, models: []}")
    stems = [Path(video).name for video in VIDEOS]

    if project in CUBE_TRAINERS:
        features = {**FEATURES, "flow": {"backend": "dis", "pairing": project}, "cubes": project}
        compute(lab, "config.yaml", features, ["attributes"])
    elif project == "networks":
        for name in ("dinov2", "yolos", "siglip"):
            saved(lab.folder, name)
        compute(lab, "config.yaml", NETWORK_FEATURES, weights=[lab.folder])
    elif project == "poses":
        for stem in stems:
            pose_format("tracked-person").write(crowd(frames=FRAMES, side=70), Path(f"poses/{stem}.json"))
        features = {"poses": "import", "tracks": "import", "person_labels": "inclusive"}
        compute(lab, "config.yaml", features, published={"poses": lab.folder / "poses"})
    else:
        length = 16 if project == "clips" else 1
        clip_format("rtfm").write(Path("clips"), [(stem, table(clips(FRAMES // length, 1, 1024))) for stem in stems])
        assert main(["import", "clips", "clips", "--length", str(length), "--stride", str(length)]) == 0


@pytest.fixture(scope="module")
def projects(tmp_path_factory):
    folders = {project: tmp_path_factory.mktemp("project") for project in FORMS}
    for project, folder in folders.items():
        with chdir(folder):
            make_project(project)
    return folders


def test_each_feature_has_a_form():
    assert {form.split()[0] for forms in FORMS.values() for form in forms} == {*names("feature"), "scores", "labels"}


@pytest.mark.parametrize(("project", "form"), [(project, form) for project in FORMS for form in FORMS[project]])
def test_a_failed_export_names_the_reason_and_leaves_nothing(project, form, projects, tmp_path, monkeypatch, capsys):
    if "parquet" in form:
        pytest.importorskip("pyarrow")
    monkeypatch.chdir(projects[project])
    disk = tmp_path / "disk"
    disk.mkdir()
    out = disk / "out"

    def export():
        return commands(capsys)("export", *form.split(), "--out", out)

    status, _, errors = export()
    assert status == 0, errors
    whole = file_contents(disk)
    sizes = {len(content) for content in whole.values() if content}
    shutil.rmtree(out)

    for limit in sorted({0, min(sizes) - 1, max(sizes) // 2, max(sizes) - 1}):
        with files_ending_at(limit):
            status, _, errors = export()
        assert (status, [*disk.iterdir()]) == (2, []), limit
        assert f"cannot write {out} (File too large)" in errors.splitlines()[-1], limit

    assert export()[0] == 0 and file_contents(disk) == whole
