"""The `tracks` feature: a track ID for each row of a stored table."""

import numpy as np
import pytest

from features.datasets.people import make_people
from features.errors import ConfigError, StoreError
from features.extract.boxes.backend import COLUMNS
from features.extract.boxes.recipe import BoxesRecipe
from features.extract.feature import Machine
from features.extract.frames.recipe import FramesRecipe
from features.extract.poses.table import PosesWriter, people_to_rows, read_people, tracks_match_poses
from features.extract.tracks.recipe import TracksRecipe
from features.recipe import Context, Recipe
from features.store.arrays.table import TableWriter
from features.store.digest import artifact_key
from features.store.store import Store
from tests.extract.tracks.scenes import TWO_WAY, UndecodableVideo, walk

FRAMES = 12


class Poses(Recipe):
    """A minimal poses recipe."""

    kind = "poses"
    backend = "any"
    frames: FramesRecipe = FramesRecipe()


BOXES = BoxesRecipe(frames=FramesRecipe(), detector=None, motion=None, keep=None)
CONTEXT = Context("plaza", (), {"frames": FramesRecipe(), "boxes": BOXES, "poses": Poses()})


@pytest.fixture
def store(tmp_path):
    return Store(tmp_path / "store", create=True)


@pytest.fixture
def extract(store):
    """A function that tracks a table with a config entry and returns the artifact."""
    opened = []

    def run(choice, upstream, progress=lambda frames: None):
        recipe = TracksRecipe.resolve(choice, CONTEXT)
        video = UndecodableVideo(upstream.table(upstream.kind).frames, upstream={upstream.kind: upstream})
        key = artifact_key(recipe.digest, [video.digest, upstream.key])
        inputs = {"source": video.digest, upstream.kind: upstream.key}
        with store.create("tracks", key, recipe=recipe, inputs=inputs) as out:
            recipe.load(Machine()).extract(video, out, progress)
        opened.append(store.open("tracks", key))
        return opened[-1]

    yield run
    for artifact in opened:
        artifact.close()


@pytest.fixture
def poses(store):
    """A function that writes per-frame pose rows as a poses artifact."""
    opened = []

    def write(frames):
        key = artifact_key(Poses().digest, [str(len(opened))])
        with store.create("poses", key, recipe=Poses(), inputs={"source": "0" * 64}) as out:
            writer = PosesWriter(out)
            for rows in frames:
                writer.frame(rows)
            writer.close()
        opened.append(store.open("poses", key))
        return opened[-1]

    yield write
    for artifact in opened:
        artifact.close()


def pose_rows(boxes, joints=None):
    """Return pose rows from boxes (k, 5) and joints (k, 17, 3), which default to missing."""
    count = len(boxes)
    joints = np.zeros((count, 17, 3)) if joints is None else joints
    return people_to_rows(
        make_people(np.zeros(count, int), np.full(count, -1), joints, boxes=np.reshape(boxes, (-1, 5)))
    )


def crossing(frame):
    """Return the boxes of two crossing persons, the one from the right first."""
    return [[*walk(frame, x=120, y=90, speed=-4), 0.9], [*walk(frame, speed=4), 0.9]]


def test_one_id_per_row_with_the_tables_offsets(extract, poses):
    table = poses([pose_rows(crossing(frame) if frame != 5 else []) for frame in range(FRAMES)])
    tracks = extract("bytetrack", table)
    assert set(tracks.names) == {"ids", "frame_offsets"}
    assert tracks["frame_offsets"][:].tolist() == table["frame_offsets"][:].tolist()
    assert tracks["ids"][:].tolist() == [1, 0] * (FRAMES - 1) and tracks["ids"][:].dtype == np.int64
    statistics = tracks.meta["statistics"]
    assert (statistics["tracks"], statistics["rows_without_track"], statistics["rows_without_box"]) == (2, 0, 0)


def test_read_people_adds_ids_and_keeps_the_poses(extract, poses):
    table = poses([pose_rows(crossing(frame)) for frame in range(FRAMES)])
    people = read_people(table, extract("ocsort", table))
    assert people.ids.tolist() == [1, 0] * FRAMES
    np.testing.assert_array_equal(people.keypoints, read_people(table).keypoints)


def test_tracks_of_another_table_are_rejected(extract, poses):
    """A different table with the same number of rows would silently get wrong IDs."""
    one, other = (poses([pose_rows(crossing(frame)) for frame in range(FRAMES)]) for _ in range(2))
    tracks = extract("ocsort", one)
    assert tracks_match_poses(one, tracks) and not tracks_match_poses(other, tracks)
    with pytest.raises(StoreError, match=r"tracks .* do not belong to poses .*; set tracks: \{..., of: poses\}"):
        read_people(other, tracks)


