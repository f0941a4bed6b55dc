"""LBR-SPR: two epochs of a narrow network, the second of them self-paced. The script runs its default, without flow."""

from bench.support.trainers.cube_scenes import cube_scenes
from bench.support.trainers.driver import Driver


def plant(args, kwargs, output):
    """Make the error the brightness of the box's own frame, which is the middle one."""
    raw, flow, *_ = output
    brightness = raw[:, 6:9].mean(dim=(1, 2, 3), keepdim=True)
    return raw, flow, raw + brightness, flow + brightness


DRIVER = Driver(
    name="LBR-SPR",
    auc=r"AUC@ROC is ([\d.]+)",
    edits={
        "configs/avenue.cfg": {
            "epochs = 30": "epochs = 2",
            "warmup_epoch = 5": "warmup_epoch = 1",
            "num_feature_root = 32": "num_feature_root = 4",
        }
    },
    entry_edits={"configs/avenue.cfg": {"use_flow = False": "use_flow = True"}},
    network="ReconCAE",
    plant=plant,
    scenes=cube_scenes("lbrspr"),
    extent="training and test, with `--mode test`",
)
