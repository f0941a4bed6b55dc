"""What a feature is: a recipe that says what it needs, and an extractor that computes it for a video."""

from abc import ABC, abstractmethod
from collections.abc import Callable, Iterator, Mapping, Sequence
from dataclasses import dataclass, field, replace
from functools import cached_property
from pathlib import Path
from typing import Any, ClassVar, Self

import numpy as np

from features.datasets.base import Video, files_of
from features.errors import SourceError
from features.extract.frames.stored import StoredFrames
from features.extract.parameters import checked
from features.recipe import Context, Recipe
from features.store.artifact import Artifact, ArtifactWriter
from features.store.digest import digest
from features.store.invariants import NO_INFINITY, Invariant
from features.video.index import Index
from features.video.reading import LIMITS, Reader, read_blocks
from features.video.sampling import Sampling, frame_size, sampled_frames

Progress = Callable[[int], None]
BLOCK_BYTES = 64 << 20
TRUE_TIMES = digest("true times", None)
_SPLIT_AT_GAPS = digest("split at gaps", None)


@dataclass(frozen=True)
class Machine:
    """Where to compute. Never part of a recipe.

    device    `cpu` or `cuda:N`
    batch     frames in a forward pass
    required  the user named the device. If not, what cannot use it computes on the CPU, and says so
    """

    device: str = "cpu"
    batch: int = 8
    required: bool = True


class BackendRecipe(Recipe):
    """The recipe of one way to compute a feature. It says what the backend needs.

    Each backend has a file of its own. Its recipe is registered in the group of its kind. It states what never changes
    as a class variable: `uses_gpu: ClassVar[bool] = True`.
    """

    @classmethod
    def configured(cls, parameters: Mapping[str, Any], context: Context) -> Self:
        """The recipe for the parameters of a config entry. A subclass may fill in missing ones.

        Raises ConfigError (with the nearest valid name) or WeightsError (with the folders that were searched).
        """
        return checked(cls, f"{cls.kind} backend {cls.backend!r}", parameters)

    @property
    def reads(self) -> tuple[str, ...]:
        """The kinds of artifact that it reads, e.g. `("flow",)`. It can always read the video itself."""
        return ()

    @property
    def roles(self) -> tuple[str, ...]:
        """The roles of the published files that it reads, e.g. `("poses",)`. A video may lack them."""
        return ()

    @property
    def decodes(self) -> bool:
        """True if it reads the video's pictures. If not, it also works for recordings without pictures."""
        return True

    @property
    def uses_gpu(self) -> bool:
        """True if its jobs need a GPU."""
        return False


class PlainRecipe(BackendRecipe):
    """A recipe without a network. There is nothing to load, so it does the work itself."""

    def load(self, machine: Machine) -> Self:
        """The recipe itself."""
        return self


class FeatureRecipe(BackendRecipe):
    """The recipe of a feature: one artifact for each video.

    memory  megabytes that a job asks for in its first attempt
    """

    memory: ClassVar[int] = 2000

    @property
    def backends(self) -> tuple[BackendRecipe, ...]:
        """The recipes of its backends: parameters that are no features. The feature needs what they need."""
        parts = (getattr(self, name) for name in type(self).model_fields)
        return tuple(part for part in parts if isinstance(part, BackendRecipe) and not isinstance(part, FeatureRecipe))

    @property
    def reads(self) -> tuple[str, ...]:
        """What its backends read."""
        return tuple(kind for backend in self.backends for kind in backend.reads)

    @property
    def roles(self) -> tuple[str, ...]:
        """The roles that its backends read."""
        return tuple(role for backend in self.backends for role in backend.roles)

    @property
    def decodes(self) -> bool:
        """True if a backend decodes. A feature without separate backends always does."""
        return not self.backends or any(backend.decodes for backend in self.backends)

    @property
    def uses_gpu(self) -> bool:
        """True if a backend uses a GPU."""
        return any(backend.uses_gpu for backend in self.backends)

    @classmethod
    @abstractmethod
    def resolve(cls, choice: str | Mapping[str, Any], context: Context) -> "FeatureRecipe":
        """The recipe for a config entry: the name of a preset or backend, or a mapping with one and parameters.

        Raises ConfigError (with the nearest valid name) or WeightsError (with the folders that were searched).
        """

    def times(self, rate: float) -> dict[str, str]:
        """An input beside the video, if earlier versions took wrong frames or times of a video with this rate.

        So such features have new keys, and all others keep theirs. `rate`: see `features.video.rate.steady_rate`.
        """
        return {"times": TRUE_TIMES} if self.mistimed(rate) else {}

    def mistimed(self, rate: float) -> bool:
        """True if earlier versions took wrong frames or times of a video with this rate."""
        return False

    @property
    def splits_at_gaps(self) -> bool:
        """True if released versions ignored recording gaps, so that videos with gaps need new keys."""
        return False

    def gap_input(self, has_gaps: bool) -> dict[str, str]:
        """The input that gives such a video its new key; all other videos keep theirs."""
        return {"gaps": _SPLIT_AT_GAPS} if has_gaps and self.splits_at_gaps else {}

    @property
    def stored(self) -> bool:
        """True if the feature has artifacts. `frames` without a codec has none."""
        return True

    @property
    def invariants(self) -> tuple[Invariant, ...]:
        """What its values must satisfy to be committed, and to pass `features verify`. By default none is infinite."""
        return (NO_INFINITY,)

    def estimated_bytes(self, frames: int, height: int, width: int) -> int:
        """Roughly the size of an artifact in bytes."""
        return frames * height * width // 10


