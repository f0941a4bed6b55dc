"""Networks as backends of `clips`: what they share is here, and each has a file of its own."""

from abc import abstractmethod
from collections.abc import Callable, Iterator, Mapping, Sequence
from contextlib import closing
from typing import Any, ClassVar, Self

import numpy as np

from features.errors import ConfigError, MissingWeights, SourceError
from features.extract.clips.backend import ClipBackend, ClipBackendRecipe
from features.extract.clips.batches import ahead, batches
from features.extract.clips.cuts import Cuts, cuts_of
from features.extract.clips.reference_pixels import input_for
from features.extract.clips.table import ClipRows
from features.extract.clips.view import CROPS, View, streams_of, view_of
from features.extract.feature import Machine, Progress, VideoInput
from features.extract.parameters import checked
from features.extract.pretrained.weights import RANDOM, find_weights
from features.recipe import Context, Weights
from features.validation import only_known
from features.video.windows import clip_count

# Features of clips: float32 (n, width) for float32 (n, 3 or 2, length, height, width), which are already normalised.
Embed = Callable[[np.ndarray], np.ndarray]

ROLES = {"rgb": "weights", "flow": "flow_weights"}
_OR_RANDOM = f"; or, for an untrained network, set weights: {RANDOM} below clips"


class NetworkRecipe(ClipBackendRecipe):
    """What the features of every network depend on. The recipe of each network adds its own parameters.

    view          what the network gets
    weights       of the network for pictures: a file in the folders `weights`, by default the published one; `random`:
                  `seed` draws them
    flow_weights  the same of the network for flow
    seed          draws random weights

    Random weights are None here, and the artifact says `untrained`.

    streams  what the network can read: `rgb`, `flow`
    step     if the network gives several vectors for a clip: frames from one to the next; each is for 2 `step` frames
    shared   `Machine.batch` times this many frames go through the network together. With 8 these are two clips of 16 on
             a CPU and eight on a GPU. Most networks are not faster with more, and need more memory. With 16 the matrix
             products of small last maps are faster on a CPU
    """

    streams: ClassVar[tuple[str, ...]] = ("rgb",)
    step: ClassVar[int] = 8
    shared: ClassVar[int] = 8
    uses_gpu: ClassVar[bool] = True
    worker: ClassVar[str] = "features.extract.clips.network:NetworkBackend"

    view: View
    weights: Weights | None = None
    flow_weights: Weights | None = None
    seed: int = 0

    @classmethod
    def configured(cls, parameters: Mapping[str, Any], context: Context) -> Self:
        """The recipe for one flat mapping: parameters of the view and of the network, and names of weights files."""
        what = f"clips backend {cls.backend!r}"
        own = [name for name in cls.model_fields if name != "view"]
        only_known(what, parameters, ["preset", "backend", *own, *View.model_fields])
        if wrong := [stream for stream in streams_of(parameters.get("stream", "rgb")) if stream not in cls.streams]:
            raise ConfigError(
                f"{what} sees {', '.join(cls.streams)} only, not {wrong[0]}; set stream: {cls.streams[0]}"
            )
        given = {name: parameters[name] for name in own if parameters.get(name) is not None}
        files = {role: given.pop(role) for role in ROLES.values() if role in given}
        view = view_of({name: parameters[name] for name in View.model_fields if name in parameters}, what, context)
        recipe = checked(cls, what, given | {"view": view})
        return recipe.model_copy(update=recipe._found(files, what, context))

    def _found(self, files: Mapping[str, Any], what: str, context: Context) -> dict[str, Weights]:
        """The weights of each stream that the view has, by role. `files` are those that the config names."""
        named = [role for role, name in files.items() if name != RANDOM]
        if len(named) < len(files):
            if named:
                raise ConfigError(f"{what}: weights: {RANDOM} holds for all its networks; leave out {named[0]}")
            return {}
        shown = {ROLES[stream]: stream for stream in self.view.streams}
        for stream, role in ROLES.items():
            if role in files and role not in shown:
                raise ConfigError(
                    f"{what}: {role} are given, but it is shown no {stream}; set stream: both, or leave them"
                )
        files = {**self.published, **files}
        if missing := [role for role in shown if role not in files]:
            raise ConfigError(f"{what} needs {missing[0]}: name a file{_OR_RANDOM}")
        try:
            return {role: find_weights(files[role], context.weights) for role in shown}
        except MissingWeights as error:
            raise MissingWeights(f"{what}: {error}{_OR_RANDOM}", error.name) from None

    @property
    def published(self) -> Mapping[str, str]:
        """`weights` and `flow_weights` of the published network. They are used if the config names none."""
        return {}

    @property
    def untrained(self) -> bool:
        """True if the weights of a stream are random."""
        return any(getattr(self, ROLES[stream]) is None for stream in self.view.streams)

    @property
    def reads(self) -> tuple[str, ...]:
        """The flow, if the network reads flow."""
        return ("flow",) if "flow" in self.view.streams else ()

    @property
    def crops(self) -> int:
        """The number of crops of the view."""
        return CROPS[self.view.crops]

    @property
    def width(self) -> int | None:
        """How many numbers the network gives for a clip of one stream. None: only the loaded network tells."""
        return None

    @property
    def channels(self) -> int | None:
        """That of all streams, whose vectors are joined."""
        return None if self.width is None else self.width * len(self.view.streams)

    def usual_clips(self, frames: int) -> int:
        """The number of clips of the view. Only roughly, with another frame rate or a vector at each step."""
        view = self.view
        if view.length is None:
            return frames // self.step + 1
        return clip_count(frames, view.length, view.stride, view.tail)

    @abstractmethod
    def networks(self, device: str) -> Mapping[str, Embed]:
        """The network of each stream that is shown, with its weights, as a function.

        Where the recipe asks for a vector at each step, it gives (n, steps, width): vector j is of the frames from
        `step` j on. Torch is imported only here: that takes seconds, and planning needs recipes only.

        Raises WeightsError if a file is of another network.
        """

    @property
    def reads_text(self) -> bool:
        """Whether it has `sentence_vectors`."""
        return False

    def sentence_vectors(self, sentences: Sequence[str], device: str) -> np.ndarray:
        """float32 (sentences, channels), not normalised: comparable with the vectors of pictures."""
        raise NotImplementedError(f"{self.backend} reads no text")


