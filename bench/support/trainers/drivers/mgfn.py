"""MGFN: one epoch of a network with one block in each stage."""

from bench.support.trainers.driver import Driver


def plant(args, kwargs, output):
    return (*output[:4], args[0][..., :1].mean(dim=1))


DRIVER = Driver(
    name="MGFN",
    auc=r"rec_auc : ([\d.]+)",
    shorten={"main.py": ["--max-epoch", "1", "--depths1", "1", "--depths2", "1", "--depths3", "1"]},
    network="mgfn",
    plant=plant,
)
