"""Export layouts for third-party training code ("trainers"): feature files, video lists and labels."""

from collections.abc import Mapping

from features.errors import ConfigError
from features.exchange.trainers.clips.anomalyclip import (
    ANOMALYCLIP_LAYOUT,
)
from features.exchange.trainers.clips.arnet import ARNET_LAYOUT
from features.exchange.trainers.clips.cliptsa import CLIPTSA_LAYOUT
from features.exchange.trainers.clips.deepmil import DEEPMIL_LAYOUT
from features.exchange.trainers.clips.hlnet import HLNET_LAYOUT
from features.exchange.trainers.clips.lad2000 import LAD2000_LAYOUT
from features.exchange.trainers.clips.lagovad import LAGOVAD_LAYOUT
from features.exchange.trainers.clips.mgfn import MGFN_LAYOUT
from features.exchange.trainers.clips.mist import MIST_LAYOUT
from features.exchange.trainers.clips.rtfm import RTFM_LAYOUT
from features.exchange.trainers.clips.shared.layout import TrainerLayout
from features.exchange.trainers.clips.sultani import SULTANI_LAYOUT
from features.exchange.trainers.clips.urdmu import URDMU_LAYOUT
from features.exchange.trainers.clips.vadclip import VADCLIP_LAYOUT
from features.registry import did_you_mean

TRAINERS: Mapping[str, TrainerLayout] = {
    "rtfm": RTFM_LAYOUT,
    "mgfn": MGFN_LAYOUT,
    "urdmu": URDMU_LAYOUT,
    "deepmil": DEEPMIL_LAYOUT,
    "xd": HLNET_LAYOUT,
    "vadclip": VADCLIP_LAYOUT,
    "lagovad": LAGOVAD_LAYOUT,
    "anomalyclip": ANOMALYCLIP_LAYOUT,
    "cliptsa": CLIPTSA_LAYOUT,
    "arnet": ARNET_LAYOUT,
    "lad2000": LAD2000_LAYOUT,
    "mist": MIST_LAYOUT,
    "sultani": SULTANI_LAYOUT,
}


def get_trainer(name: str) -> TrainerLayout:
    """Look up a trainer by name. Raises ConfigError with the closest known name."""
    if name not in TRAINERS:
        raise ConfigError(f"unknown trainer {name!r}{did_you_mean(name, TRAINERS)}; available: {', '.join(TRAINERS)}")
    return TRAINERS[name]
