"""Presets of `poses`: the parameters of pretrained estimators of the 17 COCO keypoints."""

from typing import Any


def _mmpose_preset(config: str, weights: str) -> dict[str, Any]:
    return {"backend": "mmpose", "config": config, "weights": weights}


# Configs and checkpoints are paired as in the metafiles of mmpose 1.3.2.
PRESETS: dict[str, dict[str, Any]] = {
    "rtmpose": {"backend": "onnx", "weights": "rtmpose-s_simcc-body7_pt-body7_420e-256x192-acd4a1ef_20230504.onnx"},
    "rtmo-s": {"backend": "rtmo", "weights": "rtmo-s_8xb32-600e_body7-640x640-dac2bf74_20231211.onnx"},
    "mmpose-rtmpose-t": _mmpose_preset(
        "rtmpose-t_8xb256-420e_body8-256x192", "rtmpose-t_simcc-body7_pt-body7_420e-256x192-026a1439_20230504.pth"
    ),
    "mmpose-rtmpose-s": _mmpose_preset(
        "rtmpose-s_8xb256-420e_body8-256x192", "rtmpose-s_simcc-body7_pt-body7_420e-256x192-acd4a1ef_20230504.pth"
    ),
    "mmpose-rtmpose-m": _mmpose_preset(
        "rtmpose-m_8xb256-420e_body8-256x192", "rtmpose-m_simcc-body7_pt-body7_420e-256x192-e48f03d0_20230504.pth"
    ),
    "mmpose-hrnet-w32": _mmpose_preset(
        "td-hm_hrnet-w32_8xb64-210e_coco-256x192", "td-hm_hrnet-w32_8xb64-210e_coco-256x192-81c58e40_20220909.pth"
    ),
    "mmpose-rtmo-s": _mmpose_preset(
        "rtmo-s_8xb32-600e_body7-640x640", "rtmo-s_8xb32-600e_body7-640x640-dac2bf74_20231211.pth"
    ),
}
