"""A layout adds files to `{data}`, and takes none away."""

import csv
import json
from pathlib import Path

import numpy as np
import pytest

from features.programs.script.data import export_data
from features.store.library import Library
from tests.programs.project import EVENTS, OWN
from tests.programs.test_training import frame_scores
from tests.video.numbered import write_video

pytestmark = pytest.mark.integration

# Layout -> where its files or lists name a video.
LAYOUTS = {"rtfm": "*.list", "xd": "*.list", "stgnf": "**/pose/*/*", "frames": "*/frames/*"}


@pytest.fixture
def changes(project, with_poses):
    (project.videos / "val").mkdir()
    write_video(project.videos / "val/trip.mp4", range(9, 57), size=(64, 48), rate=30)
    project.label(EVENTS | {"val/trip": (8, 19)})
    Path("poses/val").mkdir()
    Path("poses/val/trip.json").write_text(
        Path("poses/test/fall.json").read_text().replace('"scores": 1', '"scores": 0.9')
    )
    return with_poses | {"features": with_poses["features"] | {"frames": "jpeg"}}


def rows(path):
    return list(csv.DictReader(Path(path).read_text().splitlines()))


def names_in_layout(folder, layout):
    paths = Path(folder).glob(LAYOUTS[layout])
    return json.dumps([path.read_text() if path.suffix == ".list" else path.name for path in paths])


@pytest.mark.parametrize("layout", LAYOUTS)
def test_inputs_and_validation_videos_have_the_layouts_names(project, changes, layout):
    plain = OWN | {"label": "plain", "inputs": ["clips", "tracks"], "validation_videos": True}
    entry = plain | {"label": "both", "layout": layout, "test_labels": False}
    project.run(models=[plain, entry], **changes)
    np.testing.assert_array_equal(frame_scores(project, entry, "test/fall", **changes), np.arange(48))
    for label in ("plain", "both"):
        export_data(project.config(models=[plain, entry], **changes), label, Path(label))

    def contents(folder, split):
        names = [(row["video"], row.get("label")) for row in rows(f"{folder}/{split}.csv")]
        files = ["clips/{}_features.npy", "tracks/{}_tracks.csv", *["labels/{}_labels.npy"] * (split == "validation")]
        return {(label, *(Path(folder, file.format(name)).read_bytes() for file in files)) for name, label in names}

    normal = {video for video in contents("plain", "train") if video[0] == "0"}
    assert contents("both", "train") == (normal if layout == "frames" else contents("plain", "train"))
    assert contents("both", "test") == contents("plain", "test")
    assert contents("both", "validation") == contents("plain", "validation") != set()

    listed = names_in_layout("both", layout)
    assert all(
        row["video"] in listed
        for split in ("train", "test")
        for row in rows(f"both/{split}.csv")
        if row.get("label") != "1"
    )
    (validated,) = rows("both/validation.csv")
    assert (validated["video"] in listed) == (layout == "frames")  # in validation/frames


@pytest.mark.parametrize("layout", ["rtfm", "stgnf", "frames"])
def test_a_layout_with_test_labels_has_inputs_under_its_names_too(project, changes, layout):
    project.run(models=[OWN | {"inputs": ["clips", "tracks", "frames"]}], **changes)
    export_data(project.config(models=[OWN | {"layout": layout, "inputs": ["clips"]}], **changes), None, Path("data"))
    renamed = {row["video"]: row["clip"] for table in Path("data").rglob("clips.csv") for row in rows(table)}
    for video in ("train/calm", "test/corridor", "test/fall"):
        name = renamed.get(video, Path(video).name)
        assert name in names_in_layout("data", layout)
        with Library("store").read("folder", video, "clips") as clips:
            np.testing.assert_array_equal(np.load(f"data/clips/{name}_features.npy"), clips["features"][:])
    order = ["test/fall", "test/corridor"] if layout == "rtfm" else ["test/corridor", "test/fall"]  # that of its list
    assert [row["video"] for row in rows("data/test.csv")] == order


def test_validation_videos_get_the_layouts_feature_without_inputs(project, changes):
    project.run(models=[OWN | {"layout": "rtfm", "test_labels": False, "validation_videos": True}], **changes)
    (start,) = project.starts()
    (video,) = csv.DictReader(start["files"]["validation.csv"].splitlines())
    assert f"clips/{video['video']}_clips.csv" in start["files"]
