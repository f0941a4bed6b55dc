"""The text of a plan: in full for a dry run, and in brief for the start of a real one."""

from collections import defaultdict
from collections.abc import Collection, Iterator, Sequence
from dataclasses import dataclass, replace
from functools import cached_property

import numpy as np

from features.cluster.resources import FEEDING_CORES
from features.config.trained.notices import learned_notices
from features.pipeline.checks.label_lengths import label_warnings
from features.pipeline.checks.required_weights import describe_missing_weights, required_weights
from features.pipeline.dry_run.comparison import Reason
from features.pipeline.dry_run.reasons import find_reasons
from features.pipeline.dry_run.table import Row, forecast_rows, format_rows, format_total_size, remaining_work
from features.pipeline.estimates.advice import cheaper_choices, feature_notes, is_long_run, unread_work
from features.pipeline.estimates.forecast import Forecast
from features.pipeline.estimates.sizes import free_bytes, is_work_on_store_disk, work_folder_bytes
from features.pipeline.estimates.steps import StepsEstimate, estimate_steps
from features.pipeline.notices.code_changes import code_notices
from features.pipeline.planning.moved_folders import folder_notices
from features.pipeline.planning.split_folder import split_folder_notices
from features.pipeline.state.backend_names import backend_label
from features.pipeline.state.run import Run
from features.pipeline.state.scope import NO_JOBS, WHOLE_PLAN, Scope
from features.pipeline.state.training.validation_notes import without_unused_notes
from features.utils.text.formatting import format_count, format_duration, format_rough_duration, format_size, printable
from features.utils.text.layout import MAX_LISTED, join_first

# More models than this with one reason, as in a grid, share a line.
MAX_EQUAL_LINES = 5
MAX_ROOT_CAUSES = 3
REPEATED_STEPS = {"train": "training again", "score": "scoring again"}


def format_table_and_reasons(run: Run, rows: Sequence[Row], reasons: Sequence[Reason]) -> list[str]:
    """Return the lines of the table, the backends and the reasons."""
    stores = ", ".join(map(str, run.config.store))
    lines = [f"dataset {run.called}, store {stores}", "", format_rows(rows), ""]
    if computed := [row["feature"] for row in rows if row["to_do"]]:
        lines += [describe_computation(run, computed), ""]
    if reasons:
        lines += [*reason_lines(reasons), ""]
    return lines


def format_space(rows: Sequence[Row], free: int, training: int = 0) -> str:
    """Format the bytes that the features and a `training` need on the store's disk, and the `free` ones."""
    return f"{format_total_size(rows, training)} needed, {format_size(free)} free"


def space_lines(run: Run, rows: Sequence[Row]) -> list[str]:
    """Return the disk space of a whole plan, and the parts of it that go into the work folder."""
    needs = work_folder_bytes(run)
    training = max(needs.values(), default=0) if is_work_on_store_disk(run) else 0
    parts = [f"{need} of about {format_size(size)} in {run.config.work}" for need, size in needs.items()]
    return [format_space(rows, free_bytes(run.config.store[0]), training), *parts]


def reason_lines(reasons: Sequence[Reason]) -> list[str]:
    """Return the lines of the reasons. A cause that several share has one line, which names them all."""
    shared = [group for group in _group_causes(reasons) if len(group.reasons) > 1]
    own_parts = [(reason, _describe_own_part(reason, shared)) for reason in reasons]
    models: dict[str, list[str]] = defaultdict(list)
    for reason, text in own_parts:
        if reason.step in REPEATED_STEPS:
            models[text].append(reason.name)

    lines = []
    for reason, text in own_parts:
        if text:
            is_grid = reason.step in REPEATED_STEPS and len(models[text]) > MAX_EQUAL_LINES
            lines.append(f"{join_first(models[text], MAX_LISTED) if is_grid else reason.name}: {text}")
        lines += [f"{_format_names(group.reasons)}: {group.text}" for group in shared if group.reasons[0] is reason]
    return [*map(printable, dict.fromkeys(lines))]


@dataclass(frozen=True)
class _CauseGroup:
    """The causes that exactly these reasons have."""

    reasons: Sequence[Reason]
    causes: Sequence[str]

    @cached_property
    def step(self) -> list[str]:
        """What all of them repeat, such as the training; empty if they differ."""
        first, *others = map(_repeated_step, self.reasons)
        return first if all(other == first for other in others) else []

    @property
    def text(self) -> str:
        return "; ".join([*self.causes, *self.step])


