"""Files of boxes, written as their authors' code writes them."""

import pickle
from collections.abc import Sequence
from pathlib import Path

import numpy as np

# The name of the file, and the protocol of pickles that the NumPy of its time writes (1.16: 2, until 1.26: 3, then 4):
# yuguangnudt/VEC_VAD @53b36a1, yuguangnudt/LBR_SPR @420d334 (extract_bbox.py), LiUzHiAn/hf2vad @580fabe
# (pre_process/extract_bboxes.py), talreiss/Accurate-Interpretable-VAD @88ebc02.
AUTHORS = {
    "vec": ("bboxes_test_obj_det_with_motion.npy", 2),
    "lbrspr": ("UCSDped2_test_bboxes.npy", 3),
    "hf2vad": ("ped2_bboxes_test.npy", 3),
    "aivad": ("ped2_bboxes_test.npy", 4),
}


def frame_boxes(count: int, moving: int = 0, seed: int = 0) -> np.ndarray:
    """The boxes of a frame: detections as float32, which motion boxes, whole numbers, turn into float64."""
    rng = np.random.default_rng([count, moving, seed])
    corner = rng.uniform(0, 40, (count, 2)).astype(np.float32)
    found = np.concatenate([corner, corner + rng.uniform(5, 30, (count, 2)).astype(np.float32)], axis=1)
    whole = rng.integers(0, 40, (moving, 2))
    return np.concatenate((found, np.concatenate([whole, whole + 20], axis=1)), axis=0) if moving else found


def save_boxes(path: Path, frames: Sequence[np.ndarray], protocol: int = 3) -> Path:
    """`np.save(path, frames)` of a list of arrays, as the NumPy of the time does it: a pickled array of arrays."""
    path.parent.mkdir(parents=True, exist_ok=True)
    array = np.empty(len(frames), object)
    array[:] = frames
    with path.open("wb") as file:
        np.lib.format.write_array_header_1_0(file, np.lib.format.header_data_from_array_1_0(array))
        data = pickle.dumps(array, protocol)
        # In later protocols the length of a name stands before it; their NumPy calls the module as today's does.
        file.write(data.replace(b"numpy._core.", b"numpy.core.") if protocol < 4 else data)
    return path