def advised(embed: Embed, advice: str) -> Embed:
    """The same function, but a ValueError of the network becomes a SourceError with advice."""

    def checked_embed(clips: np.ndarray) -> np.ndarray:
        try:
            return embed(clips)
        except ValueError as error:
            length, height, width = clips.shape[2:]
            raise SourceError(f"clips of {length} frames of {height} x {width} {error}; {advice}") from None

    return checked_embed


class NetworkBackend(ClipBackend):
    """Features from one network for each stream. `networks` may give networks that are loaded already."""

    def __init__(self, recipe: NetworkRecipe, machine: Machine, networks: Mapping[str, Embed] | None = None) -> None:
        self.recipe, self.machine = recipe, machine
        self.networks = recipe.networks(machine.device) if networks is None else networks

    def clips(self, video: VideoInput, progress: Progress) -> Iterator[ClipRows]:
        """The clips of a video, in order. The next batch is prepared while the network computes one."""
        view = self.recipe.view
        video = input_for(view, video)
        cuts = cuts_of(view, video)
        size, crops = self.together(cuts.length(0)), self.recipe.crops
        waiting: list[np.ndarray] = []
        clip = 0
        with closing(ahead(batches(view, cuts, video, size))) as coming:
            for batch in coming:
                vectors = [self.networks[stream](clips) for stream, clips in batch.inputs.items()]
                features = np.concatenate(vectors, axis=-1)  # (rows, channels) or (rows, steps, channels)
                waiting += list(features.reshape(len(batch.rows), -1, features.shape[-1]))
                while len(waiting) >= crops:
                    yield self._rows(cuts, clip, np.stack(waiting[:crops], axis=1), several=features.ndim == 3)
                    del waiting[:crops]
                    clip += 1
                progress(batch.frames)

    def together(self, length: int) -> int:
        """Number of clips with this many frames that go through the network together."""
        return max(1, self.machine.batch * self.recipe.shared // length)

    def remarks(self) -> dict[str, object]:
        """The rule that gives the number of clips, and a note if the weights are random."""
        view = self.recipe.view
        rule = {"length": view.length, "stride": view.stride, "tail": view.tail}
        return {"clip_rule": rule} | ({"untrained": True} if self.recipe.untrained else {})

    def _rows(self, cuts: Cuts, clip: int, features: np.ndarray, several: bool) -> ClipRows:
        """Features (steps, crops, channels) of a clip, with its place in time, or with the place of each step."""
        step = self.recipe.step
        count = 2 * step if several else None
        places = [cuts.place(clip, number * step, count) for number in range(len(features))]
        start, stop, valid = np.array(places, np.int64).T
        return ClipRows(features, start, stop, valid)
