"""Scenes of CLIP's width, and a small random network in place of the CLIP that several repositories download."""

import importlib
import os
import sys
from dataclasses import replace
from pathlib import Path

from bench.support.trainers.scenes import NATIVE, SAMPLED, Scene

WIDTH = 512
FILE = "ViT-B-16.pt"


def clip_scenes(**clips: object) -> list[Scene]:
    """Return both scenes with CLIP's number of channels, and these further options of `clips`."""
    return [replace(scene, channels=WIDTH, clips=(*scene.clips, *clips.items())) for scene in (NATIVE, SAMPLED)]


def write_random_clip(path: Path) -> None:
    """Write a network with one layer, as a TorchScript archive with the parameters of OpenAI's."""
    import torch
    from open_clip.model import CLIP
    from torch.jit._script import script  # no longer public, but OpenAI's file has this format

    image = {"image_size": 16, "layers": 1, "width": 64, "patch_size": 16}
    archive = torch.nn.Module()
    for name, value in CLIP(WIDTH, image, {"width": WIDTH, "layers": 1}).half().state_dict().items():
        *parents, last = name.split(".")
        module = archive
        for parent in parents:
            if not hasattr(module, parent):
                module.add_module(parent, torch.nn.Module())
            module = module.get_submodule(parent)
        module.register_buffer(last, value)
    script(archive).save(str(path))


def replace_download(package: str, folder: str) -> None:
    """Make a copy of OpenAI's `clip` take the random file for its download. `package` is its name within `folder`."""
    sys.path.insert(0, str(Path(folder).resolve()))
    importlib.import_module(f"{package}.clip")._download = lambda *_: os.environ["RANDOM_CLIP"]
    del sys.path[0]
