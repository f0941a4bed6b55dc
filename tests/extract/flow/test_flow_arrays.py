"""Importing the `.npy` flow of LBR-SPR, VEC and HF2-VAD."""

from pathlib import Path

import numpy as np
import pytest

import features
from features.datasets.precomputed.flow_folders import narrow_flow_folders
from features.errors import SourceError
from features.extract.feature import Machine
from features.extract.flow.arrays import check_names
from features.extract.flow.recipe import FlowRecipe
from features.extract.frames.recipe import FramesRecipe
from features.recipe import Context
from tests.extract.conformance import ArrayVideo
from tests.support.typed_commands import typed as typed
from tests.support.typed_commands import write_videos

HEIGHT, WIDTH = 24, 40
FIELDS = np.random.default_rng(0).normal(0, 9, (11, HEIGHT, WIDTH, 2)).astype(np.float32)


def write_fields(folder, name="{:03d}.npy"):
    for number, field in enumerate(FIELDS, start=1):
        np.save(folder / name.format(number), field)


def import_flow(folder, preset="lbrspr", dataset="ucsdped2"):
    context = Context(dataset, (), {"frames": FramesRecipe()})
    recipe = FlowRecipe.resolve({"preset": preset, "backend": "import"}, context)
    video = ArrayVideo(np.zeros((len(FIELDS), HEIGHT, WIDTH, 3), np.uint8))
    video.path = folder / "video.mp4"
    video.files = {"flow": folder}
    return np.concatenate([rows for rows, _ in recipe.load(Machine()).rows(video)])


@pytest.mark.parametrize(
    ("preset", "dataset", "name", "network_input"),
    [
        ("lbrspr", "ucsdped2", "{:03d}.npy", (512, 384)),
        ("lbrspr", "avenue", "cam2_{:02d}.npy", (512, 384)),
        ("hf2vad", "ucsdped2", "{:03d}.tif.npy", (1024, 768)),
        ("hf2vad", "shanghaitech", "{:04d}.jpg.npy", (1024, 640)),
    ],
)
def test_vectors_are_converted_to_pixels_of_the_frame(tmp_path, preset, dataset, name, network_input):
    write_fields(tmp_path, name)
    expected = FIELDS / network_input * (WIDTH, HEIGHT)
    np.testing.assert_allclose(import_flow(tmp_path, preset, dataset).transpose(0, 2, 3, 1), expected, rtol=1e-6)


@pytest.mark.parametrize(
    ("name", "damage", "message"),
    [
        ("011.npy", Path.unlink, "has 10 .npy files, expected one for each of the 11 frames"),
        ("004.npy", lambda path: path.rename(path.with_stem("012")), "005.npy follows 003.npy"),
        ("mean.npy", Path.touch, "mean.npy has no frame number"),
        ("004.png", Path.touch, "has images"),
        ("004.npy", lambda path: np.save(path, FIELDS[0].T), r"004.npy holds float32 \(2, 40, 24\)"),
        ("004.npy", lambda path: np.save(path, FIELDS[0].astype(np.int8)), "004.npy holds int8"),
        ("004.npy", lambda path: np.save(path, FIELDS[0] * np.nan), "004.npy has values that are not finite"),
        ("004.npy", lambda path: np.save(path, FIELDS[0].astype(object)), "004.npy is not a valid npy"),
        ("004.npy", lambda path: path.write_bytes(path.read_bytes()[:500]), "004.npy is not a valid npy"),
    ],
)
def test_a_wrong_file_is_named(tmp_path, name, damage, message):
    write_fields(tmp_path)
    damage(tmp_path / name)
    with pytest.raises(SourceError, match=message):
        import_flow(tmp_path)


def test_arrays_need_a_preset(tmp_path):
    write_fields(tmp_path)
    with pytest.raises(SourceError, match="preset: lbrspr, backend: import"):
        import_flow(tmp_path, preset=None)


@pytest.mark.parametrize("name", ["flow_x_00001.jpg", "001.npy"])
def test_a_folder_holds_flow_despite_its_other_files(tmp_path, name):
    folders = [tmp_path / each / "01" for each in ("testing/frames", "testing/flows", "training/flows")]
    for folder, file in zip(folders, ["001.jpg", name, name], strict=True):
        folder.mkdir(parents=True)
        (folder / file).touch()
        (folder / "notes.txt").touch()
    assert narrow_flow_folders("test/01", folders, tmp_path) == [folders[1]]


