"""The feature `frames`: which frames of a video are used, how large, and how they are stored."""

from collections.abc import Mapping
from typing import Any, ClassVar, Literal, Self

import numpy as np
from pydantic import Field, model_validator

from features.extract.feature import Extractor, FeatureRecipe, PlainRecipe, Progress, VideoInput
from features.extract.frames.stored import encode_jpeg
from features.extract.parameters import checked
from features.recipe import Context
from features.store.arrays import ArraySpec
from features.store.artifact import ArtifactWriter
from features.validation import only_known
from features.video.rate import rounding_matters
from features.video.sampling import Sampling, sampled_frames

BLOCK_BYTES = 64 * 2**20  # decoded frames in memory at a time
DATA_ROWS = 2**20  # bytes of JPEG files per chunk
TABLE_ROWS = 4096


# The JPEG quality if a config says only `jpeg`.
QUALITY = 95

PRESETS: dict[str, dict[str, Any]] = {
    "native": {},
    "lossless": {"codec": "lossless"},
    "jpeg": {"codec": "jpeg"},
}


class FramesRecipe(PlainRecipe, FeatureRecipe, Extractor):
    """Which frames are used, at which size, and how they are stored.

    policy    `native`: every frame; `every`: frames 0, n, 2n, ...; `fps`: a constant rate by true timestamps. `every`
              and `fps` imply theirs
    every     n of the policy `every`
    fps       frames per second of the policy `fps`, at most 1000
    max_side  frames with a longer side are scaled down to this many pixels; None: none are
    codec     `none`: nothing is stored, and later features decode the video; `lossless`; `jpeg`
    quality   of `jpeg`, from 1 to 100; 95 if nothing is said
    """

    kind: ClassVar[str] = "frames"
    backend: ClassVar[str] = "video"

    policy: Literal["native", "every", "fps"] = "native"
    every: int = Field(1, ge=1)
    fps: float | None = Field(None, gt=0, le=1000)
    max_side: int | None = Field(None, ge=16)
    codec: Literal["none", "lossless", "jpeg"] = "none"
    quality: int | None = Field(None, ge=1, le=100)

    @model_validator(mode="after")
    def _agrees(self) -> Self:
        """Refuse parameters that have no effect: they would give the same frames another key."""
        if (self.every != 1) != (self.policy == "every"):
            raise ValueError("'every' belongs to policy 'every', with 2 or more")
        if (self.fps is not None) != (self.policy == "fps"):
            raise ValueError("'fps' belongs to policy 'fps', which needs it")
        if (self.quality is not None) != (self.codec == "jpeg"):
            raise ValueError("'quality' belongs to codec 'jpeg', which needs it")
        return self

    @classmethod
    def resolve(cls, choice: str | Mapping[str, Any], context: Context | None = None) -> "FramesRecipe":
        """The recipe for a config entry: `native`, `lossless`, `jpeg`, or a mapping such as `{fps: 5, max_side: 640}`.

        `every` and `fps` imply their policy, `jpeg` a quality of 95.
        """
        entry = {"preset": choice} if isinstance(choice, str) else dict(choice)
        preset = entry.pop("preset", "native")
        only_known("frames", [preset], PRESETS, "preset")
        parameters = PRESETS[preset] | entry
        for policy in ("every", "fps"):
            if policy in parameters:
                parameters.setdefault("policy", policy)
        if parameters.get("codec") == "jpeg":
            parameters.setdefault("quality", QUALITY)
        return checked(cls, "frames", parameters)

    @property
    def stored(self) -> bool:
        """True for every codec except `none`."""
        return self.codec != "none"

    def estimated_bytes(self, frames: int, height: int, width: int) -> int:
        """Measured on camera video: of each pixel's 3 bytes zstd leaves about half, JPEG at 95 about 0.4 bytes."""
        per_pixel = {"none": 0.0, "lossless": 1.5, "jpeg": 0.4}[self.codec]
        return int(frames * height * width * per_pixel)

    def extract(self, video: VideoInput, out: ArtifactWriter, progress: Progress) -> None:
        """Write `frames` (n, h, w, 3) without loss, or JPEG files; with them `frame_numbers` and `seconds`.

        JPEG files lie one after the other: file i is `data[offsets[i] : offsets[i + 1]]`.
        """
        numbers = sampled_frames(video.index, self.sampling)
        out.add(ArraySpec("frame_numbers", "int64", (), TABLE_ROWS, ("frame",)))
        out.append("frame_numbers", numbers)
        out.add(ArraySpec("seconds", "float64", (), TABLE_ROWS, ("frame",), "s"))
        out.append("seconds", np.asarray(video.index.seconds, np.float64)[numbers])
        ends = np.zeros(1, np.int64)
        if self.quality is None:
            size = (video.height, video.width, 3)
            out.add(ArraySpec("frames", "uint8", size, 1, ("frame", "y", "x", "channel"), codec="zstd"))
        else:
            out.add(ArraySpec("data", "uint8", (), DATA_ROWS, ("byte",)))
            out.add(ArraySpec("offsets", "int64", (), TABLE_ROWS, ("frame",)))
            out.append("offsets", ends)
        done = 0
        for block in video.blocks(max(1, BLOCK_BYTES // (video.height * video.width * 3))):
            if self.quality is None:
                out.append("frames", block)
            else:
                files = [encode_jpeg(frame, self.quality) for frame in block]
                ends = ends[-1] + np.cumsum([len(file) for file in files], dtype=np.int64)
                out.append("data", np.concatenate(files))
                out.append("offsets", ends)
            done += len(block)
            progress(done)

    @property
    def sampling(self) -> Sampling:
        """What the decoder must do."""
        return Sampling(self.policy, self.every, self.fps, self.max_side)

    def mistimed(self, rate: float) -> bool:
        """True if earlier versions sampled other frames, since they did not know what the video's clock rounds."""
        return self.fps is not None and rounding_matters(rate, self.fps)

    @property
    def needed(self) -> tuple[str, ...]:
        """The kinds that later features read to get these pixels. Only JPEG frames differ from the video's own."""
        return ("frames",) if self.codec == "jpeg" else ()

    def pixels(self) -> "FramesRecipe":
        """The frames that later features depend on. Frames stored without loss count as the video's own."""
        if self.codec != "lossless":
            return self
        return FramesRecipe(**self.model_dump(exclude={"codec"}))


class OnFrames(FeatureRecipe):
    """The recipe of a feature that is computed from `frames`."""

    frames: FramesRecipe

    @property
    def reads(self) -> tuple[str, ...]:
        """What its backends read. Stored frames are added if the video itself does not give the same pixels."""
        return (*self.frames.needed, *super().reads)

    @property
    def threaded(self) -> bool:
        """True if more threads make it faster and change no number. Its jobs get cores that no other job needs."""
        return False

    def mistimed(self, rate: float) -> bool:
        """As of its frames."""
        return self.frames.mistimed(rate)


def pixels_of(context: Context) -> FramesRecipe:
    """The frames from which the features of this config are computed."""
    frames = context.recipes["frames"]
    assert isinstance(frames, FramesRecipe)
    return frames.pixels()
