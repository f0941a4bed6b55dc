"""DeepMIL: one epoch."""

from bench.support.trainers.driver import Driver


def plant(args, kwargs, output):
    return kwargs["inputs"][..., :1]


DRIVER = Driver(
    name="DeepMIL",
    auc=r"auc:\((?:np.float64\()?([\d.]+)",
    shorten={"main.py": ["--max-epoch", "1"]},
    network="Model",
    plant=plant,
)