def test_doubtful_names():
    check_names([Path("09.npy"), Path("10.npy")], "lbrspr")
    for names, advice in ((["9.npy", "10.npy"], "unpadded"), (["09.tif.npy"], "set preset: hf2vad")):
        with pytest.raises(SourceError, match=advice):
            check_names([*map(Path, names)], "lbrspr")


@pytest.mark.parametrize("frames", [12, 1200])
def test_the_advised_padding_fits_the_last_frame(frames):
    with pytest.raises(SourceError) as raised:
        check_names([Path(f"{number + 1}.npy") for number in range(frames)], "lbrspr")
    width = len(str(raised.value).partition("named like ")[2].partition(",")[0])
    check_names([Path(f"{number + 1:0{width}}.npy") for number in range(frames)], "lbrspr")


@pytest.mark.integration
@pytest.mark.parametrize("preset", ["lbrspr", "hf2vad"])
def test_exported_flow_is_imported_unchanged_from_beside_its_frames(typed, preset):
    write_videos("videos/train/a", "videos/test/a")
    start = f"dataset: folder\nroot: videos\nreport: table\nfeatures:\n  flow: {{preset: {preset}, size: [160, 48], "
    Path("computed.yaml").write_text(start + "backend: dis}\n  boxes: motion\n")
    Path("imported.yaml").write_text(start + "backend: import}\npublished: {flow: out}\nstore: other\n")

    assert "computing flow (dis)" in typed("run --config-file computed.yaml")
    for kind in ("flow", "frames"):
        typed(f"export {kind} --layout {preset} --config-file computed.yaml --out out")
    typed("run --config-file imported.yaml")

    for video in ("train/a", "test/a"):
        with (
            features.open("store").read("videos", video, "flow") as computed,
            features.open("other").read("videos", video, "flow") as imported,
        ):
            assert computed["flow"][:].any()
            np.testing.assert_array_equal(imported["flow"][:], computed["flow"][:])


@pytest.mark.integration
def test_stored_flow_of_unpadded_files_is_rejected_until_they_are_padded(typed, monkeypatch):
    write_videos("videos/a", size=(48, 48))
    Path("flow/a").mkdir(parents=True)
    for frame in range(16):
        np.save(f"flow/a/{frame}.npy", np.full((48, 48, 2), frame, np.float32))
    flow = "{preset: lbrspr, backend: import}"
    Path("config.yaml").write_text(f"{{root: videos, published: {{flow: flow}}, features: {{flow: {flow}}}}}")
    with monkeypatch.context() as released:
        released.setattr("features.extract.flow.imported.check_names", lambda *_: None)
        typed("run --config report=table")
    assert "the stored import of flow is wrong" in typed("plan", status=2)

    for frame in range(10):
        Path(f"flow/a/{frame}.npy").rename(f"flow/a/0{frame}.npy")
    typed("run --config report=table")


@pytest.mark.integration
def test_other_videos_continue_after_a_wrong_file(typed):
    write_videos("videos/bad", "videos/good", "videos/other", size=(48, 48))
    for video in ("bad", "good", "other"):
        Path("flow", video).mkdir(parents=True)
        for frame in range(16):
            np.save(f"flow/{video}/{frame:02d}.npy", np.full((48, 48, 2), 64, np.float32))
    np.save("flow/bad/07.npy", np.zeros(3))
    entries = "{frames: {max_side: 24}, flow: {preset: lbrspr, backend: import}}"
    Path("my.yaml").write_text(f"dataset: folder\nroot: videos\npublished: {{flow: flow}}\nfeatures: {entries}\n")

    screen = " ".join(typed("run --config-file my.yaml --config report=table", status=1).split())
    assert "bad/07.npy holds" in screen
    with features.open("store").read("videos", "good", "flow") as artifact:
        assert artifact["flow"][5][:, 9, 9].tolist() == [64 * 24 / 512, 64 * 24 / 384]
