"""CLIP by open_clip: vectors of pictures, one by one, and of sentences (Radford et al., ICML 2021)."""

from collections.abc import Mapping, Sequence
from importlib import import_module
from importlib.util import find_spec
from typing import Any, ClassVar, Literal, get_args

import numpy as np
from pydantic import Field

from features.errors import PackageMissing, WeightsError
from features.extract.clips.network import Embed, NetworkRecipe
from features.extract.runtime.devices import Precision, inference
from features.recipe import Weights

Network = Literal[
    "ViT-B-32-quickgelu", "ViT-B-16-quickgelu", "ViT-L-14-quickgelu", "ViT-B-32", "ViT-B-16", "ViT-L-14"
]  # fmt: skip
WIDTHS: dict[Network, int] = {model: 768 if "ViT-L" in model else 512 for model in get_args(Network)}
# Entries of OpenAI's files that are not parameters. open_clip computes the mask of the text itself.
SETTINGS = ("input_resolution", "context_length", "vocab_size", "attn_mask")
# The network of VadCLIP and its followers.
OPENAI: Network = "ViT-B-16-quickgelu"


def published_weights(model: str) -> str | None:
    """OpenAI's file, if the model is one of theirs."""
    name = model.removesuffix("-quickgelu")
    return f"{name}.pt" if name != model else None


class ImageTextRecipe(NetworkRecipe):
    """CLIP's features of pictures, not normalised. If the network sees several pictures of a clip, it is their mean.

    model      open_clip's name of the network; OpenAI's weights belong to those that end in `quickgelu`
    precision  of the layers' products. Published features were made with `float16`, on GPUs; `float32` differs from
               them by 0.16 %
    """

    backend: ClassVar[str] = "clip"

    model: Network = "ViT-B-32-quickgelu"
    precision: Precision = Field("float32", exclude_if=lambda precision: precision == "float32")

    @property
    def published(self) -> Mapping[str, str]:
        """OpenAI's file, where the model is one of theirs."""
        name = published_weights(self.model)
        return {"weights": name} if name else {}

    @property
    def width(self) -> int:
        """512, or 768 for the large model."""
        return WIDTHS[self.model]

    def networks(self, device: str) -> Mapping[str, Embed]:
        """The image encoder."""
        from features.extract.runtime.networks import Running, loaded, over_pictures

        what = f"CLIP's {self.model}"
        encoder = loaded(lambda: clip_network(self.model).visual, self.weights, self.seed, what, _visual).to(device)
        return {"rgb": Running(over_pictures(encoder), device, self.precision)}

    @property
    def reads_text(self) -> bool:
        """CLIP has a part for text."""
        return True

    def sentence_vectors(self, sentences: Sequence[str], device: str) -> np.ndarray:
        """float32 (sentences, channels), not normalised: comparable with the vectors of pictures."""
        return text_vectors(sentences, self.model, self.weights, device)


def text_vectors(sentences: Sequence[str], model: str, weights: Weights | None, device: str) -> np.ndarray:
    """float32 (sentences, channels), not normalised: comparable with the vectors of pictures.

    `weights` is the file of the whole network; None: random weights.
    """
    import torch

    from features.extract.runtime.networks import loaded, read_back

    def text_part() -> Any:
        network = clip_network(model)
        network.visual = torch.nn.Identity()
        return network

    network = loaded(text_part, weights, 0, f"CLIP's {model}", _textual).to(device)
    tokens = open_clip().get_tokenizer(model)(list(sentences)).to(device)
    with inference(device):
        found = network.encode_text(tokens)
    return read_back(found)


def clip_network(model: str) -> Any:
    """open_clip's network for pictures and text, with random parameters."""
    package = open_clip()
    return package.CLIP(**package.get_model_config(model))


def open_clip() -> Any:
    """The package. Raises PackageMissing if it is not installed."""
    if find_spec("open_clip") is None:
        raise PackageMissing("open_clip is not installed; install it: pip install open-clip-torch")
    from features.extract.runtime.torchvision_shim import torchvision

    torchvision()  # open_clip imports it, which by itself fails where its extension does not load
    return import_module("open_clip")


def _visual(weights: Weights) -> dict[str, Any]:
    """The image encoder's parameters among those of OpenAI's or open_clip's whole network."""
    from features.extract.pretrained.weights import load_torch

    prefix = "visual."
    visual = {
        name.removeprefix(prefix): value for name, value in load_torch(weights).items() if name.startswith(prefix)
    }
    if not visual:
        raise WeightsError(f"{weights.name} has no image encoder (visual.*); export the whole network's state_dict")
    return {name: value.float() for name, value in visual.items()}


def _textual(weights: Weights) -> dict[str, Any]:
    """The text encoder's parameters among those of the whole network."""
    from features.extract.pretrained.weights import load_torch

    return {
        name: value.float()
        for name, value in load_torch(weights).items()
        if not name.startswith("visual.") and name.rpartition(".")[2] not in SETTINGS
    }
