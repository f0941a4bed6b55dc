"""What a plan must know about each trainer, before any export exists."""

from collections.abc import Mapping
from dataclasses import dataclass
from typing import Any

from features.exchange.export._trainers.layouts import LAYOUTS
from features.exchange.export._trainers.steps import Repository

# Module -> its name for pip, where the two differ.
PIP_NAMES = {
    "PIL": "pillow",
    "colorlog": "hydra-colorlog",
    "cv2": "opencv-python-headless",
    "hydra": "hydra-core",
    "png": "pypng",
    "skimage": "scikit-image",
    "sklearn": "scikit-learn",
    "yaml": "pyyaml",
}
_IMAGES = ("torchvision", "cv2")
_HF2VAD = (*_IMAGES, "yaml", "tensorboardX")
_CLIP = ("torchvision", "ftfy", "regex", "pandas")
_ANOMALYCLIP = (
    *(*_CLIP, "pytorch_lightning", "torchmetrics", "hydra", "colorlog", "pyrootutils"),
    *("dotmap", "einops", "axial_attention", "seaborn", "rich"),
)


@dataclass(frozen=True)
class Hosted:
    """One trainer.

    modules   what it imports besides the `common` ones
    revision  incremented whenever a change of its steps or its export can change its scores
    """

    modules: tuple[str, ...] = ()
    common: tuple[str, ...] = ("torch", "sklearn", "matplotlib", "tqdm")
    revision: int = 1


# LaGoVAD is absent, since it only tests a checkpoint that the user supplies.
HOSTED: Mapping[str, Hosted] = {
    "RTFM": Hosted(),
    "MGFN": Hosted(("einops", "tensorboardX")),
    "UR-DMU": Hosted(("einops",)),
    "DeepMIL": Hosted(),
    "HL-Net": Hosted(),
    "VadCLIP": Hosted(_CLIP),
    "DSANet": Hosted(_CLIP),
    "AnomalyCLIP": Hosted(_ANOMALYCLIP),
    "CLIP-TSA": Hosted(),
    "AR-Net": Hosted(),
    "LAD2000": Hosted(),
    "MIST": Hosted(("h5py",)),
    "Sultani et al.": Hosted(common=()),
    "STG-NF": Hosted(("tensorboard",)),
    "MoCoDAD": Hosted(("pytorch_lightning",)),
    "DCMD": Hosted(("pytorch_lightning",)),
    "LBR-SPR": Hosted((*_IMAGES, "png")),
    "HF2-VAD": Hosted(_HF2VAD),
}
# Name -> the kind that it exports, its layout and its repository.
PLACES: Mapping[str, tuple[str, str, Repository[Any]]] = {
    repository.name: (kind, name, repository)
    for kind, layouts in LAYOUTS.items()
    for name, layout in layouts.items()
    for repository in layout.repositories
}
# Layout -> the first trainer that reads it.
TRAINER_OF_LAYOUT: Mapping[str, str] = {
    name: layout.repositories[0].name for layouts in LAYOUTS.values() for name, layout in layouts.items()
}
