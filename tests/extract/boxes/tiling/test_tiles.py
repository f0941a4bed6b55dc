"""Small people: the default filter, tiles, and the statistic `missed_people`."""

from dataclasses import replace
from types import SimpleNamespace

import numpy as np
import pytest

from bench.support.reference_people import wide_view
from features import compute, registry
from features.errors import ConfigError
from features.extract.boxes import onnx
from features.extract.boxes.backend import FrameBlock, blocks_with_neighbours
from features.extract.boxes.recipe import BoxesRecipe
from features.extract.boxes.tiling.missed_people import missed_people_warning
from features.extract.boxes.tiling.tiles import Tiling
from features.extract.feature import Machine
from features.extract.frames.recipe import FramesRecipe
from features.recipe import Context
from features.store.store import Store
from features.utils.iou import box_iou
from tests.extract.boxes.blobs import Blobs, crowd, draw
from tests.extract.boxes.boxes_conformance import ArrayVideo


@pytest.fixture(autouse=True)
def _blobs(monkeypatch):
    monkeypatch.setitem(registry.BUILTIN["boxes"], "blobs", "tests.extract.boxes.blobs:BlobRecipe")


def resolve(entry, dataset="folder", weights=()):
    return BoxesRecipe.resolve(entry, Context(dataset, weights, {"frames": FramesRecipe()}))


def detect(frame, **options):
    (block,) = blocks_with_neighbours(ArrayVideo(frame[None]), 1)
    return sorted(resolve({"detector": "blobs", **options}).load(Machine()).find(block)[0][:, :4].tolist())


@pytest.fixture
def extract(tmp_path):
    def run(video, **options):
        recipe, store = resolve({"detector": "blobs", **options}), Store(tmp_path / "store", create=True)
        key = f"{len(list(store.artifacts())):064x}"
        with store.create("boxes", key, recipe=recipe, inputs={}) as out:
            recipe.load(Machine()).extract(video, out, lambda done: None)
        with store.open("boxes", key) as artifact:
            return artifact["boxes"][:], artifact.meta["statistics"]

    return run


def video_of(boxes, frames=20, **options):
    return ArrayVideo(np.stack([draw(boxes)] * frames), **options)


@pytest.mark.parametrize("size", [(1080, 1920), (2160, 3840)])
def test_the_default_filter_keeps_a_distant_person_at_any_frame_size(size):
    person = np.float32([[100, 100, 112, 130, 0.9, 0]])
    assert len(resolve({"detector": "blobs"}).keep.choose([person], *size)[0]) == 1
    assert len(resolve({"preset": "lbrspr", "detector": "blobs", "motion": "off"}).keep.choose([person], *size)[0]) == 0


RELEASED_FILTER = {"min_area": 0.0026, "per_class": False, "best_class": False}


@pytest.mark.shared
@pytest.mark.parametrize(
    ("entry", "digest"),
    [
        ({"preset": "lbrspr", "detector": "yolox_nano.onnx", "motion": "gradient"}, "20c7909958afaaac"),
        ({"preset": "vec", "detector": "yolox_nano.onnx", "motion": "gradient"}, "eb372e2f54b0bfcc"),
        ({"preset": "hf2vad", "detector": "yolox_nano.onnx", "motion": "gradient"}, "eb372e2f54b0bfcc"),
        ({"preset": "yolo-nano", **RELEASED_FILTER}, "33d4286059bbdc01"),
        ({"backend": "onnx", "weights": "yolox_nano.onnx", **RELEASED_FILTER, "tile": None}, "33d4286059bbdc01"),
    ],
)
def test_the_papers_presets_and_the_released_filter_keep_their_keys(shared, entry, digest):
    assert resolve(entry, weights=(shared / "weights",)).digest.startswith(digest)


@pytest.mark.parametrize(
    ("entry", "message"),
    [
        ({"preset": "motion", "tile": 100}, "needs a detector"),
        ({"detector": "import", "tile": 100}, "needs a detector"),
        ({"detector": "blobs", "tile": 8}, "tile.*32"),
        ({"detector": "blobs", "tile": True}, "tile"),
        ({"detector": "blobs", "tile_score": 0.5}, "no effect"),
    ],
)
def test_invalid_tiles_are_rejected(entry, message):
    with pytest.raises(ConfigError, match=message):
        resolve(entry)


