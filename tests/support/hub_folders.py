"""Small random models in folders, as Hugging Face's hub has them. `transformers` makes and writes them."""

from collections.abc import Callable, Mapping
from pathlib import Path
from typing import Any

import torch
from tokenizers import Tokenizer
from tokenizers.models import WordLevel
from tokenizers.pre_tokenizers import Whitespace

from features.extract.adapters import huggingface

SMALL = {"hidden_size": 16, "num_hidden_layers": 1, "num_attention_heads": 2, "intermediate_size": 16}
PARTS = {"layers": 1, "attention_heads": 2, "ffn_dim": 16}
SIDES = {"height": 32, "width": 32}
COCO = {0: "N/A", 1: "person", 2: "bicycle"}
WORDS = ("<pad>", "<unk>", "a", "person", "runs", "riding", "bicycle", "red", "car", "dog", "walking")


def saved(folder: Path, name: str, seed: int = 0, **changed: Any) -> Path:
    """The model `tiny/NAME` below a folder, drawn from a seed. `changed` are other settings of its network."""
    place = folder / "tiny" / name
    library: Any = huggingface.import_transformers()
    with torch.random.fork_rng(devices=[]):
        torch.manual_seed(seed)
        for part in MODELS[name](library, changed):
            part.save_pretrained(place)
    return place


def _detr(library: Any, changed: Mapping[str, Any]) -> list[Any]:
    backbone = library.ResNetConfig(
        embedding_size=8, hidden_sizes=[8, 8], depths=[1, 1], layer_type="basic", out_features=["stage2"]
    )
    layers = {f"{part}_{what}": size for part in ("encoder", "decoder") for what, size in PARTS.items()}
    config = library.DetrConfig(
        backbone_config=backbone, use_timm_backbone=False, backbone=None, use_pretrained_backbone=False, d_model=16,
        num_queries=8, **{"id2label": COCO, **layers, **changed},
    )  # fmt: skip
    network = library.AutoModelForObjectDetection.from_config(config)
    return [network, library.DetrImageProcessorPil(size={"shortest_edge": 64, "longest_edge": 128})]


def _yolos(library: Any, changed: Mapping[str, Any]) -> list[Any]:
    """A detector that is sure to see persons, at five places that mean nothing."""
    seen = {"image_size": [64, 64], "patch_size": 16, "num_detection_tokens": 5}
    names = {"id2label": {0: "N/A", 1: "person", 2: "bench"}}
    network = library.AutoModelForObjectDetection.from_config(library.YolosConfig(**SMALL, **seen, **names, **changed))
    with torch.no_grad():
        network.class_labels_classifier.layers[-1].bias[1] = 9
    return [network, library.YolosImageProcessorPil(size={"shortest_edge": 64, "longest_edge": 64})]


def _vitpose(library: Any, changed: Mapping[str, Any]) -> list[Any]:
    backbone = library.VitPoseBackboneConfig(
        hidden_size=16, num_hidden_layers=1, num_attention_heads=2, image_size=[64, 48], patch_size=[16, 16],
        out_features=["stage1"], **{name: changed[name] for name in changed if name != "id2label"},
    )  # fmt: skip
    names = {"id2label": changed["id2label"]} if "id2label" in changed else {"num_labels": 17}
    network = library.AutoModelForPoseEstimation.from_config(library.VitPoseConfig(backbone_config=backbone, **names))
    return [network, library.VitPoseImageProcessorPil(size={"height": 64, "width": 48})]


def _siglip(library: Any, changed: Mapping[str, Any]) -> list[Any]:
    """It reads sentences of `WORDS`."""
    text = {**SMALL, "vocab_size": len(WORDS), "max_position_embeddings": 8, "projection_size": 16}
    config = library.SiglipConfig(
        text_config=text, vision_config={**SMALL, "image_size": 32, "patch_size": 16, **changed}
    )
    words = Tokenizer(WordLevel({word: number for number, word in enumerate(WORDS)}, unk_token="<unk>"))
    words.pre_tokenizer = Whitespace()
    reader = library.PreTrainedTokenizerFast(
        tokenizer_object=words, pad_token="<pad>", unk_token="<unk>", model_max_length=8
    )
    return [library.AutoModel.from_config(config), library.SiglipImageProcessorPil(size=SIDES), reader]


def _vit(library: Any, changed: Mapping[str, Any]) -> list[Any]:
    """A classifier: it is published without the layer that makes the pooled vector."""
    config = library.ViTConfig(**SMALL, image_size=32, patch_size=16, **changed)
    return [library.AutoModelForImageClassification.from_config(config), library.ViTImageProcessorPil(size=SIDES)]


def _dinov2(library: Any, changed: Mapping[str, Any]) -> list[Any]:
    config = library.Dinov2Config(**{**SMALL, "mlp_ratio": 1}, image_size=32, patch_size=8, **changed)
    reader = library.BitImageProcessorPil(size={"shortest_edge": 40}, crop_size=SIDES)
    return [library.AutoModel.from_config(config), reader]


def _resnet(library: Any, changed: Mapping[str, Any]) -> list[Any]:
    config = library.ResNetConfig(embedding_size=8, hidden_sizes=[8, 8], depths=[1, 1], layer_type="basic", **changed)
    reader = library.ConvNextImageProcessorPil(size={"shortest_edge": 32}, crop_pct=0.875)
    return [library.AutoModelForImageClassification.from_config(config), reader]


def _vjepa2(library: Any, changed: Mapping[str, Any]) -> list[Any]:
    guess = {"pred_hidden_size": 24, "pred_num_attention_heads": 2, "pred_num_hidden_layers": 1}
    config = library.VJEPA2Config(
        hidden_size=32, num_hidden_layers=1, num_attention_heads=2, mlp_ratio=1, crop_size=32, num_pooler_layers=1,
        **{**guess, **changed},
    )  # fmt: skip
    kind = library.AutoModelForVideoClassification if "num_labels" in changed else library.AutoModel
    return [kind.from_config(config), library.VJEPA2VideoProcessor(crop_size=32)]


def _videomae(library: Any, changed: Mapping[str, Any]) -> list[Any]:
    guess = {f"decoder_{name}": size for name, size in SMALL.items()}
    config = library.VideoMAEConfig(**SMALL, **guess, image_size=32, **changed)
    kind = library.AutoModelForVideoClassification if "num_labels" in changed else library.AutoModelForPreTraining
    return [kind.from_config(config), library.VideoMAEImageProcessorPil(size={"shortest_edge": 32}, crop_size=SIDES)]


MODELS: dict[str, Callable[[Any, Mapping[str, Any]], list[Any]]] = {
    "detr": _detr,
    "dinov2": _dinov2,
    "resnet": _resnet,
    "siglip": _siglip,
    "videomae": _videomae,
    "vit": _vit,
    "vitpose": _vitpose,
    "vjepa2": _vjepa2,
    "yolos": _yolos,
}
