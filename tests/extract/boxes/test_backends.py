"""Conformance and backend-specific tests for `boxes`."""

from functools import cache

import numpy as np
import pytest

from features.errors import ConfigError, PackageMissing, SourceError, WeightsError
from features.extract.boxes.backend import blocks_with_neighbours
from features.extract.boxes.imported import BoxImportRecipe
from features.extract.boxes.motion import FlowMotionRecipe, GradientRecipe
from features.extract.boxes.onnx import OnnxDetectorRecipe
from features.extract.feature import Machine
from features.extract.flow.dis import DisRecipe
from features.extract.frames.recipe import FramesRecipe
from features.extract.pretrained.weights import find_weights
from features.extract.runtime.onnx_session import session_threads
from features.recipe import Context, recipe_digest
from features.utils.iou import box_iou
from features.utils.process.system import usable_cores
from tests.extract.boxes.boxes_conformance import ArrayVideo, BoxesConformance, MockFlow, walkers
from tests.extract.registered import backends, load_backend

pytestmark = pytest.mark.integration


@pytest.mark.parametrize("name", backends("boxes", "onnx", "mmdet", "transformers", "import"))
class TestEveryBackend(BoxesConformance):
    @pytest.fixture(autouse=True)
    def _name(self, name):
        self.name = name

    def backend(self, machine):
        return load_backend("boxes", self.name, machine)


class TestGradient(BoxesConformance):
    def backend(self, machine):
        return GradientRecipe(threshold=18, blur=3, min_area=60).load(machine)

    def test_walkers_are_found_in_every_frame(self):
        assert all(len(table) >= 2 for table in self.tables(walkers()))


class TestFlow(BoxesConformance):
    recipe = FlowMotionRecipe(flow=DisRecipe(frames=FramesRecipe()), min_area=60)

    def backend(self, machine):
        return self.recipe.load(machine)

    def test_walkers_are_found_in_every_frame(self):
        assert [len(table) for table in self.tables(walkers())] == [2] * 7

    def test_last_frame_reuses_the_previous_forward_flow(self):
        pixels = walkers(3)
        video = self.video(pixels)
        video.upstream = {"flow": MockFlow(video.upstream["flow"].rows[:2])}
        block = next(blocks_with_neighbours(video, 9))
        tables = self.backend(Machine()).boxes(block, [np.empty((0, 7))] * 3)
        np.testing.assert_array_equal(tables[2], tables[1])

    def test_single_frame_has_no_motion(self):
        video = ArrayVideo(walkers(1), upstream={"flow": MockFlow(np.empty((0, 2, 96, 128), np.float32))})
        block = next(blocks_with_neighbours(video, 9))
        assert len(self.backend(Machine()).boxes(block, [np.empty((0, 7))])[0]) == 0

    def test_vectors_are_scaled_to_the_working_size(self):
        """0.8 px in the frame is 3.2 px on a grid four times as wide, and exceeds the threshold only there."""
        rows = np.zeros((1, 2, 96, 128), np.float32)
        rows[0, 0, 20:60, 30:80] = 0.8
        video = ArrayVideo(walkers(1), upstream={"flow": MockFlow(rows)})
        block = next(blocks_with_neighbours(video, 9))
        grid = FlowMotionRecipe(flow=DisRecipe(frames=FramesRecipe(), size=(512, 384)), min_area=60)
        counts = [len(recipe.load(Machine()).boxes(block, [np.empty((0, 7))])[0]) for recipe in (self.recipe, grid)]
        assert counts == [0, 1]


@pytest.fixture
def published(tmp_path):
    """An import backend with boxes for two clips, of seven and two frames."""
    boxes = np.arange(40, dtype=np.float32).reshape(10, 4)
    clips = {
        "Test001_boxes": boxes,
        "Test001_offsets": np.array([0, 2, 2, 3, 5, 8, 9, 10]),
        "Test002_boxes": boxes[:3],
        "Test002_offsets": np.array([0, 1, 3], np.int32),
    }
    np.savez(tmp_path / "published.npz", **clips)
    return BoxImportRecipe.configured({"files": "published.npz"}, context(tmp_path)).load(Machine())


def context(folder):
    return Context("ucsdped2", (folder,), {"frames": FramesRecipe()})


def imported(backend, video, rows=4):
    blocks = blocks_with_neighbours(video, rows)
    return [table for block in blocks for table in backend.boxes(block, [None] * len(block.numbers))]


