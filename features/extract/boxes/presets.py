"""Presets of `boxes`: the reference settings for each dataset, and defaults for other datasets."""

from collections.abc import Mapping
from typing import Any

from features.extract.boxes.detectors import DETECTORS
from features.extract.boxes.select import DetectionFilter
from features.validation import require_known

# Sources of the per-dataset settings. LBR-SPR: yuguangnudt/LBR_SPR, fore_det/obj_det_with_motion.py. VEC: the same file
# in yuguangnudt/VEC_VAD; its Ped1 row is from commit 5f0485d, as later commits omit Ped1. HF2-VAD: LiUzHiAn/hf2vad,
# which uses VEC's settings with one change for ShanghaiTech. ShanghaiTech-HR is a subset of ShanghaiTech.
#
# An area below 1 is a fraction of the frame. Other datasets use the geometric mean of LBR-SPR's four fractions: 0.0026,
# or 14 x 14 pixels at 320 x 240.
DEFAULT_MIN_AREA = 0.0026
# In square pixels, for detections outside the papers' presets. A fraction would drop every distant person of a large
# frame: 0.0026 is a person of 116 pixels at 1080p.
MIN_DETECTION_AREA = 64
# In the papers' filter the larger box wins, whatever its class and score: a bed over a person, a truck over a car.
_DEFAULT_THRESHOLDS = DetectionFilter(score=0.2, min_area=MIN_DETECTION_AREA, per_class=True, best_class=True)

LBRSPR_THRESHOLDS = {
    "ucsdped1": DetectionFilter(score=0.2, min_area=100),
    "ucsdped2": DetectionFilter(score=0.2, min_area=100),
    "avenue": DetectionFilter(score=0.2, min_area=1600),
    "shanghaitech": DetectionFilter(score=0.2, min_area=900),
    "shanghaitech-hr": DetectionFilter(score=0.2, min_area=900),
}
LBRSPR_DEFAULT_THRESHOLDS = DetectionFilter(score=0.2, min_area=DEFAULT_MIN_AREA)

VEC_THRESHOLDS = {
    "ucsdped1": DetectionFilter(score=0.5, min_area=144, clip=False),
    "ucsdped2": DetectionFilter(score=0.5, min_area=100, clip=False),
    "avenue": DetectionFilter(score=0.25, min_area=1600, clip=False),
    "shanghaitech": DetectionFilter(score=0.5, min_area=64, cover=0.65, clip=False),
    "shanghaitech-hr": DetectionFilter(score=0.5, min_area=64, cover=0.65, clip=False),
}
VEC_DEFAULT_THRESHOLDS = DetectionFilter(score=0.5, min_area=DEFAULT_MIN_AREA, clip=False)

# Parameters of the `gradient` backend.
VEC_GRADIENT = {
    "ucsdped1": {"threshold": 15, "blur": 3, "min_area": 144},
    "ucsdped2": {"threshold": 18, "blur": 3, "min_area": 100},
    "avenue": {"threshold": 18, "blur": 5, "min_area": 1600},
    "shanghaitech": {"threshold": 15, "blur": 5, "min_area": 64},
    "shanghaitech-hr": {"threshold": 15, "blur": 5, "min_area": 64},
}
VEC_GRADIENT_DEFAULT = {"threshold": 18, "blur": 5, "min_area": DEFAULT_MIN_AREA}
HF2VAD_GRADIENT_AREA = {"shanghaitech": 1600, "shanghaitech-hr": 1600}

# LBR-SPR's detector: YOLOv3 at 608 x 608. It also replaces the Cascade R-CNN of VEC and HF2-VAD.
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
YOLOV3_320_DATASETS = ("avenue", "shanghaitech", "shanghaitech-hr")

PRESETS: dict[str, dict[str, dict[str, Any]]] = {
    "lbrspr": {"detector": YOLOV3, "motion": {"backend": "flow"}},  # CVPR 2022
    "vec": {"detector": YOLOV3, "motion": {"backend": "gradient"}},  # ACM MM 2020
    "hf2vad": {"detector": YOLOV3, "motion": {"backend": "gradient"}},  # ICCV 2021
    # This project's preset, which needs no weights. A higher threshold than VEC's excludes most shadows. A tall closing
    # kernel joins the fragments of upright people.
    "motion": {"motion": {"backend": "gradient", "threshold": 25, "join": (3, 15), "wrap": False}},
    **{name: {"detector": detector} for name, detector in DETECTORS.items()},
}


def preset_backends(preset: Any, dataset: str) -> Mapping[str, Mapping[str, Any]]:
    """Return a preset's `detector` and `motion` parameters for a dataset; empty if there is no preset."""
    if preset is None:
        return {}
    require_known("boxes", [preset], PRESETS, "preset")
    backends = PRESETS[preset]
    if backends.get("detector") == YOLOV3 and dataset in YOLOV3_320_DATASETS:
        backends = backends | {"detector": YOLOV3_320}
    if preset == "hf2vad" and dataset in HF2VAD_GRADIENT_AREA:
        return backends | {"motion": backends["motion"] | {"min_area": HF2VAD_GRADIENT_AREA[dataset]}}
    return backends


def preset_thresholds(preset: str | None, dataset: str) -> DetectionFilter:
    """Return a preset's detection thresholds for a dataset. Without a paper's preset, its datasets get LBR-SPR's."""
    if preset in ("vec", "hf2vad"):
        return VEC_THRESHOLDS.get(dataset, VEC_DEFAULT_THRESHOLDS)
    return LBRSPR_THRESHOLDS.get(dataset, LBRSPR_DEFAULT_THRESHOLDS if preset == "lbrspr" else _DEFAULT_THRESHOLDS)
