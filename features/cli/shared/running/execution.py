"""Running a config for a command: its checks, its progress and its results on the screen."""

import sys
from collections.abc import Iterator, Mapping, Sequence
from contextlib import ExitStack, contextmanager
from dataclasses import replace
from pathlib import Path
from typing import TYPE_CHECKING, Any

from features.cli.shared import configs
from features.cli.shared.running.progress import show_progress
from features.errors import ConfigError, FeaturesError, Unwritable
from features.report.screen.layout import wrap
from features.store.runs.identity import parse_name
from features.store.runs.names import GENERATED_SUFFIX
from features.utils.packages import require_opencv
from features.utils.text.formatting import printable

if TYPE_CHECKING:
    from features.pipeline.commands.launcher import RuleProgress
    from features.pipeline.state.run import Run


@contextmanager
def finished_run(
    file: Path,
    values: Mapping[str, Any] | None,
    cores: int,
    get_weights: bool,
    origin: str | None = None,
    brief: bool = False,
    get_data: bool = False,
    origin_read: str = "",
    is_trial: bool = False,
) -> Iterator[int]:
    """Run like `run_config` and yield the status. No other run can replace the results until the block ends.

    `origin` names the config and overrides that `values` come from; None keeps the origin of `file`. If `brief`,
    the run ends with one screen instead of the whole summary. `origin_read` is passed to `write_config`.
    `is_trial` says that `values` are only a config file with overrides.
    """
    from features.config.files.file_values import read_file_values
    from features.config.files.writer import write_config
    from features.config.schema import read_config_keys
    from features.pipeline.checks.config_errors import check_config, check_requested_config
    from features.pipeline.checks.stale_results import require_current_results
    from features.pipeline.commands.get_data.prompt import inspect_with_data
    from features.pipeline.commands.weights_prompt import get_missing_weights
    from features.pipeline.planning.inspection import inspect_run

    require_opencv()
    has_read_file = values is not None and origin_read == "yes"
    origin_values = read_file_values(parse_name(origin).file) if origin and has_read_file else None
    config = check_requested_config(read_config_keys(file) if values is None else values, typed=values is None)
    planned = inspect_with_data(config, get_data)  # before the lock, so that an invalid config creates no folder
    if values is not None:
        _check_name_unused(file, values, is_trial, planned)
    require_current_results(planned)
    downloaded = get_missing_weights(planned, get_weights)
    with lock_work_folder(config.work) as waited:
        if values is not None:
            _check_name_unused(file, values, is_trial, planned)
            _announce_other_name(file)
            write_config(file, values, origin, origin_read, origin_values)
        elif waited:  # the other run may have generated this file again
            config = check_config(read_config_keys(file))
        yield _run_locked(file, inspect_run(config) if downloaded or waited else planned, cores, get_weights, brief)


def _announce_other_name(file: Path) -> None:
    if file.stem.endswith(GENERATED_SUFFIX) and not file.exists():
        own = file.with_stem(file.stem.removesuffix(GENERATED_SUFFIX))
        print(printable(f"{own} is your own file, so this run's config is written to {file.name}"), file=sys.stderr)


def _run_locked(file: Path, planned: "Run", cores: int, get_weights: bool, brief: bool) -> int:
    """Run the config in `file`, whose work folder is locked, and print its results."""
    from features.cli.plan import brief_plan
    from features.pipeline.commands.direct.conditions import DIRECT_MARKER, can_run_directly
    from features.pipeline.commands.launcher import run_workflow
    from features.pipeline.commands.weights_prompt import get_missing_weights
    from features.pipeline.jobs.job_warnings import record_plan
    from features.pipeline.planning.idle_run import has_all_features, is_up_to_date
    from features.pipeline.planning.inspection import inspect_run
    from features.pipeline.planning.other_runs import record_unchanged_run, with_manifest_name
    from features.pipeline.state.plan import new_plan_folder, receipt_path
    from features.pipeline.state.receipts import failed_models, failed_videos
    from features.store.lookup.naming import config_name

    config = planned.config
    planned = with_manifest_name(replace(planned, named=config_name([file], {})))
    is_idle = is_up_to_date(planned)
    is_direct = not is_idle and can_run_directly(planned, cores)
    plan = brief_plan(planned, forks_jobs=is_direct)
    print(wrap(plan.split("\n")) if brief else plan, file=sys.stderr, flush=True)
    if is_idle:
        record_unchanged_run(planned)
        _print_results(planned, brief, idle=True)
        return 0
    if not has_all_features(planned):
        _warn_of_overwritten_gpu_build(planned)
        is_direct = _calibrate(planned, cores, brief, is_direct)
    folder = new_plan_folder(config.work)
    record_plan(folder, plan)
    if is_direct:
        (folder / DIRECT_MARKER).touch()
    try:
        printed = _follow(run_workflow(file, folder, cores), folder, brief)
    except KeyboardInterrupt:
        print("interrupted; finished work is saved, so run the same command to resume", file=sys.stderr)
        raise
    except FeaturesError:
        # Only indexing reveals that a video is not a copy of a stored one. The survey then fails if weights are
        # missing.
        if _must_replan(folder) or get_missing_weights(inspect_run(config), get_weights):
            return _run_locked(file, inspect_run(config), cores, get_weights, brief)
        raise
    if _must_replan(folder):
        return _run_locked(file, inspect_run(config), cores, get_weights, brief)
    _print_results(planned, brief, not receipt_path(folder, "report", "report").exists(), printed)
    return int(bool(failed_videos(folder) or failed_models(folder)))


