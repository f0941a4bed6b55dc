"""The caveat that a model of people or boxes saw nobody. It is measured on the scores, and traced back to a stage.

So it holds for any model, and for any stage that drops rows.
"""

from collections import Counter
from collections.abc import Callable, Sequence
from contextlib import ExitStack
from dataclasses import dataclass, field
from functools import cache, partial

import numpy as np

from features.config.stages import ModelStage
from features.datasets.people import NO_TRACK_ID
from features.evaluate.scores import Scores
from features.extract.poses.table import IDS, POSES
from features.models.scores import OBJECT_SCORES
from features.pipeline.notices.unscored_advice import BOX, TRACK, WINDOW, describe_remedy
from features.pipeline.notices.weak_poses import untracked_weak_rows
from features.pipeline.state.dataset.ground_truth import frame_labels
from features.pipeline.state.run import Run
from features.pipeline.state.training.model_data import ModelData
from features.store.arrays.table import OFFSETS
from features.store.artifact import Artifact

# The features with a row for each person or box, from the end of the chain to its start.
TABLES = ("objects", "cubes", POSES, "boxes")
# What is counted -> the fraction that may lack a score. The first that exceeds its limit is reported. Without labels,
# an undetected person looks like an empty scene, so the last limit is high.
ABNORMAL, OCCUPIED, DETECTED, UNLABELLED = "abnormal frames", "frames with people", "detected people", "frames"
LIMITS = {ABNORMAL: 0.2, OCCUPIED: 0.1, DETECTED: 0.2, UNLABELLED: 0.4}
MIN_NAMED_FRACTION = 0.2  # of the losses, for a stage to be named


@dataclass
class Losses:
    """How many frames or people were counted, and those without a score by the stage that lost them and by video."""

    total: int = 0
    by_stage: Counter[str] = field(default_factory=Counter)
    by_video: Counter[str] = field(default_factory=Counter)

    def add(self, video: str, stages: np.ndarray) -> None:
        """Count frames or people, given the stage that lost each one, or "" if it has a score."""
        lost = stages[stages != ""].tolist()
        self.total += len(stages)
        self.by_stage.update(lost)
        self.by_video[video] += len(lost)


@dataclass(frozen=True)
class Coverage:
    """One model's losses.

    table, tracks  the features whose rows and IDs it reads; `tracks` is "" if it does not follow those rows
    scores         its scores, if they list all that it scored; otherwise every row that it receives counts as scored
    """

    stage: ModelStage
    table: str
    tracks: str
    scores: Scores | None
    losses: dict[str, Losses] = field(default_factory=lambda: {name: Losses() for name in LIMITS})


def unscored_caveats(run: Run) -> dict[str, list[ModelStage]]:
    """Return each caveat with the models that it names. Models with the same losses, such as seeds, share one."""
    groups: dict[str, list[ModelStage]] = {}
    for coverage in measure_coverage(run):
        if text := _describe(run, coverage):
            groups.setdefault(text, []).append(coverage.stage)
    return {f"Unscored people: {_subject(stages)} {text}": stages for text, stages in groups.items()}


def measure_coverage(run: Run) -> list[Coverage]:
    """Count the losses of each model that scores people or boxes, in all test videos."""
    with ExitStack() as stack:
        coverages, by_row = [], dict[int, list[Coverage]]()
        for stage in (stage for stage in run.stages.models if stage.reads.keys() & TABLES):
            artifact = stack.enter_context(run.store.open("scores", ModelData(run, stage).scores_key))
            if coverage := _empty_coverage(run, stage, artifact):
                coverages.append(coverage)
                for row in (row for row in ModelData(run, stage).scored.used if run.videos[row].split == "test"):
                    by_row.setdefault(row, []).append(coverage)
        for row, of_video in by_row.items():
            read, labels = cache(partial(_read_array, run, row)), frame_labels(run, row)
            for coverage in of_video:
                _count_video(run, row, coverage, read, labels)
    return coverages


