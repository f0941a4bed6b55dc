"""The notice on a `root` that is the folder of one split, so that the labels or splits beside it are not read."""

import os
from pathlib import Path

from features.config.schema import Config
from features.datasets.discovery.videos import LABELS_FOLDER
from features.datasets.splits import PARTS
from features.utils.files.local_paths import relative_if_inside


def split_folder_notices(config: Config) -> list[str]:
    """Suggest the parent of `root`, unless the config gets its labels and training videos from elsewhere."""
    root = Path(config.own_folder)
    if root.name.lower() not in PARTS:
        return []

    options, wanted = config.dataset_options, []
    if "labels" not in options and not os.path.isdir(root / LABELS_FOLDER):  # noqa: PTH112 - Path.is_dir may raise
        wanted.append(LABELS_FOLDER)
    if config.models and not config.learned and not options.get("normal"):
        wanted += [name for name, part in PARTS.items() if part != PARTS[root.name.lower()]]
    unread = [f"{name}/" for name in wanted if os.path.isdir(root.parent / name)]  # noqa: PTH112
    if not unread:
        return []
    parent = relative_if_inside(Path.cwd(), root.parent)
    consequence = ", and there will be no AUC" if LABELS_FOLDER + "/" in unread else ""
    return [
        f"'root' is the folder of one split, so the run ignores {' and '.join(unread)} beside it{consequence}; "
        f"for the whole dataset, use {parent}"
    ]
