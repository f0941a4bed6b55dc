"""The `poses` feature: one table per video, written to the store."""

import numpy as np
import pytest

from features.errors import ConfigError
from features.extract.boxes.recipe import BoxesRecipe
from features.extract.feature import Machine
from features.extract.frames.recipe import FramesRecipe
from features.extract.poses.recipe import PosesRecipe
from features.extract.poses.table import COLUMNS, read_people
from features.recipe import Context
from features.store.digest import artifact_key
from features.store.store import Store
from tests.extract.boxes.boxes_conformance import ArrayVideo
from tests.extract.poses.nets import heatmap_net, rtmo_net
from tests.extract.poses.poses_conformance import spot_box, spot_position, spots

IMPORTED = {"backend": "import", "files": "boxes.npz"}


@pytest.fixture
def context(tmp_path) -> Context:
    """A context with two networks and boxes for seven frames: two persons, then none, then one per frame."""
    heatmap_net(tmp_path / "net.onnx")
    rtmo_net(tmp_path / "rtmo.onnx", size=(96, 128))
    boxes = [spot_box(0)[:4], spot_box(0)[:4], *(spot_box(number)[:4] for number in range(2, 7))]
    np.savez(
        tmp_path / "boxes.npz", Test001_boxes=np.float32(boxes), Test001_offsets=np.array([0, 2, 2, 3, 4, 5, 6, 7])
    )
    before = Context("plaza", (tmp_path,), {"frames": FramesRecipe()})
    return Context("plaza", (tmp_path,), {**before.recipes, "boxes": BoxesRecipe.resolve(IMPORTED, before)})


@pytest.fixture
def extract(tmp_path, context):
    """A function that extracts a video's boxes, then its poses, and returns the poses artifact."""
    store = Store(tmp_path / "store", create=True)
    opened = []

    def compute(recipe, video, *others, **progress):
        key = artifact_key(recipe.digest, [video.digest, *others])
        with store.create(recipe.kind, key, recipe=recipe, inputs={"source": video.digest}) as out:
            recipe.load(Machine(batch=2)).extract(video, out, progress.get("progress", lambda frames: None))
        opened.append(store.open(recipe.kind, key))
        return opened[-1]

    def run(choice, video, **progress):
        boxes = compute(context.recipes["boxes"], video)
        video.upstream = {"boxes": boxes}
        return compute(PosesRecipe.resolve(choice, context), video, boxes.key, **progress)

    yield run
    for artifact in opened:
        artifact.close()


TOP_DOWN = {"backend": "onnx", "weights": "net.onnx", "origins": "imported", "mean": (0, 0, 0), "std": (1, 1, 1)}


def test_table_has_a_row_per_person_and_offsets_per_frame(extract):
    artifact = extract(TOP_DOWN, ArrayVideo(spots()))
    table = artifact.table("poses")
    assert (table.columns, table.frames) == (COLUMNS, 7)
    assert [len(table.frame(number)) for number in range(7)] == [2, 0, 1, 1, 1, 1, 1]
    assert "ids" not in artifact.names


def test_read_people(extract):
    people = read_people(extract(TOP_DOWN, ArrayVideo(spots())))
    assert people.frames.tolist() == [0, 0, 2, 3, 4, 5, 6] and (people.ids == -1).all()
    for frame, nose in zip(people.frames, people.keypoints[:, 0], strict=True):
        np.testing.assert_allclose(nose[:2], spot_position(frame), atol=1.5)
    np.testing.assert_allclose(people.scores, people.keypoints[:, :, 2].mean(axis=1), rtol=1e-5)


def test_statistics_record_persons_and_mean_scores(extract):
    artifact = extract(TOP_DOWN, ArrayVideo(spots()))
    statistics = artifact.meta["statistics"]
    assert (statistics["persons"], statistics["frames_with_persons"]) == (7, 6)
    assert statistics["mean_scores"]["box_score"] is None
    assert statistics["mean_scores"]["score"] == pytest.approx(artifact.table("poses").column("score").mean(), rel=1e-5)


def test_video_without_persons_gives_an_empty_table(extract):
    artifact = extract({"backend": "rtmo", "weights": "rtmo.onnx"}, ArrayVideo(np.zeros((7, 96, 128, 3), np.uint8)))
    table = artifact.table("poses")
    assert (table.frames, table.values.shape) == (7, (0, 57))
    assert artifact.meta["statistics"]["mean_scores"] == {"box_score": None, "score": None}


def test_progress_reaches_the_frame_count(extract):
    reported = []
    extract(TOP_DOWN, ArrayVideo(spots()), progress=reported.append)
    assert reported == list(range(1, 8))


class TestRecipe:
    def test_inputs_depend_on_the_backend(self, context):
        assert PosesRecipe.resolve(TOP_DOWN, context).reads == ("boxes",)
        assert PosesRecipe.resolve({"backend": "rtmo", "weights": "rtmo.onnx"}, context).reads == ()

    def test_jpeg_frames_are_read_from_the_store(self, context):
        frames = FramesRecipe(codec="jpeg", quality=95)
        stored = Context("plaza", context.weights, {**context.recipes, "frames": frames})
        assert PosesRecipe.resolve({"backend": "rtmo", "weights": "rtmo.onnx"}, stored).reads == ("frames",)

    def test_lossless_frames_give_the_same_poses_as_the_video(self, context):
        lossless = Context("plaza", context.weights, {**context.recipes, "frames": FramesRecipe(codec="lossless")})
        assert PosesRecipe.resolve(TOP_DOWN, lossless).digest == PosesRecipe.resolve(TOP_DOWN, context).digest

    def test_bare_onnx_file_selects_the_top_down_backend(self, context):
        named = Context("plaza", context.weights, {**context.recipes, "boxes": _detector_boxes(context)})
        recipe = PosesRecipe.resolve("net.onnx", named)
        assert isinstance(recipe, PosesRecipe) and recipe.estimator.backend == "onnx"

    @pytest.mark.parametrize(
        ("choice", "message"),
        [
            ("onxx", r"poses has no preset or backend 'onxx' \(did you mean 'onnx'\?\)"),
            ({"weights": "net.onnx"}, "'poses' has no backend; set preset: rtmpose, or a backend: .*alphapose, .*onnx"),
            ("onnx", "needs the option 'weights'"),
        ],
    )
    def test_invalid_entry_is_rejected(self, context, choice, message):
        with pytest.raises(ConfigError, match=message):
            PosesRecipe.resolve(choice, context)

    def test_estimated_bytes_grow_with_the_frames(self, context):
        recipe = PosesRecipe.resolve(TOP_DOWN, context)
        assert recipe.estimated_bytes(200, 240, 320) == 2 * recipe.estimated_bytes(100, 240, 320) > 0


def _detector_boxes(context: Context):
    rtmo_net(context.weights[0] / "yolo.onnx")
    detector = {"backend": "onnx", "weights": "yolo.onnx", "names": "coco"}
    before = Context("plaza", context.weights, {"frames": FramesRecipe()})
    return BoxesRecipe.resolve({"preset": "lbrspr", "detector": detector, "motion": "off"}, before)
