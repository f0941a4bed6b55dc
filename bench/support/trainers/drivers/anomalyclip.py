"""AnomalyCLIP: one epoch with a random CLIP, its validation and its test."""

from bench.support.trainers.driver import Driver
from bench.support.trainers.random_clip import clip_scenes, replace_download


def plant(args, kwargs, output):
    return output[0], args[0][..., 0].flatten()


DRIVER = Driver(
    name="AnomalyCLIP",
    crop=0,
    auc=r'"auc_roc": ([\d.]+)',
    shorten={"src/train.py": ["trainer.max_epochs=1"]},
    network="AnomalyCLIP",
    plant=plant,
    shim=lambda: replace_download("src.models.components.clip", "."),
    scenes=clip_scenes(length=1, stride=1),
)
