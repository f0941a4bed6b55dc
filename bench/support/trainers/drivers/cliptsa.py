"""CLIP-TSA: two steps, and a test."""

from bench.support.trainers.driver import Driver
from bench.support.trainers.drivers.rtfm import plant

DRIVER = Driver(
    name="CLIP-TSA",
    crop=0,
    auc=r"AUC @ ROC: ([\d.]+)",
    shorten={"main.py": ["--max_epoch", "2"]},
    network="Model",
    plant=plant,
)
