"""The `boxes` recipe and extractor, which merge detections and motion boxes into one table per video."""

from collections.abc import Mapping, Sequence
from typing import Any, ClassVar

import numpy as np

from features.errors import ConfigError
from features.extract.boxes.backend import (
    COCO80,
    COLUMNS,
    DETECTOR,
    IMPORTED,
    MOTION,
    USUAL_BOXES,
    Block,
    BoxBackendRecipe,
    blocks_with_neighbours,
    box_invariants,
)
from features.extract.boxes.detectors import DETECTORS
from features.extract.boxes.select import Keep
from features.extract.feature import Extractor, Machine, Progress, VideoInput, block_rows
from features.extract.frames.recipe import OnFrames, pixels_of
from features.extract.parameters import checked, entry_of
from features.extract.pretrained.export_advice import reject_checkpoint_entry
from features.recipe import Context
from features.registry import find, names
from features.store.artifact import ArtifactWriter
from features.store.invariants import Invariant
from features.store.table import TableWriter
from features.validation import only_known

# Sources of the per-dataset settings. LBR-SPR: yuguangnudt/LBR_SPR, fore_det/obj_det_with_motion.py. VEC: the same file
# in yuguangnudt/VEC_VAD; its Ped1 row is from commit 5f0485d, as later commits omit Ped1. HF2-VAD: LiUzHiAn/hf2vad,
# which uses VEC's settings with one change for ShanghaiTech. ShanghaiTech-HR is a subset of ShanghaiTech.
#
# An area below 1 is a fraction of the frame. Other datasets use the geometric mean of LBR-SPR's four fractions: 0.0026,
# or 14 x 14 pixels at 320 x 240.
OTHER_AREA = 0.0026

LBRSPR = {
    "ucsdped1": Keep(score=0.2, min_area=100),
    "ucsdped2": Keep(score=0.2, min_area=100),
    "avenue": Keep(score=0.2, min_area=1600),
    "shanghaitech": Keep(score=0.2, min_area=900),
    "shanghaitech-hr": Keep(score=0.2, min_area=900),
}
LBRSPR_OTHER = Keep(score=0.2, min_area=OTHER_AREA)

VEC = {
    "ucsdped1": Keep(score=0.5, min_area=144, clip=False),
    "ucsdped2": Keep(score=0.5, min_area=100, clip=False),
    "avenue": Keep(score=0.25, min_area=1600, clip=False),
    "shanghaitech": Keep(score=0.5, min_area=64, cover=0.65, clip=False),
    "shanghaitech-hr": Keep(score=0.5, min_area=64, cover=0.65, clip=False),
}
VEC_OTHER = Keep(score=0.5, min_area=OTHER_AREA, clip=False)

# Parameters of the `gradient` backend.
VEC_GRADIENT = {
    "ucsdped1": {"threshold": 15, "blur": 3, "min_area": 144},
    "ucsdped2": {"threshold": 18, "blur": 3, "min_area": 100},
    "avenue": {"threshold": 18, "blur": 5, "min_area": 1600},
    "shanghaitech": {"threshold": 15, "blur": 5, "min_area": 64},
    "shanghaitech-hr": {"threshold": 15, "blur": 5, "min_area": 64},
}
VEC_GRADIENT_OTHER = {"threshold": 18, "blur": 5, "min_area": OTHER_AREA}
HF2VAD_GRADIENT_AREA = {"shanghaitech": 1600, "shanghaitech-hr": 1600}

# LBR-SPR's detector: YOLOv3 at 608 x 608. It also replaces the Cascade R-CNN of VEC and HF2-VAD, which needs compiled
# operators.
YOLOV3 = {
    "backend": "mmdet",
    "config": "yolov3_d53_8xb8-ms-608-273e_coco",
    "weights": "yolov3_d53_mstrain-608_273e_coco-139f5633.pth",
}
# LBR-SPR runs YOLOv3 at 320 x 320 on the datasets with larger frames, listed below.
YOLOV3_320 = {
    "backend": "mmdet",
    "config": "yolov3_d53_8xb8-320-273e_coco",
    "weights": "yolov3_d53_320_273e_coco-421362b6.pth",
}
SEEN_AT_320 = ("avenue", "shanghaitech", "shanghaitech-hr")

