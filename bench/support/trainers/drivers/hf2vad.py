"""HF2-VAD: one epoch of each of its three stages, with narrow networks."""

from bench.support.trainers.cube_scenes import cube_scenes
from bench.support.trainers.driver import Driver

SHORT = {"num_epochs: 80": "num_epochs: 1", "num_slots: 2000": "num_slots: 20", "feature_root: 32": "feature_root: 2"}
NARROW = {**SHORT, "nf_max: 128": "nf_max: 8", "nf_start: 64": "nf_start: 4"}


def plant(args, kwargs, output):
    """Make both errors the brightness of the predicted frame."""
    brightness = output["frame_target"].mean(dim=(1, 2, 3), keepdim=True)
    return output | {"frame_pred": output["frame_target"] + brightness, "of_recon": output["of_target"] + brightness}


DRIVER = Driver(
    name="HF2-VAD",
    auc=r"(?m)^([01]\.\d+)$",
    edits={"cfgs/ml_memAE_sc_cfg.yaml": SHORT, "cfgs/cfg.yaml": NARROW, "cfgs/finetune_cfg.yaml": NARROW},
    network="HFVAD",
    plant=plant,
    scenes=cube_scenes("hf2vad"),
    extent="all three stages of training, and test",
)
