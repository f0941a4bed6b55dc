"""What the `report` step needs no frames for: the results table, failures and notes. `report: table` ends here."""

from collections.abc import Mapping, Sequence
from dataclasses import replace
from datetime import UTC, datetime
from pathlib import Path

from features.config.stages import ModelStage
from features.datasets.discovery.videos import skipped_image_notes
from features.datasets.holdout import scored_split
from features.errors import StoreError
from features.evaluate.evaluation import Evaluation
from features.evaluate.scores import Scores
from features.models.unusual.recipe import NO_ALARMS_REMARK, UnusualRecipe
from features.pipeline.jobs.job import Job
from features.pipeline.jobs.job_logging import LOGGER
from features.pipeline.notices.clip_shapes import with_shape_caveats
from features.pipeline.notices.code_changes import own_model_notes, untrained_model_notices
from features.pipeline.notices.damaged_videos import further_damage_notes, listed_rows
from features.pipeline.notices.work_rows import work_rows
from features.pipeline.planning.lost_footage import is_sample_of_lost_folder
from features.pipeline.state.evaluation.caveats import (
    dataset_notes,
    footage_notes,
    ground_truth_inputs,
    seed_family,
    untrained_features,
)
from features.pipeline.state.evaluation.key import evaluation_key, resolve_evaluation, select_evaluated_videos
from features.pipeline.state.manifest import write_manifest
from features.pipeline.state.receipts import Receipt, read_receipts
from features.pipeline.state.report_outputs import EARLY_RESULTS, EARLY_TABLE, outputs_digest, record_outputs
from features.pipeline.state.run import Run
from features.pipeline.state.training.model_data import ModelData
from features.pipeline.steps.failed_models import run_without_failed_models
from features.pipeline.steps.repair import repairs_damaged
from features.pipeline.steps.reporting.caveats import baseline_infos, collect_caveats
from features.pipeline.steps.start_times import start_time_notes
from features.report.data import ModelInfo, ReportData, VideoFailure
from features.report.events.files import EVENTS_CSV, EVENTS_JSON, OUTAGES_CSV, remove_other_clips
from features.report.events.table import CLIP_FOLDER
from features.report.results.caveats.unscored import frames_in_outages, with_unscored_frames
from features.report.results.failures import model_lines
from features.report.results.figures.curves import FIGURE_FOLDER, remove_other_figures
from features.report.results.tables import why_no_metrics
from features.report.results.text import results_lines
from features.report.screen.content import build_screen
from features.report.screen.layout import Screen, wrap
from features.report.screen.table import table_lines
from features.report.summary import format_summary
from features.store.artifact import Artifact
from features.store.runs.names import shown_config, with_limit
from features.utils.files.atomic import write_text
from features.utils.text.formatting import format_count, format_timestamp, printable
from features.utils.text.layout import MAX_LISTED, join_first
from features.video.index import VideoIndex, describe_gaps

ONLY_ON_PAGE = "For events and alarms, set 'report: page'."


@repairs_damaged
def write_table(job: Job) -> Receipt:
    """Write and log `summary.txt` without events. An earlier page is deleted, since it shows other results."""
    run, key = open_results(job)
    with run.store.open("evaluation", key) as evaluation:
        data = results_data(run, evaluation)
    receipts = list(read_receipts(job.plan.folder))
    folder = job.plan.config.work
    remarks, has_outages = _first_model_remarks(run)
    no_table = [*explain_missing_table(run, data), ONLY_ON_PAGE] if run.config.models or run.stages.models else []
    notes = run_notes(run, receipts)
    notes += [remark for remark in remarks if not any(note.endswith(remark) for note in notes)]
    data = replace(
        data,
        work=work_rows(run, receipts, key),
        failures=with_logs(recorded_failures(run), job, receipts),
        skipped_models=run.stages.skipped,
        failed_models=run.stages.failed,
        caveats=collect_caveats(run),
    )
    summary = format_summary(
        title(job),
        data.work,
        data.failures,
        notes,
        skipped_models=data.skipped_models,
        failed_models=data.failed_models,
        closing=data.caveats,
        unchecked=has_outages,
        results=results_lines(data) or no_table,
    )
    _remove_page(folder, data)
    write_text(folder / "summary.txt", summary)
    opening = table_lines(data, title(job)) or [title(job), *no_table]
    screen = last_screen(run, data, [opening], notes, remarks, has_outages)
    record_outputs(folder, "" if run.stages.failed else outputs_digest(run), [], screen)
    log_summary(run, summary)
    return report_receipt(job, run)


