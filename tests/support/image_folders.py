"""Writes folders of frames."""

from pathlib import Path

import av
from PIL import Image

from tests.support.lab import write_video
from tests.video.numbered import numbered


def image_folder(folder: Path, seed: int) -> None:
    """Write the frames of a synthetic video as images, overwriting existing ones."""
    folder.mkdir(parents=True, exist_ok=True)
    write_video(folder.parent / "frames.mp4", seed=seed)
    with av.open(str(folder.parent / "frames.mp4")) as container:
        for number, frame in enumerate(container.decode(video=0)):
            Image.fromarray(frame.to_ndarray(format="rgb24")).save(folder / f"{number:03}.png")
    (folder.parent / "frames.mp4").unlink()


def write_images(folder: Path, names: list[str], **options: int) -> Path:
    """Write numbered frames as images with the given names."""
    folder.mkdir(parents=True, exist_ok=True)
    for number, name in enumerate(names):
        Image.fromarray(numbered(number)).save(folder / name, **options)
    return folder
