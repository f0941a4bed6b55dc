"""LAD2000: one epoch, with a test after every second step."""

from bench.support.trainers.driver import Driver


def plant(args, kwargs, output):
    windows = args[0][..., 0].T
    return output[0], windows.repeat_interleave(16, dim=1)


DRIVER = Driver(
    name="LAD2000",
    crop=0,
    auc=r"AUC_score_all_video is ([\d.]+)",
    shorten={"main.py": ["--max_epoch", "1", "--snapshot", "2"]},
    network="AED_T",
    plant=plant,
)