def test_tiles_cover_the_frame_and_overlap_by_a_fifth():
    for height, width, side in np.random.default_rng(0).integers(32, 2000, (200, 3)).tolist():
        windows = Tiling(side, 0).windows(height, width)
        assert (len(windows) == 0) == (side >= max(height, width))
        for axis, length in enumerate((width, height) if len(windows) else ()):
            starts, ends = np.unique(windows[:, axis]), np.unique(windows[:, axis + 2])
            assert starts[0] == 0 and ends[-1] == length and (ends - starts == min(side, length)).all()
            assert (ends[:-1] - starts[1:] >= side / 5).all()


@pytest.mark.integration
def test_a_person_of_any_size_gets_exactly_one_box_anywhere():
    """Some fit into the overlap of the tiles, some only into the whole frame, and some into neither."""
    random = np.random.default_rng(0)
    for tall in [*range(12, 60), *range(60, 200, 10)] * 3:
        wide = max(6, tall // 3)
        x, y = int(random.integers(0, 600 - wide)), int(random.integers(0, 240 - tall))
        person = [x, y, x + wide, y + tall]
        assert detect(draw([person], width=600), tile=80) == [person]


@pytest.mark.integration
def test_a_person_on_every_seam_is_joined():
    for y in range(0, 200, 3):
        person = [200, y, 213, y + 40]
        assert detect(draw([person], width=600)) == [] and detect(draw([person], width=600), tile=80) == [person]


def test_weak_boxes_of_tiles_are_dropped():
    frame = draw(crowd(3, 16), level=70)
    assert detect(frame, tile=100) == [] and len(detect(frame, tile=100, tile_score=0.2)) == 3


def merge(whole, first_tile):
    class Fixed(Blobs):
        def boxes(self, block, found):
            return [np.float32(first_tile), *[np.empty((0, 6), np.float32)] * (len(found) - 1)]

    (block,) = blocks_with_neighbours(video_of([], 1), 1)
    return Tiling(100, 0.35).detect(Fixed(), block, 0, np.float32(whole).reshape(-1, 6))[:, :4].tolist()


def test_a_box_that_fills_its_tile_is_dropped():
    assert merge([], [[3, 3, 95, 90, 0.9, 0]]) == []


def test_people_replace_the_box_of_their_group_but_not_that_of_a_car():
    people = [[10, 10, 25, 50, 0.6, 0], [26, 10, 41, 50, 0.6, 0]]
    assert merge([[10, 10, 41, 50, 0.9, 0]], people) == [person[:4] for person in people]
    assert len(merge([[10, 10, 41, 50, 0.9, 2]], people)) == 3


def test_only_a_weak_box_gives_way_to_a_distant_person_inside_it():
    distant, large = [20, 20, 30, 50], [10, 10, 70, 150]
    assert merge([[*large, 0.3, 0]], [[*distant, 0.8, 0]]) == [distant]
    assert merge([[*large, 0.7, 0]], [[*distant, 0.8, 0]]) == [distant, large]


def test_a_frame_that_fits_into_a_tile_is_detected_once():
    frame = draw(crowd(3, 40))
    assert detect(frame, tile=400) == detect(frame) != []


@pytest.mark.shared
def test_the_tiles_of_a_frame_are_one_batch(shared, monkeypatch):
    extractor = resolve({"preset": "yolo-nano", "tile": 160}, weights=(shared / "weights",)).load(Machine(batch=16))
    batches, run = [], onnx.run_padded

    def record(session, name, images, normalisation):
        batches.append(len(images))
        return run(session, name, images, normalisation)

    monkeypatch.setattr(onnx, "run_padded", record)
    video = SimpleNamespace(index=SimpleNamespace(reader="pyav"))
    extractor.find(FrameBlock(video, 0, np.zeros((3, 240, 360, 3), np.uint8)))
    assert batches == [1, 6]


def test_estimates_count_the_tiles_and_the_probe():
    plain, tiled = resolve({"detector": "blobs"}), resolve({"detector": "blobs", "tile": 480})
    one = plain.estimated_seconds(960, 1712)
    assert tiled.estimated_seconds(960, 1712) == pytest.approx(16 * one)
    assert plain._seconds_per_video(960, 1712) == pytest.approx(6 * 6 * one)
    assert resolve("motion")._seconds_per_video(960, 1712) == 0


def test_missed_people_is_the_fraction_without_a_box(extract):
    video = video_of([*crowd(3, 20), (200, 100, 215, 140)])
    boxes, statistics = extract(video)
    assert len(boxes) == 20 and statistics["missed_people"] == 0.75
    assert "about 75% of the people in video a " in (warning := missed_people_warning("boxes", None, {"a": statistics}))
    assert warning.endswith("try tile: 160.")
    boxes, statistics = extract(video, tile=160)
    assert len(boxes) == 80 and statistics["missed_people"] == 0
    assert missed_people_warning("boxes", 160, {"a": statistics}) == ""


def test_the_warning_names_the_other_causes(extract):
    _, statistics = extract(video_of(crowd(3, 20), source_scale=3), min_area=400)
    warning = missed_people_warning("boxes", None, {"a": statistics})
    assert "tile: 160 and min_area: 64" in warning and "max_side" in warning and "from 1200 to 400" in warning


def test_one_static_object_raises_no_warning(extract):
    assert extract(video_of(crowd(1, 20)))[1]["missed_people"] == 0
    _, statistics = extract(video_of([*crowd(1, 20), (200, 100, 215, 140)]))
    assert missed_people_warning("boxes", None, {"a": statistics}) == ""


def test_an_outlier_is_ignored_unless_it_has_another_frame_size(extract):
    ordinary = dict.fromkeys(map(str, range(20)), extract(video_of(crowd(3, 40)))[1])
    small = extract(video_of(crowd(3, 20)))[1]
    wide = extract(ArrayVideo(np.stack([draw(crowd(3, 20), width=500)] * 6)))[1]
    assert missed_people_warning("boxes", None, {**ordinary, "small": small, "released": {}}) == ""
    assert "people in video wide " in missed_people_warning("boxes", None, {**ordinary, "wide": wide})


def test_the_probe_does_not_change_a_detector_with_state(extract, monkeypatch):
    def count_calls(self, block, found):
        self.calls.append(None)
        return [np.float32([[0, 0, 20, 20 + len(self.calls), 0.9, 0]])] * len(found)

    monkeypatch.setattr(Blobs, "boxes", count_calls)
    assert extract(video_of([], 40))[0][:, 3].tolist() == [21] * 16 + [22] * 16 + [23] * 8


def test_a_plug_in_that_rejects_tiles_keeps_its_boxes(extract, monkeypatch, caplog):
    monkeypatch.setattr(Blobs, "find", lambda self, grey, find=Blobs.find: find(self, grey.reshape(240, 400)))
    boxes, statistics = extract(video_of(crowd(3, 40)))
    assert len(boxes) == 60 and "missed_people" not in statistics and "cannot check for missed people" in caplog.text


def test_live_chunks_are_not_probed(extract):
    chunk = video_of(crowd(3, 20))
    chunk.index = replace(chunk.index, reader="none")
    assert "missed_people" not in extract(chunk)[1]


@pytest.mark.shared
@pytest.mark.integration
def test_tiles_find_the_real_people_of_a_wide_view(shared, tmp_path, caplog):
    ((video, references),) = wide_view(tmp_path, frames=2)
    recall, missed = [], []
    for tile in (None, 480):
        entry = {"preset": "yolo-nano", "per_class": True, "tile": tile}
        with compute(video, boxes=entry, store=tmp_path / "store", weights=shared / "weights")["boxes"] as boxes:
            frames = zip(references, map(boxes.table("boxes").frame, range(2)), strict=True)
            recall.append(np.mean([*(iou.max() > 0.4 for known, rows in frames for iou in box_iou(known.boxes, rows))]))
            missed.append(boxes.meta["statistics"]["missed_people"])
    assert recall[0] < 0.6 and recall[1] >= 0.9 and missed[0] > 0.4 > missed[1]
    assert caplog.text.count("Missed people") == 1 and "tile: 680" in caplog.text


@pytest.mark.parametrize(
    ("counts", "warns"),
    [
        ([(6, 6)] * 100, True),
        ([(6, 4)] * 3, True),
        ([(12, 6)] * 3, True),
        ([(6, 6)] * 5 + [(200, 10)], True),
        ([(6, 6)] * 2, False),
        ([(6, 2)] * 100, False),
        ([(6, 6)] * 3 + [(60, 5)] * 100, False),
    ],
)
def test_videos_of_lone_people_are_pooled(counts, warns):
    probe = {"below_min_area": 0, "frame_size": [1080, 1920], "source_side": 1920}
    videos = {f"v{k}": {"people_probe": {**probe, "found": n, "missed": m}} for k, (n, m) in enumerate(counts)}
    assert bool(missed_people_warning("boxes", None, videos)) == warns