def explain_missing_table(run: Run, data: ReportData) -> list[str]:
    """Return a line on why a run with models has no metrics; none if it has some."""
    if data.evaluation.rows:
        return []
    if not run.stages.models:
        return ["There is no table, because no model or baseline has a metric."]
    if not any(run.select(run.stages.model_features(stage), ["test"]).used for stage in run.stages.models):
        return [f"There is no table, because no {data.scored} video was scored."]
    has_labels = any(counts.unknown < counts.frames for counts in data.evaluation.videos.values())
    reason, remedy = why_no_metrics(data.scored, has_labels, run.dataset.labelling())
    return [f"There is no table, because {reason}." + (f" To get one, {remedy}." if remedy else "")]


def log_summary(run: Run, summary: str) -> None:
    """Log the summary without the warnings that the run began with."""
    warnings = [
        *run.dataset.input_warnings(),
        *run.videos.rate_notes,
        *untrained_model_notices(run),
        *model_lines("skipped", run.stages.skipped),
    ]
    printed = set(map(printable, warnings))
    lines = summary.split("\n")
    rest = "\n".join(line for line in lines if line not in printed)
    LOGGER.info("\n%s", rest.replace("\n\n\n", "\n\n"))
    if not printed.isdisjoint(lines):
        LOGGER.info("the notes from the start of this run are also in %s", run.config.work / "summary.txt")


def _remove_page(folder: Path, data: ReportData) -> None:
    """Delete the page and the files that come with it. The previews stay, for the next page to reuse."""
    for name in ("report.html", EVENTS_JSON, EVENTS_CSV, OUTAGES_CSV):
        (folder / name).unlink(missing_ok=True)
    remove_other_figures(folder / FIGURE_FOLDER, [])
    remove_other_clips(folder, data, [])


def _first_model_remarks(run: Run) -> tuple[Sequence[str], bool]:
    """Return the first model's remarks on its scores, and whether it left any footage unchecked."""
    if not run.stages.models:
        return (), False
    with run.store.open("scores", ModelData(run, run.stages.models[0]).scores_key) as artifact:
        scores = Scores(artifact)
        return scores.remarks, any(map(scores.outages, scores.sources))


def open_results(job: Job) -> tuple[Run, str]:
    """Return the job's run without its failed models, and the key of its evaluation, which the manifest then names."""
    if job.progress:  # previews and event labels take a while
        job.progress.write_text("0 1", encoding="ascii")
    run = run_without_failed_models(job)
    key = evaluation_key(run)
    write_manifest(run, key)
    if not run.store.has("evaluation", key):
        raise StoreError("labels or videos changed after the evaluation; run snakemake again")
    return run, key


def results_data(run: Run, artifact: Artifact) -> ReportData:
    """Collect what the results table shows."""
    statistics = artifact.meta["statistics"]
    members = {stage.label: stage.members for stage in run.stages.models}
    evaluation = with_unscored_frames(Evaluation.from_json(statistics["result"]), statistics, members, _in_outages(run))
    # No key covers these notes, which name videos that are not evaluated.
    notes = dict.fromkeys([*dataset_notes(run), *_failure_notes(run), *evaluation.notes])
    evaluation = replace(evaluation, notes=tuple(notes))
    return ReportData(
        dataset=run.called,
        config=with_limit(shown_config(run.named) or run.config.dataset_name, run.config.asked),
        when=f"{datetime.now(UTC):%Y-%m-%d %H:%M} UTC",
        evaluation=with_shape_caveats(run, evaluation),  # earlier releases stored none
        models=[model_info(run, stage) for stage in run.stages.models],
        baselines=baseline_infos(run, evaluation),
        scored=scored_split(run.dataset),
        _limit=run.config.limit,
        _left_out=run.left_out.counts.get("test", 0),
        _keeps_clips=_may_have_clips_of_full_run(run),
    )


