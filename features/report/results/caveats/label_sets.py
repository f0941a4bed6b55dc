"""Results on one dataset with different ground truths. Each gets a caveat, by which tables group and rank them.

Every evaluation records its labels, so this is decided on reading, whatever made them differ.
"""

import hashlib
import json
from collections.abc import Mapping, Sequence
from dataclasses import dataclass, replace
from functools import cached_property

import numpy as np

from features.evaluate.caveats import PART_OF_DATASET, is_part_of_split, is_part_of_training
from features.evaluate.curves import LABELS, VIDEO_OFFSETS
from features.evaluate.evaluation import ResultRow
from features.evaluate.metrics.frame_level import UNKNOWN_LABEL
from features.report.results.tables import SeedFamily
from features.report.runs.rows import StoredRun
from features.store.library import Library
from features.store.lookup.video_metadata import DatasetMetadata, VideoMetadata
from features.utils.text.formatting import format_count


@dataclass(frozen=True, eq=False)
class LabelledVideo:
    """A video's content digest, and the int8 labels of its evaluated frames. Early manifests have no metadata."""

    id: str
    source: str
    labels: np.ndarray
    metadata: VideoMetadata | None

    @property
    def category(self) -> str:
        """The video's class; "" if it has none, or if the manifest does not record it."""
        return self.metadata.category if self.metadata else ""


@dataclass(frozen=True, eq=False)
class GroundTruth:
    """What one evaluation was measured against.

    digest    its key's input for the labels of all frames, the mask files and the videos' content
    sampling  the rule that chose the evaluated frames
    partial   whether a caveat says that videos are missing
    """

    videos: Sequence[LabelledVideo]
    digest: str
    sampling: tuple[object, ...]
    partial: bool

    @cached_property
    def content(self) -> str:
        """A digest that is equal for evaluations that need no comparison."""
        hasher = hashlib.sha256(ascii((self.digest, self.sampling, self.partial)).encode())
        for video in self.videos:
            hasher.update(ascii((video.id, video.category)).encode() + video.labels.tobytes())
        return hasher.hexdigest()


def with_label_sets(library: Library, runs: Sequence[StoredRun], masks: bool = False) -> list[StoredRun]:
    """Name the labels of each run whose dataset has others among `runs`. With `masks`, the mask files count too.

    The runs with one `limit` are named apart from the rest, so they never change the row of a run on all videos.
    """
    groups: dict[tuple[str, str], dict[str, dict[str, StoredRun]]] = {}
    for run in runs:
        groups.setdefault((run.dataset, run.validation), {}).setdefault(_limit_of(run), {})[run.evaluation] = run
    names: dict[tuple[str, str, str], str] = {}
    for (dataset, _), by_limit in groups.items():
        for limit, evaluations in by_limit.items():
            suffix = f" (limit={limit})" if limit and len(by_limit) > 1 else ""
            if suffix or len(evaluations) > 1:
                contents, truths = _read_ground_truths(library, evaluations)
                named = _name_sets(_partition(truths, masks), suffix)
                names |= {(dataset, limit, key): named.get(content, "") for key, content in contents.items()}
    chosen = (names.get((run.dataset, _limit_of(run), run.evaluation)) for run in runs)
    return [with_caveat(run, name) if name else run for run, name in zip(runs, chosen, strict=True)]


def _limit_of(run: StoredRun) -> str:
    return str(run.root.asked.get("limit", ""))


def _read_ground_truths(library: Library, runs: Mapping[str, StoredRun]) -> tuple[dict[str, str], list[GroundTruth]]:
    """Return evaluation -> `content`, and the distinct ground truths. Each holds a label for every frame."""
    contents = {}
    distinct = {}
    for key, run in runs.items():
        truth = _read_ground_truth(library, run)
        contents[key] = truth.content
        distinct[truth.content] = truth
    return contents, list(distinct.values())


def _read_ground_truth(library: Library, run: StoredRun) -> GroundTruth:
    with library.store.open("evaluation", run.evaluation) as artifact:
        meta, offsets = artifact.meta, np.asarray(artifact[VIDEO_OFFSETS][:])
        labels = np.split(np.asarray(artifact[LABELS][:]), offsets[1:-1])
    metadata = DatasetMetadata(run.dataset, json.loads(run.root.facts.get(run.dataset, "{}")))
    rows = zip(meta["names"], meta["statistics"].get("sources", meta["names"]), labels, strict=True)
    videos = [LabelledVideo(name, source, values, metadata.get(name)) for name, source, values in rows]
    caveats = [each for each in run.result.rows[0].caveats if not is_part_of_training(each)]
    return GroundTruth(
        videos=[video for video in videos if video.category or (video.labels != UNKNOWN_LABEL).any()],
        digest="".join(meta["inputs"].get("labels", ())),
        sampling=_sampling(run),
        partial=PART_OF_DATASET in caveats or any(map(is_part_of_split, caveats)),
    )


