"""Each model on the data set that it has learned from, and on all others.

Runs every config, then scores each data set by what the other configs have learned. Only what is missing is computed.
Each config must say where its videos are (`root`), and all must write to one store. `work/matrix` has a report for each
pair. Exit code 1 if a video has failed, or if a figure is missing, e.g. since a data set has no labels.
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
    use = "config files, or names of those that come along: one for each data set"
    parser.add_argument("configs", nargs="+", type=config_file, metavar="CONFIG", help=use)
    parser.add_argument("--metric", default="micro_auc", metavar="NAME", help="the figure to show (default: micro_auc)")
    parser.add_argument("--cores", type=common.positive, default=usable_cores(), help="default: all")
    common.add_json(parser)


def run(args: argparse.Namespace) -> int:
    """Run what is missing, and print the matrix."""
    from features.config.schema import load_config, open_store
    from features.report.columns import find_metric
    from features.report.runs import matrix
    from features.store.library import Library

    metric = find_metric(args.metric)
    names = dict(zip(data_sets(args.configs), args.configs, strict=True))
    failed = [_run(file, args.cores, f"{name}: learned and scored") for name, file in names.items()]
    cells = {(name, name): config_name([file], {}) for name, file in names.items()}
    for tested, learned in permutations(names, 2):
        file = crossed(names[tested], names[learned], f"{tested}-by-{learned}")
        failed.append(_run(file, args.cores, f"{tested}: scored by what was learned from {learned}"))
        cells[learned, tested] = config_name([file], {})
    library = Library(open_store(load_config(args.configs[0])))
    found = matrix(library, cells, metric)
    common.emit(args, found.to_json(), lambda: _text(found))
    for name in found.unjudged:
        print(f"no {metric.title} on {name} for at least one model; its report says why", file=sys.stderr)
    return int(any(failed) or bool(found.unjudged))


def data_sets(files: Sequence[Path]) -> Iterator[str]:
    """What the configs call their data sets.

    Raises ConfigError if a config has no model, writes to another store, or has a data set of the same name.
    """
    from features.config.schema import load_config
    from features.pipeline.run_loader import open_dataset

    seen: dict[str, Path] = {}
    store = load_config(files[0]).store[0].absolute()
    for file in files:
        config = load_config(file)
        name = config.called(open_dataset(config).name)
        if name in seen:
            raise ConfigError(f"{seen[name]} and {file} both call their data set {name!r}; give one another name: as")
        if not config.models or config.learned:
            raise ConfigError(f"{file} trains no model; name one below 'models'")
        if config.store[0].absolute() != store:
            raise ConfigError(f"{file} writes to the store {config.store[0]}, {files[0]} to {store}; choose one")
        seen[name] = file
        yield name


def crossed(file: Path, learned: Path, name: str) -> Path:
    """Write a config that scores the data set of `file` by what the config `learned` has learned. Returns its path.

    `name` is what it calls the data set, so that `features ls` and others tell these scores from its own.
    """
    from features.config.defaults import write_config
    from features.config.resolve import resolve
    from features.config.schema import load_config, with_paths
    from features.pipeline.run_loader import open_dataset

    config = load_config(learned)
    roles = resolve(config, open_dataset(config).name).roles
    own = with_paths(common.config_values(file))
    own = {key: value for key, value in own.items() if key not in ("features", "models", "only")}
    own["published"] = {role: place for role, place in (own.get("published") or {}).items() if role in roles}
    scored, work = load_config(file), FOLDER / name
    dataset = {"name": scored.dataset_name, **scored.dataset_options, "as": name}
    changes = {"dataset": dataset, "work": str(work), "learned": config_name([learned], {})}
    write_config(work / "config.yaml", {**own, **changes})
    return work / "config.yaml"


def _run(file: Path, cores: int, title: str) -> bool:
    """Run a config. Returns whether a video has failed."""
    from features.config.schema import load_config
    from features.pipeline.launcher import run_workflow
    from features.pipeline.plan import new_folder
    from features.pipeline.receipts import left_out

    print(title, file=sys.stderr, flush=True)
    folder = new_folder(load_config(file).work)
    show(run_workflow(file, folder, cores))
    return bool(left_out(folder))


def _text(found: "Matrix") -> str:
    """The matrix as a table, in per cent."""
    rows: list[tuple[Any, ...]] = [
        (row.model, row.learned, *("-" if value is None else percent(value) for value in row.values))
        for row in found.rows
    ]
    rows.append(("best baseline", "", *(percent(value) if name else "-" for name, value in found.baselines)))
    bars = [f"{tested}: {name}" for tested, (name, _) in zip(found.tested, found.baselines, strict=True) if name]
    head = ("model", "learned from", *found.tested)
    return f"{common.table(head, rows)}\n\n{found.metric} in per cent; best baselines: {', '.join(bars)}"
