"""VadCLIP: one epoch with a random CLIP, and its test script."""

import torch

from bench._support.trainers.driver import Driver
from bench._support.trainers.random_clip import clip_scenes, replace_download


def plant(args, kwargs, output):
    """All anomaly classes get the same score, since the signal does not tell them apart."""
    logits = 20 * (args[0][..., :1].float() - 0.5)
    by_class = torch.cat([-logits, logits.expand_as(output[2][..., 1:])], dim=-1)
    return (output[0], logits, by_class, *output[3:])


DRIVER = Driver(
    name="VadCLIP",
    folder="VadCLIP",
    export="clips --layout vadclip",
    auc=r"AUC1: +([\d.]+)",
    shorten={"src/ucf_train.py": ["--max-epoch", "1"]},
    network="CLIPVAD",
    plant=plant,
    shim=lambda: replace_download("clip", "src"),
    scenes=clip_scenes(),
)
