"""Text files of 32 segments: C3D features as Sultani et al. publish them."""

from collections.abc import Sequence
from pathlib import Path

import numpy as np

from features.datasets.clip_formats.base import ClipFile, CropAxis, FilesPerVideo, of_array
from features.utils.atomic import written
from features.utils.safe_read import reading


class Sultani(FilesPerVideo):
    """`<video>_C.txt`, a segment on each line, six decimals, a space after each number.

    WaqasSultani/AnomalyDetectionCVPR2018 @8aa957c, Save_C3DFeatures_32Segments.m.
    """

    name = "sultani"
    suffixes = ("_C.txt", ".txt")

    def fits(self, paths: Sequence[Path]) -> bool:
        """Whether it is one text file."""
        return len(paths) == 1 and paths[0].suffix.lower() == ".txt"

    def parse(self, paths: Sequence[Path], video: str, crop_axis: CropAxis) -> ClipFile:
        """The segments of the file. Raises SourceError where it holds anything but numbers, as many on each line."""
        path = paths[0]
        with reading(path, "text of numbers, as many on each line"):
            lines = [line.split() for line in path.read_text(encoding="ascii").splitlines() if line.strip()]
            found = np.array([[float(word) for word in line] for line in lines], np.float32)
        return of_array(
            path.name, found.reshape(len(lines), 1, -1) if found.size else np.empty((0, 1, 0)), segments=True
        )

    def write_video(self, folder: Path, video: str, found: ClipFile) -> list[Path]:
        """One text file."""
        found.one_view(video, self.name)
        path = folder / f"{video}_C.txt"
        with written(path) as partial, partial.open("w", encoding="ascii") as file:
            for _, block in found.blocks():
                np.savetxt(file, block[:, 0], fmt="%f", delimiter=" ", newline=" \n")
        return [path]
