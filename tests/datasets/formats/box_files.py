"""Box files, written as the reference implementations write them."""

import pickle
from collections.abc import Sequence
from pathlib import Path

import numpy as np

# File name, and the pickle protocol of the NumPy version of the time (1.16: 2, up to 1.26: 3, later: 4). Sources:
# yuguangnudt/VEC_VAD @53b36a1, yuguangnudt/LBR_SPR @420d334 (extract_bbox.py), LiUzHiAn/hf2vad @580fabe
# (pre_process/extract_bboxes.py), talreiss/Accurate-Interpretable-VAD @88ebc02.
AUTHORS = {
    "vec": ("bboxes_test_obj_det_with_motion.npy", 2),
    "lbrspr": ("UCSDped2_test_bboxes.npy", 3),
    "hf2vad": ("ped2_bboxes_test.npy", 3),
    "aivad": ("ped2_bboxes_test.npy", 4),
}


def frame_boxes(count: int, moving: int = 0, seed: int = 0) -> np.ndarray:
    """Return one frame's boxes: float32 detections, promoted to float64 if integer motion boxes are added."""
    rng = np.random.default_rng([count, moving, seed])
    corner = rng.uniform(0, 40, (count, 2)).astype(np.float32)
    detections = np.concatenate([corner, corner + rng.uniform(5, 30, (count, 2)).astype(np.float32)], axis=1)
    motion = rng.integers(0, 40, (moving, 2))
    return np.concatenate((detections, np.concatenate([motion, motion + 20], axis=1)), axis=0) if moving else detections


def save_boxes(path: Path, frames: Sequence[np.ndarray], protocol: int = 3) -> Path:
    """Mimic `np.save(path, frames)` of older NumPy versions, which pickles an object array."""
    path.parent.mkdir(parents=True, exist_ok=True)
    array = np.empty(len(frames), object)
    array[:] = frames
    with path.open("wb") as file:
        np.lib.format.write_array_header_1_0(file, np.lib.format.header_data_from_array_1_0(array))
        data = pickle.dumps(array, protocol)
        # Later protocols prefix names with their length, and their NumPy already uses the current module name.
        file.write(data.replace(b"numpy._core.", b"numpy.core.") if protocol < 4 else data)
    return path
