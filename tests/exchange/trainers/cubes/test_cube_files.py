"""Cube files of LBR-SPR and HF2-VAD: spatial blocks, frames without cubes and chunked samples."""

from pathlib import Path

import joblib
import numpy as np
import pytest
from joblib import numpy_pickle

from features.exchange.trainers.cubes import files as cube_files
from features.exchange.trainers.cubes.files import (
    DatasetPaths,
    FrameCubes,
    write_hf2vad_cubes,
    write_lbrspr_cubes,
)


def frame(*tops: int) -> FrameCubes:
    """Return a frame with a cube at each y coordinate, filled with that coordinate."""
    heights = np.array(tops, np.uint8)[:, None, None, None, None]
    shape = (len(tops), 5, 32, 32)
    boxes = np.array([[10, top, 20, top + 10] for top in tops], np.float32).reshape(-1, 4)
    return FrameCubes(np.broadcast_to(heights, (*shape, 3)), np.zeros((*shape, 2), np.float32), boxes)


FRAMES = [frame(0, 140), frame(), frame(145, 5, 60)]


def test_lbrspr_has_a_model_for_each_quarter_of_ped1(tmp_path: Path) -> None:
    assert write_lbrspr_cubes(tmp_path, DatasetPaths("UCSDped1", "Train", "Test"), "test", FRAMES, (158, 238)) == 5
    training, testing = (tmp_path / f"data/UCSDped1_test_set_for_{phase}" for phase in ("training", "testing"))
    numbers = {block.name: sorted(int(path.stem) for path in (block / "of").iterdir()) for block in training.iterdir()}
    assert numbers == {"block_0_0": [0, 3], "block_1_0": [4], "block_2_0": [], "block_3_0": [1, 2]}
    assert np.load(training / "block_3_0/raw/2.npy").max() == 145
    boxes = np.load(testing / "foreground_bbox.npy", allow_pickle=True)
    for number, counts in enumerate(([1, 0, 0, 1], [0, 0, 0, 0], [1, 1, 0, 1])):
        cubes = np.load(testing / f"raw/{number}.npy", allow_pickle=True)
        assert [len(cubes[row][0]) for row in range(4)] == [len(boxes[number][row][0]) for row in range(4)] == counts


@pytest.mark.parametrize(("split", "sizes"), [("train", [2, 3]), ("test", [5])])
def test_hf2vad_trains_on_several_files_and_tests_on_one(
    split: str, sizes: list[int], tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setitem(cube_files.HF2VAD_CHUNK_SIZES, "ped2", 2)
    assert write_hf2vad_cubes(tmp_path, DatasetPaths("ped2", "training", "testing"), split, FRAMES, (240, 360)) == 5
    # joblib before 1.2, as in the trainer's environment, does not support alignment padding.
    monkeypatch.setattr(numpy_pickle.NumpyArrayWrapper, "safe_get_numpy_array_alignment_bytes", lambda wrapper: None)
    chunks = [joblib.load(path) for path in sorted(tmp_path.rglob("chunked_samples_*.pkl"))]
    assert [len(chunk["bbox"]) for chunk in chunks] == sizes
    joined = {name: np.concatenate([chunk[name] for chunk in chunks]) for name in chunks[0]}
    assert joined["sample_id"].tolist() == [0, 1, 2, 3, 4]
    assert joined["pred_frame"].tolist() == [[0], [0], [2], [2], [2]]
    assert joined["appearance"][:, 4, 31, 31, 2].tolist() == joined["bbox"][:, 1].tolist() == [0, 140, 145, 5, 60]
