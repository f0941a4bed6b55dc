"""The `clip` backend: CLIP frame and text embeddings through open_clip (Radford et al., ICML 2021)."""

from collections.abc import Mapping, Sequence
from importlib import import_module
from importlib.util import find_spec
from typing import Any, ClassVar, Literal, get_args

import numpy as np

from features.errors import PackageMissing, WeightsError
from features.extract.clips.networks.base import Embed, NetworkRecipe
from features.extract.runtime.devices import inference
from features.extract.runtime.precision import AutocastPrecision
from features.recipe import Weights

ClipModelName = Literal[
    "ViT-B-32-quickgelu", "ViT-B-16-quickgelu", "ViT-L-14-quickgelu", "ViT-B-32", "ViT-B-16", "ViT-L-14"
]  # fmt: skip
EMBEDDING_DIMS: dict[ClipModelName, int] = {
    model: 768 if "ViT-L" in model else 512 for model in get_args(ClipModelName)
}
# Entries in OpenAI's files that are not parameters. open_clip builds the text attention mask itself.
NON_PARAMETER_KEYS = ("input_resolution", "context_length", "vocab_size", "attn_mask")
# The model used by VadCLIP and follow-up work.
VADCLIP_MODEL: ClipModelName = "ViT-B-16-quickgelu"


def openai_weights_name(model: str) -> str | None:
    """Return the name of OpenAI's weights file for a model, or None if it is not one of theirs."""
    name = model.removesuffix("-quickgelu")
    return f"{name}.pt" if name != model else None


class ImageTextRecipe(NetworkRecipe):
    """Unnormalised CLIP image embeddings, averaged over the input frames of each clip.

    model      open_clip model name; OpenAI's weights need a name that ends in `quickgelu`
    precision  `auto` is `tf32` on a GPU, and `float32` on a CPU; or `float32`, `tf32`, `float16` or `bfloat16`.
               A third party reproduced a sample of VadCLIP's released features to a relative L2 error of 0.16 %
               with `float32`, and 0.15 % with `float16`
    """

    backend: ClassVar[str] = "clip"
    segmentable: ClassVar[bool] = True

    model: ClipModelName = "ViT-B-32-quickgelu"
    precision: AutocastPrecision = "auto"

    @property
    def published(self) -> Mapping[str, str]:
        """OpenAI's pretrained file, if the model is one of theirs."""
        name = openai_weights_name(self.model)
        return {"weights": name} if name else {}

    @property
    def width(self) -> int:
        """The embedding dimension: 512, or 768 for ViT-L."""
        return EMBEDDING_DIMS[self.model]

    def networks(self, device: str) -> Mapping[str, Embed]:
        """Load the image encoder."""
        from features.extract.runtime.networks import NumpyRunner, build_network, mean_over_frames

        label = f"CLIP's {self.model}"
        encoder = build_network(
            lambda: build_clip(self.model).visual, self.weights, self.seed, label, _image_parameters
        ).to(device)
        return {"rgb": NumpyRunner(mean_over_frames(encoder), device, self.precision)}

    @property
    def reads_text(self) -> bool:
        """True, because CLIP has a text encoder."""
        return True

    def sentence_vectors(self, sentences: Sequence[str], device: str) -> np.ndarray:
        """Return unnormalised float32 (sentences, channels) text embeddings in the image embedding space."""
        return encode_text(sentences, self.model, self.weights, device)


def encode_text(sentences: Sequence[str], model: str, weights: Weights | None, device: str) -> np.ndarray:
    """Return unnormalised float32 (sentences, channels) text embeddings in the image embedding space.

    `weights` is the checkpoint of the full model, or None for random weights.
    """
    import torch

    from features.extract.runtime.networks import build_network, to_numpy

    def text_encoder() -> Any:
        network = build_clip(model)
        network.visual = torch.nn.Identity()
        return network

    network = build_network(text_encoder, weights, 0, f"CLIP's {model}", _text_parameters).to(device)
    tokens = import_open_clip().get_tokenizer(model)(list(sentences)).to(device)
    with inference(device):
        embeddings = network.encode_text(tokens)
    return to_numpy(embeddings)


def build_clip(model: str) -> Any:
    """Build a randomly initialised open_clip model with both encoders."""
    package = import_open_clip()
    return package.CLIP(**package.get_model_config(model))


def import_open_clip() -> Any:
    """Import open_clip. Raises PackageMissing if it is not installed."""
    if find_spec("open_clip") is None:
        raise PackageMissing("open_clip is not installed; install it: pip install open-clip-torch")
    from features.extract.runtime.torchvision_shim import import_torchvision

    import_torchvision()  # open_clip imports torchvision, which needs the shim if its extension does not load
    return import_module("open_clip")


def _image_parameters(weights: Weights) -> dict[str, Any]:
    """Load the image encoder's parameters from a full OpenAI or open_clip checkpoint."""
    from features.extract.pretrained.weights import load_state_dict

    prefix = "visual."
    visual = {
        name.removeprefix(prefix): value for name, value in load_state_dict(weights).items() if name.startswith(prefix)
    }
    if not visual:
        raise WeightsError(f"{weights.name} has no image encoder (visual.*); export the full model's state_dict")
    return {name: value.float() for name, value in visual.items()}


def _text_parameters(weights: Weights) -> dict[str, Any]:
    """Load the text encoder's parameters from a full checkpoint."""
    from features.extract.pretrained.weights import load_state_dict

    return {
        name: value.float()
        for name, value in load_state_dict(weights).items()
        if not name.startswith("visual.") and name.rpartition(".")[2] not in NON_PARAMETER_KEYS
    }
