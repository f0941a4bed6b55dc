"""Zero-shot anomaly scoring with a vision-language model such as CLIP.

A clip is anomalous if its embedding is closer to text prompts that describe anomalies than to prompts that describe
everyday scenes. This is the simplest documented formula (prakash-nitc/multimodal-anomaly-detection @5a2dafb,
PREREG_ideas.md).
"""

from collections.abc import Mapping, Sequence
from pathlib import Path
from typing import Annotated, Any, ClassVar, Self

import numpy as np
from pydantic import Field, SerializeAsAny

from features.errors import ConfigError, SourceError
from features.extract.adapters.huggingface import tokenizer_digest
from features.extract.clips.image_text import (
    VADCLIP_MODEL,
    ClipModelName,
    ImageTextRecipe,
    encode_text,
    openai_weights_name,
)
from features.extract.clips.imported import KNOWN_RELEASES, ClipImportRecipe
from features.extract.clips.networks.base import NetworkRecipe
from features.extract.clips.recipe import ClipsRecipe
from features.extract.clips.segments import l2_normalise
from features.extract.clips.table import Clips, read_clips
from features.extract.clips.transformers import TransformersClipsRecipe
from features.extract.parameters import validate_options
from features.extract.pretrained.weights import RANDOM_WEIGHTS, find_weights
from features.models.base import (
    Features,
    Model,
    ModelRecipe,
    ProgressCallback,
    ScoreContext,
    Workload,
    entry_parameters,
)
from features.models.clip_scoring import clip_to_frame_scores, score_clip_videos
from features.models.smoothing import Smoothing
from features.recipe import Context, Weights, omitted_at_default
from features.store.arrays.specs import ArraySpec
from features.store.artifact import Artifact, ArtifactWriter
from features.validation import require_known

Sentence = Annotated[str, Field(min_length=1, max_length=300)]
# Actions that are visible in a single frame, four per category. No prompt in `NORMAL_PROMPTS` may resemble them.
ABNORMAL_PROMPTS = (
    *("two people fighting", "a person punching another person", "a group of people in a brawl"),
    *("a person kicking someone on the ground", "a person pointing a gun", "a man shooting with a gun"),
    *("a person threatening others with a knife", "people running away from a gunman", "a robber at a shop counter"),
    *("a person stealing from a shop", "a thief breaking into a house", "a person snatching a bag"),
    *("a person smashing a window", "a person damaging a car", "a person spraying graffiti on a wall"),
    *("people destroying property", "a car crash on a road", "a car hitting a pedestrian"),
    *("a motorcycle accident", "an overturned vehicle", "a building on fire", "an explosion with smoke and flames"),
    *("a person setting something on fire", "a car burning in the street", "a riot with a violent crowd"),
    *("police arresting a person", "police officers pinning a man to the ground", "a crowd throwing stones at police"),
    *("a person beating a child", "a person abusing an animal", "a person dragging someone by force"),
    *("a person attacking a helpless victim", "a person falling to the ground", "a person lying injured on the floor"),
    *("a person collapsing in the street", "a heavy object falling on people", "a car driving among pedestrians"),
    *("a truck on a footpath", "a person cycling fast through a crowd", "a vehicle on a walkway"),
    *("people suddenly running in panic", "a person being chased", "a crowd fleeing from danger"),
    *("a person running away from a crime", "a person climbing over a fence", "an intruder in a closed area"),
    *("a person forcing a door open", "a burglar with a crowbar at night"),
)
NORMAL_PROMPTS = (
    *("ordinary footage of a surveillance camera", "a normal day on a surveillance camera"),
    *("a surveillance camera picture in which nothing happens", "an empty street", "an empty walkway"),
    *("an empty room", "a person standing still", "a person sitting on a chair", "a person walking slowly"),
    *("two people talking calmly", "people waiting quietly"),
)
# Provenances of the precomputed features that were extracted with CLIP ViT-B/16.
VIT_B16_PROVENANCES = {str(KNOWN_RELEASES[name]["provenance"]) for name in ("vadclip", "lagovad", "anomalyclip")}
DIRECTIONS = "directions"
_BATCH_CLIPS = 256  # ten crops of these take 10 MB in float64


