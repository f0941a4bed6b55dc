"""The output of `features view`."""

import cv2
import numpy as np
import pytest

from features.cli import main
from features.cli.shared import stores
from features.datasets.base import Recording, Video
from features.errors import ConfigError
from features.exchange.view.overlays import frame_range
from features.extract.boxes.recipe import BoxesRecipe
from features.extract.cubes.recipe import CubesRecipe
from features.extract.flow.dis import DisRecipe
from features.extract.frames.recipe import FramesRecipe
from features.extract.poses.recipe import PosesRecipe
from features.extract.poses.table import PosesWriter, people_to_rows
from features.pipeline.state.dataset.sources import recording_index
from features.recipe import Context
from features.report.colours import ID_COLOURS, score_range
from features.report.media.footage import BLANK_COLOUR
from features.report.view import apply_layers, box_label, clip_flow_limit, draw_cubes, flow_layer, write_clip
from features.store.arrays.specs import ArraySpec
from features.store.arrays.table import TableWriter
from features.store.manifest import new_manifest
from features.store.store import Store
from features.video.reading import make_index
from features.video.source import source_digest
from tests.report.sample import walkers

FRAMES = 8
KEYS = {"boxes": "b" * 64, "flow": "f" * 64, "cubes": "c" * 64}


@pytest.fixture(scope="module")
def place(tmp_path_factory):
    """A folder with a video and a store that holds its boxes, flow and cubes under `square/test/walk`."""
    folder = tmp_path_factory.mktemp("view")
    pixels = np.full((FRAMES, 128, 160, 3), 60, np.uint8)
    for number, frame in enumerate(pixels):
        frame[40:80, 10 + 8 * number : 30 + 8 * number] = (40, 60, 220)
    write_clip(folder / "walk.mp4", iter(pixels), 25)
    index = make_index(folder / "walk.mp4")
    store = Store(folder / "store", create=True)
    recipes = {"frames": FramesRecipe(), "flow": DisRecipe(frames=FramesRecipe())}
    recipes["boxes"] = BoxesRecipe.resolve("motion", Context("square", (), recipes))
    recipes["cubes"] = CubesRecipe.resolve("lbrspr", Context("square", (), recipes))
    fill = {"boxes": fill_boxes, "flow": fill_flow, "cubes": fill_cubes}
    for kind, key in KEYS.items():
        with store.create(kind, key, recipe=recipes[kind], inputs={"source": index.digest}) as out:
            fill[kind](out)
    features = {kind: {index.digest: key} for kind, key in KEYS.items()}
    root = new_manifest(folder, {"square": {"test/walk": index.digest}}, {"square": features}, {})
    store.write_manifest(root.project, root)
    return folder


def fill_boxes(out):
    table = TableWriter(out, "boxes", ("x1", "y1", "x2", "y2", "score", "label", "origin"))
    for number in range(FRAMES):
        table.frame(np.array([[10 + 8 * number, 40, 30 + 8 * number, 80, np.nan, -1, 1]], np.float32))
    table.close()


def fill_flow(out):
    out.add(ArraySpec("flow", "int16", (2, 128, 160), scale_factor=1 / 64, fill_value=-32768))
    rows = np.zeros((FRAMES - 1, 2, 128, 160), np.float32)
    rows[:, 0, 40:80] = 8
    out.append("flow", rows)


def fill_cubes(out):
    out.add(ArraySpec("cubes", "uint8", (5, 32, 32, 3), 64))
    out.append("cubes", np.full((FRAMES, 5, 32, 32, 3), 200, np.uint8))
    fill_boxes(out)


def view(place, *words):
    return main(["view", "square/test/walk", "--store", str(place / "store"), *map(str, words)])


@pytest.mark.parametrize(("kind", "width"), [("overlay", 320), ("boxes", 160), ("flow", 320)])
def test_a_clip_shows_the_frames_with_their_boxes_and_flow(place, tmp_path, kind, width):
    import av

    out = tmp_path / "out.mp4"
    assert view(place, "--kind", kind, "--source", place / "walk.mp4", "--out", out) == 0
    with av.open(str(out)) as file:
        shown = [frame.to_ndarray(format="rgb24") for frame in file.decode(video=0)]
    assert (len(shown), shown[0].shape) == (FRAMES, (128, width, 3))
    red = shown[3][60, 34, 0]  # left edge of the box: orange over the blue square
    assert (red > 100) == (kind != "flow")


