"""The `clips` backend that calls the user's own function: `clips: {backend: "idea.py:embed"}`."""

from collections.abc import Generator, Iterator, Mapping
from contextlib import closing, contextmanager
from dataclasses import replace
from typing import Any, ClassVar

import numpy as np
from pydantic import Field

from features.errors import ConfigError
from features.extract.clips.backend import ClipBackend, ClipBackendRecipe
from features.extract.clips.preprocessing.batches import BLOCK_BYTES, shown_blocks
from features.extract.clips.preprocessing.clip_indices import ClipIndices, split_into_clips
from features.extract.clips.preprocessing.transforms import resize_image, target_size
from features.extract.clips.preprocessing.view import Resize, View
from features.extract.clips.table import ClipRows
from features.extract.feature import Machine, Progress, VideoInput
from features.extract.prefetch import prefetch, start_prefetch
from features.extract.user_function import UserFunction, UserFunctionRecipe
from features.recipe import omitted_at_default
from features.video.windows import TailPolicy, clip_count

FRAMES_PER_BATCH_UNIT = 8  # as for the built-in networks
MAX_BATCH_BYTES = 256 << 20


class FunctionRecipe(UserFunctionRecipe, ClipBackendRecipe):
    """A function from uint8 clips (n, length, height, width, 3) to embeddings (n, channels).

    length, stride, tail, fps  as in a `View`; the stride is the length unless it is set
    resize    None passes the frames as they are
    stateless  the user's promise that no result depends on earlier calls, which allows segments. It is not in the key
    """

    worker: ClassVar[str] = "features.extract.clips.function:FunctionBackend"
    takes: ClassVar[str] = "the clips"
    settings: ClassVar[tuple[str, ...]] = ("length", "stride", "tail", "fps", "resize")

    length: int = Field(16, ge=1, le=2000)
    stride: int = Field(16, ge=1)
    tail: TailPolicy = "drop"
    fps: float | None = Field(None, gt=0, le=1000)
    resize: Resize | None = None
    stateless: bool = omitted_at_default(False, exclude=True)

    @classmethod
    def _settings_in(cls, parameters: Mapping[str, Any]) -> tuple[str, ...]:
        """Add `stateless`, unless the function has an option of its own by that name."""
        is_own = "stateless" in parameters and cls._reads_option("stateless", parameters)
        return cls.settings if is_own else (*cls.settings, "stateless")

    @classmethod
    def _setting_fields(cls, what: str, settings: Mapping[str, Any]) -> dict[str, Any]:
        if settings.get("tail") in ("whole", "long"):
            raise ConfigError(f"{what}: a function takes clips of a fixed length; choose another tail, such as repeat")
        return {"stride": settings.get("length", 16), **settings, "resize": _resize_rule(settings.get("resize"))}

    @property
    def crops(self) -> int:
        """One crop: the whole frame."""
        return 1

    def usual_clips(self, frames: int) -> int:
        """Estimate the number of clips."""
        return clip_count(frames, self.length, self.stride, self.tail)

    @property
    def _clip_view(self) -> View:
        rule = {"length": self.length, "stride": self.stride, "tail": self.tail, "fps": self.fps}
        whole = {"resize": self.resize or Resize(rule="none"), "crops": "whole", "side": None}
        return View.model_validate(rule | whole)

    def clips_of(self, video: VideoInput) -> ClipIndices:
        """Divide a video, or one of its segments, into clips."""
        return split_into_clips(self._clip_view, video)

    def clips_per_call(self, video: VideoInput, machine: Machine) -> int:
        """Return the batch size. Segments are cut between batches, so the function gets those of a single pass."""
        size = (video.height, video.width)
        height, width = target_size(self.resize, *size)[:2] if self.resize else size
        fitting = MAX_BATCH_BYTES // (self.length * height * width * 3)
        return max(1, min(machine.batch * FRAMES_PER_BATCH_UNIT // self.length, fitting))


def _resize_rule(resize: Any) -> Any:
    """Expand the short forms of `resize`: a number for the shorter side, or [height, width]."""
    if isinstance(resize, int | list | tuple):
        return {"rule": "shorter" if isinstance(resize, int) else "exact", "size": resize}
    return resize


class FunctionBackend(ClipBackend):
    """Passes a video's clips to the user's function in batches."""

    def __init__(self, recipe: FunctionRecipe, machine: Machine) -> None:
        self.recipe, self.machine = recipe, machine
        self._rule = {"length": recipe.length, "stride": recipe.stride, "tail": recipe.tail}
        self._function = UserFunction(recipe, machine.device, ("resize",))
        self._started: dict[int, Iterator[np.ndarray]] = {}  # by the `id` of a video in `reading_ahead`

    @contextmanager
    def reading_ahead(self, video: VideoInput) -> Iterator[None]:
        """Start to read a video's first batch. In the block, `clips` continues from there for the same object."""
        # The function may change the working folder before the thread opens the file.
        anchored = replace(video, video=replace(video.video, path=video.path.absolute()))
        with start_prefetch(self._batches(self.recipe.clips_of(video), anchored)) as batches:
            self._started[id(video)] = batches
            try:
                yield
            finally:
                self._started.pop(id(video), None)

    def clips(self, video: VideoInput, progress: Progress) -> Iterator[ClipRows]:
        """Yield a video's clips in order. Raises UserCodeError if the function fails or returns another shape."""
        cuts = self.recipe.clips_of(video)
        done = 0
        channels = 0
        with closing(prefetch(self._batches(cuts, video))) as batches:
            for batch in self._started.pop(id(video), batches):
                features = self._function.embed(batch, "clips", channels)
                spans = [cuts.place(clip, 0, None) for clip in range(done, done + len(features))]
                start, stop, valid = np.array(spans, np.int64).T
                yield ClipRows(features[:, None], start, stop, valid)
                done, channels = done + len(features), features.shape[1]
                progress(int(stop[-1]))

    def remarks(self) -> dict[str, object]:
        """Return the rule that determines the clip count."""
        return {"clip_rule": self._rule}

    def _batches(self, cuts: ClipIndices, video: VideoInput) -> Generator[np.ndarray]:
        """Yield uint8 batches (n, length, height, width, 3), holding only the frames of one batch and one clip."""
        frames = self._frames(cuts, video)
        held = dict[int, np.ndarray]()
        batch = []
        size = self.recipe.clips_per_call(video, self.machine)
        with closing(frames):
            for clip in range(len(cuts)):
                wanted = cuts.frames(clip).tolist()
                held = {number: frame for number, frame in held.items() if number >= wanted[0]}
                while wanted[-1] not in held:
                    held.update([next(frames)])
                batch.append(np.stack([held[number] for number in wanted]))
                if len(batch) == size or clip == len(cuts) - 1:
                    yield np.stack(batch)
                    batch = []
            next(frames, None)  # the decoder checks the frame count at the end

    def _frames(self, cuts: ClipIndices, video: VideoInput) -> Generator[tuple[int, np.ndarray]]:
        """Yield the number and the pixels of each frame that a clip uses."""
        resize = self.recipe.resize
        rows = min(16, max(1, BLOCK_BYTES // (video.height * video.width * 3)))
        for numbers, frames, _ in shown_blocks(cuts, video, rows):
            for number, frame in zip(numbers.tolist(), frames, strict=True):
                resized = frame if resize is None else resize_image(frame, resize)
                yield number, resized if resized.dtype == np.uint8 else resized.round().clip(0, 255).astype(np.uint8)
