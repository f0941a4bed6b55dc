"""Scores clips without training: a network that also reads text, such as CLIP, compares them with sentences.

A frame is abnormal if its picture is nearer to sentences about anomalies than to sentences about everyday scenes. This
is the simplest documented formula (prakash-nitc/multimodal-anomaly-detection @5a2dafb, PREREG_ideas.md).
"""

from collections.abc import Mapping, Sequence
from pathlib import Path
from typing import Annotated, Any, ClassVar, Self

import numpy as np
from pydantic import Field, SerializeAsAny

from features.errors import ConfigError, SourceError
from features.extract.adapters.huggingface import tokenizer_digest
from features.extract.clips.image_text import OPENAI, ImageTextRecipe, Network, published_weights, text_vectors
from features.extract.clips.imported import PUBLISHED, ImportRecipe
from features.extract.clips.network import NetworkRecipe
from features.extract.clips.recipe import ClipsRecipe
from features.extract.clips.segments import unit_length
from features.extract.clips.table import Clips
from features.extract.clips.transformers import TransformersRecipe
from features.extract.parameters import checked
from features.extract.pretrained.weights import RANDOM, find_weights
from features.models.base import Features, Model, ModelRecipe, Say, parameters_of
from features.models.scores import score_videos, spread
from features.recipe import Context, Weights
from features.store.arrays import ArraySpec
from features.store.artifact import Artifact, ArtifactWriter
from features.validation import only_known

