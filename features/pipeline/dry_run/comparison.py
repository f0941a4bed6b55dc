"""What the reasons of features, models and the evaluation share: the run's work, its inputs, and their wording."""

from collections.abc import Iterable, Iterator, Mapping, Sequence
from dataclasses import dataclass
from functools import cached_property
from typing import Literal

import numpy as np

from features.pipeline.dry_run.earlier_runs import Baseline, Baselines, EarlierRun
from features.pipeline.dry_run.settings import Difference
from features.pipeline.dry_run.videos import VideoChange, describe_videos
from features.pipeline.estimates.models import has_scores
from features.pipeline.state.run import Run

ADDED = "added to the config"
MISSING = "not computed yet, or deleted"

Step = Literal["compute", "train", "score", "evaluate"]


@dataclass(frozen=True)
class Reason:
    """Why one feature or model, or the evaluation, has work to do.

    step      the first step that has to run; a model that trains also scores
    causes    the changes to it, its videos or its artifacts
    reads     the inputs that are recomputed. They have reasons of their own
    repeated  whether it replaces a result of this config's last run
    """

    name: str
    step: Step
    causes: Sequence[str]
    reads: Sequence[str] = ()
    repeated: bool = True

    @property
    def rule(self) -> str:
        """The feature or step whose job comes first."""
        return self.name if self.step == "compute" else self.step


class Comparison:
    """A run with its baselines.

    missing   feature -> rows of the videos that lack it
    settled   whether all videos are indexed, so that all keys are known
    unscored  labels of the models that have a scoring job
    """

    def __init__(self, run: Run) -> None:
        self.run = run
        self.baselines = Baselines(run)
        self.missing = {name: np.flatnonzero(run.missing(name)).tolist() for name in run.stages.features}
        self.settled = bool(run.videos.known.all())
        self.unscored = {stage.label for stage in run.stages.models if not has_scores(run, stage, self.settled)}

    def without_baseline(self, name: str, step: Step) -> Reason:
        """Return the reason of a feature or model with which nothing can be compared."""
        return Reason(name, step, [ADDED] if self.baselines.last else [], repeated=False)

    def retried_rows(self, names: Iterable[str]) -> set[int]:
        """Return the rows for which `retry: failed` ignores a failure of the video, these features or their inputs."""
        run = self.run
        if run.config.retry != "failed":
            return set()
        rows = set(self._unreadable_rows)
        for name, recipe in run.stages.needed(names).items():
            failures = run.store.failures(recipe.kind, run.keys[name])
            rows.update(row for row in self.missing[name] if run.keys[name][row] in failures)
        return rows

    @cached_property
    def _unreadable_rows(self) -> list[int]:
        """The rows of the videos that count as unindexed because their recorded damage is ignored."""
        videos = self.run.videos
        rows = [row for row, source in enumerate(videos.digests) if not source and not videos[row].recording]
        problems = self.run.scans.lookup([videos[row].path for row in rows]).problems
        return [row for row, problem in zip(rows, problems, strict=True) if problem]

    def changed_inputs(self, baseline: Baseline, reads: Mapping[str, str], of_model: bool) -> dict[str, str]:
        """Return current name -> earlier name of the inputs with other settings, or whose own inputs have them."""
        earlier = baseline.earlier
        pairs = {name: earlier.input_name(baseline.name, kind, of_model) for kind, name in reads.items()}
        return {name: before for name, before in pairs.items() if any(self._input_differences(earlier, before, name))}

    def _input_differences(self, earlier: EarlierRun, before: str, name: str) -> Iterator[tuple[str, Difference]]:
        """Yield (feature, difference) for a feature and all that it is computed from."""
        if before not in earlier.features:
            yield name, Difference((name,), "added")
            return
        yield from ((name, each) for each in earlier.differences(before, name))
        for kind, read in self.run.stages.reads(name).items():
            yield from self._input_differences(earlier, earlier.input_name(before, kind), read)

    def describe_stored_inputs(self, earlier: EarlierRun, inputs: Mapping[str, str]) -> Iterator[str]:
        """Describe the changed inputs that are stored already, and so have no reason of their own."""
        for name, before in inputs.items():
            if self.missing[name]:
                continue
            if before not in earlier.features:
                yield f"now reads {name}"
                continue
            found = dict.fromkeys(self._input_differences(earlier, before, name))
            details = [_describe_input(earlier, each, "" if owner == name else owner) for owner, each in found]
            yield f"reads other {name} ({', '.join(details)})"


def describe_settings(baseline: Baseline, differences: Sequence[Difference]) -> list[str]:
    """Describe differences as edits since the last run, or in contrast to another config."""
    if baseline.earlier.is_own:
        return list(dict.fromkeys(each.as_edit() for each in differences))
    contrasts = ", ".join(dict.fromkeys(each.as_contrast() for each in differences))
    return [f"stored for {baseline.earlier.title}, but {contrasts}"] if contrasts else []


def _describe_input(earlier: EarlierRun, difference: Difference, owner: str) -> str:
    text = difference.as_edit() if earlier.is_own else difference.as_contrast()
    return f"{owner}: {text}" if owner else text


def describe_video_changes(earlier: EarlierRun, changes: Iterable[VideoChange]) -> list[str]:
    """Describe changes of videos. A file that another config knows by name is probably a copy, not a replacement."""
    if earlier.is_own:
        return list(describe_videos(changes))
    renamed = {"replaced, unindexed": "unindexed"}
    phrases = ", ".join(describe_videos((renamed.get(change, change), video) for change, video in changes))
    return [f"compared with {earlier.title}, {phrases}"] if phrases else []
