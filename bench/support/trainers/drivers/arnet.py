"""AR-Net: its whole training, which is short on so few videos."""

from bench.support.trainers.driver import Driver


def plant(args, kwargs, output):
    return output[0], args[0][..., :1]


DRIVER = Driver(
    name="AR-Net",
    crop=0,
    auc=r"AUC_score_all_video is ([\d.]+)",
    network="Model_single",
    plant=plant,
)