PRESETS: dict[str, dict[str, dict[str, Any]]] = {
    "lbrspr": {"detector": YOLOV3, "motion": {"backend": "flow"}},  # CVPR 2022
    "vec": {"detector": YOLOV3, "motion": {"backend": "gradient"}},  # ACM MM 2020
    "hf2vad": {"detector": YOLOV3, "motion": {"backend": "gradient"}},  # ICCV 2021
    # This project's preset, which needs no weights. A higher threshold than VEC's excludes most shadows. A tall closing
    # kernel joins the fragments of upright people.
    "motion": {"motion": {"backend": "gradient", "threshold": 25, "join": (3, 15), "wrap": False}},
    **{name: {"detector": detector} for name, detector in DETECTORS.items()},
}


def published_backends(preset: Any, dataset: str) -> Mapping[str, Mapping[str, Any]]:
    """Return a preset's `detector` and `motion` parameters for a dataset; empty if there is no preset."""
    if preset is None:
        return {}
    only_known("boxes", [preset], PRESETS, "preset")
    backends = PRESETS[preset]
    if backends.get("detector") == YOLOV3 and dataset in SEEN_AT_320:
        backends = backends | {"detector": YOLOV3_320}
    if preset == "hf2vad" and dataset in HF2VAD_GRADIENT_AREA:
        return backends | {"motion": backends["motion"] | {"min_area": HF2VAD_GRADIENT_AREA[dataset]}}
    return backends


def published_keep(preset: str | None, dataset: str) -> Keep:
    """Return a preset's detection thresholds for a dataset, defaulting to LBR-SPR's."""
    if preset in ("vec", "hf2vad"):
        return VEC.get(dataset, VEC_OTHER)
    return LBRSPR.get(dataset, LBRSPR_OTHER)


OFF = (None, False, "off", "none")
ENTRY_KEYS = ("preset", "backend", "detector", "motion", *Keep.model_fields)


class Boxes(Extractor):
    """Runs the box backends in order on each frame, passing each the boxes found so far.

    `keep` filters the detector's boxes; None keeps all. `classes` holds the detector's classes unless they are COCO's.
    """

    def __init__(self, backends: Sequence[BoxBackendRecipe], keep: Keep | None, machine: Machine) -> None:
        self.backends = [(recipe.load(machine), recipe.origin) for recipe in backends]
        self.keep, self.batch = keep, machine.batch
        detector_classes = [recipe.classes for recipe in backends if recipe.origin == DETECTOR]
        self.classes = next((classes for classes in detector_classes if [*classes.values()] != [*COCO80]), None)

    def extract(self, video: VideoInput, out: ArtifactWriter, progress: Progress) -> None:
        """Write the `boxes` table, keeping only a few frames in memory."""
        table = TableWriter(out, "boxes", COLUMNS)
        counts = np.zeros(3, int)
        for block in blocks_with_neighbours(video, block_rows(video.height, video.width, self.batch)):
            for boxes in self.find(block):
                table.frame(boxes)
                counts += np.bincount(boxes[:, 6].astype(int), minlength=3)
            progress(block.numbers.stop)
        table.close()
        out.note(boxes=dict(zip(("detector", "motion", "imported"), counts.tolist(), strict=True)))
        if self.classes is not None:
            out.note(classes=self.classes)

    def find(self, block: Block) -> list[np.ndarray]:
        """Return float32 (k, 7) rows of the `boxes` table for each frame of a block."""
        height, width = block.frames.shape[1:3]
        boxes = [np.empty((0, 7), np.float32)] * len(block.numbers)
        for backend, origin in self.backends:
            tables = backend.boxes(block, boxes)
            if origin == DETECTOR and self.keep is not None:
                tables = [self.keep.choose(rows, height, width) for rows in tables]
            boxes = [
                np.concatenate([earlier, np.column_stack([rows, np.full(len(rows), origin, np.float32)])])
                for earlier, rows in zip(boxes, tables, strict=True)
            ]
        return boxes