def _in_outages(run: Run) -> dict[str, dict[str, int]]:
    """Return label -> `frames_in_outages`, for the models that recognise cameras."""
    sources = {video.id: source for video, source in zip(run.videos, run.videos.digests, strict=True)}
    counts = {}
    for stage in run.stages.models:
        if stage.recipe.backend == UnusualRecipe.backend:
            with run.store.open("scores", ModelData(run, stage).scores_key) as artifact:
                counts[stage.label] = frames_in_outages(artifact, sources)
    return counts


def _may_have_clips_of_full_run(run: Run) -> bool:
    """Those could not be cut again once their videos are gone."""
    if not (run.config.work / CLIP_FOLDER).exists():
        return False
    return run.config.limit is not None or is_sample_of_lost_folder(run)


def _failure_notes(run: Run) -> list[str]:
    """Return a note on the test videos that could not be evaluated."""
    recipe = resolve_evaluation(run.config, run.stages, run.videos.listed)
    ids = [run.videos[row].id for row in select_evaluated_videos(recipe, run).failed]
    if not ids:
        return []
    videos = format_count(len(ids), f"{scored_split(run.dataset)} video")
    return [f"{videos} failed and could not be evaluated: {', '.join(ids[:5])}"]


def title(job: Job) -> str:
    """Return the first line of the summary."""
    return f"dataset {job.plan.called}"


def announce_results(job: Job, results: Sequence[str], table: Sequence[str]) -> str:
    """Log and return the summary up to the `results`, and pass it and the screen's `table` to the command."""
    if not results:
        return ""
    text = "\n".join(map(printable, [title(job), "", *results, "", ""]))
    LOGGER.info("\n%s", text.rstrip())
    if job.progress:
        write_text(job.progress.with_name(EARLY_RESULTS), text)
        write_text(job.progress.with_name(EARLY_TABLE), wrap(table) + "\n\n")
    return text


def run_notes(run: Run, receipts: Sequence[Receipt]) -> list[str]:
    """Return the notes on the dataset, its videos and repaired artifacts."""
    repaired = [name for receipt in receipts for name in receipt.repaired]
    indexes = _indexes(run)
    gaps = [f"{video}: {text}" for video, index in indexes.items() if (text := describe_gaps(index))]
    repairs = [f"{name} was damaged in the store and has been recomputed" for name in repaired]
    skipped = skipped_image_notes(video.path for video in run.videos)
    clocks = [*run.videos.rate_notes, *_player_notes(indexes)]
    damage = further_damage_notes(run)
    on_models = [*own_model_notes(run), *footage_notes(run)]
    return [*dataset_notes(run), *skipped, *clocks, *gaps, *repairs, *start_time_notes(run), *on_models, *damage]


def _player_notes(indexes: Mapping[str, VideoIndex]) -> list[str]:
    """Return notes on the videos whose first frame a player does not show at 0:00."""
    starts = {video: index.start for video, index in indexes.items() if index.start}
    late = [f"{video} at {format_timestamp(start.delay)}" for video, start in starts.items() if start.delay]
    shifted = [f"{format_timestamp(start.offset)} for {video}" for video, start in starts.items() if start.offset]
    notes = []
    if late:
        notes.append(f"the first frame is late, and times count as in a player: {join_first(late, MAX_LISTED)}")
    if shifted:
        notes.append(
            f"some players start their clock at {join_first(shifted, MAX_LISTED)}; "
            "times in labels and results count from 0:00, so subtract that from such a player's times"
        )
    return notes


