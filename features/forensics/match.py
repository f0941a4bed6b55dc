"""Identify the recipe of precomputed clip features by recomputing a few videos with every plausible preset."""

import logging
from collections.abc import Callable, Iterator, Mapping, Sequence
from dataclasses import dataclass, field, replace
from pathlib import Path

import numpy as np

from features.datasets.base import Video
from features.errors import ConfigError, SourceError, WeightsError
from features.extract.clips.backend import ClipBackend, ClipBackendRecipe
from features.extract.clips.networks.base import Embed, NetworkBackend, NetworkRecipe
from features.extract.clips.segments import SEGMENT_RULES, l2_normalise, segment_means
from features.extract.clips.table import ClipRows, concatenate_rows
from features.extract.feature import Machine, VideoInput
from features.extract.frames.recipe import DEFAULT_JPEG_QUALITY
from features.extract.frames.stored import decode_jpeg, encode_jpeg
from features.extract.runtime.precision import in_float32
from features.forensics.clip_files import IndexedVideo
from features.forensics.compare.clips import ClipSet, compare_clips
from features.forensics.compare.finding import Finding
from features.forensics.compare.vectors import centred_cosine, correlate_channels, cosine_similarity, has_unit_norm
from features.forensics.match_files import are_segments
from features.forensics.match_flow import FlowCache, frames_needed, temporary_flow_cache
from features.forensics.match_recipes import (
    CandidateRecipe,
    candidate_recipes,
    filter_by_row_count,
    is_image_encoder,
    recipe_variations,
)
from features.store.digest import digest

LOGGER = logging.getLogger(__name__)

# Minimum mean cosine similarities for a match. Decoders, JPEG compression and rounding explain the remainder.
MIN_MATCH_COSINE, MIN_MATCH_CENTRED_COSINE = 0.999, 0.98
# CLIP embeddings share a large common component, so wrong recipes also reach a cosine of 0.999. The right recipe has at
# most this relative error, as measured by ApStatsm/vad-frame-sampling @faeee55 on VadCLIP's files.
MAX_MATCH_ERROR = 0.005
# Features whose norms differ by more than this factor are rescaled before comparison.
MAX_NORM_RATIO = 2.0
# Each variation of the best recipe is tested on this many clips of one video.
SEARCH_CLIPS = 4
# Number of changes to combine. CLIP gets one more, since frame choice, cropping and normalisation may all differ.
SEARCH_ROUNDS = 2
_OTHER_CHECKPOINT = "the channels of {} do not correspond to the files', so they come from other weights"


@dataclass(frozen=True)
class RankedCandidate:
    """A candidate recipe and the similarity of its features to the precomputed ones.

    apart     relative L2 error, averaged over videos
    cosine    cosine similarity, averaged over videos, clips and crops
    centred   cosine similarity after subtracting each video's mean feature
    ratio     precomputed norm / recomputed norm; median over videos
    computed  recomputed features (clips, crops, channels) by video
    """

    name: str
    attempt: CandidateRecipe
    apart: float
    cosine: float
    centred: float
    ratio: float
    computed: Mapping[str, np.ndarray] = field(repr=False)

    @property
    def found(self) -> bool:
        """Whether the recipe matches. The centred cosine is ignored if every video has a single clip."""
        if is_image_encoder(self.attempt.backend):
            return self.apart <= MAX_MATCH_ERROR
        single = all(len(features) == 1 for features in self.computed.values())
        return self.cosine >= MIN_MATCH_COSINE and (single or self.centred >= MIN_MATCH_CENTRED_COSINE)


@dataclass(frozen=True)
class MatchResult:
    """The result of `match_recipe`.

    ranking     all candidates, best first
    changed     variations that improve on the best candidate, best first; empty if it already matches
    impossible  why each remaining preset was not computed
    remarks     by video, how the precomputed features differ from the best candidate's
    """

    ranking: tuple[RankedCandidate, ...]
    changed: tuple[RankedCandidate, ...]
    impossible: Mapping[str, str]
    remarks: Mapping[str, Sequence[Finding]]


