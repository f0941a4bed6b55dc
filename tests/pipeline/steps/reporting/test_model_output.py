"""A preview shows each frame's own output, up to the end of a long video."""

from types import SimpleNamespace

import av
import cv2
import numpy as np
import pytest

from features.datasets.people import NO_TRACK_ID, make_people
from features.evaluate.events.ranking import DescribedEvent
from features.evaluate.scores import Scores
from features.extract.poses.table import person_boxes
from features.models.events import AnomalyEvent
from features.models.scores import ScoresWriter
from features.pipeline.steps.reporting.model_output import ModelOutput
from features.pipeline.steps.reporting.previews import PreviewBuilder
from features.pipeline.steps.reporting.scored_events import ModelScores
from features.report.drawing import draw_scores
from features.report.media import overlays
from features.report.media.footage import Footage
from features.report.media.previews import PersonTimelines, make_previews
from features.store.store import Store
from features.video.reading import make_index
from features.video.sampling import Sampling
from tests.support.skeletons import skeletons
from tests.support.stored_poses import SyntheticRecipe, write_poses

SOURCE = "c" * 64
ROW = 1  # another video comes first, in the run and in the scores
FRAMES = 1010
EMPTY = 502
HEIGHT, WIDTH = 80, 160
# Both sides of each boundary between blocks of poses. Previews share an overlay, so it must also go back.
SHOWN = [0, 1, 499, 500, 501, EMPTY, 503, 999, 1000, FRAMES - 1, 2]
BLACK = np.zeros((HEIGHT, WIDTH, 3), np.uint8)
STAGE = SimpleNamespace(label="model", feature=lambda kind: kind, recipe=SimpleNamespace(_ignored_regions=()))


@pytest.fixture
def run(tmp_path):
    sources = ["0" * 64, SOURCE]
    store = Store(tmp_path / "store", create=True)
    keys = {"poses": sources, "tracks": sources}
    return SimpleNamespace(store=store, keys=keys, videos=SimpleNamespace(digests=sources))


def stored_scorer(run, objects=None, ids=None, **cells):
    identified = ids is not None
    with run.store.create("scores", SOURCE, recipe=SyntheticRecipe(), inputs={}) as out:
        writer = ScoresWriter(out, identified, cells=list(cells))
        writer.video("0" * 64, np.zeros(2), np.ones((1, 6)), [4], cells=dict.fromkeys(cells, np.ones((2, 4, 5))))
        writer.video(SOURCE, np.zeros(FRAMES), objects, ids, cells=cells)
        writer.close()

    scores = Scores(run.store.open("scores", SOURCE))
    persons = PersonTimelines(scores) if identified else None
    return ModelScores(STAGE, SOURCE, frozenset(scores.sources), scores, persons)


def centre_of(image, colour, tolerance=0):
    """Return the centre (x, y) of the pixels with this colour, or None if there are none."""
    points = np.argwhere(np.abs(image.astype(int) - colour).max(axis=2) <= tolerance)[:, ::-1]
    return ((points.min(axis=0) + points.max(axis=0)) / 2).tolist() if len(points) else None


def box_around(frame, x, y, score=1.0):
    return [frame, x - 10, y - 6, x + 10, y + 6, score]


