"""Which pointers a job of the user's gets, and which of the plan's jobs it waits for.

No job writes a pointer: one per video would double the graph, and cost a start of Python each. The input function does,
in Snakemake's main process. While the key or the artifact is still to come, it returns the receipt of that work as a
checkpoint instead. Snakemake calls it again afterwards, and only then decides by the pointer whether the job is due.
"""

from collections.abc import Callable, Sequence
from functools import cached_property
from typing import Any

from features.errors import FRAMES_NOT_STORED, ConfigError
from features.pipeline.jobs.job import Job
from features.pipeline.planning.run_loader import open_batch_run, open_job_run
from features.pipeline.planning.targets import target_pointer, video_pointers, wait_for_features
from features.pipeline.snakemake.invocation import Invocation
from features.pipeline.snakemake.job_resources import JobResources
from features.pipeline.snakemake.own_rules.hooks import (
    add_target,
    as_checkpoint,
    as_failure,
    compare_pointers_by_key,
    has_finished,
)
from features.pipeline.snakemake.own_rules.pointer_folder import lock_pointers, pointer_path, update_pointer
from features.pipeline.snakemake.own_rules.wildcards import wildcard_value
from features.pipeline.state.manifest import stored_manifest
from features.pipeline.state.plan import Plan
from features.registry import did_you_mean
from features.store.manifest import Manifest
from features.store.pointers import Pointer, load_pointer


class PointerPaths:
    """The inputs as a job sees them, which reads the Snakefile again: only the paths.

    jobs    the owner of the plan
    rename  gives the name of a rule in the user's workflow, so that two imports keep their pointers apart
    """

    def __init__(self, jobs: JobResources, rename: Callable[[str], str]) -> None:
        self._jobs = jobs
        self._rename = rename

    def videos(self) -> list[str]:
        """Return the value of the wildcard for each video."""
        return [wildcard_value(video.id) for video in self._plan.videos()]

    def of_video(self, feature: str, video: str) -> str:
        """Return the input that stands for a feature of the video with this wildcard value."""
        return pointer_path(self._plan.config.work, f"{self._rename(feature)}/{video}")

    def of_target(self, rules: Sequence[str], receipts: Sequence[str]) -> list[str]:
        """Return the inputs that stand for a target. `receipts` are those of its features' or step's jobs."""
        return [pointer_path(self._plan.config.work, self._rename(rules[0]))]

    @property
    def _plan(self) -> Plan:
        return self._jobs.plan