def match_recipe(
    published: Mapping[str, ClipSet],
    videos: Mapping[str, IndexedVideo],
    weights: Sequence[Path],
    machine: Machine,
    clips: int | None = None,
    progress: Callable[[str], None] = lambda line: None,
) -> MatchResult:
    """Recompute the first `clips` (None: all) of each video with every plausible preset, and rank the presets.

    If the rows are segments, whole videos are computed, because each segment averages a fraction of the video.
    `progress` receives a line before each recipe is computed.
    """
    segments = are_segments(list(published.values()))
    candidates, impossible = candidate_recipes(next(iter(published.values())).features.shape, weights)
    if not segments:
        rows = {name: (videos[name].index.frames, clip_set.features.shape[0]) for name, clip_set in published.items()}
        candidates, excluded = filter_by_row_count(candidates, rows)
        impossible |= excluded
    with temporary_flow_cache(machine) as flow_cache:
        trial = CandidateEvaluator(
            published, videos, BackendLoader(machine), None if segments else clips, segments, flow_cache
        )
        ranking, failed = _rank(candidates, trial, progress)
        if not ranking:
            return MatchResult((), (), impossible | failed, {})
        best = ranking[0]
        settled = segments or best.found or _is_other_checkpoint(best, published)
        changed = () if settled else tuple(_try_changes(best, trial, progress))
    return MatchResult(tuple(ranking), changed, impossible | failed, _remarks(best, published))


class BackendLoader:
    """Loads backends, reusing the previous networks if only the preprocessing differs."""

    def __init__(self, machine: Machine) -> None:
        self._machine = machine
        self._key = ""
        self._networks: Mapping[str, Embed] = {}

    def load(self, source: ClipBackendRecipe) -> ClipBackend:
        """Load the backend of a recipe. Raises WeightsError if the weights do not fit."""
        if not isinstance(source, NetworkRecipe):
            backend: ClipBackend = source.load(self._machine)
            return backend
        parameters = {name: value for name, value in source.content()["parameters"].items() if name != "view"}
        key = digest("networks", [source.backend, source.view.streams, parameters])
        if key != self._key:
            self._key, self._networks = "", {}  # free the previous networks first
            self._networks = in_float32(source).networks(self._machine.device)
            self._key = key
        return NetworkBackend(source, self._machine, self._networks)


@dataclass(frozen=True)
class JpegVideo(VideoInput):
    """A video whose frames are JPEG-compressed before they reach the network."""

    def blocks(self, rows: int) -> Iterator[np.ndarray]:
        """Yield RGB frames as uint8 (up to `rows`, height, width, 3)."""
        for block in super().blocks(rows):
            yield np.stack([decode_jpeg(encode_jpeg(frame, DEFAULT_JPEG_QUALITY)) for frame in block])


@dataclass(frozen=True)
class CandidateEvaluator:
    """Evaluates candidate recipes on a set of videos.

    clips     number of leading clips to compute per video; None for all
    segments  whether the precomputed rows are segments, in which case every segment rule is tried
    flows     optical flow cache for flow networks
    """

    published: Mapping[str, ClipSet]
    videos: Mapping[str, IndexedVideo]
    loader: BackendLoader
    clips: int | None
    segments: bool
    flows: FlowCache

    def run(self, attempt: CandidateRecipe) -> Iterator[RankedCandidate]:
        """Compute and compare a candidate's features. Yields one result, or one per segment rule.

        Raises WeightsError or ConfigError if the recipe cannot run, and SourceError if no video is usable.
        """
        computed = compute_first_clips(attempt, self.videos, self.loader, self.clips, self.flows)
        if not self.segments:
            yield _score_candidate(attempt.name, attempt, self.published, computed)
            return
        for rule, bounds in SEGMENT_RULES.items():
            rows = {name: self.published[name].features.shape[0] for name in computed}
            means = {
                name: segment_means(features, bounds(len(features), rows[name])) for name, features in computed.items()
            }
            yield _score_candidate(f"{attempt.name}, segments by {rule}", attempt, self.published, means)


