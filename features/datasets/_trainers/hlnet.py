"""HL-Net's layout and steps."""

from features.datasets._trainers.layout import TrainerLayout
from features.datasets.clip_formats import lists
from features.datasets.clip_formats.npy import CropFilesFormat

HLNET_LAYOUT = TrainerLayout(CropFilesFormat(), lists.write_xd_lists, "{}", check=lists.check_labels_in_names)