@dataclass(frozen=True)
class VideoInput:
    """One video, for an extractor. Frames are decoded, chosen and scaled as the `frames` recipe says.

    Several `threads` may decode it. `reader` and `checksum_cache` are passed to `read_blocks`.
    """

    video: Video
    index: Index
    sampling: Sampling
    upstream: Mapping[str, Artifact]
    stored: Artifact | None
    threads: int = field(default=1, kw_only=True)
    reader: Reader | None = field(default=None, kw_only=True)
    checksum_cache: Path | None = field(default=None, kw_only=True)

    @property
    def names(self) -> Sequence[str]:
        """The name of the source, for the artifact."""
        return (self.video.id,)

    @property
    def path(self) -> Path:
        """The file, or the folder of images."""
        return self.video.path

    @property
    def files(self) -> Mapping[str, Path]:
        """The video's published files, by role."""
        return self.video.files

    @property
    def before(self) -> Mapping[str, int]:
        """Role -> number of entries before this video's, in a published file of many videos."""
        return self.video.before

    @cached_property
    def numbers(self) -> np.ndarray:
        """int64 (frames,): numbers of the source's frames that the sampling policy keeps."""
        return sampled_frames(self.index, self.sampling)

    @property
    def frames(self) -> int:
        """Number of frames that the sampling policy keeps."""
        return len(self.numbers)

    @property
    def height(self) -> int:
        """Height of a frame in pixels, after scaling."""
        return frame_size(self.index, self.sampling)[0]

    @property
    def width(self) -> int:
        """Width of a frame in pixels, after scaling."""
        return frame_size(self.index, self.sampling)[1]

    def blocks(self, rows: int) -> Iterator[np.ndarray]:
        """uint8 (up to `rows`, height, width, 3) RGB, from the stored frames or, if there are none, from the decoder.

        Raises SourceError if there are no pictures.
        """
        if self.video.recording is not None:
            raise SourceError(
                f"{self.video.path} was published without pictures; ask only for features that are imported"
            )
        if self.stored is not None:
            return StoredFrames(self.stored).blocks(rows)
        limits = replace(LIMITS, threads=self.threads)
        return read_blocks(
            self.video.path,
            self.index,
            self.sampling,
            rows,
            reader=self.reader,
            limits=limits,
            checksum_cache=self.checksum_cache,
        )


def published_files(video: VideoInput, role: str, example: str) -> list[Path]:
    """The published files of a role. For a recording, the source itself is the file.

    Raises SourceError if there are none. `example` is what such a file is called after the name of the clip.
    """
    if found := files_of(video.files, role):
        return found
    if video.index.reader == "none":
        return [video.path]
    name = video.names[0]
    raise SourceError(
        f"{name} has no published {role}; put e.g. {name.rsplit('/', 1)[-1]}{example} into the folder that the config "
        f"names below 'published' as {role}"
    )


def block_rows(height: int, width: int, batch: int) -> int:
    """Frames in a block: 16, or a forward pass if that is more. Never more than 64 MB, but at least one frame."""
    return max(1, min(max(16, batch), BLOCK_BYTES // (height * width * 3)))


class Extractor(ABC):
    """Computes a feature, one video after the other."""

    @abstractmethod
    def extract(self, video: VideoInput, out: ArtifactWriter, progress: Progress) -> None:
        """Compute one video into `out`, in bounded memory. Call `progress(frames done)` now and then.

        Raises SourceError if this video cannot be used. Any other error is a defect of the program.
        """