class PointerInputs(PointerPaths):
    """The inputs in Snakemake's main process, which keeps the pointers current."""

    def __init__(
        self, jobs: JobResources, rename: Callable[[str], str], snakemake: Any, invocation: Invocation
    ) -> None:
        super().__init__(jobs, rename)
        self._snakemake = snakemake
        self._invocation = invocation
        self._run = invocation.draft.run
        compare_pointers_by_key()

        self._is_locked = False
        self._batches: dict[str, dict[int, str]] = {}  # feature -> row -> ID of the batch that computes it
        self._pointers: dict[tuple[str, str], dict[str, Pointer]] = {}  # (feature, batch ID or "") -> by video ID
        self._targets: dict[str, Pointer] = {}

    def videos(self) -> list[str]:
        """Return the value of the wildcard for each video."""
        return list(self._rows)

    def of_video(self, feature: str, video: str) -> str:
        """Return a video's pointer, or the receipt to wait for. Raises ConfigError if the config gives it none."""
        row = self._find_row(feature, video)
        path = super().of_video(feature, video)
        batch = self._batch_of(feature, row)
        dag = self._snakemake.dag

        if batch:
            receipt = str(self._plan.receipt(feature, batch))
            if self._is_recomputed_in_dry_run(path, self._run.keys[feature][row]):
                add_target(dag, receipt)
                return path
            if not has_finished(dag, receipt):
                return as_checkpoint(dag, receipt)
        elif not self._is_in_manifest(feature, row) and (survey := self._awaited_survey()):
            return survey[0]

        pointer = self._pointer_of(feature, batch, row)
        self._update(path, pointer)
        return as_failure(path, pointer["error"]) if "error" in pointer else path

    def of_target(self, rules: Sequence[str], receipts: Sequence[str]) -> list[str]:
        """Return the pointer that lists a target's artifacts, or the receipts to wait for."""
        dag = self._snakemake.dag
        awaited = [as_checkpoint(dag, receipt) for receipt in receipts if not has_finished(dag, receipt)]
        if not receipts and self._invocation.needs_survey(rules):
            awaited = self._awaited_survey()
        if awaited:
            return awaited

        if rules[0] not in self._targets:
            self._targets[rules[0]] = self._describe_target(rules, had_jobs=bool(receipts))
        (path,) = super().of_target(rules, receipts)
        self._update(path, self._targets[rules[0]])
        return [path]

    @cached_property
    def _rows(self) -> dict[str, int]:
        return {wildcard_value(video.id): row for row, video in enumerate(self._run.videos)}

    def _find_row(self, feature: str, video: str) -> int:
        features = self._run.stages.features
        if feature == "frames" and feature not in features:
            raise ConfigError(f"a rule reads frames, but {FRAMES_NOT_STORED}")
        if feature not in features:
            raise ConfigError(
                f"a rule reads {feature!r}{did_you_mean(feature, features)}, which is not listed under 'features' in "
                f"the config; available: {', '.join(features) or 'none'}"
            )
        if video not in self._rows:
            raise ConfigError(
                f"{self._run.called} has no video {video!r}{did_you_mean(video, self._rows)}; "
                "take the values of the wildcard from PIPELINE.videos"
            )
        return self._rows[video]

    def _batch_of(self, feature: str, row: int) -> str:
        """Return the ID of the batch that computes a video's feature; "" if there is none."""
        if feature not in self._batches:
            members = self._invocation.members
            whole = [batch.id for batch in self._plan.batches.get(feature, ()) if not batch.part]
            self._batches[feature] = {int(row): batch for batch in whole for row in members.get((feature, batch), ())}
        return self._batches[feature].get(row, "")

    @property
    def _only_lists_jobs(self) -> bool:
        """Whether this is a dry run. It lists every job behind a checkpoint, so it gets none that would stay idle."""
        return self._invocation.is_dry and not self._invocation.is_graph

    def _is_recomputed_in_dry_run(self, path: str, key: str) -> bool:
        """Return whether a dry run can tell that a missing artifact, as after `gc`, will get its former key."""
        if not (self._only_lists_jobs and key):
            return False
        former = load_pointer(path)
        return former is not None and former["key"] == key

    @cached_property
    def _manifest(self) -> Manifest | None:
        return stored_manifest(self._run)

    def _is_in_manifest(self, feature: str, row: int) -> bool:
        """Return whether the video's name gives this key in the store. A script may read by name, and `gc` does."""
        run = self._run
        if not self._invocation.draft.stale_manifest or row in run.failed[feature]:
            return True
        if self._manifest is None:
            return False
        source = self._manifest.datasets.get(run.called, {}).get(run.videos[row].id, "")
        return self._manifest.features.get(run.called, {}).get(feature, {}).get(source) == run.keys[feature][row]

    def _awaited_survey(self) -> list[str]:
        """Return the receipt of the survey, which writes the manifest, unless a job need not wait for it."""
        dag = self._snakemake.dag
        receipt = str(self._plan.receipt("survey", self._plan.batches["survey"][0].id))
        if self._only_lists_jobs:
            add_target(dag, receipt)
            return []
        return [] if has_finished(dag, receipt) else [as_checkpoint(dag, receipt)]

    def _pointer_of(self, feature: str, batch: str, row: int) -> Pointer:
        """Return a video's pointer, as its finished `batch` has left it, or without one as the plan found it."""
        if (feature, batch) not in self._pointers:
            run = self._run
            if batch:
                run = open_batch_run(Job(self._plan, feature, batch, threads=1))
                wait_for_features(run, [feature])
            self._pointers[feature, batch] = video_pointers(run, feature)

        video = self._run.videos[row].id
        if pointer := self._pointers[feature, batch].get(video):
            return pointer
        if not self._run.needed[feature][row]:
            raise ConfigError(f"a rule reads {feature} of {video}, which no model needs; remove it from 'on_demand'")
        return {"key": "", "error": f"{video} has no {feature}: it has vanished from the store; run snakemake again"}

    def _describe_target(self, rules: Sequence[str], had_jobs: bool) -> Pointer:
        run = self._run
        was_indexed = not self._invocation.is_dry and not run.videos.known.all()
        if had_jobs or was_indexed:
            run = open_job_run(Job(self._plan, "survey", "", threads=1))
            wait_for_features(run, rules)
        return target_pointer(run, rules)

    def _update(self, path: str, pointer: Pointer) -> None:
        dry = self._invocation.is_dry
        if not (dry or self._is_locked):
            self._invocation.hold(lock_pointers(self._plan.config.work, self._rename("all")))
            self._is_locked = True
        update_pointer(self._snakemake, path, pointer, dry)
