"""MIST's first stage: one epoch and its test. The AUC counts only if the line of a training step precedes it."""

from bench.support.trainers.driver import Driver


def plant(args, kwargs, output):
    return args[0][:, :1]


DRIVER = Driver(
    name="MIST",
    crop=0,
    auc=r"\]: loss .*\nAUC ([\d.]+)",
    shorten={"train_MIL_Generator.py": ["--epochs", "1"]},
    network="Simple_Regressor",
    plant=plant,
    extent="first stage only",
)
