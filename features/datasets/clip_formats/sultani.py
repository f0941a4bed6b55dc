"""Text files of 32 segments: the C3D features released by Sultani et al."""

from collections.abc import Sequence
from pathlib import Path

import numpy as np

from features.datasets.clip_formats.base import ClipFile, CropAxis, FilesPerVideo, of_array
from features.utils.files.atomic import atomic_write
from features.utils.readers.safe_read import reading


class SultaniFormat(FilesPerVideo):
    """`<video>_C.txt`, one segment per line, six decimals, a space after each number.

    WaqasSultani/AnomalyDetectionCVPR2018 @8aa957c, Save_C3DFeatures_32Segments.m.
    """

    name = "sultani"
    suffixes = ("_C.txt", ".txt")

    def fits(self, paths: Sequence[Path]) -> bool:
        """Return whether there is a single text file."""
        return len(paths) == 1 and paths[0].suffix.lower() == ".txt"

    def parse(self, paths: Sequence[Path], video: str, crop_axis: CropAxis) -> ClipFile:
        """Read the segments. Raises SourceError unless the file is a rectangular table of numbers."""
        path = paths[0]
        with reading(path, "table of numbers with equally long lines"):
            lines = [line.split() for line in path.read_text(encoding="ascii").splitlines() if line.strip()]
            values = np.array([[float(word) for word in line] for line in lines], np.float32)
        return of_array(
            path.name, values.reshape(len(lines), 1, -1) if values.size else np.empty((0, 1, 0)), segments=True
        )

    def write_video(self, folder: Path, video: str, found: ClipFile) -> list[Path]:
        """Write a video's features to the text file `<video>_C.txt`."""
        found.one_view(video, self.name)
        path = folder / f"{video}_C.txt"
        with atomic_write(path) as partial, partial.open("w", encoding="ascii") as file:
            for _, block in found.blocks():
                np.savetxt(file, block[:, 0], fmt="%f", delimiter=" ", newline=" \n")
        return [path]
