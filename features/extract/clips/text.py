"""Text embeddings in the space of clip features, for prompt-based methods."""

from collections.abc import Sequence
from pathlib import Path

import numpy as np

from features.errors import ConfigError
from features.extract.clips.image_text import ImageTextRecipe
from features.extract.clips.presets import PRESETS
from features.extract.clips.segments import l2_normalise
from features.extract.clips.transformers import TransformersClipsRecipe
from features.recipe import Context


def embed_text(
    prompts: str | Sequence[str], weights: str | Path, device: str = "cpu", network: str | None = None
) -> np.ndarray:
    """Embed prompts with the text encoder of a vision-language model, tokenised and padded as in its training.

    Each call loads the model, so pass all prompts at once.

    Args:
        prompts: One or more texts.
        weights: The folder of a Hugging Face model, such as X-CLIP or SigLIP, or the checkpoint file of a CLIP preset.
            In your own class, pass on its parameter `weights`, so that the key covers the model.
        device: "cpu" or "cuda:N".
        network: For a checkpoint file, its open_clip name, such as "ViT-B-16-quickgelu".

    Returns:
        float32 (prompts, channels), each of unit length.

    Raises:
        ConfigError: There are no prompts, `weights` or `network` is missing, or the model has no text encoder.
        WeightsError: The weights are damaged, or belong to another network.
    """
    texts = [prompts] if isinstance(prompts, str) else list(prompts)
    path = Path(weights).absolute()
    context = Context("", (), {})
    if not texts:
        raise ConfigError("embed_text got no prompts; pass at least one")
    recipe: TransformersClipsRecipe | ImageTextRecipe
    if path.is_dir():
        recipe = TransformersClipsRecipe.configured({"model": str(path)}, context)
    elif not path.is_file():
        raise ConfigError(f"embed_text: {weights} does not exist; set the option 'weights', and pass on that parameter")
    elif network is None:
        raise ConfigError(
            f"embed_text: {path.name} is a checkpoint; name its network, e.g. network='ViT-B-16-quickgelu'"
        )
    else:
        recipe = ImageTextRecipe.configured({**PRESETS["clip"].view, "model": network, "weights": str(path)}, context)
    return l2_normalise(recipe.sentence_vectors(texts, device))
