"""The feature `boxes`: a detector and motion find boxes in blocks of frames, which go into one table per video."""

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

# The presets of `boxes`: the published numbers of each data set, and what stands in for them elsewhere.
#
# LBR-SPR: yuguangnudt/LBR_SPR, fore_det/obj_det_with_motion.py. VEC: yuguangnudt/VEC_VAD, the same file; its row for
# Ped1 comes from an earlier commit (5f0485d), later ones do not know Ped1. HF2-VAD: LiUzHiAn/hf2vad, the rows of VEC
# with one difference on ShanghaiTech. ShanghaiTech-HR is a part of ShanghaiTech's clips.
#
# An area below 1 is a share of the frame's area. A data set that none of them knows gets the geometric mean of the four
# shares that LBR-SPR uses: 0.0026, or 14 x 14 pixels of 320 x 240.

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

# Parameters of the backend `gradient`.
VEC_GRADIENT = {
    "ucsdped1": {"threshold": 15, "blur": 3, "min_area": 144},
    "ucsdped2": {"threshold": 18, "blur": 3, "min_area": 100},
    "avenue": {"threshold": 18, "blur": 5, "min_area": 1600},
    "shanghaitech": {"threshold": 15, "blur": 5, "min_area": 64},
    "shanghaitech-hr": {"threshold": 15, "blur": 5, "min_area": 64},
}
VEC_GRADIENT_OTHER = {"threshold": 18, "blur": 5, "min_area": OTHER_AREA}
HF2VAD_GRADIENT_AREA = {"shanghaitech": 1600, "shanghaitech-hr": 1600}

# LBR-SPR's detector: YOLOv3 for pictures of 608 x 608. It also stands in for Cascade R-CNN, which VEC and HF2-VAD have,
# and which needs compiled operators.
YOLOV3 = {
    "backend": "mmdet",
    "config": "yolov3_d53_8xb8-ms-608-273e_coco",
    "weights": "yolov3_d53_mstrain-608_273e_coco-139f5633.pth",
}
# The one that LBR-SPR has for the larger frames of these data sets: for pictures of 320 x 320.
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
    # Ours, for running without weights. A higher threshold than VEC's leaves most shadows out. A tall closing joins the
    # pieces of people, who stand upright.
    "motion": {"motion": {"backend": "gradient", "threshold": 25, "join": (3, 15), "wrap": False}},
    **{name: {"detector": detector} for name, detector in DETECTORS.items()},
}


def published_backends(preset: Any, dataset: str) -> Mapping[str, Mapping[str, Any]]:
    """What a preset says of its `detector` and its `motion`; nothing without a preset."""
    if preset is None:
        return {}
    only_known("boxes", [preset], PRESETS, "preset")
    found = PRESETS[preset]
    if found.get("detector") == YOLOV3 and dataset in SEEN_AT_320:
        found = found | {"detector": YOLOV3_320}
    if preset == "hf2vad" and dataset in HF2VAD_GRADIENT_AREA:
        return found | {"motion": found["motion"] | {"min_area": HF2VAD_GRADIENT_AREA[dataset]}}
    return found


def published_keep(preset: str | None, dataset: str) -> Keep:
    """Which detections a preset keeps; LBR-SPR's rule where it says nothing of them."""
    if preset in ("vec", "hf2vad"):
        return VEC.get(dataset, VEC_OTHER)
    return LBRSPR.get(dataset, LBRSPR_OTHER)


OFF = (None, False, "off", "none")
ENTRY_KEYS = ("preset", "backend", "detector", "motion", *Keep.model_fields)


class Boxes(Extractor):
    """Finds the boxes of each frame with one backend after the other. Each gets the boxes that were found before.

    `keep` chooses among a detector's boxes; None keeps all. `classes` are those of a detector, unless they are COCO's.
    """

    def __init__(self, backends: Sequence[BoxBackendRecipe], keep: Keep | None, machine: Machine) -> None:
        self.backends = [(recipe.load(machine), recipe.origin) for recipe in backends]
        self.keep, self.batch = keep, machine.batch
        named = [recipe.classes for recipe in backends if recipe.origin == DETECTOR]
        self.classes = next((classes for classes in named if [*classes.values()] != [*COCO80]), None)

    def extract(self, video: VideoInput, out: ArtifactWriter, progress: Progress) -> None:
        """Write the table `boxes`. Only a few frames are in memory."""
        table = TableWriter(out, "boxes", COLUMNS)
        counts = np.zeros(3, int)
        for block in blocks_with_neighbours(video, block_rows(video.height, video.width, self.batch)):
            for found in self.find(block):
                table.frame(found)
                counts += np.bincount(found[:, 6].astype(int), minlength=3)
            progress(block.numbers.stop)
        table.close()
        out.note(boxes=dict(zip(("detector", "motion", "imported"), counts.tolist(), strict=True)))
        if self.classes is not None:
            out.note(classes=self.classes)

    def find(self, block: Block) -> list[np.ndarray]:
        """float32 (k, 7) for each frame of a block, with the columns of the table."""
        height, width = block.frames.shape[1:3]
        found = [np.empty((0, 7), np.float32)] * len(block.numbers)
        for backend, origin in self.backends:
            tables = backend.boxes(block, found)
            if origin == DETECTOR and self.keep is not None:
                tables = [self.keep.choose(rows, height, width) for rows in tables]
            found = [
                np.concatenate([known, np.column_stack([rows, np.full(len(rows), origin, np.float32)])])
                for known, rows in zip(found, tables, strict=True)
            ]
        return found