def _group_causes(reasons: Sequence[Reason]) -> list[_CauseGroup]:
    """Group the causes by the reasons that have them, in the order of their first mention."""
    affected: dict[str, list[int]] = defaultdict(list)
    for index, reason in enumerate(reasons):
        for cause in dict.fromkeys(reason.causes):
            affected[cause].append(index)

    causes: dict[tuple[int, ...], list[str]] = defaultdict(list)
    for cause, indices in affected.items():
        causes[tuple(indices)].append(cause)
    return [_CauseGroup([reasons[index] for index in indices], texts) for indices, texts in causes.items()]


def _describe_own_part(reason: Reason, shared: Sequence[_CauseGroup]) -> str:
    """Format what the shared lines leave unsaid about a reason; "" if they say it all."""
    groups = [group for group in shared if group.causes[0] in reason.causes]
    said = {cause for group in groups for cause in group.causes}
    own = replace(reason, causes=[cause for cause in reason.causes if cause not in said])
    if own.causes or own.reads:
        return describe(own)
    return "" if any(group.step for group in groups) else describe(own)


def _format_names(reasons: Sequence[Reason]) -> str:
    """Name every feature, but only the first few models, of which a grid may have hundreds."""
    features = [reason.name for reason in reasons if reason.step == "compute"]
    others = [reason.name for reason in reasons if reason.step != "compute"]
    return ", ".join(filter(None, [*features, join_first(others, MAX_LISTED)]))


def describe(reason: Reason) -> str:
    """Format a reason without its name. A model's says whether it is trained again or only scores."""
    reads = [f"reads {', '.join(reason.reads)}"] if reason.reads else []
    return "; ".join([*reads, *reason.causes, *_repeated_step(reason)])


def _repeated_step(reason: Reason) -> list[str]:
    is_repeated_model = reason.repeated and reason.step in REPEATED_STEPS
    return [REPEATED_STEPS[reason.step]] if is_repeated_model else []


def root_causes(reasons: Sequence[Reason]) -> list[str]:
    """Return one line for each of the first few causes, without the work that merely follows from it."""
    groups = _group_causes(reasons)
    phrases = [f"{join_first([reason.name for reason in group.reasons], MAX_LISTED)}: {group.text}" for group in groups]
    lines = [printable(phrase) for phrase in phrases[:MAX_ROOT_CAUSES]]
    if len(phrases) > MAX_ROOT_CAUSES:
        lines.append("`features plan` shows the other reasons")
    return lines


def describe_computation(run: Run, names: Sequence[str]) -> str:
    """Name these features with their backends: "computing flow (dis), boxes (yolox_s)"."""
    labels = {name: backend_label(run.stages.feature(name)) for name in names}
    parts = [name if label == name else f"{name} ({label})" for name, label in labels.items()]
    return printable(f"computing {', '.join(parts)}")


def opening_lines(run: Run, rules: Collection[str], scope: Scope = WHOLE_PLAN, announced: Scope = NO_JOBS) -> list[str]:
    """Return what Snakemake says before it starts the jobs of these rules: the features' backends, and the causes.

    They cover the work in `scope` that is not `announced` yet.
    """

    def is_new(rule: str, name: str) -> bool:
        return scope.has_work(rule, name) and not announced.has_work(rule, name)

    causes = root_causes([reason for reason in find_reasons(run) if is_new(reason.rule, reason.name)])
    computed = [name for name in run.stages.features if name in rules and is_new(name, name)]
    return [describe_computation(run, computed), *causes] if computed else causes


def _time_footnotes(forecast: Forecast, rows: Sequence[Row]) -> Iterator[str]:
    """Yield the assumptions behind the table's unmeasured times."""
    unmeasured = [row["feature"] for row in rows if row["to_do"] and not row["measured"]]
    if unmeasured:
        yield "~ estimated from frame size and codec; this recipe has not been timed on this machine yet"
    if any(map(forecast.on_gpu, unmeasured)):
        yield "~ assumes a GPU as fast as an H200; a smaller or older card may take several times as long"


