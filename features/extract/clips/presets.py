"""Presets that reproduce published clip feature pipelines. Remarks note gaps and contradictions in the sources.

Two recipes give the same values only if all of these parameters agree.
"""

from collections.abc import Mapping
from dataclasses import dataclass, field, replace
from typing import Any

PLUS_MINUS_ONE = {"mean": (127.5,) * 3, "std": (127.5,) * 3}
RAW = {"mean": (0.0,) * 3, "std": (1.0,) * 3}
# torchvision's references/video_classification: (.43216, .394666, .37645) and (.22803, .22145, .216989) for 0..1.
KINETICS = {"mean": (110.2008, 100.63983, 95.99475), "std": (58.14765, 56.46975, 55.332195)}
# openai/CLIP: (.48145466, .4578275, .40821073) and (.26862954, .26130258, .27577711) for 0..1.
CLIP = {"mean": (122.7709383, 116.7460125, 104.09373615), "std": (68.5005327, 66.6321579, 70.32316305)}
# torchvision's (.485, .456, .406) and (.229, .224, .225) for 0..1.
IMAGENET = {"mean": (123.675, 116.28, 103.53), "std": (58.395, 57.12, 57.375)}
CLIPS_OF_16 = {"length": 16, "stride": 16}
EACH_FRAME = {"length": 1, "stride": 1, "tail": "drop"}
NO_CROP = {"crops": "whole", "side": None}
# OpenAI's weights need the QuickGELU variant.
B16 = {"model": "ViT-B-16-quickgelu"}
SHORTER_256 = {"rule": "shorter", "size": 256, "filter": "pil-bilinear"}
EXACT_256_340 = {"rule": "exact", "size": (256, 340), "filter": "pil-lanczos"}
# The transform of openai/CLIP, clip.py.
CLIP_PREPROCESSING = {
    "resize": {"rule": "shorter", "size": 224, "filter": "pil-bicubic"},
    "crops": "centre-rounded",
    **CLIP,
}
# Flow quantised to the grey levels that denseflow stores, then processed like images.
STORED_FLOW = {"at": "source", "levels": "rounded"}
# google-deepmind/kinetics-i3d thread 24; also denseflow's default.
TVL1 = {"backend": "tvl1"}
# v-iashin/video_features changes the frame rate with FFmpeg's `fps` filter (`reencode_video_with_diff_fps`).
_FFMPEG = {"resampling": "ffmpeg"}
# Settings shared by recipes from the same authors, or by a copy.
ARNET = {
    "stream": "both",
    **CLIPS_OF_16,
    "tail": "drop-last",
    "resize": {"rule": "exact", "size": (224, 224), "filter": "cv2-bilinear"},
    **NO_CROP,
}
GOWTHAM = {**CLIPS_OF_16, "resize": EXACT_256_340, "crops": "gowtham", **PLUS_MINUS_ONE}
ROC_NG = {**CLIPS_OF_16, "tail": "drop-last", "resize": SHORTER_256, **PLUS_MINUS_ONE, "flow": STORED_FLOW}


@dataclass(frozen=True)
class ClipPreset:
    """A published clip feature pipeline.

    backend  name of the network's backend
    view     input preprocessing: parameters of `features.extract.clips.preprocessing.view.View`
    network  parameters of the network
    vectors  the flow that the authors used, as a `flow` config entry
    source   where the settings come from
    remark   caveats for comparisons with the authors' precomputed features
    missing  why the features cannot be computed, or "" if they can
    """

    backend: str
    source: str
    remark: str
    view: Mapping[str, Any] = field(default_factory=dict)
    network: Mapping[str, Any] = field(default_factory=dict)
    vectors: Mapping[str, Any] = field(default_factory=lambda: TVL1)
    missing: str = ""


