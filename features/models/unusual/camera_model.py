"""The per-camera model: matching videos to cameras by their background, and storage in a model artifact."""

from collections.abc import Mapping, Sequence
from dataclasses import astuple, dataclass
from typing import Any

import cv2
import numpy as np

from features.models.unusual.person_cue import PersonBank
from features.models.unusual.return_period import ReturnPeriodModel
from features.models.unusual.speeds import SpeedHistograms
from features.models.unusual.time_of_day import HourlyActivity
from features.store.arrays import ArraySpec
from features.store.artifact import Artifact, ArtifactWriter

MIN_SIMILARITY = 0.5  # minimum background correlation for the same camera; different scenes reach at most 0.2
MAX_SHIFT_PIXELS = 6  # tolerated camera shift, in pixels of the background image


@dataclass(frozen=True)
class CameraSignature:
    """The signature that identifies a camera.

    name   identifier shared by the videos of one camera, or "" if the dataset provides none
    view   uint8 (height, width): the background image; None if the `motion` feature is not used
    shape  frame height and width; videos of different sizes never match
    """

    name: str = ""
    view: np.ndarray | None = None
    shape: tuple[int, int] = (0, 0)

    def alike(self, other: "CameraSignature") -> float:
        """Return the similarity of two cameras in -1..1, by name if either has one, else by background."""
        if self.shape != other.shape:
            return -1.0
        if self.name or other.name or self.view is None or other.view is None:
            return 1.0 if self.name == other.name else -1.0
        inner = _edge_map(self.view)[MAX_SHIFT_PIXELS:-MAX_SHIFT_PIXELS, MAX_SHIFT_PIXELS:-MAX_SHIFT_PIXELS]
        return float(cv2.matchTemplate(_edge_map(other.view), inner, cv2.TM_CCOEFF_NORMED).max())


def match_camera(
    camera: CameraSignature, known: Sequence[CameraSignature], least: float = MIN_SIMILARITY
) -> int | None:
    """Return the index of the most similar `known` camera, or None if its similarity is below `least`."""
    similarities = [camera.alike(other) for other in known]
    best = int(np.argmax(similarities)) if similarities else 0
    return best if similarities and similarities[best] >= least else None


def _edge_map(view: np.ndarray) -> np.ndarray:
    """Return a contrast-normalised high-pass image, which is robust to changes in lighting."""
    grey = view.astype(np.float32)
    detail = grey - cv2.GaussianBlur(grey, (0, 0), 4)
    strength = np.sqrt(cv2.GaussianBlur(detail**2, (0, 0), 6))
    return np.asarray(detail / (strength + 2))


@dataclass(frozen=True)
class CameraModel:
    """The model of normal activity for one camera.

    passages  speed histograms; None without the speed cue
    persons   memory bank of poses; None without the person cue
    rarity    cue -> return period model
    seconds   duration of the normal videos; 0 if there are none
    numbers   video SHA-256 -> its index in `persons`
    hours     daily profile; None if the normal videos cover too few hours
    """

    camera: CameraSignature
    passages: SpeedHistograms | None
    persons: PersonBank | None
    rarity: Mapping[str, ReturnPeriodModel]
    seconds: float
    numbers: Mapping[str, int]
    hours: HourlyActivity | None = None


def write_camera_models(out: ArtifactWriter, places: Sequence[CameraModel]) -> None:
    """Write camera models to an artifact: arrays prefixed by the camera index, and the rest as statistics."""
    entries = []
    for index, camera in enumerate(places):
        arrays = {} if camera.persons is None else camera.persons.arrays()
        arrays |= {} if camera.passages is None else {"rows": camera.passages.rows, "passages": camera.passages.places}
        arrays |= {} if camera.camera.view is None else {"view": camera.camera.view}
        arrays |= {} if camera.hours is None else {"hours": np.stack(astuple(camera.hours))}
        for name, values in arrays.items():
            out.add(ArraySpec(f"{index}-{name}", values.dtype.name, values.shape[1:], max(1, len(values))))
            out.append(f"{index}-{name}", values)
        entries.append(
            {
                "camera": camera.camera.name,
                "shape": list(camera.camera.shape),
                "seconds": camera.seconds,
                "moving": camera.passages.moving if camera.passages else 0.0,
                "rarity": {cue: astuple(rarity) for cue, rarity in camera.rarity.items()},
                "sources": list(camera.numbers),
            }
        )
    out.note(places=entries)


def read_camera_models(model: Artifact) -> list[CameraModel]:
    """Read the camera models from a model artifact."""
    return [_read_camera_model(model, index, entry) for index, entry in enumerate(model.meta["statistics"]["places"])]


def _read_camera_model(model: Artifact, index: int, entry: Mapping[str, Any]) -> CameraModel:
    prefix = f"{index}-"
    arrays = {name.removeprefix(prefix): model[name][:] for name in model.names if name.startswith(prefix)}
    return CameraModel(
        CameraSignature(entry["camera"], arrays.get("view"), tuple(entry["shape"])),
        SpeedHistograms(arrays["rows"], arrays["passages"], entry["moving"]) if "passages" in arrays else None,
        PersonBank.from_arrays(arrays) if "tracks" in arrays else None,
        {cue: ReturnPeriodModel(*values) for cue, values in entry["rarity"].items()},
        entry["seconds"],
        {source: position for position, source in enumerate(entry["sources"])},
        HourlyActivity(*arrays["hours"]) if "hours" in arrays else None,
    )