class SentencesRecipe(ModelRecipe):
    """The text prompts and the text encoder, which must belong to the model that embedded the clips.

    network           open_clip name of the model that embedded the clips; only for imported clips of unknown provenance
    weights           weights file of that model; only for imported clips
    source            the model that embedded the clips, if it is not from open_clip; taken from `clips` in the config
    tokenizer         set automatically: the digest of a Hugging Face model's tokenizer files
    abnormal, normal  text prompts for each class, whose embeddings are averaged; by default 48 and 11 generic prompts
    scale             logit scale: the score is 1 / (1 + exp(-scale * difference of the cosine similarities))
    smooth            width of the moving average over clips; must be odd
    """

    backend: ClassVar[str] = "sentences"
    reads: ClassVar[tuple[str, ...]] = ("clips",)
    trains_on: ClassVar[tuple[str, ...]] = ()
    worker: ClassVar[str] = "features.models.sentences:Sentences"
    _retries_cheaply: ClassVar[bool] = True

    network: ClipModelName | None = omitted_at_default(None)
    weights: Weights | None = None
    source: SerializeAsAny[NetworkRecipe] | None = omitted_at_default(None)
    tokenizer: str = omitted_at_default("")
    abnormal: tuple[Sentence, ...] = Field(ABNORMAL_PROMPTS, min_length=1)
    normal: tuple[Sentence, ...] = Field(NORMAL_PROMPTS, min_length=1)
    scale: float = Field(100.0, gt=0)
    smooth: int = Field(5, ge=1, le=999)

    @classmethod
    def resolve(cls, choice: Mapping[str, Any], context: Context) -> Self:
        """Build the recipe from a config entry such as `{name: sentences, smooth: 9}`.

        Raises ConfigError if the model that embedded the clips is unknown or has no text encoder, and WeightsError if
        its weights are missing.
        """
        entry = entry_parameters(choice)
        require_known(
            "model sentences", entry, [name for name in cls.model_fields if name not in ("source", "tokenizer")]
        )
        clips = context.recipes.get("clips")
        source = clips.source if isinstance(clips, ClipsRecipe) else None
        if isinstance(source, ClipImportRecipe):
            entry = _imported_clips_entry(entry, source, context)
        elif isinstance(source, NetworkRecipe) and source.reads_text:
            if redundant := [name for name in ("network", "weights") if name in entry]:
                raise ConfigError(
                    f"model 'sentences' uses the network that embedded the clips; remove its option {redundant[0]!r}"
                )
            if isinstance(source, ImageTextRecipe):  # only these two fields, to keep existing keys
                entry |= {"network": source.model, "weights": source.weights}
            else:
                entry |= {"source": source}
                if isinstance(source, TransformersClipsRecipe):
                    entry |= {"tokenizer": tokenizer_digest(source.model)}
        elif source is not None:
            raise ConfigError(
                f"model 'sentences' needs a network with a text encoder, but the clips use {source.backend!r}; set "
                "clips: vadclip, another CLIP preset, or a Hugging Face model such as google/siglip-base-patch16-224"
            )
        recipe = validate_options(cls, "model sentences", entry)
        if recipe.smooth % 2 == 0:
            raise ConfigError(f"model 'sentences': 'smooth' is {recipe.smooth}, expected an odd number")
        return recipe

    @property
    def untrained(self) -> bool:
        """Whether the network is randomly initialised."""
        return self.weights is None if self.source is None else self.source.untrained

    def estimated_training_seconds(self, workload: Workload) -> float:
        """Estimate the CPU seconds to load the text encoder and embed the prompts."""
        return 8.0 + 0.1 * (len(self.abnormal) + len(self.normal))

    def estimated_scoring_seconds(self, workload: Workload) -> float:
        """Estimate the CPU seconds to read and normalise the clips."""
        return 2e-8 * int(workload.clips.sum()) * workload.crops * workload.channels

    @property
    def smoothing(self) -> Smoothing | None:
        """The moving average over clips."""
        return Smoothing(f"{self.smooth}-clip mean", self._smooth_frames) if self.smooth > 1 else None

    @property
    def _context(self) -> ScoreContext:
        """The clips of the moving average."""
        return ScoreContext(self.smooth // 2, self.smooth // 2)

    def _smooth_frames(self, scores: np.ndarray, video: Features) -> np.ndarray:
        """Average frame scores (frames,) within each clip, then smooth them as the model smooths its clip scores."""
        with video.open("clips") as artifact:
            clips = read_clips(artifact)
            start, stop = clips.start, clips.stop
        sums = np.concatenate([[0.0], np.cumsum(scores, dtype=np.float64)])
        means = moving_average((sums[stop] - sums[start]) / (stop - start), self.smooth)
        return clip_to_frame_scores(means, start, stop, len(scores))

    def vectors(self, device: str) -> np.ndarray:
        """Embed the prompts, anomalous ones first. Returns float32 (sentences, channels)."""
        sentences = [*self.abnormal, *self.normal]
        if self.source is not None:
            return self.source.sentence_vectors(sentences, device)
        assert self.network is not None
        return encode_text(sentences, self.network, self.weights, device)


def _imported_clips_entry(entry: Mapping[str, Any], source: ClipImportRecipe, context: Context) -> dict[str, Any]:
    """Add the network and weights for imported clips to a config entry, from their provenance or the entry."""
    if source.provenance not in VIT_B16_PROVENANCES and "network" not in entry:
        raise ConfigError(
            "model 'sentences': cannot tell which CLIP network embedded the imported clips; set provenance: "
            "vadclip under 'clips', or network: ViT-B-16-quickgelu in the model's entry"
        )
    network = entry.get("network", VADCLIP_MODEL)
    name = entry.get("weights") or openai_weights_name(network)
    if name is None:
        raise ConfigError(f"model 'sentences': no weights file is known for {network}; set 'weights'")
    return {
        **entry,
        "network": network,
        "weights": None if name == RANDOM_WEIGHTS else find_weights(name, context.weights),
    }


class Sentences(Model[SentencesRecipe]):
    """A zero-shot model made of two text embeddings: the mean anomalous prompt and the mean normal prompt."""

    def train(self, videos: Sequence[Features], out: ArtifactWriter, resume: Path, progress: ProgressCallback) -> None:
        """Embed the prompts and write `directions`, float32 (2, channels) of unit length. No video is read."""
        recipe = self.recipe
        progress(f"embedding {len(recipe.abnormal) + len(recipe.normal)} sentences")
        vectors = recipe.vectors(self.device)
        means = mean_text_embeddings(vectors[: len(recipe.abnormal)], vectors[len(recipe.abnormal) :])
        out.add(ArraySpec(DIRECTIONS, "float32", means.shape[1:]))
        out.append(DIRECTIONS, means)

    def score(
        self, model: Artifact, videos: Sequence[Features], out: ArtifactWriter, progress: ProgressCallback
    ) -> None:
        """Score each clip, and assign the clip scores to their frames."""
        recipe = self.recipe

        def frame_scores(networks: Sequence[np.ndarray], clips: Clips, frames: int) -> np.ndarray:
            scores = moving_average(clip_scores(clips, networks[0], recipe.scale), recipe.smooth)
            return clip_to_frame_scores(scores, clips.start, clips.stop, frames)[None]

        score_clip_videos([np.asarray(model[DIRECTIONS][:])], videos, out, 0, frame_scores, progress)


def mean_text_embeddings(abnormal: np.ndarray, normal: np.ndarray) -> np.ndarray:
    """Average and normalise each class's text embeddings (sentences, channels). Returns float32 (2, channels)."""
    means = [l2_normalise(vectors.astype(np.float64)).mean(axis=0) for vectors in (abnormal, normal)]
    return l2_normalise(np.stack(means)).astype(np.float32)


def clip_scores(clips: Clips, found: np.ndarray, scale: float) -> np.ndarray:
    """Score clips by how much closer they are to the anomalous prompts than to the normal ones.

    Returns float64 (clips,) in 0..1, averaged over crops. Raises SourceError if the clip and text embeddings differ in
    dimension.
    """
    channels = clips.features.shape[2]
    if channels != found.shape[1]:
        raise SourceError(f"clips have {channels} dimensions, but the text has {found.shape[1]}; recompute the clips")
    axis = (found[0] - found[1]).astype(np.float64)
    parts = [np.empty(0)]
    for first in range(0, len(clips), _BATCH_CLIPS):
        margin = l2_normalise(np.asarray(clips.features[first : first + _BATCH_CLIPS], np.float64)) @ axis
        parts.append((1 / (1 + np.exp(-scale * margin))).mean(axis=1))
    return np.concatenate(parts)


def moving_average(scores: np.ndarray, width: int) -> np.ndarray:
    """Return the centred moving average of `width` scores, float64 (clips,). The window shrinks at both ends."""
    sums = np.concatenate([[0.0], np.cumsum(scores, dtype=np.float64)])
    indices = np.arange(len(scores))
    first = np.maximum(indices - width // 2, 0)
    after = np.minimum(indices + width // 2 + 1, len(scores))
    means: np.ndarray = (sums[after] - sums[first]) / (after - first)
    return means
