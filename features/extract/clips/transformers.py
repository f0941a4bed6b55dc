"""Networks of Hugging Face's hub that describe pictures or clips, by `transformers`.

Pictures: SigLIP, CLIP, DINOv2, ViT, ResNet and their kin. Video: V-JEPA 2 and VideoMAE.
"""

import logging
from collections.abc import Callable, Mapping, Sequence
from pathlib import Path
from typing import Any, ClassVar, Self

import numpy as np

from features.errors import ConfigError, WeightsError
from features.extract.adapters import huggingface as hub_models
from features.extract.clips.hub_view import VIDEO, WHAT, classifies, clip_view, picture_view, require_fitting
from features.extract.clips.network import Embed, NetworkBackend, NetworkRecipe, advised
from features.extract.clips.pictures import target
from features.extract.clips.view import View
from features.extract.feature import Progress, VideoInput
from features.extract.pretrained.weights import RANDOM, is_placeholder
from features.extract.runtime.devices import inference
from features.recipe import Context, Weights
from features.store.artifact import ArtifactWriter
from features.utils.safe_read import reading
from features.validation import only_known

LOGGER = logging.getLogger(__name__)

PICTURES = ("", "ImageClassification")
CLIPS = ("", "VideoClassification", "PreTraining")
LITTLE = 0.75  # a smaller part of the picture is worth a warning


class TransformersRecipe(NetworkRecipe):
    """A network for pictures or for video. Of pictures, the vector of a clip is the mean of their vectors.

    model  OWNER/NAME on the hub, or another folder below `weights`
    """

    backend: ClassVar[str] = "transformers"
    worker: ClassVar[str] = "features.extract.clips.transformers:TransformersBackend"

    model: Weights

    @classmethod
    def configured(cls, parameters: Mapping[str, Any], context: Context) -> Self:
        """The recipe for `model`, and what else `parameters` say. What they leave out of the view, the model states."""
        only_known(WHAT, parameters, ["preset", "model", "weights", "seed", *View.model_fields])
        found = hub_models.described(WHAT, parameters, context.weights)
        model, weights = found["model"], found["weights"]
        if is_placeholder(model):
            provisional = {**_provisional_parameters(parameters), "model": model, "weights": RANDOM}
            made = super().configured(provisional, context)
            return made.model_copy(update={"weights": weights})
        stated = hub_models.stated(model)
        hub_models.require_task(WHAT, model, CLIPS if stated.get("model_type") in VIDEO else PICTURES)
        with reading(model.path or Path(), "model that says what it sees", ConfigError, "get it again"):
            view = picture_view(hub_models.picture_rule(model), parameters) | clip_view(stated, parameters)
        file = RANDOM if weights is None else str(weights.path)
        made = super().configured({**view, **parameters, "model": model, "weights": file}, context)
        with reading(model.path or Path(), "model that says what it sees", ConfigError, "get it again"):
            require_fitting(made.view, stated)
        return made.model_copy(update={"weights": weights})

    def networks(self, device: str) -> Mapping[str, Embed]:
        """The part of the network that sees."""
        from features.extract.runtime.networks import Running, over_pictures

        stated = hub_models.stated(self.model)
        if stated.get("model_type") in VIDEO:
            return {"rgb": Running(_of_clips(self._built(classifies(stated)).to(device)), device)}
        running = Running(over_pictures(_of_pictures(self._built().to(device))), device)
        return {"rgb": advised(running, "leave out resize, crops and side")}

    @property
    def reads_text(self) -> bool:
        """SigLIP and CLIP have a part for text. DINOv2 has none. A model that is missing is assumed to have one."""
        return is_placeholder(self.model) or "text_config" in hub_models.stated(self.model)

    def sentence_vectors(self, sentences: Sequence[str], device: str) -> np.ndarray:
        """float32 (sentences, channels), not normalised: comparable with the vectors of pictures."""
        from features.extract.runtime.networks import read_back

        if not self.reads_text:
            raise ConfigError(
                f"{self.model.name} reads no text; name a model that does: google/siglip-base-patch16-224"
            )
        network = self._built()
        reader = hub_models.package().AutoTokenizer.from_pretrained(
            self.model.path, local_files_only=True, trust_remote_code=False
        )
        # SigLIP was trained with sentences of one length, and saw what fills them up. Others give other vectors.
        given = reader(list(sentences), padding="max_length", truncation=True, return_tensors="pt").to(device)
        if network.config.model_type.startswith("siglip"):
            given.pop("attention_mask", None)
        with inference(device):
            found = network.to(device).get_text_features(**given)
        return read_back(found.pooler_output)

    def _built(self, classifier: bool = False) -> Any:
        task = "AutoModelForVideoClassification" if classifier else "AutoModel"
        return hub_models.built(task, self.model, self.weights, self.seed)


class TransformersBackend(NetworkBackend):
    """It also says how much of the picture the network sees."""

    _told = False

    def extract(self, video: VideoInput, out: ArtifactWriter, progress: Progress) -> None:
        """As all networks. A crop in the middle, as many models want it, hides the sides of a wide picture."""
        super().extract(video, out, progress)
        seen = seen_share(self.recipe.view, video.height, video.width)
        out.note(seen=round(seen, 3))
        if seen < LITTLE and not self._told:
            self._told = True
            LOGGER.warning(
                "clips: the network sees the middle %.0f %% of these pictures; with crops: whole it sees all of them",
                100 * seen,
            )


def _provisional_parameters(parameters: Mapping[str, Any]) -> dict[str, Any]:
    """Parameters for planning a missing model, whose files would state the view. CLIP's preprocessing is assumed."""
    view = picture_view({"image_processor_type": "CLIPImageProcessor"}, parameters) | clip_view({}, parameters)
    # These two are only valid for some clip lengths, and the length is not known yet.
    return view | {name: value for name, value in parameters.items() if name not in ("shown", "tail")}


def seen_share(view: View, height: int, width: int) -> float:
    """The part of a picture of this size that lies in a crop in its middle; 1 for other crops."""
    if view.side is None or not view.crops.startswith("centre") or view.crops == "centre-first":
        return 1.0
    height, width, _ = target(view.resize, height, width)
    return view.side**2 / (height * width)


def _of_pictures(network: Any) -> Callable[[Any], Any]:
    """The vector that the network's authors take: the pooled one, or that of the class token; else the tokens' mean."""
    pooled = getattr(network, "get_image_features", network)
    classed = hasattr(getattr(network, "embeddings", None), "cls_token")

    def encoder(pictures: Any) -> Any:
        found = pooled(pixel_values=pictures)
        vectors = getattr(found, "pooler_output", None)
        if vectors is None:
            tokens = found.last_hidden_state
            vectors = tokens[:, 0] if classed else tokens.mean(1)
        vectors = vectors.flatten(1)
        if len(vectors) != len(pictures):
            raise WeightsError(f"a {type(network).__name__} does not give a vector for each picture; name another")
        return vectors

    return encoder


def _of_clips(network: Any) -> Callable[[Any], Any]:
    """For clips (n, 3, frames, height, width) what the last layer sees; without one, the mean of all tokens.

    The last layer of VideoMAE sees the normalised mean, that of V-JEPA 2 what its attentive probe makes of the tokens.
    """
    import torch

    if hasattr(network, "classifier"):
        network.classifier = torch.nn.Identity()
        return lambda clips: network(clips.transpose(1, 2)).logits
    # V-JEPA 2 has a second part, which guesses what it does not see.
    tokens = getattr(network, "get_vision_features", None) or (lambda clips: network(clips).last_hidden_state)
    return lambda clips: tokens(clips.transpose(1, 2)).mean(1)