def test_boxes(run):
    frames = np.delete(np.arange(FRAMES), EMPTY)
    high = {frame: [20 + frame % 37, 20 + frame // 37] for frame in frames}
    low = {frame: [90 + frame // 31, 20 + frame % 31] for frame in frames}
    objects = [box_around(frame, 2 * x, 2 * y, score=2) for frame, (x, y) in high.items()]
    objects += [box_around(frame, 2 * x, 2 * y, score=1) for frame, (x, y) in low.items()]
    draw = ModelOutput(run, ROW, stored_scorer(run, np.array(objects, float))).overlay

    for frame in SHOWN:
        image = draw(BLACK, frame, 0.5)
        assert centre_of(image, overlays.HIGHLIGHT_COLOUR) == high.get(frame), frame
        assert centre_of(image, overlays.DEFAULT_COLOUR) == low.get(frame), frame


@pytest.mark.integration
@pytest.mark.parametrize("block", [1, 500, FRAMES])
@pytest.mark.parametrize("tracked", [True, False], ids=["tracks", "no tracks"])
def test_skeletons(run, monkeypatch, block, tracked):
    monkeypatch.setattr("features.report.media.previews._SKELETON_BLOCK_FRAMES", block)
    random = np.random.default_rng(0)
    frames = np.repeat(np.delete(np.arange(FRAMES), EMPTY), 3)
    ids = np.resize([7, NO_TRACK_ID, 4] if tracked else NO_TRACK_ID, len(frames))
    centres = random.uniform(20, 2 * WIDTH - 20, len(frames)) + 1j * HEIGHT
    people = make_people(frames, ids, skeletons(centres).round())
    write_poses(run.store, SOURCE, people, FRAMES)
    if not tracked:
        del run.keys["tracks"]

    scores = random.random(len(frames), np.float32).astype(float)
    scores[::7] = np.nan
    scored = np.isfinite(scores)
    objects = np.column_stack([frames, person_boxes(people), scores])
    scorer = stored_scorer(run, objects[scored], ids[scored])
    draw = ModelOutput(run, ROW, scorer).overlay

    halved = make_people(frames, ids, people.keypoints * (0.5, 0.5, 1))
    for frame in SHOWN:
        rows = frames == frame
        expected = draw_scores(BLACK, halved.only(rows), scores[rows], *scorer.persons.scale)
        assert expected.any() == (frame != EMPTY)
        np.testing.assert_array_equal(draw(BLACK, frame, 0.5), expected, err_msg=f"frame {frame}")


@pytest.mark.parametrize("names", [["cell_scores"], ["cell_scores", "cell_attention"]], ids=["cells", "attention"])
def test_maps_and_masks(run, names):
    grid = (30, 40)
    marking = np.eye(30 * 40, dtype=bool).reshape(-1, *grid)  # map k marks cell k
    cells = {name: marking[50 * panel :][:FRAMES] for panel, name in enumerate(names)}
    masks = {frame: marking[frame + 100] for frame in SHOWN if frame != EMPTY}
    draw = ModelOutput(run, ROW, stored_scorer(run, **cells)).maps_overlay(masks)

    for frame in SHOWN:
        image = draw(np.zeros((*grid, 3), np.uint8), frame, 1.0)
        for name, panel in zip(names, np.split(image, len(names)), strict=True):
            outline = (panel == overlays.WHITE).all(axis=2)
            np.testing.assert_array_equal(outline, masks.get(frame, False))
            np.testing.assert_array_equal(panel.any(axis=2) & ~outline, cells[name][frame])


def grey_level(frame):
    return 10 * (frame % 11)


@pytest.fixture(scope="module")
def footage(tmp_path_factory):
    path = tmp_path_factory.mktemp("video") / "long.mp4"
    with av.open(str(path), "w") as file:
        stream = file.add_stream("libx264", rate=25, options={"preset": "ultrafast"}, width=WIDTH, height=HEIGHT)
        for frame in range(FRAMES):
            planes = np.full((HEIGHT * 3 // 2, WIDTH), 128, np.uint8)
            planes[:HEIGHT] = 16 + round(grey_level(frame) * 219 / 255)
            file.mux(stream.encode(av.VideoFrame.from_ndarray(planes, format="yuv420p")))
        file.mux(stream.encode())
    return Footage(path, make_index(path), Sampling())


@pytest.fixture
def builder(run, footage, monkeypatch):
    monkeypatch.setattr(PreviewBuilder, "footage", footage)
    return PreviewBuilder(run, ROW, threads=1)


def pacing(frame):
    """Return the centre of an object that walks to and fro."""
    return [20 + 6 * abs(frame % 38 - 19), 60]


def event_at(frame):
    box = box_around(frame, *pacing(frame))[1:5]
    return DescribedEvent(AnomalyEvent(frame, frame, frame, 1.0), box=tuple(box), frame=frame)


@pytest.mark.integration
def test_encoded_previews_show_each_frame_with_its_own_box(run, builder, tmp_path, monkeypatch):
    monkeypatch.setattr(overlays, "HIGHLIGHT_COLOUR", overlays.WHITE)  # thin lines lose their hue in H.264
    monkeypatch.setattr("features.pipeline.steps.reporting.previews.MAX_OVERVIEW_FRAMES", 20)
    scorer = stored_scorer(run, np.array([box_around(frame, *pacing(frame)) for frame in range(FRAMES)]))
    clips = [range(6), range(495, 503), range(499, 506), range(FRAMES - 6, FRAMES)]
    specs = [builder.moment(scorer, event_at(frames[2]), frames) for frames in clips]
    specs.append(builder.whole(SimpleNamespace(moments={"model": [event_at(FRAMES - 1)]}), [scorer], short=False))

    for spec, preview in zip(specs, make_previews(builder.footage, specs, tmp_path / "media"), strict=True):
        with av.open(str(tmp_path / preview.mp4)) as clip:
            images = [frame.to_ndarray(format="rgb24") for frame in clip.decode(video=0)]
        poster = cv2.imread(str(tmp_path / preview.jpeg))[..., ::-1]
        for frame, image in zip([*spec.numbers, spec.poster], [*images, poster], strict=True):
            assert np.median(image) == pytest.approx(grey_level(frame), abs=4), frame
            assert centre_of(image, overlays.WHITE, tolerance=70) == pytest.approx(pacing(frame), abs=1), frame


@pytest.mark.integration
def test_a_clip_keeps_its_box_in_gaps_that_reach_beyond_it(run, builder):
    gap = overlays.MAX_GAP_FRAMES
    seen = [600 - gap, *range(601, 609), 609 + gap]
    scorer = stored_scorer(run, np.array([box_around(frame, *pacing(604)) for frame in seen]))
    draw = builder.moment(scorer, event_at(604), range(600, 610)).drawing()

    for frame in range(600, 610):
        assert centre_of(draw(BLACK, frame, 1.0), overlays.HIGHLIGHT_COLOUR) == pacing(604), frame