def _rank(
    candidates: Sequence[CandidateRecipe], trial: CandidateEvaluator, progress: Callable[[str], None]
) -> tuple[list[RankedCandidate], dict[str, str]]:
    """Return the results, best first, and the reasons for failed candidates by name."""
    ranking: list[RankedCandidate] = []
    failed: list[tuple[CandidateRecipe, str]] = []
    ruled_out: set[str] = set()
    skipped: dict[str, str] = {}
    for number, attempt in enumerate(candidates, start=1):
        try:
            if _network_and_scaling(attempt) in ruled_out:
                skipped[attempt.name] = _OTHER_CHECKPOINT.format(attempt.weights[1].name)
                continue
            progress(f"trying {attempt.name} ({number} of {len(candidates)})")
            results = list(trial.run(attempt))
        except (WeightsError, ConfigError, SourceError) as error:
            failed.append((attempt, str(error)))
            continue
        ranking += results
        if all(_is_other_checkpoint(each, trial.published) for each in results):
            ruled_out.add(_network_and_scaling(attempt))
    ranking.sort(key=lambda each: each.apart)
    # Weights for one stream always fail on the other stream, which is not worth reporting.
    used = {each.attempt.weights for each in ranking}
    return ranking, {attempt.name: reason for attempt, reason in failed if attempt.weights not in used} | skipped


def _network_and_scaling(attempt: CandidateRecipe) -> str:
    """Identify what decides which channels respond. Cropping, resizing and timing change their values only a little."""
    parameters = attempt.recipe().source.content()["parameters"]
    settings = {**parameters, **parameters.get("view", {})}
    names = ("stream", "layer", "model", "mean", "std")
    return repr([attempt.backend, attempt.weights[1], attempt.half, *map(settings.get, names)])


def _is_other_checkpoint(result: RankedCandidate, published: Mapping[str, ClipSet]) -> bool:
    """Return whether the channels of every video are unrelated to the precomputed ones: no variation helps."""
    correlations = (
        correlate_channels(computed, _published_rows(published[video], len(computed), result.attempt))
        for video, computed in result.computed.items()
    )
    # With few channels, even a strong correlation is not significant, so its absence shows nothing.
    return all(each is not None and not each.same and each.least < 0.5 for each in correlations)


def compute_first_clips(
    attempt: CandidateRecipe,
    videos: Mapping[str, IndexedVideo],
    loader: BackendLoader,
    clips: int | None,
    kept: FlowCache,
) -> dict[str, np.ndarray]:
    """Compute the features (clips, crops, channels) of each video's first clips, loading the network once.

    Unusable videos are skipped with a warning. Raises SourceError if no video is usable.
    """
    recipe = attempt.recipe()
    flow = attempt.flow
    backend = loader.load(recipe.source)
    features: dict[str, np.ndarray] = {}
    reason = "there are no videos"
    for name, source in videos.items():
        video = (JpegVideo if attempt.jpeg else VideoInput)(
            Video(name, source.path, "test"), source.index, recipe.frames.sampling, {}, None
        )
        try:
            if flow is not None:
                video = replace(video, upstream={"flow": kept.of(video, flow, frames_needed(recipe, video, clips))})
            features[name] = concatenate_rows(
                list(_take_clips(backend.clips(video, lambda frames: None), clips))
            ).features[:clips]
        except SourceError as error:
            reason = str(error)
            LOGGER.warning("skipping %s: %s", name, reason)
    if not features:
        raise SourceError(reason)
    return features


def _take_clips(rows: Iterator[ClipRows], clips: int | None) -> Iterator[ClipRows]:
    """Yield rows until at least `clips` clips have been produced."""
    seen = 0
    for batch in rows:
        yield batch
        seen += len(batch.start)
        if clips is not None and seen >= clips:
            return


