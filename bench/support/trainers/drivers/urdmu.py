"""UR-DMU: two steps, and a test. It only plots its AUC, so an edit prints that."""

from dataclasses import replace

from bench.support.trainers.driver import Driver
from bench.support.trainers.scenes import NATIVE, SAMPLED


def plant(args, kwargs, output):
    return {"frame": args[0][..., 0]}


DRIVER = Driver(
    name="UR-DMU",
    auc=r"AUC ([\d.]+)",
    shorten={"ucf_main.py": ["--lr", "[0.0001]*2"]},
    edits={
        "ucf_test.py": {"corrent_num =": "print('AUC', auc_score); corrent_num ="},
    },
    network="WSAD",
    plant=plant,
    scenes=[replace(NATIVE, normal_suffix=" 1_label_A"), SAMPLED],
)