class BoxesRecipe(OnFrames):
    """Boxes of each frame: the detections that `keep` chooses, then motion where there is no detection.

    Imported boxes are final: `keep` is None, and nothing is dropped.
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
        """The recipe for a config entry, e.g. `yolo`, `FILE.onnx` or `{preset: lbrspr, detector: FILE.onnx}`."""
        entry = _entry(choice)
        preset = entry.pop("preset", None)
        published = published_backends(preset, context.dataset)
        only_known("boxes", entry, ENTRY_KEYS)
        detector = _backend("detector", published, entry, context)
        motion = _backend("motion", published, entry, context)
        if detector is None and motion is None:
            raise ConfigError("boxes: neither a detector nor motion; name a preset, e.g. boxes: motion")
        keep = _keep(detector, published_keep(preset, context.dataset), entry)
        return cls(frames=pixels_of(context), detector=detector, motion=motion, keep=keep)

    @property
    def backends(self) -> tuple[BoxBackendRecipe, ...]:
        """The recipes of its backends, the detector's first."""
        return tuple(part for part in (self.detector, self.motion) if part is not None)

    @property
    def invariants(self) -> tuple[Invariant, ...]:
        """Corners near the frame, scores from 0 to 1, and known labels."""
        return box_invariants("boxes", self.detector)

    def estimated_bytes(self, frames: int, height: int, width: int) -> int:
        """About a dozen rows of seven float32 for each frame, and the offsets."""
        return frames * (USUAL_BOXES * len(COLUMNS) * 4 + 8)

    def load(self, machine: Machine) -> Boxes:
        """The extractor, with the detector loaded."""
        return Boxes(self.backends, self.keep, machine)


def _entry(choice: str | Mapping[str, Any]) -> dict[str, Any]:
    """The choice as a mapping. A single backend becomes the value of its role."""
    if isinstance(choice, str) and choice.endswith(".onnx"):
        return {"detector": choice}
    reject_checkpoint_entry("boxes", choice)
    entry = entry_of("boxes", choice, PRESETS)
    if "backend" not in entry:
        return _nest_detector_parameters(entry)
    backend: type[BoxBackendRecipe] = find("boxes", str(entry["backend"]))
    return {"motion" if backend.origin == MOTION else "detector": entry}


def _nest_detector_parameters(entry: dict[str, Any]) -> dict[str, Any]:
    """Rewrite `{preset: yolo, weights: F}` as `{preset: yolo, detector: {weights: F}}`, for presets of one detector."""
    detector = DETECTORS.get(str(entry.get("preset")))
    if detector is None or "detector" in entry:
        return entry
    only_known("boxes", entry, [*ENTRY_KEYS, *find("boxes", detector["backend"]).model_fields])
    parameters = {name: value for name, value in entry.items() if name not in ENTRY_KEYS}
    return {name: value for name, value in entry.items() if name in ENTRY_KEYS} | {"detector": parameters}


def _backend(
    role: str, published: Mapping[str, Mapping[str, Any]], entry: Mapping[str, Any], context: Context
) -> BoxBackendRecipe | None:
    """The recipe of the backend in a role, `detector` or `motion`."""
    parameters = _parameters(role, published.get(role), entry)
    if parameters is None:
        return None
    if "backend" not in parameters:
        raise ConfigError(f"boxes: {role} names no backend; there are: {', '.join(sorted(names('boxes')))}")
    name = str(parameters.pop("backend"))
    backend: type[BoxBackendRecipe] = find("boxes", name)
    if (backend.origin == MOTION) != (role == "motion"):
        other = "motion" if role == "detector" else "detector"
        raise ConfigError(f"boxes: backend {name!r} cannot be used as {role}; put it under '{other}'")
    return backend.configured(parameters, context)


def _parameters(role: str, published: Mapping[str, Any] | None, entry: Mapping[str, Any]) -> dict[str, Any] | None:
    """The preset's parameters of a role, changed by the entry. Another backend in the entry replaces them all."""
    wish = entry.get(role, published)
    if wish in OFF:
        return None
    if isinstance(wish, str):
        wish = {"backend": "onnx", "weights": wish} if wish.endswith(".onnx") else {"backend": wish}
    if not isinstance(wish, Mapping):
        raise ConfigError(f"boxes: {role} is {wish!r}, expected off, a backend's name, or a mapping with 'backend'")
    if published is None or wish.get("backend", published["backend"]) != published["backend"]:
        return dict(wish)
    return {**published, **wish}


def _keep(detector: BoxBackendRecipe | None, published: Keep, entry: Mapping[str, Any]) -> Keep | None:
    """The published thresholds, changed by the entry."""
    wished = {field: entry[field] for field in Keep.model_fields if field in entry}
    if detector is None or detector.origin == IMPORTED:
        if wished:
            raise ConfigError(
                f"boxes: {', '.join(wished)} can only choose among a detector's boxes, and there is no detector"
            )
        return None
    return checked(Keep, "boxes", published.model_dump() | wished)