class BoxesRecipe(OnFrames):
    """Per-frame boxes: the detections that pass `keep`, plus motion boxes where nothing was detected.

    Imported boxes are not filtered, and `keep` is None for them.
    """

    kind: ClassVar[str] = "boxes"
    backend: ClassVar[str] = "merge"
    memory: ClassVar[int] = 3000
    decodes: ClassVar[bool] = True

    detector: BoxBackendRecipe | None
    motion: BoxBackendRecipe | None
    keep: Keep | None

    @classmethod
    def resolve(cls, choice: str | Mapping[str, Any], context: Context) -> "BoxesRecipe":
        """Build the recipe from a config entry: `yolo`, `FILE.onnx`, `{preset: lbrspr, detector: FILE.onnx}`, ..."""
        entry = _normalise_entry(choice)
        preset = entry.pop("preset", None)
        defaults = published_backends(preset, context.dataset)
        only_known("boxes", entry, ENTRY_KEYS)
        detector = _resolve_backend("detector", defaults, entry, context)
        motion = _resolve_backend("motion", defaults, entry, context)
        if detector is None and motion is None:
            raise ConfigError("boxes: neither a detector nor motion is set; choose a preset, e.g. boxes: motion")
        keep = _resolve_keep(detector, published_keep(preset, context.dataset), entry)
        return cls(frames=pixels_of(context), detector=detector, motion=motion, keep=keep)

    @property
    def backends(self) -> tuple[BoxBackendRecipe, ...]:
        """The backend recipes, detector first."""
        return tuple(part for part in (self.detector, self.motion) if part is not None)

    @property
    def invariants(self) -> tuple[Invariant, ...]:
        """Corners must be near the frame, scores in 0..1, and labels known."""
        return box_invariants("boxes", self.detector)

    def estimated_bytes(self, frames: int, height: int, width: int) -> int:
        """Estimate the size as a dozen rows of seven float32 values per frame, plus offsets."""
        return frames * (USUAL_BOXES * len(COLUMNS) * 4 + 8)

    def load(self, machine: Machine) -> Boxes:
        """Load the detector and return the extractor."""
        return Boxes(self.backends, self.keep, machine)


def _normalise_entry(choice: str | Mapping[str, Any]) -> dict[str, Any]:
    """Normalise a config entry to a mapping. A lone backend is nested under its role."""
    if isinstance(choice, str) and choice.endswith(".onnx"):
        return {"detector": choice}
    reject_checkpoint_entry("boxes", choice)
    entry = entry_of("boxes", choice, PRESETS)
    if "backend" not in entry:
        return _nest_detector_parameters(entry)
    backend: type[BoxBackendRecipe] = find("boxes", str(entry["backend"]))
    return {"motion" if backend.origin == MOTION else "detector": entry}


def _nest_detector_parameters(entry: dict[str, Any]) -> dict[str, Any]:
    """Rewrite `{preset: yolo, weights: F}` as `{preset: yolo, detector: {weights: F}}` for single-detector presets."""
    detector = DETECTORS.get(str(entry.get("preset")))
    if detector is None or "detector" in entry:
        return entry
    only_known("boxes", entry, [*ENTRY_KEYS, *find("boxes", detector["backend"]).model_fields])
    parameters = {name: value for name, value in entry.items() if name not in ENTRY_KEYS}
    return {name: value for name, value in entry.items() if name in ENTRY_KEYS} | {"detector": parameters}


def _resolve_backend(
    role: str, defaults: Mapping[str, Mapping[str, Any]], entry: Mapping[str, Any], context: Context
) -> BoxBackendRecipe | None:
    """Build the backend recipe for a role, `detector` or `motion`."""
    parameters = _role_parameters(role, defaults.get(role), entry)
    if parameters is None:
        return None
    if "backend" not in parameters:
        raise ConfigError(f"boxes: {role} has no backend; choose from: {', '.join(sorted(names('boxes')))}")
    name = str(parameters.pop("backend"))
    backend: type[BoxBackendRecipe] = find("boxes", name)
    if (backend.origin == MOTION) != (role == "motion"):
        other = "motion" if role == "detector" else "detector"
        raise ConfigError(f"boxes: backend {name!r} cannot be used as {role}; put it under '{other}'")
    return backend.configured(parameters, context)


def _role_parameters(role: str, defaults: Mapping[str, Any] | None, entry: Mapping[str, Any]) -> dict[str, Any] | None:
    """Merge the config entry into the preset's parameters for a role. A different backend replaces them all."""
    setting = entry.get(role, defaults)
    if setting in OFF:
        return None
    if isinstance(setting, str):
        setting = {"backend": "onnx", "weights": setting} if setting.endswith(".onnx") else {"backend": setting}
    if not isinstance(setting, Mapping):
        raise ConfigError(f"boxes: {role} is {setting!r}, expected off, a backend name, or a mapping with 'backend'")
    if defaults is None or setting.get("backend", defaults["backend"]) != defaults["backend"]:
        return dict(setting)
    return {**defaults, **setting}


def _resolve_keep(detector: BoxBackendRecipe | None, defaults: Keep, entry: Mapping[str, Any]) -> Keep | None:
    """Return the preset's detection thresholds, overridden by the config entry."""
    overrides = {field: entry[field] for field in Keep.model_fields if field in entry}
    if detector is None or detector.origin == IMPORTED:
        if overrides:
            raise ConfigError(
                f"boxes: {', '.join(overrides)} can only filter a detector's boxes, but no detector is set"
            )
        return None
    return checked(Keep, "boxes", defaults.model_dump() | overrides)