def test_stills_of_some_frames(place, tmp_path, capsys):
    out = tmp_path / "out.png"
    assert view(place, "--kind", "boxes", "--source", place / "walk.mp4", "--frames", "2:5", "--out", out) == 0
    assert cv2.imread(str(out)).shape == (128, 3 * 160, 3)
    assert capsys.readouterr().out == f"{out}\n"


def test_cubes_need_no_video(place, tmp_path):
    assert view(place, "--kind", "cubes", "--out", tmp_path / "sheet.png") == 0
    assert cv2.imread(str(tmp_path / "sheet.png")).shape == (2 * 84, 4 * 328, 3)


def test_default_output_name_comes_from_the_video(place, tmp_path, monkeypatch):
    monkeypatch.chdir(tmp_path)
    assert view(place, "--kind", "cubes") == 0
    assert [path.name for path in tmp_path.iterdir()] == ["square-test-walk-cubes.png"]


@pytest.mark.parametrize(
    ("words", "message"),
    [
        (["--source", "{walk}", "--frames", "99:"], "--frames 99: selects none of the 8 frames"),
        (["--kind", "cubes", "--out", "x.mp4"], "cubes are rendered as one image and cannot be written to x.mp4"),
        (["--config-file", "none.yaml"], "/test/walk; pass --source PATH or --config-file FILE"),
        (["--source", "{walk}", "--out", "x.avi"], "the file name must end in one of .mp4, .gif, .png"),
        (["--source", "{other}"], "differs from the video stored as square/test/walk"),
    ],
)
def test_errors_are_one_line(place, tmp_path, capsys, monkeypatch, words, message):
    monkeypatch.chdir(tmp_path)
    write_clip(tmp_path / "other.mp4", iter(np.zeros((2, 64, 64, 3), np.uint8)), 25)
    names = {"walk": place / "walk.mp4", "other": tmp_path / "other.mp4"}
    assert view(place, *(word.format(**names) for word in words)) == 2
    errors = capsys.readouterr().err
    assert message in errors and errors.count("\n") == 1


def test_unknown_dataset_lists_the_available_ones(place, capsys):
    assert main(["view", "circle/test/walk", "--store", str(place / "store")]) == 2
    assert "available: square" in capsys.readouterr().err


def test_video_without_pixels_is_drawn_on_a_blank_background(tmp_path, monkeypatch):
    """Only precomputed poses of this video are available, not its frames."""
    published = tmp_path / "walk.json"
    published.write_text("{}", encoding="utf-8")
    recording = Recording(FRAMES, 120, 200, 25.0)
    source = recording_index(source_digest(published), recording).digest
    store = Store(tmp_path / "store", create=True)
    poses = PosesRecipe.resolve("import", Context("square", (), {"frames": FramesRecipe()}))
    with store.create("poses", "a" * 64, recipe=poses, inputs={"source": source}) as out:
        writer = PosesWriter(out, identified=True)
        for _ in range(FRAMES):
            writer.frame(people_to_rows(walkers(2)), np.array([3, 4]))
        writer.close()
    root = new_manifest(tmp_path, {"square": {"walk": source}}, {"square": {"poses": {source: "a" * 64}}}, {})
    store.write_manifest(root.project, root)
    video = Video("walk", published, "test", recording=recording)
    monkeypatch.setattr(stores, "find_source_video", lambda *_: video)
    words = ["view", "square/walk", "--store", str(store.path), "--frames", "0:1", "--out", str(tmp_path / "out.png")]
    assert main(words) == 0
    image = cv2.imread(str(tmp_path / "out.png"))[..., ::-1]
    assert image.shape == (120, 200, 3) and image[0, 199].tolist() == list(BLANK_COLOUR)
    assert (image == ID_COLOURS[3]).all(axis=2).any() and (image == ID_COLOURS[4]).all(axis=2).any()


@pytest.mark.parametrize("name", ["clip.mp4", "clip.gif", "clip.png"])
def test_missing_output_folder_is_reported_before_decoding(place, tmp_path, capsys, name):
    out = tmp_path / "nowhere" / name
    assert view(place, "--kind", "boxes", "--source", place / "walk.mp4", "--out", out) == 2
    assert (
        capsys.readouterr().err
        == f"features view: there is no folder {out.parent} for {name}; create it, or change --out\n"
    )


