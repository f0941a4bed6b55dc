"""Ask a vision-language model about the middle frame of each clip, for the probability of "yes" or for a caption."""

from functools import cache
from pathlib import Path
from typing import Any

import numpy as np

from features.plugin import Features


@cache
def load(weights: Path, device: str, dtype: str) -> tuple[Any, Any]:
    """Load the network and its processor, once per job."""
    import transformers  # here, or the jobs that only score would import it too

    network: Any = transformers.AutoModelForImageTextToText.from_pretrained(weights, dtype=dtype)
    one_tile = {"do_image_splitting": False, "size": {"longest_edge": 512}}
    return network.requires_grad_(False).to(device), transformers.AutoProcessor.from_pretrained(weights, **one_tile)


def encode(processor: Any, clips: np.ndarray, question: str) -> Any:
    """Build the network's inputs: one chat for each clip."""
    chat = [{"role": "user", "content": [{"type": "image"}, {"type": "text", "text": question}]}]
    text = processor.apply_chat_template(chat, add_generation_prompt=True)
    return processor(text=[text] * len(clips), images=[[clip[len(clip) // 2]] for clip in clips], return_tensors="pt")


def ask(clips: np.ndarray, weights: Path, device: str, question: str, dtype: str = "float32") -> Any:
    """Return the probabilities that the answer starts with yes and with no, (clips, 2)."""
    network, processor = load(weights, device, dtype)
    logits = network(**encode(processor, clips, question).to(device), logits_to_keep=1).logits[:, -1]
    words = processor.tokenizer([" Yes", " yes", " No", " no"], add_special_tokens=False).input_ids
    return logits.float().softmax(1)[:, [token for (token,) in words]].reshape(-1, 2, 2).sum(2)


def caption(
    clips: np.ndarray, weights: Path, device: str, question: str, dtype: str = "float32", tokens: int = 30
) -> np.ndarray:
    """Return answers of up to `tokens` tokens as UTF-8, padded with zeros to (clips, 16 * tokens)."""
    network, processor = load(weights, device, dtype)
    inputs = encode(processor, clips, question).to(device)
    answers = network.generate(**inputs, max_new_tokens=tokens, do_sample=False)[:, inputs.input_ids.shape[1] :]
    encoded = [text.strip().encode() for text in processor.batch_decode(answers, skip_special_tokens=True)]
    return np.array([list(text.ljust(16 * tokens, b"\0")) for text in encoded])


class Yes:
    """Scores a clip by the probability of yes against no."""

    reads = ("clips",)

    def score(self, video: Features) -> np.ndarray:
        """Return one score per clip."""
        yes, no = video.open("clips")["features"][:, 0].T
        return np.asarray(yes / (yes + no))
