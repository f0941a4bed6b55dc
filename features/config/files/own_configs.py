"""Which config files are the user's own. A manifest records its config, but anyone may have written the manifest."""

import atexit
import json
import os
import shutil
import tempfile
import zipfile
from collections.abc import Iterator
from contextlib import suppress
from functools import cache
from pathlib import Path, PurePath

from features.config.data_digest import has_read_data_of
from features.config.schema import Config, load_config, read_config
from features.datasets.base import Dataset
from features.errors import FeaturesError
from features.registry import find
from features.store.layout import is_store_folder
from features.store.manifest import Manifest, project_id

# Subfolders of a project that hold its configs. Any other may be a dataset or a store from someone else.
CONFIG_FOLDERS = ("config", "configs", "work")
_WORK_FOLDERS = ("work", "work/*", "work/*/*")


def own_project(manifest: Manifest) -> Path | None:
    """Return a manifest's project folder if it is the current folder, or a folder of this user that contains it."""
    here = Path.cwd()
    for folder in (here, *here.parents):
        if project_id(folder) == manifest.project:
            return folder if folder == here or folder.stat().st_uid == os.getuid() else None
    return None


def own_config(manifest: Manifest) -> Path | None:
    """Return a manifest's config file if it is in the user's project folder, or in one of its `CONFIG_FOLDERS`."""
    project, name = own_project(manifest), PurePath(manifest.file_read)
    if project is None or leaves_folder(name) or (len(name.parts) > 1 and name.parts[0] not in CONFIG_FOLDERS):
        return None
    in_store = any(is_store_folder(project / folder) for folder in name.parents)
    return project / name if not in_store and os.path.isfile(project / name) else None  # noqa: PTH113


def leaves_folder(name: PurePath | str) -> bool:
    """Return whether a name, joined to a folder, can lead out of it.

    >>> leaves_folder("onnx/yolo.onnx"), leaves_folder("../yolo.onnx"), leaves_folder("/yolo.onnx")
    (False, True, True)
    """
    return PurePath(name).is_absolute() or ".." in PurePath(name).parts


def for_listing_videos(config: Config, manifest: Manifest) -> Config:
    """Return a manifest's config with paths from its project, and with a work folder that its dataset may write to.

    Listing a dataset fills caches in `work`. For another project's config, they go to a temporary folder.
    """
    generates_videos = find("dataset", config.dataset_name).ready is not Dataset.ready  # `work` is only read
    own = own_project(manifest) if own_config(manifest) else None
    work = (own or Path(manifest.path)) / config.work if own or generates_videos else _scratch_folder()
    return config.model_copy(update={"root": config.find_root(Path(manifest.path)), "work": work})


@cache
def _scratch_folder() -> Path:
    folder = tempfile.mkdtemp(prefix="features-work-")
    atexit.register(shutil.rmtree, folder, ignore_errors=True)
    return Path(folder)


def planned_config(manifest: Manifest) -> Config | None:
    """Return the config of the user's latest plan on a manifest's data. It includes Snakemake's `--config`."""
    project = own_project(manifest)
    if project is None or not manifest.data_digest:
        return None

    plans = [file for folder in _WORK_FOLDERS for file in project.glob(f"{folder}/plans/*/plan.zip")]
    for file in sorted(plans, key=lambda file: file.parent.name, reverse=True):
        with suppress(FeaturesError, OSError, ValueError, KeyError, zipfile.BadZipFile), zipfile.ZipFile(file) as plan:
            config = read_config(json.loads(plan.read("plan.json"))["config"], typed=False)
            if has_read_data_of(manifest, config):
                return config
    return None


def configs_of_manifest(manifest: Manifest) -> Iterator[Config]:
    """Yield the configs that may list a manifest's videos: its config file, its plan's, and its own record."""
    file = Path(manifest.path, manifest.file_read)
    with suppress(FeaturesError, OSError):
        if file.is_file():
            yield load_config(file)
    if planned := planned_config(manifest):
        yield planned
    if "dataset" in manifest.asked:
        yield Config.model_validate({"dataset": manifest.asked["dataset"], "root": manifest.place or None})