def _empty_coverage(run: Run, stage: ModelStage, artifact: Artifact) -> Coverage | None:
    """Return None for a model that can score a frame without a box, because it also reads, say, flow."""
    scores = Scores(artifact)
    lists_events = scores.measured or scores.has_cells  # its objects are only the notable ones
    lists_all = not lists_events and (scores.identified or len(artifact[OBJECT_SCORES]) > 0)
    if not lists_all and stage.reads.keys() - {*TABLES, "tracks", "person_labels"}:
        return None
    tables = [kind for kind in TABLES if kind in stage.reads]
    table = stage.reads[POSES if scores.identified and POSES in tables else tables[0 if lists_all else -1]]
    tracks = stage.reads.get("tracks", "")
    follows = tracks and table in run.stages.reads(tracks).values()
    return Coverage(stage, table, tracks if follows else "", scores if lists_all else None)


def _read_array(run: Run, row: int, feature: str, array: str) -> np.ndarray:
    with run.store.open(run.stages.features[feature].kind, run.keys[feature][row]) as artifact:
        return np.asarray(artifact[array][:], np.int64)


def _count_video(
    run: Run, row: int, coverage: Coverage, read: Callable[[str, str], np.ndarray], labels: np.ndarray | None
) -> None:
    video, source, scores = run.videos[row].id, run.videos.digests[row], coverage.scores
    counts = np.diff(read(coverage.table, OFFSETS))
    reach = coverage.stage.recipe.window // 2
    frames = np.repeat(np.arange(len(counts)), counts)
    ids = read(coverage.tracks, IDS) if coverage.tracks else np.zeros_like(frames)
    if coverage.tracks:
        frames, ids = np.delete([frames, ids], untracked_weak_rows(run, coverage.tracks, row), axis=1)
    tracked = ids != NO_TRACK_ID
    scored = scores.objects(source)[:, 0].astype(np.int64) if scores else frames[tracked]
    reached = [np.isin(np.arange(len(counts)), each) for each in (scored, frames[tracked], frames)]
    lost_at = np.select(reached, ["", WINDOW, TRACK], BOX)
    labels = np.full(len(counts), -1) if labels is None else labels
    inner = slice(reach, -reach or None) if len(scored) else slice(None)  # no window is centred on a video's ends
    coverage.losses[ABNORMAL].add(video, lost_at[labels == 1])
    coverage.losses[UNLABELLED].add(video, lost_at[labels < 0])
    coverage.losses[OCCUPIED].add(video, lost_at[inner][reached[-1][inner]])
    if scores and scores.identified and coverage.tracks:  # in a crowd, somebody has a score in every frame
        in_window = _is_near((ids, frames), (scores.ids(source), scored), reach)
        coverage.losses[DETECTED].add(video, np.select([in_window, tracked], ["", WINDOW], TRACK))


def _is_near(people: tuple[np.ndarray, np.ndarray], scored: tuple[np.ndarray, np.ndarray], reach: int) -> np.ndarray:
    """Return whether each (ID, frame) of `people` is within `reach` frames of a score of the same person."""
    ours, theirs = (ids * 2**32 + frames for ids, frames in (people, scored))
    theirs.sort()
    return np.asarray(np.searchsorted(theirs, ours + reach, "right") > np.searchsorted(theirs, ours - reach))


def _describe(run: Run, coverage: Coverage) -> str:
    """Describe the first loss that exceeds its limit, or return ""."""
    for counted, losses in coverage.losses.items():
        if (lost := losses.by_stage.total()) > LIMITS[counted] * losses.total:
            share = f"{lost:,} of {losses.total:,} {counted} ({lost / losses.total:.0%})"
            where = f", such as in {losses.by_video.most_common(1)[0][0]}" if len(losses.by_video) > 1 else ""
            effect = "That is right only if the scene is empty" if counted == UNLABELLED else "They count as normal"
            causes = [
                f"{count:,} had no {stage}: {describe_remedy(run.stages, coverage.stage, coverage.table, stage)}"
                for stage, count in losses.by_stage.most_common()
                if count >= MIN_NAMED_FRACTION * lost
            ]
            finding = f"{'did not score' if counted == DETECTED else 'saw nobody in'} {share}{where}"
            return ". ".join([finding, *([effect] if coverage.scores or counted == UNLABELLED else []), *causes]) + "."
    return ""


def _subject(stages: Sequence[ModelStage]) -> str:
    labels = [stage.label for stage in stages]
    return " and ".join(labels) if len(labels) <= 2 else f"{labels[0]} and {len(labels) - 1} other models"