class TestImport:
    def test_values_and_frame_assignment_are_preserved(self, published):
        tables = imported(published, ArrayVideo(walkers(7)))
        assert [len(table) for table in tables] == [2, 0, 1, 2, 3, 1, 1]
        np.testing.assert_array_equal(np.concatenate(tables)[:, :4], np.arange(40).reshape(10, 4))
        assert np.isnan(np.concatenate(tables)[:, 4]).all()

    @pytest.mark.parametrize("name", ["Test002", "Test/Test002", "ucsdped2/Test/Test002"])
    def test_clip_is_matched_by_the_last_name_component(self, published, name):
        assert len(imported(published, ArrayVideo(walkers(2), names=(name,)))) == 2

    def test_boxes_are_scaled_with_the_frames(self, published):
        video = ArrayVideo(walkers(7), source_scale=2)
        video.height //= 2
        expected = [[0, 0.25, 1, 0.75, np.nan, -1], [2, 1.25, 3, 1.75, np.nan, -1]]
        np.testing.assert_array_equal(imported(published, video)[0], expected)

    def test_boxes_of_skipped_frames_are_dropped(self, published):
        video = ArrayVideo(walkers(3))
        video.numbers, video.index = np.array([0, 4, 6]), ArrayVideo(walkers(7)).index
        tables = imported(published, video, rows=2)
        assert [table[0, 0] for table in tables] == [0, 20, 36]

    @pytest.mark.parametrize(
        ("video", "message"),
        [
            (ArrayVideo(walkers(6)), "test/Test001 has 6 frames, but published.npz has boxes for 7; import"),
            (ArrayVideo(walkers(7), names=("a/b",)), "published.npz has no boxes for b; it has Test001, Test002"),
        ],
        ids=["another number of frames", "no such clip"],
    )
    def test_mismatched_video_is_rejected(self, published, video, message):
        with pytest.raises(SourceError, match=message):
            imported(published, video)

    @pytest.mark.parametrize(
        ("arrays", "message"),
        [
            ({"a": np.zeros(3)}, "has no boxes"),
            ({"a_boxes": np.zeros((3, 4)), "a_offsets": np.array([0, 2])}, "does not split a_boxes"),
            ({"a_boxes": np.zeros((3, 5)), "a_offsets": np.array([0, 3])}, "does not split a_boxes"),
            ({"a_boxes": np.zeros((3, 4)), "a_offsets": np.array([0, 4, 3])}, "does not split a_boxes"),
            (
                {"a_boxes": np.array([{}, []], object), "a_offsets": np.array([0, 2])},
                "not a valid npz file of plain arrays",
            ),
        ],
        ids=["no boxes", "offsets too short", "five columns", "offsets turn back", "pickled objects"],
    )
    def test_malformed_file_is_rejected(self, tmp_path, arrays, message):
        np.savez(tmp_path / "odd.npz", **arrays)
        recipe = BoxImportRecipe.configured({"files": ["odd.npz"]}, context(tmp_path))
        with pytest.raises(WeightsError, match=message):
            recipe.load(Machine())

    def test_non_zip_file_is_rejected(self, tmp_path):
        (tmp_path / "odd.npz").write_bytes(b"no boxes here")
        recipe = BoxImportRecipe.configured({"files": ["odd.npz"]}, context(tmp_path))
        with pytest.raises(WeightsError, match=r"odd\.npz is not a valid npz file"):
            recipe.load(Machine())

    def test_digest_depends_on_file_content_not_name(self, tmp_path):
        for name, boxes in (("a", 1), ("b", 1), ("c", 2)):
            np.savez(tmp_path / f"{name}.npz", x_boxes=np.full((1, 4), boxes), x_offsets=np.array([0, 1]))
        digests = [BoxImportRecipe.configured({"files": f"{name}.npz"}, context(tmp_path)).digest for name in "abc"]
        assert digests[0] == digests[1] != digests[2]

    @pytest.mark.shared
    def test_precomputed_ped2_boxes(self, shared):
        folder = shared / "data/ucsdped2"
        recipe = BoxImportRecipe.configured({"files": ["vec_boxes_train.npz", "vec_boxes_test.npz"]}, context(folder))
        clips = recipe.load(Machine()).clips
        boxes, offsets = clips["Test001"]
        assert (len(boxes), len(offsets), offsets[1], len(clips)) == (3790, 181, 19, 12)


NETWORKS = {"yolox_nano.onnx": (3, "yolox", False), "rtmdet_nano.onnx": (3, "boxes", True)}
NANODET = "nanodet.onnx"


@pytest.fixture(params=NETWORKS)
def network(request, shared):
    """(name, recipe) of a pretrained detector, with the golden data's score threshold of 0.25."""
    return request.param, detector(shared / "weights/onnx", request.param, floor=0.25)


@pytest.fixture
def golden_frames(shared):
    import cv2

    return {k: cv2.imread(str(shared / f"golden/onnx/frame{k}.png"))[..., ::-1] for k in (100, 300, 1100)}


def detector(folder, name, **parameters):
    return OnnxDetectorRecipe(weights=find_weights(name, [folder]), **parameters)