PRESETS: dict[str, ClipPreset] = {
    "deepmind": ClipPreset(
        "i3d",
        source="README and thread 77 of google-deepmind/kinetics-i3d",
        remark="400 logits per video; only for short videos",
        view={
            "fps": 25.0,
            "resampling": "mediapipe",
            "length": None,
            "stride": None,
            "tail": "whole",
            "resize": {"rule": "shorter", "size": 256, "filter": "cv2-bilinear"},
            "crops": "centre",
            **PLUS_MINUS_ONE,
            "flow": {"at": "resized", "levels": "rounded"},
        },
        network={"variant": "slash", "layer": "logits"},
    ),
    "piergiaj": ClipPreset(
        "i3d",
        source="piergiaj/pytorch-i3d @05783d1, charades_dataset_full.py, extract_features.py",
        remark="up to 1600 frames are one input, with an embedding every 8 frames; the authors used 24 fps, and "
        "Charades' frames, whose longer side is 320",
        view={
            "length": None,
            "stride": None,
            "tail": "long",
            "resize": {"rule": "at-least", "size": 226, "filter": "cv2-bilinear"},
            "crops": "centre-rounded",
            **PLUS_MINUS_ONE,
            # The README of Charades gives this size for RGB, and says that flow was computed likewise.
            "flow": STORED_FLOW
            | {"max_side": 320, "resize": {"rule": "at-least", "size": 224, "filter": "cv2-bilinear"}},
        },
        network={"variant": "slash", "pooling": "steps"},
    ),
    "arnet-released": ClipPreset(
        "i3d",
        source="wanboyang/anomly_feature.pytorch @0336965",
        remark="keeps the original's defects (raw 0..255 values, flow x in place of y), but not its JPEG step; the "
        "authors computed flow at 320 x 240 (thread 9)",
        view={**ARNET, **RAW, "flow": STORED_FLOW | {"max_side": 320, "components": "xx", "mean": 0.0, "std": 1.0}},
        network={"variant": "port_old"},
    ),
    "arnet-fixed": ClipPreset(
        "i3d",
        source="wanboyang/anomly_feature.pytorch @0336965, with its defects fixed",
        remark="values in -1..1 and flow x, y; differs from the released features and was never published",
        view={**ARNET, **PLUS_MINUS_ONE, "flow": STORED_FLOW | {"max_side": 320}},
        network={"variant": "port_old"},
    ),
    "rtfm": ClipPreset(
        "resnet50-i3d",
        source="tianyu0207/RTFM, threads 21, 33, 53; files measured",
        remark="sources give both shorter-side (used here) and square resizing; rates differ for ten UCF-Crime videos",
        view={
            **CLIPS_OF_16,
            "tail": "repeat-extra",
            "resize": SHORTER_256,
            "crops": "torchvision",
            "mean": (114.75,) * 3,
            "std": (57.375,) * 3,
        },
    ),
    "gowtham": ClipPreset(
        "resnet50-i3d",
        source="GowthamGottimukkala/I3D_Feature_Extraction_resnet @4cd6a1d",
        remark="the weights were not trained on -1..1; the original rejects videos of 16 frames or fewer",
        view={**GOWTHAM, "tail": "drop"},
    ),
    "urdmu": ClipPreset(
        "i3d",
        source="henrryzh1/UR-DMU @40cfdf5, feature_extract",
        remark="released crops first, then as one file per crop; the original rejects videos of 16 frames or fewer",
        view={**GOWTHAM, "tail": "repeat", "flow": STORED_FLOW},
        network={"variant": "port_old"},
    ),
    "deepmil": ClipPreset(
        "i3d",
        source="Roc-Ng/DeepMIL @f11b964; Roc-Ng/XDVioDet thread 6",
        remark="resizing and scaling are assumed; eleven test videos with a multiple of 16 frames have an extra clip",
        view={**ROC_NG, "crops": "centre-first"},
        network={"variant": "slash"},
    ),
    "xd": ClipPreset(
        "i3d",
        source="Roc-Ng/XDVioDet @f846d8c, make_gt.py; thread 6",
        remark="resizing, scaling and resampling with FFmpeg are assumed; 24 fps as in the paper",
        view={"fps": 24.0, **_FFMPEG, **ROC_NG, "crops": "centre-corners"},
        network={"variant": "slash"},
    ),
    "mist": ClipPreset(
        "i3d",
        source="fjchange/MIST_VAD, datasets/dataset.py, make_h5.py",
        remark="the whole frame is resized; the original has a JPEG step, and uses 320 x 240 on ShanghaiTech",
        view={
            **CLIPS_OF_16,
            "tail": "drop",
            "resize": {"rule": "exact", "size": (256, 340), "filter": "cv2-bilinear"},
            **NO_CROP,
            "mean": (128.0,) * 3,
            "std": (128.0,) * 3,
        },
        network={"variant": "port_head", "pooling": "mean"},
    ),
    "video_features": ClipPreset(
        "i3d",
        source="v-iashin/video_features @a2f61b7, models/i3d/extract_i3d.py",
        remark="flow is cropped after padding for RAFT, so its crop may be one pixel off the RGB crop",
        view={
            **_FFMPEG,
            "length": 64,
            "stride": 64,
            "tail": "one-more",
            "resize": SHORTER_256,
            "crops": "centre",
            **PLUS_MINUS_ONE,
            "flow": {"at": "resized", "levels": "float", "multiple": 8},
        },
        vectors={"backend": "raft", "weights": "raft-sintel.pth", "iterations": 20, "size": 256},
        network={"variant": "port_old"},
    ),
    "sultani": ClipPreset(
        "c3d",
        source="WaqasSultani/AnomalyDetectionCVPR2018",
        remark="C3D fc6 features (4096 dimensions) in 32 segments; precomputed files can be imported",
        missing="needs the Caffe network C3D (layer fc6), which is not included; import its files: {backend: import}",
    ),
    "r2plus1d": ClipPreset(
        "r2plus1d",
        source="v-iashin/video_features @a2f61b7, models/r21d; torchvision's weights",
        remark="the one of its three networks that torchvision provides: 18 layers, 16 frames",
        view={
            **_FFMPEG,
            **CLIPS_OF_16,
            "tail": "drop",
            "resize": {"rule": "exact", "size": (128, 171), "filter": "torch-bilinear"},
            "crops": "centre-rounded",
            "side": 112,
            **KINETICS,
        },
    ),
    "s3d": ClipPreset(
        "s3d",
        source="v-iashin/video_features @a2f61b7, models/s3d; torchvision's weights",
        remark="clips as in video_features; size and scaling as in torchvision's training, instead of 0..1 at 224",
        view={
            "fps": 25.0,
            **_FFMPEG,
            "length": 64,
            "stride": 64,
            "tail": "drop",
            "resize": {"rule": "exact", "size": (256, 256), "filter": "torch-bilinear"},
            "crops": "centre-rounded",
            **KINETICS,
        },
    ),
    "clip": ClipPreset(
        "clip",
        source="openai/CLIP, clip.py; v-iashin/video_features @a2f61b7, models/clip",
        remark="one embedding per frame",
        view={**EACH_FRAME, **CLIP_PREPROCESSING},
    ),
    "vadclip": ClipPreset(
        "clip",
        source="nwpu-zxr/VadCLIP @f643c91, issues 1, 2; measured by ApStatsm/vad-frame-sampling @faeee55",
        remark="the released features of videos over 20,000 frames follow an unknown rule; import those",
        view={
            **CLIPS_OF_16,
            "tail": "repeat-long",
            "shown": (0,),
            "resize": {"rule": "at-least", "size": 256, "filter": "cv2-bilinear"},
            "crops": "vadclip",
            **CLIP,
        },
        network=B16,
    ),
    "lagovad": ClipPreset(
        "clip",
        source="Kamino666/LaGoVAD-PreVAD @873de76, tools/extract_feat_clip.py",
        remark="resizes to a square; one user got closer to the paper with a centre crop",
        view={
            "length": 8,
            "stride": 8,
            "tail": "half",
            "shown": (4,),
            "resize": {"rule": "exact", "size": (224, 224), "filter": "torch-antialiased"},
            **NO_CROP,
            **CLIP,
        },
        network=B16,
    ),
    "anomalyclip": ClipPreset(
        "clip",
        source="lucazanella/AnomalyCLIP @6e58b6e, issues 8, 12",
        remark="one embedding per frame; the authors used JPEG files written by OpenCV, as frames: jpeg does",
        view={**EACH_FRAME, **CLIP_PREPROCESSING},
        network=B16,
    ),
    "cliptsa": ClipPreset(
        "clip",
        source="joos2010kj/CLIP-TSA @a58353c, issue 5; zuble/uws4vad @9afe855",
        remark="assumed: ViT-B/16 (B/32 is possible), the middle frame of 16, CLIP's preprocessing, full clips only",
        view={**CLIPS_OF_16, "tail": "drop", "shown": (8,), **CLIP_PREPROCESSING},
        network=B16,
    ),
    "mobilenet": ClipPreset(
        "mobilenet",
        source="torchvision's transforms of mobilenet_v2",
        remark="small enough to run without a GPU; one embedding per frame",
        view={**EACH_FRAME, "resize": SHORTER_256, "crops": "centre-rounded", **IMAGENET},
    ),
}


def _centre_crop_of(name: str, network: str) -> ClipPreset:
    """Derive a variant of a preset that uses only the centre crop."""
    preset = PRESETS[name]
    view = {**preset.view, "crops": "centre-rounded"}
    return replace(preset, view=view, source=f"`{name}`", remark=f"{network} on the centre crop, a tenth of the cost")


# Presets named after their network. No released features were made with them, so `features match` and the provenance of
# imported features use only `PRESETS`.
NETWORK_PRESETS = {
    "i3d": _centre_crop_of("deepmil", "Inception I3D"),
    "i3d-r50": _centre_crop_of("rtfm", "ResNet-50 I3D"),
}
ALL_PRESETS = NETWORK_PRESETS | PRESETS
