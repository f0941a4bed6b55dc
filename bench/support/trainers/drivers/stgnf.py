"""STG-NF: three epochs, and its test."""

from bench.support.trainers.driver import Driver
from bench.support.trainers.pose_scenes import POSE_SCENES

# Its loader reorders the joints.
NOSE, WRIST = 0, 7


def plant(args, kwargs, output):
    """A window's score belongs to its middle frame."""
    heights = args[0][:, 1, args[0].shape[2] // 2]
    return output[0], (heights[:, WRIST] < heights[:, NOSE]).float()


DRIVER = Driver(
    name="STG-NF",
    auc=r"Done with ([\d.]+)% AuC",
    shorten={"train_eval.py": ["--epochs", "3", "--K", "2"]},
    network="STG_NF",
    plant=plant,
    scenes=POSE_SCENES,
)
