"""The layouts of `features export poses --layout`. A new one is a module here, and a line in this table."""

from features.exchange.trainers.poses.mocodad import MOCODAD_LAYOUT
from features.exchange.trainers.poses.stgnf import STGNF_LAYOUT

POSE_LAYOUTS = {
    "stgnf": STGNF_LAYOUT,
    "mocodad": MOCODAD_LAYOUT,
}
