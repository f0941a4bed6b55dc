"""HL-Net: one epoch. It takes labels from XD-Violence's names, and reports the area under precision and recall."""

from dataclasses import replace

from bench.support.trainers.driver import Driver
from bench.support.trainers.scenes import NATIVE, SAMPLED


def plant(args, kwargs, output):
    logits = kwargs["inputs"][..., :1]
    return logits, logits


DRIVER = Driver(
    name="HL-Net",
    auc=r"offline pr_auc:([\d.]+)",
    metric="ap_trapezoid",
    shorten={"main.py": ["--max-epoch", "1"]},
    network="Model",
    plant=plant,
    scenes=[replace(NATIVE, normal_suffix=" 1_label_A"), replace(SAMPLED, normal_suffix="_label_A")],
)