def last_screen(
    run: Run,
    data: ReportData,
    opening: Sequence[Sequence[str]],
    notes: Sequence[str],
    remarks: Sequence[str],
    unchecked: bool,
) -> Screen:
    """Build the screen that ends a run. It has room for few notes, so those on own code and `remarks` come first.

    With a results table, what concerns alarms and cameras is left to the files.
    """
    if data.evaluation.rows:
        on_cameras = {remark for video in data.videos for remark in video.remarks}
        in_table = {f"{row.system}: {caveat}" for row in data.evaluation.rows for caveat in row.caveats}
        hidden = (*on_cameras, *in_table, *start_time_notes(run), NO_ALARMS_REMARK)
        notes = [note for note in notes if not note.endswith(hidden)]
        unchecked = False
    notes = [note for note in notes if note not in run.videos.rate_notes]  # the run began with them
    urgent = {*own_model_notes(run), *footage_notes(run), *remarks}
    return build_screen(data, opening, sorted(notes, key=lambda note: note not in urgent), unchecked)


def report_receipt(job: Job, run: Run) -> Receipt:
    """Return the job's receipt with all videos that lack a feature, including those that failed in earlier runs."""
    failed = [pair for failures in run.failed.values() for pair in failures.items()]
    reasons = {run.videos[row].id: failure.reason for row, failure in failed}
    return job.receipt(failed=reasons or _unreadable_videos(run))


def model_info(run: Run, stage: ModelStage) -> ModelInfo:
    """Return what the report shows about a model, apart from its metrics."""
    with run.store.open("model", ModelData(run, stage).model_key) as model:
        statistics = model.meta["statistics"]
    rule = str(statistics.get("rule", ""))
    differences = tuple(map(str, statistics.get("differences", ())))
    reads = run.stages.model_features(stage)
    with run.store.open("scores", ModelData(run, stage).scores_key) as scores:
        has_threshold = Scores(scores).threshold is not None
    return ModelInfo(
        stage.label,
        seed_family(stage),
        untrained_features(run, reads),
        rule,
        differences,
        ground_truth_inputs(run, reads),
        can_alarm=has_threshold or stage.recipe._raises_alarms,
        feature_options=stage.feature_options,
        is_own=stage.recipe._unwrapped._is_users_own,
    )


def with_logs(failures: Sequence[VideoFailure], job: Job, receipts: Sequence[Receipt]) -> list[VideoFailure]:
    """Name a log with the output and the traceback of each distinct error in the user's code."""
    logs = {error: job.plan.log(each.rule, each.batch) for each in receipts for error in each.errors.values()}
    return [
        replace(each, reason=f"{each.reason} (log: {logs[each.reason]})") if each.reason in logs else each
        for each in failures
    ]


def recorded_failures(run: Run) -> list[VideoFailure]:
    """List every video that lacks a feature, with the reason. A reason shared by several features appears once."""
    failures: dict[tuple[str, str], VideoFailure] = {}
    for name in run.stages.features:
        for row, failure in sorted(run.failed[name].items()):
            video = run.videos[row].id
            if (video, failure.reason) in failures:
                continue
            # Only a failure that the store has recorded has a time.
            is_remembered = bool(failure.time or run.scans.problem(run.videos[row].path))
            failures[video, failure.reason] = VideoFailure(video, failure.where or name, failure.reason, is_remembered)
    unreadable = [VideoFailure(video, "index", problem) for video, problem in _unreadable_videos(run).items()]
    return [*failures.values()] or unreadable


def _unreadable_videos(run: Run) -> dict[str, str]:
    """Return video ID -> why it cannot be indexed. If the run has features, they fail with the same reason."""
    return {run.videos[row].id: problem for row, problem in enumerate(run.videos.problems) if problem}


def _indexes(run: Run) -> dict[str, VideoIndex]:
    """Return video ID -> index for the usable videos among those that the report lists."""
    return {run.videos[row].id: run.index_with_start(row) for row in listed_rows(run)}
