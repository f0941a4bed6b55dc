"""MoCoDAD: three epochs, and its test with one sample of one diffusion step."""

from bench.support.trainers.driver import Driver
from bench.support.trainers.pose_scenes import POSE_SCENES, WRIST

FEWER_WINDOWS = {"num_transform: 5": "num_transform: 2"}
SHORT_TEST = {**FEWER_WINDOWS, "noise_steps: 10": "noise_steps: 2", "n_generated_samples: 50": "n_generated_samples: 1"}
CALL_HOOKS = {"self.forward(batch)": "self(batch)"}


def plant(args, kwargs, output):
    """A frame gets the largest score of its windows, so a window gets the smallest of its frames."""
    wrists = args[0][0][:, :2, :, WRIST]
    return [(wrists.norm(dim=1).amin(dim=1) > 10).float() + 0.01, *output[1:]]


def shim():
    """The mock GPUs have no NCCL, which its single process would use."""
    import pytorch_lightning

    trainer = pytorch_lightning.Trainer
    pytorch_lightning.Trainer = lambda **options: trainer(
        **options | {"strategy": "auto", "enable_progress_bar": False}
    )


DRIVER = Driver(
    name="MoCoDAD",
    auc=r"AUC\W+(\d[\d.]+)",
    edits={
        "config/STC/mocodad_train.yaml": {**FEWER_WINDOWS, "n_epochs: 100": "n_epochs: 3"},
        "config/STC/mocodad_test.yaml": SHORT_TEST,
        "models/mocodad.py": CALL_HOOKS,
    },
    network="MoCoDAD",
    plant=plant,
    shim=shim,
    scenes=POSE_SCENES,
)