@pytest.mark.parametrize(
    ("named", "message"),
    [
        ({}, "no scores 'square'"),
        ({"square/a": "a" * 64, "square/b": "b" * 64}, "none of the models (a, b) has scored walk; pass --model NAME"),
    ],
)
def test_missing_or_ambiguous_model_is_an_error(tmp_path, capsys, place, named, message):
    store = Store(tmp_path / "store", create=True)
    recipe = PosesRecipe.resolve("import", Context("square", (), {"frames": FramesRecipe()}))
    with store.create("poses", "d" * 64, recipe=recipe, inputs={"source": "e" * 64}) as out:
        PosesWriter(out).close()
    features = {"square": {"poses": {"e" * 64: "d" * 64}}}
    root = new_manifest(tmp_path, {"square": {"walk": "e" * 64}}, features, {"scores": named})
    store.write_manifest(root.project, root)
    assert main(["view", "square/walk", "--store", str(store.path), "--kind", "scores"]) == 2
    assert message in capsys.readouterr().err


@pytest.mark.parametrize(
    ("scores", "scale"),
    [
        (np.arange(101.0), (1, 99)),
        ([*np.arange(101.0), *[1e6] * 20], (1.2, 90 + 3 * 60)),
        ([np.nan, 3.0], (3, 3)),
        ([], (0, 1)),
        ([np.nan], (0, 1)),
    ],
)
def test_score_colour_range_excludes_outliers(scores, scale):
    assert score_range(np.array(scores)) == pytest.approx(scale)


@pytest.mark.parametrize(
    ("wish", "stills", "numbers"),
    [(":", None, range(20)), ("5:8", None, range(5, 8)), ("18:", None, range(18, 20)), (":", 6, range(0, 20, 4))],
)
def test_frames_can_be_chosen(wish, stills, numbers):
    assert frame_range(wish, 20, stills) == numbers


@pytest.mark.parametrize("wish", ["5", "a:b", "-3:2", "20:"])
def test_malformed_frame_range_is_rejected(wish):
    with pytest.raises(ConfigError, match="--frames"):
        frame_range(wish, 20, None)


@pytest.mark.parametrize(
    ("score", "origin", "label"), [(0.456, 0, "0.46"), (np.nan, 1, "motion"), (np.nan, 2, "imported")]
)
def test_boxes_are_labelled_by_score_or_origin(score, origin, label):
    assert box_label(np.array([0, 0, 1, 1, score, -1, origin])) == label


def test_boxes_are_labelled_by_their_class():
    assert box_label(np.array([0, 0, 1, 1, 0.9, 2, 0])) == "car 0.90"
    own = {2: "bicycle"}
    assert box_label(np.array([0, 0, 1, 1, 0.9, 2, 0]), own) == "bicycle 0.90"
    assert box_label(np.array([0, 0, 1, 1, 0.9, 0, 0]), own) == "0.90"


def test_flow_uses_one_scale_for_all_frames(place):
    with Store(place / "store").open("flow", KEYS["flow"]) as flow:
        assert clip_flow_limit(flow) == 8
        images = list(apply_layers(np.zeros((2, 128, 160, 3), np.uint8), [0, FRAMES - 1], [flow_layer(flow)]))
    assert all(image[60, 160 + 20].tolist() == [255, 0, 0] for image in images)


def test_a_sheet_of_an_artifact_without_cubes(tmp_path, place):
    store = Store(tmp_path / "store", create=True)
    recipe = FramesRecipe()
    with store.create("cubes", "e" * 64, recipe=recipe, inputs={}) as out:
        out.add(ArraySpec("cubes", "uint8", (5, 32, 32, 3), 64))
        table = TableWriter(out, "boxes", ("x1", "y1", "x2", "y2", "score", "label", "origin"))
        table.frame(np.empty((0, 7), np.float32))
        table.close()
    with store.open("cubes", "e" * 64) as cubes:
        assert (draw_cubes(cubes, 4) == 255).all()


def test_a_range_counts_source_frames() -> None:
    assert frame_range("102:118", 50, None, np.arange(50) * 5 // 2) == range(41, 48)