Sentence = Annotated[str, Field(min_length=1, max_length=300)]
# Actions that one picture can show, four of each kind. No sentence in `NORMAL` may resemble one of them.
ABNORMAL = (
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
NORMAL = (
    *("ordinary footage of a surveillance camera", "a normal day on a surveillance camera"),
    *("a surveillance camera picture in which nothing happens", "an empty street", "an empty walkway"),
    *("an empty room", "a person standing still", "a person sitting on a chair", "a person walking slowly"),
    *("two people talking calmly", "people waiting quietly"),
)
# Published features that were made by CLIP's ViT-B/16.
BY_B16 = {str(PUBLISHED[name]["provenance"]) for name in ("vadclip", "lagovad", "anomalyclip")}
DIRECTIONS = "directions"
_ROWS = 4096


class SentencesRecipe(ModelRecipe):
    """The sentences, and the network that reads them. It must be the network that made the features of the clips.

    network           open_clip's name of the network that made the clips; only for imported clips of which nobody says
                      it
    weights           its file; only for imported clips
    source            the network that made the clips, if it is none of open_clip's. The config names it below `clips`
    tokenizer         digest of the tokenizer files of a hub model; it is not set in the config
    abnormal, normal  sentences that describe both; the mean of each group counts. By default 48 and 11 of many kinds
    scale             how steep scores are: 1 / (1 + exp(-scale * difference of the cosines)). It does not change the
                      AUC
    smooth            scores are means over this many neighbouring clips, an odd number
    """

    backend: ClassVar[str] = "sentences"
    reads: ClassVar[tuple[str, ...]] = ("clips",)
    trains_on: ClassVar[tuple[str, ...]] = ()
    worker: ClassVar[str] = "features.models.sentences:Sentences"

    network: Network | None = Field(None, exclude_if=lambda network: network is None)
    weights: Weights | None = None
    source: SerializeAsAny[NetworkRecipe] | None = Field(None, exclude_if=lambda source: source is None)
    tokenizer: str = Field("", exclude_if=lambda digest: not digest)
    abnormal: tuple[Sentence, ...] = Field(ABNORMAL, min_length=1)
    normal: tuple[Sentence, ...] = Field(NORMAL, min_length=1)
    scale: float = Field(100.0, gt=0)
    smooth: int = Field(5, ge=1, le=999)

    @classmethod
    def resolve(cls, choice: Mapping[str, Any], context: Context) -> Self:
        """The recipe for a config entry such as `{name: sentences, smooth: 9}`.

        Raises ConfigError if the network that made the clips reads no text, or if it is not known; WeightsError if its
        file is missing.
        """
        entry = parameters_of(choice)
        only_known("model sentences", entry, [name for name in cls.model_fields if name not in ("source", "tokenizer")])
        clips = context.recipes.get("clips")
        source = clips.source if isinstance(clips, ClipsRecipe) else None
        if isinstance(source, ImportRecipe):
            entry = _of_imported(entry, source, context)
        elif isinstance(source, NetworkRecipe) and source.reads_text:
            if given := [name for name in ("network", "weights") if name in entry]:
                raise ConfigError(f"model sentences uses the network that made the clips; leave out {given[0]}")
            if isinstance(source, ImageTextRecipe):  # keys of earlier versions have these two alone
                entry |= {"network": source.model, "weights": source.weights}
            else:
                entry |= {"source": source}
                if isinstance(source, TransformersRecipe):
                    entry |= {"tokenizer": tokenizer_digest(source.model)}
        elif source is not None:
            raise ConfigError(
                f"model sentences needs a network that reads text, and the clips are by {source.backend!r}; set clips: "
                "vadclip, or another preset of CLIP, or name a model of the hub: google/siglip-base-patch16-224"
            )
        recipe = checked(cls, "model sentences", entry)
        if recipe.smooth % 2 == 0:
            raise ConfigError(f"model sentences: smooth is {recipe.smooth}, expected an odd number")
        return recipe

    @property
    def untrained(self) -> bool:
        """True if the network's weights are random."""
        return self.weights is None if self.source is None else self.source.untrained

    def vectors(self, device: str) -> np.ndarray:
        """float32 (sentences, channels): the abnormal sentences, then the normal ones."""
        sentences = [*self.abnormal, *self.normal]
        if self.source is not None:
            return self.source.sentence_vectors(sentences, device)
        assert self.network is not None
        return text_vectors(sentences, self.network, self.weights, device)


def _of_imported(entry: Mapping[str, Any], source: ImportRecipe, context: Context) -> dict[str, Any]:
    """The entry with the network that made imported clips. Their provenance tells it, or else the entry must."""
    if source.provenance not in BY_B16 and "network" not in entry:
        raise ConfigError(
            "model sentences: it is not known which network of CLIP made the imported clips; say provenance: "
            "vadclip below clips, or network: ViT-B-16-quickgelu here"
        )
    network = entry.get("network", OPENAI)
    name = entry.get("weights") or published_weights(network)
    if name is None:
        raise ConfigError(f"model sentences: no file of {network} is known; name one as weights")
    return {**entry, "network": network, "weights": None if name == RANDOM else find_weights(name, context.weights)}


class Sentences(Model[SentencesRecipe]):
    """A model of two directions: the mean of the abnormal sentences, and the mean of the normal ones."""

    def train(self, videos: Sequence[Features], out: ArtifactWriter, resume: Path, progress: Say) -> None:
        """Write `directions` float32 (2, channels), of unit length. This reads no video."""
        recipe = self.recipe
        progress(f"reading {len(recipe.abnormal) + len(recipe.normal)} sentences")
        vectors = recipe.vectors(self.device)
        found = directions(vectors[: len(recipe.abnormal)], vectors[len(recipe.abnormal) :])
        out.add(ArraySpec(DIRECTIONS, "float32", found.shape[1:]))
        out.append(DIRECTIONS, found)

    def score(self, model: Artifact, videos: Sequence[Features], out: ArtifactWriter, progress: Say) -> None:
        """Score each video's frames. A frame gets the score of its clip."""
        recipe = self.recipe

        def frame_scores(networks: Sequence[np.ndarray], clips: Clips, frames: int) -> np.ndarray:
            scores = smoothed(clip_scores(clips, networks[0], recipe.scale), recipe.smooth)
            return spread(scores, clips.start, clips.stop, frames)[None]

        score_videos([np.asarray(model[DIRECTIONS][:])], videos, out, 0, frame_scores, progress)


def directions(abnormal: np.ndarray, normal: np.ndarray) -> np.ndarray:
    """float32 (2, channels): the mean direction of abnormal and of normal text vectors (sentences, channels)."""
    means = [unit_length(vectors.astype(np.float64)).mean(axis=0) for vectors in (abnormal, normal)]
    return unit_length(np.stack(means)).astype(np.float32)


def clip_scores(clips: Clips, found: np.ndarray, scale: float) -> np.ndarray:
    """float64 (clips,), 0 to 1: how much nearer a clip is to the abnormal direction; the mean over its crops.

    Raises SourceError if the clips and the text have different numbers of channels.
    """
    channels = clips.features.shape[2]
    if channels != found.shape[1]:
        raise SourceError(f"its clips have {channels} numbers, the text {found.shape[1]}; compute its clips again")
    towards = (found[0] - found[1]).astype(np.float64)
    parts = [np.empty(0)]
    for first in range(0, len(clips), _ROWS):
        nearer = unit_length(np.asarray(clips.features[first : first + _ROWS], np.float64)) @ towards
        parts.append((1 / (1 + np.exp(-scale * nearer))).mean(axis=1))
    return np.concatenate(parts)


def smoothed(scores: np.ndarray, width: int) -> np.ndarray:
    """float64 (clips,): the mean of the `width` scores around each. At both ends there are fewer."""
    sums = np.concatenate([[0.0], np.cumsum(scores, dtype=np.float64)])
    places = np.arange(len(scores))
    first, after = np.maximum(places - width // 2, 0), np.minimum(places + width // 2 + 1, len(scores))
    found: np.ndarray = (sums[after] - sums[first]) / (after - first)
    return found
