"""What a dataset knows of the config that opened it. Planning works it out, and jobs read it from the plan."""

from collections.abc import Mapping, Sequence
from dataclasses import asdict, dataclass
from pathlib import Path
from typing import TYPE_CHECKING, Any

if TYPE_CHECKING:
    from features.datasets.clip_formats.base import CropAxis

USUAL_CLIP_FRAMES = 16


@dataclass(frozen=True)
class ClipImport:
    """The settings of an import that decide how many frames a feature file stands for.

    length, stride  frames per row, and between the starts of rows
    segments        whether the rows are segments, whose length and stride are only nominal
    format          name of the file format, or None to detect it
    folder          the config's `published` clips, which are imported in place of the dataset's own
    role            that folder's key under `published` if it is a further import's, because the first has segments
    """

    length: int = USUAL_CLIP_FRAMES
    stride: int = USUAL_CLIP_FRAMES
    segments: bool = False
    format: str | None = None
    folder: Path | None = None
    role: str | None = None

    @property
    def has_usual_rows(self) -> bool:
        """Whether each row stands for 16 frames."""
        return self.length <= self.stride == USUAL_CLIP_FRAMES

    def frames(self, rows: int) -> int:
        """Return the length of a video: one stride per row, and the rest of the last clip if clips overlap.

        >>> ClipImport(8, 8).frames(80), ClipImport(16, 8).frames(79), ClipImport(1, 16).frames(40)
        (640, 640, 640)
        """
        return rows * self.stride + max(self.length - self.stride, 0)


@dataclass(frozen=True)
class ConfigFacts:
    """The facts of a config that a dataset depends on. The defaults are those of a dataset without a config.

    inputs          which of `videos`, `poses` and `clips` the features read from the dataset's folder
    default_root    the dataset's folder if the config sets no `root`
    stores          the stores whose scan caches may have a video's index
    computes_clips  whether a network computes clip features
    crop_axis       the crop axis of imported 3-D clip features
    clip_import     how clip features are imported
    """

    inputs: frozenset[str] = frozenset()
    default_root: Path | None = None
    stores: Sequence[Path] = ()
    computes_clips: bool = False
    crop_axis: "CropAxis" = "auto"
    clip_import: ClipImport = ClipImport()

    def frozen(self) -> dict[str, Any]:
        """Serialise the facts for a plan. The stores are left out, since planning may use a temporary one."""
        folder = self.clip_import.folder
        return {
            "inputs": sorted(self.inputs),
            "default_root": self.default_root and str(self.default_root),
            "computes_clips": self.computes_clips,
            "crop_axis": self.crop_axis,
            "clip_import": asdict(self.clip_import) | {"folder": folder and str(folder)},
        }

    @classmethod
    def unfrozen(cls, frozen: Mapping[str, Any], stores: Sequence[Path]) -> ConfigFacts:
        """Read the facts that `frozen` serialised."""
        folder = frozen["clip_import"]["folder"]
        return cls(
            inputs=frozenset(frozen["inputs"]),
            default_root=frozen["default_root"] and Path(frozen["default_root"]),
            stores=stores,
            computes_clips=frozen["computes_clips"],
            crop_axis=frozen["crop_axis"],
            clip_import=ClipImport(**frozen["clip_import"] | {"folder": folder and Path(folder)}),
        )