def _follow(updates: "Iterator[Sequence[RuleProgress]]", folder: Path, brief: bool) -> str:
    """Show the progress of a run, and print its table as soon as there is one. Returns the printed text."""
    from features.pipeline.jobs.job import PROGRESS_FOLDER
    from features.pipeline.state.report_outputs import EARLY_RESULTS, EARLY_TABLE

    results = folder / PROGRESS_FOLDER / (EARLY_TABLE if brief else EARLY_RESULTS)
    printed = ""

    def until_results() -> "Iterator[Sequence[RuleProgress]]":
        nonlocal printed
        for rules in updates:
            yield rules
            if results.exists() and any(each.rule == "report" and not each.done for each in rules):
                printed = results.read_text(encoding="utf-8")
                return

    # Two displays, because one would move the table from stdout to its own stream.
    show_progress(until_results())
    if printed:
        print(printed, end="", flush=True)
        show_progress([each for each in rules if each.rule == "report"] for rules in updates)
    return printed


def _warn_of_overwritten_gpu_build(run: "Run") -> None:
    """Print the workflow's notice here, because Snakemake's output only goes to the log."""
    from features.pipeline.checks.packages import overwritten_gpu_build_note

    pending = {name: recipe for name, recipe in run.stages.features.items() if run.missing(name).any()}
    if note := overwritten_gpu_build_note(pending, run.config.device):
        print(note, file=sys.stderr, flush=True)


def _calibrate(run: "Run", cores: int, brief: bool, was_direct: bool) -> bool:
    """Measure the speeds of a long run, and print the corrected estimate. Returns whether it now bypasses Snakemake."""
    from features.cli.plan import brief_plan
    from features.pipeline.commands.calibration import measure_speeds_if_worthwhile  # imports PyAV
    from features.pipeline.commands.direct.conditions import can_run_directly

    if not measure_speeds_if_worthwhile(run):
        return was_direct

    is_direct = can_run_directly(run, cores)
    estimate = "measured: " + brief_plan(run, forks_jobs=is_direct).partition("\n")[0]
    print(wrap([estimate]) if brief else estimate, file=sys.stderr, flush=True)
    return is_direct


def _print_results(run: "Run", brief: bool, idle: bool, printed: str = "") -> None:
    """Print the screen or the whole summary, without a start that has been `printed`. An `idle` run wrote neither."""
    from features.pipeline.notices.work_rows import record_reuse
    from features.pipeline.state.report_outputs import read_screen

    work, next_step = run.config.work, run.dataset.next_step  # the demo ends with it
    reused = record_reuse(run) if idle else None
    summary_path = f"Summary: {work / 'summary.txt'}"
    page_paths = _page_paths(run)
    if brief:
        screen = read_screen(work)
        if reused is not None:
            from features.report.screen.content import work_line

            screen = replace(screen, work=work_line(reused))
        print(screen.format([summary_path, *page_paths], next_step).removeprefix(printed))
        return
    ending = "".join(f"\n{line}" for line in next_step)
    summary = (work / "summary.txt").read_text(encoding="utf-8").removeprefix(printed)
    for note in run.videos.rate_notes:  # the run began with them
        summary = summary.replace(f"\n{note}\n", "\n")
    print(summary.removesuffix(f"{ending}\n" if ending else ""))
    print(*(page_paths or [summary_path]), *filter(None, [ending]), sep="\n")


def _page_paths(run: "Run") -> list[str]:
    """Return the lines that name the events and the page, which `report: table` leaves out."""
    events = [f"Events: {run.config.work / 'events.csv'}"] if run.stages.models else []
    return [] if run.config.report == "table" else [*events, f"Report: {run.config.work / 'report.html'}"]


def _must_replan(folder: Path) -> bool:
    """Return whether decoding contradicted a provisional index, with a notice. The next plan uses the final index."""
    from features.pipeline.jobs.provisional_index import REPLAN_MARKER

    if found := (folder / REPLAN_MARKER).exists():
        print("some frames of a video cannot be decoded; planning again without them", file=sys.stderr)
    return found


def _check_name_unused(file: Path, values: Mapping[str, Any], is_trial: bool, planned: "Run") -> None:
    """Raise ConfigError if the dataset name belongs to other training videos, whose model would be replaced."""
    from features.config.files.origin import generated_file, read_origin
    from features.config.schema import expand_paths
    from features.pipeline.state.dataset.samples import has_returned
    from features.store.lookup.naming import config_name

    file = generated_file(file.parent)  # a run with `limit` replaces no model, but shares the work folder
    if is_trial and read_origin(file):  # the other run can still be chosen by its overrides
        return
    previous = expand_paths(configs.config_values(file))
    root = previous.get("root")
    same = previous.get("root") == values.get("root") and not values.get("learned")
    if same or previous.get("learned") or not root or not Path(root).exists():
        return
    if not values.get("learned") and has_returned(replace(planned, named=config_name([file], {}))):
        return
    raise ConfigError(
        f"{file.parent.name!r} already names the training videos in {root}; choose another name with --name NAME, "
        "or another 'work' folder"
    )


@contextmanager
def lock_work_folder(work: Path) -> Iterator[bool]:
    """Lock a work folder, which holds one generated config and one report. Yields whether it had to wait."""
    from features.utils.files.atomic import file_lock, make_folder

    waited = False

    def announce() -> None:
        nonlocal waited
        waited = True
        notice = f"waiting for another run in {work}; to run both at once, give each its own 'work' folder"
        print(printable(notice), file=sys.stderr, flush=True)

    with ExitStack() as stack:
        try:
            make_folder(work)
            stack.enter_context(file_lock(work / "run", announce))
        except OSError as error:
            raise Unwritable(f"cannot write {work} ({error.strerror}); check the disk and your permissions") from error
        yield waited
