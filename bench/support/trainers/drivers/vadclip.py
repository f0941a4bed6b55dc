"""VadCLIP: one epoch with a random CLIP, and its test script."""

import torch

from bench.support.trainers.benchmark_scenes import UCF_CRIME, XD_VIOLENCE
from bench.support.trainers.driver import Driver
from bench.support.trainers.random_clip import clip_scenes, replace_download


def plant(args, kwargs, output):
    """The signal does not tell the anomaly classes apart, so each gets another channel's noise.

    With larger logits, the probabilities would tie in float32.
    """
    logits = 5 * (args[0][..., :1].float() - 0.5)
    noise = 5 * args[0][..., 2 : 1 + output[2].shape[-1]].float()
    by_class = torch.cat([-logits, logits + noise], dim=-1)
    return (output[0], logits, by_class, *output[3:])


DRIVER = Driver(
    name="VadCLIP",
    auc=r"AUC1: +([\d.]+)",
    class_map=r"average MAP: ([\d.]+)",
    shorten={f"src/{prefix}_train.py": ["--max-epoch", "1"] for prefix in ("ucf", "xd")},
    network="CLIPVAD",
    plant=plant,
    shim=lambda: replace_download("clip", "src"),
    scenes=[*clip_scenes(), UCF_CRIME, XD_VIOLENCE],
)
