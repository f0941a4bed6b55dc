"""From a recipe and its inputs to a key, and the inputs of a video's features.

The inputs of a model and of its scores are in `features.pipeline.state.training.model_data`.
"""

from collections.abc import Iterable, Mapping, Sequence
from dataclasses import dataclass
from functools import cached_property
from itertools import chain
from typing import Any, Self

from features.config.corrections import TIMING_ROLES, Timing, feature_markers
from features.config.stages import Stages
from features.recipe import Recipe
from features.store.digest import artifact_key

# Role -> the keys or digests that a result depends on. An artifact's metadata records them in this form.
type Inputs = Mapping[str, str | list[str]]
# Role -> that input of each of several videos: "" if it is not known yet, and None if this video has no such input.
type InputColumns = Mapping[str, Sequence[str | None]]
PUBLISHED = "published "  # starts the role of a precomputed file
_STEADY = Timing()


@dataclass(frozen=True)
class VideoFacts:
    """What keys cover of some videos, with one entry per video. A plan has up to a million, and a job has one.

    sources  the digest of its content; "" if it is not indexed yet
    files    role -> the digest of its precomputed files
    timings  its frame rate, recording gaps and bursts
    names    its ID, which matters only if that selects its imported boxes
    """

    sources: Sequence[str]
    files: Mapping[str, Sequence[str]]
    timings: Sequence[Timing]
    names: Sequence[str]

    @classmethod
    def of_one(cls, source: str, files: Mapping[str, str], timing: Timing = _STEADY, name: str = "") -> Self:
        """Return the facts of a single video."""
        return cls([source], {role: [digest] for role, digest in files.items()}, [timing], [name])

    @cached_property
    def distinct_timings(self) -> set[Timing]:
        """The timings that occur, which are few in any dataset."""
        return set(self.timings)


def feature_inputs(stages: Stages, name: str, videos: VideoFacts, keys: Mapping[str, Sequence[str]]) -> InputColumns:
    """Return all that a feature depends on besides its recipe. `keys` has those of the features that it reads."""
    recipe = stages.recipes[name]
    inputs: dict[str, Sequence[str | None]] = {
        "source": videos.sources,
        **{kind: keys[read] for kind, read in stages.reads(name).items()},
        **{PUBLISHED + role: videos.files[role] for role in recipe.roles},
    }
    markers = {timing: feature_markers(recipe, timing) for timing in videos.distinct_timings}
    if any(markers.values()):
        inputs |= _as_columns([markers[timing] for timing in videos.timings])
    if backend := stages.matched_by_name.get(name):
        inputs |= _as_columns([backend._name_input(video) for video in videos.names])
    return inputs


def feature_keys(stages: Stages, videos: VideoFacts) -> dict[str, list[str]]:
    """Compute feature -> the key of each video; "" for a video with an input that is not known yet."""
    keys: dict[str, list[str]] = {}
    for name, recipe in stages.features.items():
        columns = feature_inputs(stages, name, videos, keys).values()
        rows: Iterable[Sequence[Any]] = zip(*columns, strict=True)
        if not all(map(all, columns)):
            rows = ([each for each in row if each is not None] if None in row else row for row in rows)
        recipe_digest = recipe.digest
        keys[name] = [artifact_key(recipe_digest, row) if all(row) else "" for row in rows]
    return keys


def video_keys(
    stages: Stages, source: str, files: Mapping[str, str], timing: Timing = _STEADY, name: str = ""
) -> dict[str, str]:
    """Compute feature -> key for a single video. `VideoFacts` describes the arguments."""
    return row_of(feature_keys(stages, VideoFacts.of_one(source, files, timing, name)), 0)


def row_of(columns: InputColumns, row: int) -> dict[str, str]:
    """Return one video's entries."""
    return {role: value for role, column in columns.items() if (value := column[row]) is not None}


def key_of(recipe: Recipe, inputs: Inputs) -> str:
    """Compute the key of a recipe's result. It ignores the roles and the order of the inputs."""
    return artifact_key(recipe.digest, chain.from_iterable(map(as_list, inputs.values())))


def uncorrected_key(recipe: Recipe, inputs: Inputs) -> str:
    """Compute the key that a video's feature had before its timing was corrected. Most have never changed."""
    return key_of(recipe, {role: value for role, value in inputs.items() if role not in TIMING_ROLES})


def as_list(value: str | list[str]) -> list[str]:
    """Return the keys or digests of one role."""
    return [value] if isinstance(value, str) else value


def _as_columns(rows: Sequence[Mapping[str, str]]) -> dict[str, list[str | None]]:
    return {role: [row.get(role) for row in rows] for role in dict.fromkeys(chain.from_iterable(rows))}
