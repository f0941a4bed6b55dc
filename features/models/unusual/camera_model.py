"""The model of normal activity for one camera, and its storage in a model artifact."""

from collections.abc import Mapping, Sequence
from dataclasses import astuple, dataclass, field
from typing import Any

import numpy as np

from features.models.unusual.cue import Statistics
from features.models.unusual.measurements.speeds import SpeedHistograms, usual_speeds
from features.models.unusual.return_period import ReturnPeriodModel
from features.models.unusual.views.camera_signature import CameraSignature
from features.store.arrays.specs import ArraySpec
from features.store.artifact import Artifact, ArtifactWriter


@dataclass(frozen=True)
class CameraModel:
    """The model of normal activity for one camera.

    statistics  cue -> what it learned; one entry for each cue that the camera uses
    seconds     duration of the normal footage; 0 if the model was fitted on the scored videos
    sources     SHA-256 of the videos that it was fitted on
    rarity      cue -> return period model; a cue without one uses its prior
    version     version of the recipe that fitted it
    traffic     seconds of its footage in which anything travelled through the scene; None if they were not counted
    """

    camera: CameraSignature
    statistics: Mapping[str, Statistics]
    seconds: float
    sources: Sequence[str]
    rarity: Mapping[str, ReturnPeriodModel] = field(default_factory=dict)
    version: int = 6
    traffic: float | None = None


def write_camera_models(out: ArtifactWriter, places: Sequence[CameraModel]) -> None:
    """Write camera models to an artifact: arrays named CAMERA-CUE-NAME, and the rest as statistics."""
    entries = []
    for index, model in enumerate(places):
        arrays = {f"{cue}-{name}": values for cue, each in model.statistics.items() for name, values in each.items()}
        if model.camera.view is not None:
            arrays["view"] = model.camera.view
        for name, values in arrays.items():
            out.add(ArraySpec(f"{index}-{name}", values.dtype.name, values.shape[1:], max(1, len(values))))
            out.append(f"{index}-{name}", values)
        entries.append(
            {
                "camera": model.camera.name,
                "shape": list(model.camera.shape),
                "seconds": model.seconds,
                "moving": float(model.statistics.get("speed", {}).get("moving", [0.0])[0]),
                "cues": {cue: list(statistics) for cue, statistics in model.statistics.items()},
                "rarity": {cue: astuple(rarity) for cue, rarity in model.rarity.items()},
                "sources": list(model.sources),
                "version": model.version,
                "traffic": model.traffic,
            }
        )
    out.note(places=entries)


def read_camera_models(model: Artifact) -> list[CameraModel]:
    """Read the camera models from a model artifact of any version."""
    return [_read_camera_model(model, index, entry) for index, entry in enumerate(model.meta["statistics"]["places"])]


def _read_camera_model(model: Artifact, index: int, entry: Mapping[str, Any]) -> CameraModel:
    prefix = f"{index}-"
    arrays = {name.removeprefix(prefix): model[name][:] for name in model.names if name.startswith(prefix)}
    camera = CameraSignature(entry["camera"], arrays.pop("view", None), tuple(entry["shape"]))
    rarity = {cue: ReturnPeriodModel(*values) for cue, values in entry["rarity"].items()}
    if "cues" not in entry:
        return CameraModel(camera, _v2_statistics(arrays, entry), entry["seconds"], entry["sources"], rarity, 2)
    statistics = {cue: {name: arrays[f"{cue}-{name}"] for name in names} for cue, names in entry["cues"].items()}
    ordered = dict(sorted(statistics.items()))
    return CameraModel(
        camera, ordered, entry["seconds"], entry["sources"], rarity, entry["version"], entry.get("traffic")
    )


def _v2_statistics(arrays: Statistics, entry: Mapping[str, Any]) -> dict[str, Statistics]:
    """Sort the arrays of a version 2 model, whose names lack the cue, by cue."""
    statistics: dict[str, Statistics] = {}
    if "passages" in arrays:
        rows, places = arrays.pop("rows"), arrays.pop("passages")
        statistics["speed"] = {"rows": rows, "passages": places, "moving": np.array([entry["moving"]])}
        if "hours" in arrays:
            usual = usual_speeds(SpeedHistograms(rows, places, entry["moving"]))
            statistics["hours"] = {"profile": arrays.pop("hours"), "usual": usual}
    return statistics | ({"persons": arrays} if "tracks" in arrays else {})