def test_a_pose_without_a_box_is_tracked_by_its_visible_joints(extract, poses):
    """One distant joint has a score of 0 and is ignored; a second person has no joints."""
    frames = []
    for frame in range(FRAMES):
        joints = np.zeros((2, 17, 3))
        x1, y1, x2, y2 = walk(frame)
        joints[0, :3] = [(x1, y1, 0.4), (x2, y2, 0.9), (300, 5, 0.0)]
        frames.append(pose_rows([[np.nan] * 5] * 2, joints))
    tracks = extract("bytetrack", poses(frames))
    assert tracks["ids"][:].tolist() == [0, -1] * FRAMES
    assert tracks.meta["statistics"]["rows_without_box"] == FRAMES


@pytest.mark.parametrize("two_way", [False, True])
def test_boxes_can_be_tracked_instead_of_poses(extract, store, two_way):
    key = artifact_key(BOXES.digest, ["boxes"])
    with store.create("boxes", key, recipe=BOXES, inputs={"source": "0" * 64}) as out:
        table = TableWriter(out, "boxes", COLUMNS)
        for frame in range(FRAMES):
            table.frame(np.array([[*box[:4], np.nan, -1, 1] for box in crossing(frame)]))
        table.close()
    with store.open("boxes", key) as boxes:
        tracks = extract({"of": "boxes", "backend": "botsort", "camera": "still", "two_way": two_way}, boxes)
    assert tracks["ids"][:].tolist() == [1, 0] * FRAMES


@pytest.mark.parametrize("frames", [0, 1, 5])
@pytest.mark.parametrize("two_way", [False, True])
def test_video_without_persons_has_offsets_and_no_ids(extract, poses, frames, two_way):
    tracks = extract({"two_way": two_way}, poses([pose_rows([])] * frames))
    assert tracks["ids"][:].tolist() == [] and tracks["frame_offsets"][:].tolist() == [0] * (frames + 1)


def test_progress_reaches_the_frame_count(extract, poses):
    reported = []
    extract("bytetrack", poses([pose_rows(crossing(frame)) for frame in range(4)]), progress=reported.append)
    assert reported[-1] == 4 and reported == sorted(reported)


def test_recipe_includes_defaults_and_the_tracked_table():
    recipe = TracksRecipe.resolve({}, CONTEXT)
    content = recipe.content()["parameters"]
    assert content["rows"] == Poses().content()
    assert content["tracker"]["backend"] == "bytetrack"
    assert content["tracker"]["parameters"] == {
        "lost_track_buffer": 30,
        "track_activation_threshold": 0.5,
        "minimum_consecutive_frames": 2,
        "minimum_iou_threshold": 0.1,
        "high_conf_det_threshold": 0.4,
    }
    assert recipe.digest == TracksRecipe.resolve("bytetrack", CONTEXT).digest
    others = [{"of": "boxes"}, "ocsort", "botsort", {"lost_track_buffer": 60}, {"backend": "botsort", "camera": "orb"}]
    assert len({recipe.digest, *(TracksRecipe.resolve(choice, CONTEXT).digest for choice in others)}) == 6


@pytest.mark.parametrize("choice", TWO_WAY.values(), ids=TWO_WAY)
def test_two_way_is_in_the_key_only_if_it_is_set(choice):
    two_way, one_way = (TracksRecipe.resolve(choice | {"two_way": option}, CONTEXT) for option in (True, False))
    assert two_way.digest != one_way.digest
    assert "two_way" not in one_way.tracker.content()["parameters"]


@pytest.mark.parametrize(("choice", "reads"), [
    ("bytetrack", ("poses",)), ({"of": "boxes"}, ("boxes",)), ("botsort", ("poses",)),
])  # fmt: skip
def test_reads_the_table_but_no_stored_frames(choice, reads):
    assert TracksRecipe.resolve(choice, CONTEXT).reads == reads


def test_botsort_reads_stored_jpeg_frames():
    recipes = {**CONTEXT.recipes, "frames": FramesRecipe(codec="jpeg", quality=90)}
    recipe = TracksRecipe.resolve("botsort", Context("plaza", (), recipes))
    assert recipe.reads == ("frames", "poses")


@pytest.mark.parametrize(("choice", "recipes", "problem"), [
    ("bytetrak", {}, r"unknown tracks 'bytetrak' \(did you mean 'bytetrack'\?\); available: .*bytetrack"),
    ({"of": "box"}, {}, r"'of' is 'box' \(did you mean 'boxes'\?\); available: poses, boxes"),
    ("ocsort", {"boxes": BOXES}, r"'tracks' needs 'poses'; add it under 'features' in the config; or set of: boxes"),
    ({"of": "boxes"}, {"poses": Poses()}, r"'tracks' needs 'boxes'; add it under 'features' in the config$"),
    ({"dela_t": 2, "backend": "ocsort"}, {"poses": Poses()}, r"no parameter 'dela_t' \(did you mean 'delta_t'\?\)"),
])  # fmt: skip
def test_invalid_entry_is_rejected_with_a_suggestion(choice, recipes, problem):
    with pytest.raises(ConfigError, match=problem):
        TracksRecipe.resolve(choice, Context("plaza", (), {"frames": FramesRecipe(), **recipes}))