def cost_notes(forecast: Forecast, rows: Sequence[Row]) -> Iterator[str]:
    """Yield the lines below the table: disk space, further costs, and advice."""
    run = forecast.run
    yield from space_lines(run, rows)
    if unknown := int(np.count_nonzero(~run.videos.known)):
        indexing = format_duration(remaining_work(forecast, "index")["seconds"])
        yield f"{format_count(unknown, 'video is', 'videos are')} not indexed yet, which takes about {indexing}"
    yield from _time_footnotes(forecast, rows)
    if any(row["bytes_assumed"] for row in rows):
        yield "~ before a size: assumes a typical number of people and objects; a crowd needs several times as much"
    for row in rows:
        if row["cores"] > FEEDING_CORES:
            yield f"{row['feature']}: a GPU needs {format_count(row['cores'], 'core')} to stay busy"
    if run.stages.models:
        yield f"models: {', '.join(stage.label for stage in run.stages.models)}"
    steps = estimate_steps(forecast)
    yield from _step_times(steps)
    yield from advice(forecast, steps)
    yield from map(printable, label_warnings(run))


def _step_times(steps: StepsEstimate) -> Iterator[str]:
    """Yield the time besides the features, and its larger parts."""
    if steps.seconds:
        yield f"models, report and start-up: about {format_rough_duration(steps.seconds)}{_untimed(steps)}"
        yield from (f"  training {label}: ~{format_duration(seconds)}" for label, seconds in steps.training.items())
    if steps.exports >= 60:
        yield f"  exporting features: ~{format_duration(steps.exports)}"
    if steps.baselines >= 60:
        yield f"  baselines on flow: ~{format_duration(steps.baselines)}"


def full_summary(forecast: Forecast, reasons: Sequence[Reason]) -> str:
    """Format the table of stored and remaining work, with reasons, notes and warnings below it."""
    rows = list(forecast_rows(forecast))
    lines = format_table_and_reasons(forecast.run, rows, reasons)
    return "\n".join([*lines, *cost_notes(forecast, rows), *run_warnings(forecast.run)])


def brief_summary(forecast: Forecast) -> str:
    """Summarise a plan in one line. Its root causes, advice and warnings add lines."""
    run = forecast.run
    rows = [row for row in forecast_rows(forecast) if row["to_do"]]
    steps = estimate_steps(forecast)
    seconds = sum(row["seconds"] for row in rows) + steps.seconds + remaining_work(forecast, "index")["seconds"]
    cost = f"about {format_rough_duration(seconds)} of work{_untimed(steps)}"
    if rows:
        size = format_total_size(rows)
        work = f"{describe_computation(run, [row['feature'] for row in rows])}; {cost}, {size}"
    else:
        work = f"no features to compute ({cost})" if steps.seconds else "no features to compute"
    first = printable(f"{run.called}: {format_count(len(run.videos), 'video')}, {work}")
    return "\n".join([first, *root_causes(find_reasons(run)), *advice(forecast, steps, brief=True), *run_warnings(run)])


def advice(forecast: Forecast, steps: StepsEstimate, brief: bool = False) -> list[str]:
    """Return the notes, led by the saving that keeps all results. If `brief`, savings are named only for a long run."""
    unread = () if brief and not is_long_run(forecast, steps) else unread_work(forecast)
    return [*unread, *feature_notes(forecast), *cheaper_choices(forecast, steps)]


def _untimed(steps: StepsEstimate) -> str:
    return f" plus the time of {join_first(steps.untimed, MAX_LISTED)}" if steps.untimed else ""


def run_warnings(run: Run, weights: bool = True) -> list[str]:
    """Return what every command and Snakemake say before a run. Without `weights`, missing ones are left out."""
    lines = [f"skipping model {label}: {reason}" for label, reason in run.stages.skipped.items()]
    lines += filter(None, [run.limit_note])
    lines += map(printable, split_folder_notices(run.config))
    lines += map(printable, folder_notices(run))
    lines += map(printable, learned_notices(run.config, run.dataset.name, run.stages))
    lines += map(printable, code_notices(run))
    lines += map(printable, without_unused_notes(run, run.dataset.input_warnings()))
    lines += map(printable, run.videos.rate_notes)
    if weights:
        lines += weights_warnings(run)
    return lines


def weights_warnings(run: Run, scope: Scope = WHOLE_PLAN) -> list[str]:
    """Return the warning about the weights that a real run would lack, if there are any."""
    missing = required_weights(run, scope=scope)
    return [f"before a run, {describe_missing_weights(missing, run.config)}"] if missing else []
