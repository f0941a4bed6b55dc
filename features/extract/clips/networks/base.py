"""The recipe and extractor shared by all `clips` backends that run a network."""

import math
from abc import abstractmethod
from collections.abc import Callable, Iterator, Mapping, Sequence
from contextlib import closing
from typing import Any, ClassVar, Self

import numpy as np

from features.errors import ConfigError, MissingWeights, SourceError
from features.extract.clips.backend import ClipBackend, ClipBackendRecipe
from features.extract.clips.preprocessing.batches import clip_batches
from features.extract.clips.preprocessing.clip_indices import ClipIndices, split_into_clips
from features.extract.clips.preprocessing.coverage import crop_note
from features.extract.clips.preprocessing.reference_pixels import input_for_view
from features.extract.clips.preprocessing.view import CROP_COUNTS, View, resolve_view, stream_names
from features.extract.clips.table import ClipRows
from features.extract.costs import CLIP_SECONDS
from features.extract.feature import Machine, Progress, VideoInput
from features.extract.parameters import validate_options
from features.extract.prefetch import prefetch
from features.extract.pretrained.weights import RANDOM_WEIGHTS, find_weights
from features.extract.runtime.packed import accepts_packed
from features.recipe import Context, Weights
from features.validation import require_known
from features.video.windows import clip_count

# Maps normalised float32 clips (n, 3 or 2, length, height, width) to float32 embeddings (n, width). One that
# `accepts_packed`, such as a `NumpyRunner`, is given a `PackedBatch` instead.
Embed = Callable[[Any], np.ndarray]

WEIGHTS_FIELDS = {"rgb": "weights", "flow": "flow_weights"}
_OR_RANDOM = f"; or, for an untrained network, set weights: {RANDOM_WEIGHTS} under clips"


