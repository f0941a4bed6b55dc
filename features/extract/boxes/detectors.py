"""The `boxes` presets that select a single pretrained detector, with their backend parameters."""

from typing import Any


def _onnx_preset(weights: str) -> dict[str, Any]:
    return {"backend": "onnx", "weights": weights}


def _mmdet_preset(config: str, weights: str) -> dict[str, Any]:
    return {"backend": "mmdet", "config": config, "weights": weights}


# All are trained on COCO. Configs and checkpoints are paired as in the metafiles of mmdet 3.3.0.
DETECTORS: dict[str, dict[str, Any]] = {
    "yolo": _onnx_preset("yolox_s.onnx"),
    "yolo-tiny": _onnx_preset("yolox_tiny.onnx"),
    "yolo-nano": _onnx_preset("yolox_nano.onnx"),
    "mmdet-yolov3": _mmdet_preset(
        "yolov3_d53_8xb8-ms-608-273e_coco", "yolov3_d53_mstrain-608_273e_coco_20210518_115020-a2c3acb8.pth"
    ),
    "mmdet-yolox-tiny": _mmdet_preset(
        "yolox_tiny_8xb8-300e_coco", "yolox_tiny_8x8_300e_coco_20211124_171234-b4047906.pth"
    ),
    "mmdet-yolox-s": _mmdet_preset("yolox_s_8xb8-300e_coco", "yolox_s_8x8_300e_coco_20211121_095711-4592a793.pth"),
    "mmdet-yolox-l": _mmdet_preset("yolox_l_8xb8-300e_coco", "yolox_l_8x8_300e_coco_20211126_140236-d3bd2b23.pth"),
    "mmdet-yolox-x": _mmdet_preset("yolox_x_8xb8-300e_coco", "yolox_x_8x8_300e_coco_20211126_140254-1ef88d67.pth"),
    "mmdet-rtmdet-tiny": _mmdet_preset(
        "rtmdet_tiny_8xb32-300e_coco", "rtmdet_tiny_8xb32-300e_coco_20220902_112414-78e30dcc.pth"
    ),
    "mmdet-rtmdet-s": _mmdet_preset(
        "rtmdet_s_8xb32-300e_coco", "rtmdet_s_8xb32-300e_coco_20220905_161602-387a891e.pth"
    ),
    "mmdet-rtmdet-m": _mmdet_preset(
        "rtmdet_m_8xb32-300e_coco", "rtmdet_m_8xb32-300e_coco_20220719_112220-229f527c.pth"
    ),
}