@pytest.mark.shared
def test_the_names_of_a_catalog_file_are_counted(shared):
    def configured(*names):
        context = Context("folder", (shared / "weights/onnx",), {})
        return OnnxDetectorRecipe.configured({"weights": "rtmdet_nano.onnx", "names": names}, context)

    assert configured("person").person == 0
    with pytest.raises(ConfigError, match=r"lists 2 classes, but rtmdet_nano\.onnx has 1"):
        configured("head", "person")


@pytest.mark.shared
class TestNetworks:
    def test_layout_is_detected_from_the_file(self, network):
        name, recipe = network
        backend = recipe.load(Machine(batch=3))
        assert (backend.batch, backend.kind, backend.normalised) == NETWORKS[name]

    def test_matches_golden_boxes(self, shared, network, golden_frames):
        name, recipe = network
        golden = np.load(shared / "golden/onnx/outputs.npz")
        tables = recipe.load(Machine(batch=3)).detect(list(golden_frames.values()))
        for number, table in zip(golden_frames, tables, strict=True):
            key = f"{number}_{name.split('_')[0]}"
            np.testing.assert_allclose(table[:, :4], golden[f"{key}_boxes"], atol=0.5)
            np.testing.assert_allclose(table[:, 4], golden[f"{key}_scores"], atol=1e-3)
            np.testing.assert_array_equal(table[:, 5], golden[f"{key}_labels"][: len(table)])

    def test_batched_and_single_frame_results_match(self, network, golden_frames):
        frames = [*golden_frames.values(), np.zeros((50, 70, 3), np.uint8)]
        single, batched = (network[1].load(Machine(batch=batch)).detect(frames) for batch in (1, 4))
        for one, other in zip(single, batched, strict=True):
            np.testing.assert_allclose(one, other, atol=1e-3)
        assert len(batched[3]) == 0

    def test_nanodet_finds_the_person(self, shared, golden_frames):
        """An independent run gave a score of 0.86 at [383, 8, 546, 374] in golden frame 300."""
        backend = detector(shared / "weights/onnx", NANODET, floor=0.5).load(Machine())
        assert (backend.kind, backend.normalised) == ("nanodet", True)
        (table,) = backend.detect([golden_frames[300]])
        np.testing.assert_allclose(table, [[383, 8, 546, 374, 0.86, 0]], atol=3)
        assert abs(table[0, 4] - 0.86) < 0.01
        golden = np.load(shared / "golden/onnx/outputs.npz")
        assert box_iou(table, golden["300_yolox_boxes"][:1])[0, 0] > 0.95

    def test_size_must_match_a_fixed_input_size(self, shared):
        recipe = detector(shared / "weights/onnx", "yolox_nano.onnx", size=(320, 320))
        with pytest.raises(WeightsError, match=r"only accepts frames of size \(416, 416\), but 'size' is \(320, 320\)"):
            recipe.load(Machine())

    def test_network_for_another_task_is_rejected(self, shared):
        recipe = detector(shared / "weights/onnx", "ultralight_simplepose_256x192.onnx")
        with pytest.raises(WeightsError, match="neither raw YOLOX"):
            recipe.load(Machine())


@pytest.mark.shared
class TestOnnx(BoxesConformance):
    @pytest.fixture(autouse=True, params=[*NETWORKS, NANODET], scope="class")
    def _network(self, request, shared):
        request.cls.load = staticmethod(cache(detector(shared / "weights/onnx", request.param, floor=0.25).load))

    def backend(self, machine):
        return self.load(machine)


def test_invalid_onnx_file_is_rejected(tmp_path):
    (tmp_path / "x.onnx").write_bytes(b"no network")
    with pytest.raises(WeightsError, match=r"x\.onnx is not a valid ONNX file"):
        detector(tmp_path, "x.onnx").load(Machine())


def test_missing_onnxruntime_gives_an_install_hint(monkeypatch, tmp_path):
    (tmp_path / "x.onnx").write_bytes(b"never opened")
    monkeypatch.setitem(__import__("sys").modules, "onnxruntime", None)
    with pytest.raises(PackageMissing, match=r"needs onnxruntime, which is not installed; run .*pip install"):
        detector(tmp_path, "x.onnx").load(Machine())


@pytest.mark.parametrize(("said", "count"), [("3", 3), ("", None)])
def test_thread_count_follows_omp_num_threads(monkeypatch, said, count):

    monkeypatch.setenv("OMP_NUM_THREADS", said)
    assert session_threads() == (count or usable_cores())


def test_digest_ignores_the_names_of_files_in_a_list():
    first, second = ({"parameters": {"files": [{"name": name, "sha256": "0" * 64}]}} for name in "ab")
    assert recipe_digest(first) == recipe_digest(second)
