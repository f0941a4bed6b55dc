"""The faults of earlier releases, and the key inputs that keep their wrong results from being reused.

Such a marker is added only for the videos and recipes that were affected, so all others keep their keys. Markers are
part of stored keys, so none of them or their conditions may change.
"""

from collections.abc import Iterator, Mapping, Sequence
from typing import TYPE_CHECKING, Any, NamedTuple, Self, cast

from features.config.stages import ModelStage, Stages
from features.extract.feature import FeatureRecipe
from features.extract.frames.recipe import FrameBasedRecipe, FramesRecipe
from features.extract.motion.bursts import is_stamped_in_bursts
from features.models.base import ModelRecipe
from features.recipe import Recipe
from features.store.digest import artifact_key, digest
from features.store.manifest import Manifest
from features.user_code.references import is_reference
from features.video.index import VideoIndex
from features.video.rate import DEFAULT_FPS, had_other_widths, is_evenly_sampled, rounding_matters, snap_rate

if TYPE_CHECKING:
    from features.extract.boxes.onnx import OnnxDetectorRecipe
    from features.extract.clips.recipe import ClipsRecipe
    from features.extract.objects.recipe import ObjectsRecipe
    from features.extract.tracks.recipe import TracksRecipe

# The roles of a feature's markers.
TIMING_ROLES = ("times", "gaps", "bursts")
# The role of a model's marker -> what a dry run says if only that input has changed.
MODEL_FAULTS = {
    "rates": "an earlier release misjudged the frame rate of its videos",
    "placement": "an earlier release may have put scores per row on other frames",
}
TRUE_TIMES = digest("true times", None)
_PER_SAMPLED_FRAME = digest("velocities per sampled frame", None)
_SPLIT_AT_GAPS = digest("split at gaps", None)
_BURSTS = digest("bursts", 1)
_SNAPPED_RATES = digest("snapped rates", None)
_RATE_WITHOUT_GAPS = digest("rate without gaps", None)
_SCORES_PER_ROW = digest("scores per row", [])
_LAST_DETECTOR_WITH_EXACT_RATES = 5  # a version of `unusual`


class Timing(NamedTuple):
    """What the markers of a video depend on. `features.video.rate.constant_frame_rate` defines the `rate`."""

    rate: float = DEFAULT_FPS
    has_gaps: bool = False
    has_bursts: bool = False

    @classmethod
    def of(cls, index: VideoIndex) -> Self:
        """Return the timing of an indexed video."""
        return cls(index.rate, bool(index.gaps), is_stamped_in_bursts(index))


def depends_on_gaps(stages: Stages) -> bool:
    """Return whether any marker of a config needs to know which videos have recording gaps or bursts."""
    features = (_ignored_gaps(recipe) or _is_a(recipe, "motion", "cells") for recipe in stages.features.values())
    return any(features) or any(_may_use_rate(stage.recipe._unwrapped) for stage in stages.models)


# Features


def feature_markers(recipe: FeatureRecipe, timing: Timing) -> dict[str, str]:
    """Return role -> marker for one feature of one video."""
    markers = {}
    if marker := _times_marker(recipe, timing.rate):
        markers["times"] = marker
    if timing.has_gaps and _ignored_gaps(recipe):
        markers["gaps"] = _SPLIT_AT_GAPS
    if timing.has_bursts and _is_a(recipe, "motion", "cells"):  # such a video is rejected, but 0.18.0 stored its speeds
        markers["bursts"] = _BURSTS
    return markers


def _times_marker(recipe: FeatureRecipe, rate: float) -> str:
    """Return a marker if earlier releases computed wrong frames or timestamps at this frame rate, and else ""."""
    objects = _as_objects(recipe)
    if objects and objects.paced:
        is_thinned = objects.frames.every > 1 and not is_evenly_sampled(rate, None)
        if is_thinned and not objects.per_source_frame:  # velocities were measured per source frame
            return _PER_SAMPLED_FRAME
        if not is_evenly_sampled(rate, objects.frames.fps):  # velocities assumed the mean time step
            return TRUE_TIMES
    ignored_rounding = any(fps and rounding_matters(rate, fps) for fps in _sampling_rates(recipe))
    return TRUE_TIMES if ignored_rounding else ""


def _sampling_rates(recipe: FeatureRecipe) -> Iterator[float | None]:
    """Yield the frame rates to which a feature resamples its video."""
    if isinstance(recipe, FramesRecipe):
        yield recipe.fps
    if isinstance(recipe, FrameBasedRecipe):
        yield recipe.frames.fps
    if _is_a(recipe, "clips", "clips"):
        yield cast("ClipsRecipe", recipe).source._input_fps


def _ignored_gaps(recipe: FeatureRecipe) -> bool:
    """Return whether built-in tracks went on across recording gaps, or the `frames_per_second` of objects had them."""
    if _is_a(recipe, "tracks", "rows"):
        from features.extract.tracks.online import OnlineTrackerRecipe  # lazy, as `_is_a` explains

        return isinstance(cast("TracksRecipe", recipe).tracker, OnlineTrackerRecipe)
    objects = _as_objects(recipe)
    return objects is not None and not objects.paced


# Models and evaluations. `rates` are the distinct frame rates of the videos' files, with 0 for a variable one.


