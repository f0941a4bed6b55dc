"""Evaluate each model on its training dataset and on all others (cross-dataset evaluation).

Runs every config, then scores each dataset with the models of the other configs. Only missing results are computed.
Each config must set `root`, and all must write to the same store. The exit code is 1 if a video failed or a metric is
undefined, e.g. because a dataset has no labels.

The dataset `yard-by-hall` is yard, scored by the models trained on hall; its report is in `work/matrix/yard-by-hall`.
A config's own report is in its `work` folder, so of the configs that share one, only the last keeps its report.
"""

import argparse
import sys
from collections.abc import Iterator, Mapping, Sequence
from itertools import permutations
from pathlib import Path
from typing import TYPE_CHECKING, Any

from features.cli.shared import arguments, configs, output
from features.cli.shared.running.execution import lock_work_folder
from features.cli.shared.running.progress import show_progress
from features.errors import ConfigError
from features.installation import find_config_file
from features.store.lookup.naming import config_name
from features.store.runs.identity import work_folder_name
from features.utils.process.system import usable_cores
from features.utils.text.formatting import format_percent, printable

if TYPE_CHECKING:
    from features.report.runs.matrix import CrossDatasetMatrix

EXAMPLE = """
features matrix ped2.yaml avenue.yaml
features matrix ped2.yaml avenue.yaml lobby.yaml --metric eer --json
"""
MATRIX_FOLDER = Path("work", "matrix")


def add_arguments(parser: argparse.ArgumentParser) -> None:
    """Add the command's options."""
    use = "config files or names of bundled configs, one per dataset"
    parser.add_argument("configs", nargs="+", type=find_config_file, metavar="CONFIG", help=use)
    parser.add_argument("--metric", default="micro_auc", metavar="NAME", help="metric to show (default: micro_auc)")
    parser.add_argument(
        "--cores", type=arguments.positive, default=usable_cores(), help="number of CPU cores to use (default: all)"
    )
    arguments.add_json(parser)


def run(args: argparse.Namespace) -> int:
    """Compute the missing results and print the matrix."""
    from features.config.schema import load_config, open_store
    from features.config.store_variable import warn_of_ignored_variable
    from features.report.results.columns import find_metric
    from features.report.runs.matrix import build_matrix
    from features.store.library import Library

    metric = find_metric(args.metric)
    names = dict(zip(dataset_names(args.configs), args.configs, strict=True))
    warn_of_ignored_variable(load_config(args.configs[0]))
    failed = [_run(file, args.cores, f"{name}: training and scoring") for name, file in names.items()]
    cells = {(name, name): config_name([file], {}) for name, file in names.items()}
    files = dict(names)
    for tested, trained in permutations(names, 2):
        pair = f"{tested}-by-{trained}"
        file = files[pair] = write_cross_config(names[tested], names[trained], pair)
        failed.append(_run(file, args.cores, f"{tested}: scoring with the models trained on {trained}"))
        cells[trained, tested] = config_name([file], {})
    library = Library(open_store(load_config(args.configs[0])))
    results = build_matrix(library, cells, metric)
    output.print_result(args, results.to_json(), lambda: _text(results))
    print(*_report_lines(files), sep="\n", file=sys.stderr if args.json else sys.stdout)
    for name in results.unevaluated:
        print(f"no {metric.title} on {name} for at least one model; see its report for the reason", file=sys.stderr)
    return int(any(failed) or bool(results.unevaluated))


def dataset_names(files: Sequence[Path]) -> Iterator[str]:
    """Yield the dataset name of each config.

    Raises ConfigError if a config trains no model, writes to a different store, or repeats a dataset name.
    """
    from features.config.schema import load_config
    from features.pipeline.planning.run_loader import open_dataset

    seen: dict[str, Path] = {}
    store = load_config(files[0]).store[0].absolute()
    for file in files:
        config = load_config(file)
        name = config.called(open_dataset(config).name)
        if name in seen:
            raise ConfigError(f"{seen[name]} and {file} both name their dataset {name!r}; rename one with 'as'")
        if not config.models or config.learned:
            raise ConfigError(f"{file} trains no model; add one under 'models'")
        if config.store[0].absolute() != store:
            raise ConfigError(
                f"{file} writes to the store {config.store[0]}, but {files[0]} writes to {store}; choose one"
            )
        seen[name] = file
        yield name


def write_cross_config(file: Path, learned: Path, name: str) -> Path:
    """Write a config that scores the dataset of `file` with the models of config `learned`, and return its path.

    The dataset is renamed to `name`, so that `features ls` and other commands can tell these scores from its own.
    """
    from features.config.files.origin import generated_file
    from features.config.files.writer import write_config
    from features.config.resolve import resolve
    from features.config.schema import expand_paths, load_config
    from features.pipeline.planning.run_loader import open_dataset

    config = load_config(learned)
    roles = resolve(config, open_dataset(config).name).roles
    own = expand_paths(configs.config_values(file))
    own = {key: value for key, value in own.items() if key not in ("features", "models", "only")}
    own["published"] = {role: path for role, path in (own.get("published") or {}).items() if role in roles}
    scored = load_config(file)
    work = MATRIX_FOLDER / work_folder_name(name)
    dataset = {"name": scored.dataset_name, **scored.dataset_options, "as": name}
    changes = {"dataset": dataset, "work": str(work), "learned": config_name([learned], {})}
    generated = generated_file(work)
    write_config(generated, {**own, **changes})
    return generated


def _run(file: Path, cores: int, title: str) -> bool:
    """Run a config, name its failed videos and models, and return whether there are any."""
    from features.config.schema import load_config
    from features.pipeline.commands.launcher import run_workflow
    from features.pipeline.state.plan import new_plan_folder
    from features.pipeline.state.receipts import failed_models, failed_videos

    print(title, file=sys.stderr, flush=True)
    work = load_config(file).work
    with lock_work_folder(work):
        folder = new_plan_folder(work)
        show_progress(run_workflow(file, folder, cores))

    failed = failed_videos(folder) | failed_models(folder)
    for name, reason in failed.items():
        print(printable(f"{name} failed: {reason}"), file=sys.stderr)
    return bool(failed)


def _report_lines(files: Mapping[str, Path]) -> list[str]:
    """Name the reports that remain of these runs (dataset -> config file). A work folder holds that of its last run."""
    from features.config.schema import load_config
    from features.pipeline.state.report_outputs import report_path

    loaded = {name: load_config(file) for name, file in files.items()}
    last_in_folder = {config.work.resolve(): name for name, config in loaded.items()}
    return [printable(f"Report of {name}: {report_path(loaded[name])}") for name in last_in_folder.values()]


def _text(results: "CrossDatasetMatrix") -> str:
    """Format the matrix as a table, in percent."""
    rows: list[tuple[Any, ...]] = [
        (row.model, row.learned, *("-" if value is None else format_percent(value) for value in row.values))
        for row in results.rows
    ]
    rows.append(("best baseline", "", *(format_percent(value) if name else "-" for name, value in results.baselines)))
    baselines = [
        f"{tested}: {name}" for tested, (name, _) in zip(results.tested, results.baselines, strict=True) if name
    ]
    head = ("model", "trained on", *results.tested)
    caveats = [
        printable(f"{row.model}, trained on {row.learned}, on {tested}: {'; '.join(of_value)}")
        for row in results.rows
        for tested, of_value in zip(results.tested, row.caveats, strict=False)
        if of_value
    ]
    legend = f"{results.metric} in percent; best baselines: {', '.join(baselines)}"
    return "\n".join([output.format_table(head, rows), "", legend, *caveats])