def _score_candidate(
    name: str, attempt: CandidateRecipe, published: Mapping[str, ClipSet], computed: Mapping[str, np.ndarray]
) -> RankedCandidate:
    """Compare recomputed with precomputed features, starting at the first clip."""
    pairs = [_pair_features(features, published[video], attempt) for video, features in computed.items()]
    norms = [[float(np.median(np.linalg.norm(side, axis=-1))) for side in pair] for pair in pairs]
    return RankedCandidate(
        name,
        attempt,
        apart=float(np.mean([relative_error(ours, theirs) for ours, theirs in pairs])),
        cosine=float(np.mean([cosine_similarity(ours, theirs).mean() for ours, theirs in pairs])),
        centred=float(np.mean([centred_cosine(ours, theirs) for ours, theirs in pairs])),
        ratio=float(np.median([theirs / max(ours, 1e-12) for ours, theirs in norms])),
        computed=computed,
    )


def _pair_features(computed: np.ndarray, published: ClipSet, attempt: CandidateRecipe) -> tuple[np.ndarray, np.ndarray]:
    """Truncate both feature arrays to the same number of clips.

    A single precomputed crop is paired with the closest recomputed crop, or with the mean of all crops.
    """
    theirs = _published_rows(published, len(computed), attempt)
    ours = computed[: len(theirs)]
    if ours.shape[1] == theirs.shape[1]:
        return ours, theirs
    views = [*(ours[:, [crop]] for crop in range(ours.shape[1])), ours.mean(axis=1, keepdims=True)]
    return min(views, key=lambda view: relative_error(view, theirs)), theirs


def relative_error(ours: np.ndarray, theirs: np.ndarray) -> float:
    """Return the relative L2 error of features (clips, crops, channels) with respect to `theirs`.

    `ours` is L2-normalised first if `theirs` is, and rescaled if the norms differ by a large factor.
    """
    if has_unit_norm(theirs):
        ours = l2_normalise(ours)
    lengths = [float(np.median(np.linalg.norm(side, axis=-1))) for side in (ours, theirs)]
    ratio = lengths[1] / max(lengths[0], 1e-12)
    if not 1 / MAX_NORM_RATIO <= ratio <= MAX_NORM_RATIO:
        ours = ours * ratio
    return float(np.linalg.norm(ours - theirs)) / max(float(np.linalg.norm(theirs)), 1e-12)


def _published_rows(published: ClipSet, rows: int, attempt: CandidateRecipe) -> np.ndarray:
    """Return the first rows as float32, restricted to the channels that the candidate computes."""
    features = np.asarray(published.features[:rows], np.float32)
    return attempt.half.of(features) if attempt.half else features


def _try_changes(
    best: RankedCandidate, trial: CandidateEvaluator, progress: Callable[[str], None]
) -> list[RankedCandidate]:
    """Greedily search for variations of the best candidate on one video. Returns only improvements."""
    video = next(iter(best.computed))
    small_trial = replace(trial, videos={video: trial.videos[video]}, clips=SEARCH_CLIPS)
    current = _score_candidate(best.name, best.attempt, trial.published, {video: best.computed[video][:SEARCH_CLIPS]})
    improvements: list[RankedCandidate] = []
    crops = trial.published[video].features.shape[1]
    for _ in range(SEARCH_ROUNDS + is_image_encoder(best.attempt.backend)):
        variations = list(recipe_variations(current.attempt, crops))
        progress(f"trying {len(variations)} variations of {current.name}")
        tried = [each for attempt in variations for each in small_trial.run(attempt)]
        better = sorted((each for each in tried if each.apart < current.apart), key=lambda each: each.apart)
        improvements += better
        if not better or better[0].found:
            break
        current = better[0]
    return sorted(improvements, key=lambda each: each.apart)


def _remarks(best: RankedCandidate, published: Mapping[str, ClipSet]) -> dict[str, list[Finding]]:
    """Describe, for each video, how the precomputed features differ from the best candidate's."""
    remarks: dict[str, list[Finding]] = {}
    for video, computed in best.computed.items():
        rows = _published_rows(published[video], len(computed), best.attempt)
        difference = compare_clips(ClipSet(best.name, computed), ClipSet("published", rows))
        remarks[video] = [finding for finding in difference.findings if not finding.alike and finding.topic != "shape"]
    return remarks
