"""RTFM: two steps, and a test."""

from bench.support.trainers.driver import Driver


def plant(args, kwargs, output):
    scores = kwargs["inputs"][..., :1].mean(dim=1)
    return (*output[:6], scores, *output[7:])


DRIVER = Driver(
    name="RTFM",
    auc=r"auc : ([\d.]+)",
    shorten={"main.py": ["--max-epoch", "2"]},
    network="Model",
    plant=plant,
)
