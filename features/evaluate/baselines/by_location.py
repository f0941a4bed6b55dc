"""The baseline "mean flow in a window, by place", with usual speeds from the footage that the model was trained on."""

from collections.abc import Callable, Iterable, Iterator, Sequence
from dataclasses import dataclass
from functools import cached_property
from math import ceil
from typing import Any

import numpy as np

from features.evaluate.baselines.catalogue import MOTION_CHUNK_FRAMES
from features.models.unusual.measurements.speeds import SpeedHistograms, usual_speeds, window_speeds
from features.models.unusual.views.camera_signature import CameraSignature, match_camera
from features.store.artifact import Artifact


@dataclass(frozen=True)
class MotionVideo:
    """The key of a video's `motion` feature, and its camera's name in the dataset ("" if it has none)."""

    key: str
    camera: str = ""


class PlaceBaseline:
    """Scores a video against the usual speeds in its camera's `training` videos, or in itself if there are none.

    `read` opens a `motion` artifact by its key. Training videos are read only once they are needed.
    """

    def __init__(self, training: Sequence[MotionVideo], read: Callable[[str], Artifact]) -> None:
        self._training, self._read = training, read
        self._usual: dict[tuple[int, int], np.ndarray | None] = {}

    def scores(self, video: MotionVideo, fps: float) -> np.ndarray:
        """Return each frame's highest ratio of window speed to usual speed, float64 (frames,)."""
        signatures, members = self._cameras
        camera = match_camera(self._signature(video), signatures)
        if camera is None:
            usual = fit_usual_speeds(self._motion([video]), fps)
        else:
            # The footage of one camera has one frame rate, and a stored feature does not record it.
            rate = max(1, round(fps))
            if (camera, rate) not in self._usual:
                self._usual[camera, rate] = fit_usual_speeds(self._motion(members[camera]), rate)
            usual = self._usual[camera, rate]
        with self._read(video.key) as artifact:
            return speed_ratios(artifact["motion"], usual)

    @cached_property
    def _cameras(self) -> tuple[list[CameraSignature], list[list[MotionVideo]]]:
        """The signature and the training videos of each camera."""
        signatures: list[CameraSignature] = []
        members: list[list[MotionVideo]] = []
        for video in self._training:
            signature = self._signature(video)
            if (camera := match_camera(signature, signatures)) is None:
                signatures.append(signature)
                members.append([video])
            else:
                members[camera].append(video)
        return signatures, members

    def _signature(self, video: MotionVideo) -> CameraSignature:
        with self._read(video.key) as artifact:
            _, _, rows, columns = artifact["motion"].shape
            return CameraSignature(video.camera, artifact["view"][:], (rows, columns))

    def _motion(self, videos: Iterable[MotionVideo]) -> Iterator[Any]:
        for video in videos:
            with self._read(video.key) as artifact:
                yield artifact["motion"]


def fit_usual_speeds(videos: Iterable[Any], fps: float) -> np.ndarray | None:
    """Estimate the usual speeds (rows, columns) from `motion` arrays. Returns None if they have no frames."""
    histograms = SpeedHistograms.none()
    for motion in videos:
        for speeds in _per_second_maxima(motion, fps):
            grid = histograms.places.shape[:2] if histograms.rows.size else speeds.shape[1:]
            histograms += SpeedHistograms.of(_on_grid(speeds, grid), fps=1)
    return usual_speeds(histograms) if histograms.rows.size else None


def _per_second_maxima(motion: Any, fps: float) -> Iterator[np.ndarray]:
    """Yield the highest window speeds of each second, (seconds, rows, columns), in chunks that split no second."""
    frames = motion.shape[0]
    _, starts = np.unique((np.arange(frames) / fps).astype(np.int64), return_index=True)
    bounds = np.append(starts, frames)
    seconds_per_chunk = max(1, MOTION_CHUNK_FRAMES // ceil(fps))

    for first in range(0, len(starts), seconds_per_chunk):
        edges = bounds[first : first + seconds_per_chunk + 1]
        speeds, _ = next(window_speeds([motion[int(edges[0]) : int(edges[-1])]]))
        yield np.maximum.reduceat(speeds, edges[:-1] - edges[0], axis=0)


def speed_ratios(motion: Any, usual: np.ndarray | None) -> np.ndarray:
    """Return each frame's highest ratio of window speed to the `usual` speed (rows, columns), float64 (frames,)."""
    if usual is None:
        return np.zeros(motion.shape[0])
    usual = _on_grid(usual, motion.shape[2:])
    return np.concatenate([np.zeros(0), *((speeds / usual).max(axis=(1, 2)) for speeds in iter_window_speeds(motion))])


def _on_grid(values: np.ndarray, grid: Sequence[int]) -> np.ndarray:
    """Resample (..., rows, columns) to the nearest cells of `grid`: a camera's streams may differ in aspect ratio."""
    rows, columns = (
        (2 * np.arange(new) + 1) * old // (2 * new) for old, new in zip(values.shape[-2:], grid, strict=True)
    )
    return values[..., rows[:, None], columns]


def iter_window_speeds(motion: Any) -> Iterator[np.ndarray]:
    """Yield the window speeds (n, rows, columns) in chunks, so that memory use is independent of video length."""
    chunks = (motion[start : start + MOTION_CHUNK_FRAMES] for start in range(0, motion.shape[0], MOTION_CHUNK_FRAMES))
    return (speeds for speeds, _ in window_speeds(chunks))