class NetworkRecipe(ClipBackendRecipe):
    """Base recipe of clip embedding networks. Each network's recipe adds its own parameters.

    view          input preprocessing
    weights       weights of the RGB network: a file in the `weights` directories, by default the pretrained weights;
                  `random` initialises them from `seed`. `transformers` takes no file
    flow_weights  weights of the flow network, if the backend has one, given like `weights`
    seed          seed for random weights

    Random weights are stored as None, and the artifact is marked `untrained`.

    streams  supported input streams: `rgb`, `flow`
    step     for networks with several embeddings per clip, the frames between them; each covers 2 `step` frames
    shared   a forward pass takes `Machine.batch` times this many frames. 8 means two 16-frame clips on a CPU and eight
             on a GPU; more only costs memory for most networks. 16 speeds up the matrix products of small final feature
             maps on a CPU
    """

    streams: ClassVar[tuple[str, ...]] = ("rgb",)
    step: ClassVar[int] = 8
    shared: ClassVar[int] = 8
    uses_gpu: ClassVar[bool] = True
    worker: ClassVar[str] = "features.extract.clips.networks.base:NetworkBackend"

    view: View
    weights: Weights | None = None
    flow_weights: Weights | None = None
    seed: int = 0

    @classmethod
    def configured(cls, parameters: Mapping[str, Any], context: Context) -> Self:
        """Build the recipe from a flat mapping of view parameters, network parameters and weights file names."""
        label = f"clips backend {cls.backend!r}"
        fields = [name for name in cls.model_fields if name != "view"]
        require_known(label, parameters, ["preset", "backend", *fields, *View.model_fields])
        if unsupported := [
            stream for stream in stream_names(parameters.get("stream", "rgb")) if stream not in cls.streams
        ]:
            raise ConfigError(
                f"{label} supports only {', '.join(cls.streams)}, not {unsupported[0]}; set stream: {cls.streams[0]}"
            )
        values = {name: parameters[name] for name in fields if parameters.get(name) is not None}
        files = {role: values.pop(role) for role in WEIGHTS_FIELDS.values() if role in values}
        view = resolve_view(
            {name: parameters[name] for name in View.model_fields if name in parameters}, label, context
        )
        recipe = validate_options(cls, label, values | {"view": view})
        return recipe.model_copy(update=recipe._find_weights(files, label, context))

    def _find_weights(self, files: Mapping[str, Any], label: str, context: Context) -> dict[str, Weights]:
        """Locate the weights of each stream in the view, by role. `files` are the names given in the config."""
        named = [role for role, name in files.items() if name != RANDOM_WEIGHTS]
        if len(named) < len(files):
            if named:
                raise ConfigError(
                    f"{label}: 'weights: {RANDOM_WEIGHTS}' applies to all its networks; remove {named[0]!r}"
                )
            return {}
        used = {WEIGHTS_FIELDS[stream]: stream for stream in self.view.streams}
        for stream, role in WEIGHTS_FIELDS.items():
            if role in files and role not in used:
                raise ConfigError(
                    f"{label}: {role!r} is set, but the {stream} stream is not used; set stream: both, or remove it"
                )
        files = {**self.published, **files}
        if missing := [role for role in used if role not in files]:
            raise ConfigError(f"{label} needs {missing[0]!r}; set it to a file name{_OR_RANDOM}")
        try:
            return {role: find_weights(files[role], context.weights) for role in used}
        except MissingWeights as error:
            raise MissingWeights(f"{label}: {error}{_OR_RANDOM}", error.name) from None

    @property
    def published(self) -> Mapping[str, str]:
        """The pretrained file names for `weights` and `flow_weights`, used unless the config sets them."""
        return {}

    @property
    def untrained(self) -> bool:
        """Whether any stream has random weights."""
        return any(getattr(self, WEIGHTS_FIELDS[stream]) is None for stream in self.view.streams)

    @property
    def reads(self) -> tuple[str, ...]:
        """The upstream features: flow, if the view has a flow stream."""
        return ("flow",) if "flow" in self.view.streams else ()

    @property
    def crops(self) -> int:
        """The number of crops in the view."""
        return CROP_COUNTS[self.view.crops]

    @property
    def width(self) -> int | None:
        """The embedding dimension of one stream, or None if it is only known after loading."""
        return None

    @property
    def channels(self) -> int | None:
        """The dimension of the concatenated embeddings of all streams."""
        return None if self.width is None else self.width * len(self.view.streams)

    @property
    def _clip_view(self) -> View | None:
        """The view, unless a plug-in has a worker of its own."""
        return self.view if self.worker.startswith("features.") else None

    def usual_clips(self, frames: int) -> int:
        """Estimate the number of clips. It is approximate with a different frame rate or per-step embeddings."""
        view = self.view
        if view.length is None:
            return frames // self.step + 1
        return clip_count(frames, view.length, view.stride, view.tail)

    def estimated_seconds(self, height: int, width: int) -> float:
        """Estimate the CPU seconds per frame, scaling I3D's time by the pixels that the network sees."""
        view = self.view
        frames = len(view.shown) if view.shown else view.length or self.step
        resized = math.prod(view.resize.size) if isinstance(view.resize.size, tuple) else height * width
        pixels = (view.side**2 if view.crops != "whole" and view.side else resized) / 224**2
        clips = self.usual_clips(10_000) / 10_000
        return float(CLIP_SECONDS * frames / 16 * pixels * clips * self.crops * len(view.streams))

    def plan_notes(self, height: int, width: int) -> tuple[str, ...]:
        """Note a centre crop that discards much of the frame."""
        return crop_note(self.view, height, width)

    def batch_size(self, machine: Machine, length: int) -> int:
        """Return the number of crops per forward pass for clips of this length."""
        return max(1, machine.batch * self.shared // length)

    @abstractmethod
    def networks(self, device: str) -> Mapping[str, Embed]:
        """Load the embedding function of each stream in the view.

        If the recipe asks for per-step embeddings, the function returns (n, steps, width), where embedding j starts at
        frame j * `step`. Import torch only here: that takes seconds, and planning needs only recipes.

        Raises WeightsError if a file belongs to a different network.
        """

    @property
    def reads_text(self) -> bool:
        """Whether the network has a text encoder, and so implements `sentence_vectors`."""
        return False

    def sentence_vectors(self, sentences: Sequence[str], device: str) -> np.ndarray:
        """Return unnormalised float32 (sentences, channels) text embeddings in the image embedding space."""
        raise NotImplementedError(f"{self.backend} has no text encoder")


def with_shape_advice(embed: Embed, advice: str) -> Embed:
    """Wrap an embedding function so that a ValueError becomes a SourceError that ends in `advice`."""

    def checked_embed(clips: Any) -> np.ndarray:
        try:
            return embed(clips)
        except ValueError as error:
            length, height, width = clips.shape[2:]
            raise SourceError(f"clips of {length} frames of {height} x {width} {error}; {advice}") from None

    checked_embed.accepts_packed = accepts_packed(embed)  # type: ignore[attr-defined]
    return checked_embed


class NetworkBackend(ClipBackend):
    """Extracts clip embeddings with one network per stream. Pass `networks` to reuse loaded networks."""

    def __init__(self, recipe: NetworkRecipe, machine: Machine, networks: Mapping[str, Embed] | None = None) -> None:
        self.recipe, self.machine = recipe, machine
        self.networks = recipe.networks(machine.device) if networks is None else networks

    def clips(self, video: VideoInput, progress: Progress) -> Iterator[ClipRows]:
        """Yield a video's clips in order, prefetching the next batch while the network runs."""
        view = self.recipe.view
        video = input_for_view(view, video)
        cuts = split_into_clips(view, video)
        size = self.together(cuts.length(0))
        crops = self.recipe.crops
        pending: list[np.ndarray] = []
        clip = 0
        packed = [stream for stream in view.streams if accepts_packed(self.networks[stream])]
        device = self.machine.device if packed else "cpu"  # other networks may not use torch
        with closing(prefetch(clip_batches(view, cuts, video, size, packed, device))) as prefetched:
            for batch in prefetched:
                embeddings = [self.networks[stream](clips) for stream, clips in batch.inputs.items()]
                features = np.concatenate(embeddings, axis=-1)  # (rows, channels) or (rows, steps, channels)
                pending += list(features.reshape(len(batch.rows), -1, features.shape[-1]))
                while len(pending) >= crops:
                    yield self._rows(cuts, clip, np.stack(pending[:crops], axis=1), several=features.ndim == 3)
                    del pending[:crops]
                    clip += 1
                progress(batch.frames)

    def together(self, length: int) -> int:
        """Return the batch size for clips of this length."""
        return self.recipe.batch_size(self.machine, length)

    def remarks(self) -> dict[str, object]:
        """Return the rule that determines the clip count, and an `untrained` flag for random weights."""
        view = self.recipe.view
        rule = {"length": view.length, "stride": view.stride, "tail": view.tail}
        return {"clip_rule": rule} | ({"untrained": True} if self.recipe.untrained else {})

    def _rows(self, cuts: ClipIndices, clip: int, features: np.ndarray, several: bool) -> ClipRows:
        """Attach frame ranges to a clip's features (steps, crops, channels): one per step if `several`.

        Steps that start in the padding of the last clip show no new frame, and are dropped.
        """
        step = self.recipe.step
        count = 2 * step if several else None
        if several:
            features = features[: len(range(cuts.windows.start[clip], cuts.windows.stop[clip], step))]
        spans = [cuts.place(clip, index * step, count) for index in range(len(features))]
        start, stop, valid = np.array(spans, np.int64).T
        return ClipRows(features, start, stop, valid)