def _sampling(run: StoredRun) -> tuple[object, ...]:
    frames = run.root.features_of(run.models[0]).get("frames", {}).get("parameters", {})
    is_sampled = frames.get("policy", "native") != "native"
    return (frames.get("every"), frames.get("fps"), frames.get("resampling")) if is_sampled else ()


def _partition(truths: Sequence[GroundTruth], masks: bool) -> list[list[GroundTruth]]:
    """Divide into sets whose members all agree. The most complete go first, since a part may agree with several."""
    sets: list[list[GroundTruth]] = []
    for truth in sorted(truths, key=lambda each: (-sum(len(video.labels) for video in each.videos), each.content)):
        fitting = [members for members in sets if all(_agree(truth, other, masks) for other in members)]
        if fitting:
            max(fitting, key=lambda members: members[0].digest == truth.digest).append(truth)
        else:
            sets.append([truth])
    return sets


def _agree(first: GroundTruth, second: GroundTruth, masks: bool) -> bool:
    """Return whether two evaluations have the same labels, apart from what their caveats say is left out."""
    # A video may have been renamed, or be known by other features.
    others = {video.source: video for video in second.videos} | {video.id: video for video in second.videos}
    pairs = [(video, other) for video in first.videos if (other := others.get(video.id, others.get(video.source)))]
    if any(len(pairs) < len(other.videos) and not one.partial for one, other in ((first, second), (second, first))):
        return False
    if any(video.category and other.category and video.category != other.category for video, other in pairs):
        return False
    ours, theirs = ([(video.id, video.source) for video in each.videos] for each in (first, second))
    if masks and ours == theirs and first.digest != second.digest:
        return False
    if first.sampling == second.sampling:
        return all(np.array_equal(video.labels, other.labels) for video, other in pairs)
    return first.digest == second.digest or all(_agree_on_shared_frames(*pair) for pair in pairs)


def _agree_on_shared_frames(first: LabelledVideo, second: LabelledVideo) -> bool:
    """Compare two samplings of a video by their timestamps. Without those, nothing shows that they agree."""
    times = [each.metadata.seconds if each.metadata else np.zeros(0) for each in (first, second)]
    if [len(each) for each in times] != [len(first.labels), len(second.labels)]:
        return False
    _, ours, theirs = np.intersect1d(times[0].round(4), times[1].round(4), return_indices=True)
    return np.array_equal(first.labels[ours], second.labels[theirs])


def _name_sets(sets: Sequence[Sequence[GroundTruth]], suffix: str) -> dict[str, str]:
    """Return content -> the name of its set. A single set without `suffix` has none. Equal names get a number."""
    with_videos = len({len(members[0].videos) for members in sets}) > 1
    names = [_describe(members[0].videos, with_videos) + suffix for members in sets]
    return {
        truth.content: f"{name} (set {number})" if names.count(name) > 1 else name
        for number, (name, members) in enumerate(zip(names, sets, strict=True), 1)
        for truth in members
        if suffix or len(sets) > 1
    }


def _describe(videos: Sequence[LabelledVideo], with_videos: bool) -> str:
    frames = sum(int(np.count_nonzero(video.labels == 1)) for video in videos)
    whole = sum(video.category not in ("", "normal") for video in videos)
    abnormal = format_count(frames, "abnormal frame") if frames else format_count(whole, "abnormal video")
    return (
        f"labels of {format_count(len(videos), 'video')} with {abnormal}" if with_videos else f"labels with {abnormal}"
    )


def with_caveat(run: StoredRun, caveat: str) -> StoredRun:
    """Add a caveat to a run's model and to its baselines."""

    def marked(rows: Sequence[ResultRow]) -> tuple[ResultRow, ...]:
        return tuple(replace(row, caveats=(*row.caveats, caveat)) for row in rows)

    families = {protocol: SeedFamily(marked(family.members)) for protocol, family in run.families.items()}
    return replace(run, families=families, result=replace(run.result, rows=marked(run.result.rows)))
