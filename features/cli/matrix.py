"""Evaluate each model on its training dataset and on all others (cross-dataset evaluation).

Runs every config, then scores each dataset with the models of the other configs. Only missing results are computed.
Each config must set `root`, and all must write to the same store. The report for each pair is in `work/matrix`. The
exit code is 1 if a video failed or a metric is undefined, e.g. because a dataset has no labels.
"""

import argparse
import sys
from collections.abc import Iterator, Sequence
from itertools import permutations
from pathlib import Path
from typing import TYPE_CHECKING, Any

from features.cli import common
from features.cli.run import show
from features.errors import ConfigError
from features.installation import config_file
from features.store.naming import config_name
from features.utils.formatting import percent
from features.utils.system import usable_cores

if TYPE_CHECKING:
    from features.report.runs import Matrix

EXAMPLE = """
features matrix ped2.yaml avenue.yaml
features matrix ped2.yaml avenue.yaml lobby.yaml --metric eer --json
"""
FOLDER = Path("work", "matrix")


def add_arguments(parser: argparse.ArgumentParser) -> None:
    """Add the command's options."""
    use = "config files or names of bundled configs, one per dataset"
    parser.add_argument("configs", nargs="+", type=config_file, metavar="CONFIG", help=use)
    parser.add_argument("--metric", default="micro_auc", metavar="NAME", help="metric to show (default: micro_auc)")
    parser.add_argument(
        "--cores", type=common.positive, default=usable_cores(), help="number of CPU cores to use (default: all)"
    )
    common.add_json(parser)


def run(args: argparse.Namespace) -> int:
    """Compute the missing results and print the matrix."""
    from features.config.schema import load_config, open_store
    from features.report.columns import find_metric
    from features.report.runs import matrix
    from features.store.library import Library

    metric = find_metric(args.metric)
    names = dict(zip(data_sets(args.configs), args.configs, strict=True))
    failed = [_run(file, args.cores, f"{name}: training and scoring") for name, file in names.items()]
    cells = {(name, name): config_name([file], {}) for name, file in names.items()}
    for tested, trained in permutations(names, 2):
        file = crossed(names[tested], names[trained], f"{tested}-by-{trained}")
        failed.append(_run(file, args.cores, f"{tested}: scoring with the models trained on {trained}"))
        cells[trained, tested] = config_name([file], {})
    library = Library(open_store(load_config(args.configs[0])))
    results = matrix(library, cells, metric)
    common.emit(args, results.to_json(), lambda: _text(results))
    for name in results.unjudged:
        print(f"no {metric.title} on {name} for at least one model; see its report for the reason", file=sys.stderr)
    return int(any(failed) or bool(results.unjudged))


def data_sets(files: Sequence[Path]) -> Iterator[str]:
    """Yield the dataset name of each config.

    Raises ConfigError if a config trains no model, writes to a different store, or repeats a dataset name.
    """
    from features.config.schema import load_config
    from features.pipeline.run_loader import open_dataset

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
            raise ConfigError(f"{file} writes to the store {config.store[0]}, {files[0]} to {store}; choose one")
        seen[name] = file
        yield name


def crossed(file: Path, learned: Path, name: str) -> Path:
    """Write a config that scores the dataset of `file` with the models of config `learned`, and return its path.

    The dataset is renamed to `name`, so that `features ls` and other commands can tell these scores from its own.
    """
    from features.config.defaults import write_config
    from features.config.resolve import resolve
    from features.config.schema import load_config, with_paths
    from features.pipeline.run_loader import open_dataset

    config = load_config(learned)
    roles = resolve(config, open_dataset(config).name).roles
    own = with_paths(common.config_values(file))
    own = {key: value for key, value in own.items() if key not in ("features", "models", "only")}
    own["published"] = {role: path for role, path in (own.get("published") or {}).items() if role in roles}
    scored, work = load_config(file), FOLDER / name
    dataset = {"name": scored.dataset_name, **scored.dataset_options, "as": name}
    changes = {"dataset": dataset, "work": str(work), "learned": config_name([learned], {})}
    write_config(work / "config.yaml", {**own, **changes})
    return work / "config.yaml"


def _run(file: Path, cores: int, title: str) -> bool:
    """Run a config and return whether a video failed."""
    from features.config.schema import load_config
    from features.pipeline.launcher import run_workflow
    from features.pipeline.plan import new_folder
    from features.pipeline.receipts import left_out

    print(title, file=sys.stderr, flush=True)
    folder = new_folder(load_config(file).work)
    show(run_workflow(file, folder, cores))
    return bool(left_out(folder))


def _text(results: "Matrix") -> str:
    """Format the matrix as a table, in percent."""
    rows: list[tuple[Any, ...]] = [
        (row.model, row.learned, *("-" if value is None else percent(value) for value in row.values))
        for row in results.rows
    ]
    rows.append(("best baseline", "", *(percent(value) if name else "-" for name, value in results.baselines)))
    baselines = [
        f"{tested}: {name}" for tested, (name, _) in zip(results.tested, results.baselines, strict=True) if name
    ]
    head = ("model", "trained on", *results.tested)
    return f"{common.table(head, rows)}\n\n{results.metric} in percent; best baselines: {', '.join(baselines)}"