def training_markers(stages: Stages, stage: ModelStage, rates: Sequence[float], has_gaps: bool) -> list[str]:
    """Return [a marker] if earlier releases misjudged a frame rate in a model's training, and else []."""
    model = stage.recipe._unwrapped
    objects = _objects_of_attributes(stages, stage)
    if objects and any(_objects_had_other_widths(objects, rate) for rate in rates):
        return [_SNAPPED_RATES]
    return [_RATE_WITHOUT_GAPS] if has_gaps and _may_use_rate(model) else []


def scoring_markers(stages: Stages, stage: ModelStage, rates: Sequence[float], has_gaps: bool) -> list[str]:
    """Return [a marker] if earlier releases misjudged a frame rate in a model's scores, and else []."""
    model = stage.recipe._unwrapped
    if _is_early_detector(model):
        return width_markers(stages, rates)
    return [_RATE_WITHOUT_GAPS] if has_gaps and _may_use_rate(model) else []


def width_markers(stages: Stages, rates: Sequence[float]) -> list[str]:
    """Return [a marker] if earlier releases may have had other rates or filter widths for some videos, and else []."""
    is_affected = stages.sampling.policy != "native" or any(map(had_other_widths, rates))
    return [_SNAPPED_RATES] if is_affected else []


def video_width_markers(rate: float) -> list[float]:
    """Return [the snapped rate] for a video's own scores, if earlier releases took their widths from another."""
    return [snap_rate(rate)] if snap_rate(rate) != rate else []


def placement_markers(stages: Stages, stage: ModelStage) -> list[str]:
    """Return [a marker] if earlier releases took a script's scores per row for those of 16-frame clips, and else [].

    Both readings agree if the rows of its first clip feature are such clips.
    """
    if not _is_a(stage.recipe, "model", "script"):
        return []
    features = (stages.recipes[name] for name in stage.reads.values())
    clips = next((cast("ClipsRecipe", recipe) for recipe in features if recipe.kind == "clips"), None)
    is_plain = clips is None or clips.source._has_plain_clips(is_sampled=stages.sampling.policy != "native")
    return [] if is_plain else [_SCORES_PER_ROW]


def annotations_domain(is_resampled: bool) -> str:
    """Return the domain of the digest of a model's labels. Earlier releases gave it the source's frame numbers."""
    return "resampled annotations" if is_resampled else "annotations"


# Stored models, which `learned` cannot train again.


def has_counted_gaps(stages: Stages, stage: ModelStage, inputs: Mapping[str, Any]) -> bool:
    """Return whether a stored model with these `inputs` is known to have taken any recording gaps for footage."""
    if objects := _objects_of_attributes(stages, stage):
        return "rates" not in inputs and _ignored_gaps(objects)
    return _is_early_detector(stage.recipe._unwrapped)


def keys_per_source_frame(training: Manifest, stages: Stages, name: str) -> Iterator[str]:
    """Yield the keys that 0.6.0 gave a feature at a variable frame rate, if its velocities then ignored `every`.

    They are derived from the manifest, because a model may have been copied without its features.
    """
    recipe = stages.recipes[name]
    if recipe.kind != "objects" or stages.sampling.every == 1:
        return
    for keys in training.features.values():
        for source in keys.get(name, ()):
            upstream = [keys.get(read, {}).get(source, "") for read in stages.reads(name).values()]
            if all(upstream):
                yield artifact_key(recipe.digest, [source, *upstream, TRUE_TIMES])


def known_faults(recipe: Recipe) -> Iterator[str]:
    """Describe what a stored recipe of an earlier release computes wrongly. It must go on doing so under its key."""
    if _is_a(recipe, "boxes", "onnx") or _is_a(recipe, "poses", "onnx"):
        from features.extract.boxes.export_batch import batch_faults  # lazy, as `_is_a` explains

        network = cast("OnnxDetectorRecipe", recipe)
        yield from batch_faults(network.weights, network.decoder)
    for _, part in recipe:
        if isinstance(part, Recipe):
            yield from known_faults(part)


def _may_use_rate(model: ModelRecipe) -> bool:
    """Return whether a model may use `Features.rate`, as any plug-in or user's class may."""
    return is_reference(model.backend) or not type(model).__module__.startswith("features.")


def _is_early_detector(model: ModelRecipe) -> bool:
    return _is_a(model, "model", "unusual") and model.version <= _LAST_DETECTOR_WITH_EXACT_RATES


def _objects_had_other_widths(objects: ObjectsRecipe, rate: float) -> bool:
    """Apply `had_other_widths` to the statistic `frames_per_second` of a file with this rate."""
    sampling = objects.frames.sampling
    if is_evenly_sampled(rate, sampling.fps):
        return had_other_widths(sampling.nominal_rate(rate))
    is_exact = objects.paced and sampling.fps == snap_rate(sampling.fps or 0)
    return not is_exact


def _objects_of_attributes(stages: Stages, stage: ModelStage) -> ObjectsRecipe | None:
    """Return the feature that the model `attributes` reads, and None for any other model."""
    is_attributes = _is_a(stage.recipe._unwrapped, "model", "attributes")
    return _as_objects(stages.recipes[stage.feature("objects")]) if is_attributes else None


def _as_objects(recipe: FeatureRecipe) -> ObjectsRecipe | None:
    return cast("ObjectsRecipe", recipe) if _is_a(recipe, "objects", "attributes") else None


def _is_a(recipe: Recipe, kind: str, backend: str) -> bool:
    """Like `isinstance`, by a class's stored names. Importing all these classes would slow the start of each job."""
    names = ((getattr(base, "kind", ""), getattr(base, "backend", "")) for base in type(recipe).__mro__)
    return (kind, backend) in names
