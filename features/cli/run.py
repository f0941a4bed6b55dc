"""Extract features, train an anomaly detector and write a report, in one command.

VIDEOS is a folder of videos or a single file. If you have videos in which nothing unusual happens, pass their folder as
--normal and the model is trained on them. Otherwise each video is scored against all the others.

With --config-file, that config's features and models are run on VIDEOS: `chain` and `chain-small` compute optical flow,
boxes, poses, tracks, cubes and I3D clips, and train the published models. Without VIDEOS, the config runs as it is.

For VIDEOS, the generated config.yaml in the work folder starts with the commands that repeat the run with Snakemake,
locally or on a cluster.
"""

import argparse
import os
import sys
from collections.abc import Iterable, Mapping, Sequence
from pathlib import Path
from typing import TYPE_CHECKING, Any

from features.cli import common
from features.errors import ConfigError, FeaturesError
from features.utils.paths import path_to_type
from features.utils.system import usable_cores

if TYPE_CHECKING:
    from features.pipeline.launcher import Stand

EXAMPLE = """
features run /my/videos
features run /my/videos --normal /my/normal-videos --name lobby
features run /my/videos --name lobby --search
features run /my/videos --config-file chain --get-weights
features run --config-file config/ucsdped2.yaml --config root=/data/ucsd
"""
WEIGHTS = [Path("weights")]
TITLES = {
    "prepare": "generating videos",
    "index": "indexing videos",
    "survey": "checking videos",
    "frames": "frames",
    "flow": "optical flow",
    "boxes": "object boxes",
    "objects": "object attributes",
    "things": "embeddings for search",
    "poses": "poses",
    "tracks": "tracks",
    "cubes": "spatio-temporal cubes",
    "clips": "clip features",
    "train": "training",
    "score": "scoring",
    "evaluate": "evaluating",
    "report": "writing the report",
}


def add_arguments(parser: argparse.ArgumentParser) -> None:
    """Add the command's options."""
    parser.add_argument(
        "videos", nargs="?", type=Path, metavar="VIDEOS", help="video file or folder of videos to score"
    )
    parser.add_argument("--test", type=Path, metavar="VIDEOS", help="alternative to the VIDEOS argument")
    parser.add_argument(
        "--normal", type=Path, metavar="VIDEOS", help="training videos in which nothing unusual happens"
    )
    parser.add_argument("--name", help="dataset name for the videos (default: the folder name)")
    parser.add_argument("--search", action="store_true", help="also compute embeddings for `features find` (slow)")
    parser.add_argument(
        "--weights",
        type=Path,
        nargs="+",
        default=WEIGHTS,
        metavar="DIR",
        help="directories to search for model weights",
    )
    parser.add_argument("--get-weights", action="store_true", help="download missing weight files without asking")
    parser.add_argument(
        "--new-defaults",
        action="store_true",
        help="switch to the current default features and model, even if earlier runs on these videos used others",
    )
    parser.add_argument(
        "--cores", type=common.positive, default=usable_cores(), help="number of CPU cores to use (default: all)"
    )
    common.add_config(parser)
    common.add_store(parser)


def run(args: argparse.Namespace) -> int:
    """Generate a config if needed, run it, and print the results."""
    file, values = _prepare_config(args)
    status = run_config(file, values, args.cores, args.get_weights)
    if _uses_defaults(args) and values and "features" not in common.changed_keys(args.config):
        print(end=_weights_tip(args.weights) if "motion" in values["features"] else "")
    return status


def _uses_defaults(args: argparse.Namespace) -> bool:
    """Return whether this runs the default detector on the user's videos, without a config file."""
    return bool(args.videos or args.test) and args.config_file is common.DEFAULT_CONFIG


def _weights_tip(weights: Sequence[Path]) -> str:
    """Return a line on the analyses that lack pretrained weights and how to get them, or "" if none do."""
    from features.config.defaults import not_looked_for, to_get

    missing = not_looked_for(weights)
    return f"To also check {', '.join(missing)}, run: {to_get(missing)}\n" if missing else ""


def run_config(file: Path, values: Mapping[str, Any] | None, cores: int, get_weights: bool = False) -> int:
    """Run a config file with a progress display, then print the summary.

    `values` are the keys of a new config, which is written to `file` once it is validated. With `get_weights`, missing
    weight files are downloaded without a prompt.

    Returns 0, or 1 if a video or a model failed.
    """
    from features.cli.plan import brief_plan
    from features.config.defaults import write_config
    from features.config.schema import config_keys
    from features.pipeline.checks.config_errors import check_config
    from features.pipeline.checks.weights_prompt import get_missing_weights
    from features.pipeline.estimates.calibration import measure_if_worthwhile
    from features.pipeline.inspection import inspect_run
    from features.pipeline.launcher import run_workflow
    from features.pipeline.plan import new_folder, receipt_path
    from features.pipeline.receipts import failed_models, left_out
    from features.pipeline.reuse_summary import update_summary

    config = check_config(config_keys(file)) if values is None else check_config(values, typed=False)
    planned = inspect_run(config)
    if values is not None:
        _check_name_unused(file, values)
    if get_missing_weights(planned, get_weights):
        planned = inspect_run(config)
    if values is not None:
        write_config(file, values)
    measure_if_worthwhile(planned)
    print(brief_plan(planned), file=sys.stderr, flush=True)
    folder = new_folder(config.work)
    try:
        show(run_workflow(file, folder, cores))
    except KeyboardInterrupt:
        print("interrupted; finished work is saved, so run the same command to resume", file=sys.stderr)
        raise
    except FeaturesError:
        # Only indexing reveals that a video is not a copy of a stored one. The survey then fails if weights are
        # missing.
        if get_missing_weights(inspect_run(config), get_weights):
            return run_config(file, values, cores, get_weights)
        raise
    if not receipt_path(folder, "report", "report").exists():
        update_summary(planned)
    next_step = "".join(f"\n{line}" for line in getattr(planned.dataset, "next_step", ()))  # the demo ends with it
    print((config.work / "summary.txt").read_text(encoding="utf-8").removesuffix(f"{next_step}\n" if next_step else ""))
    print(f"Report: {config.work / 'report.html'}")
    if next_step:
        print(next_step)
    return int(bool(left_out(folder) or failed_models(folder)))


def _check_name_unused(file: Path, values: Mapping[str, Any]) -> None:
    """Raise ConfigError if the dataset name belongs to other training videos, whose model would be replaced."""
    from features.config.schema import with_paths

    previous = with_paths(common.config_values(file))
    root, same = previous.get("root"), previous.get("root") == values.get("root") and not values.get("learned")
    if same or previous.get("learned") or not root or not Path(root).exists():
        return
    raise ConfigError(
        f"{file.parent.name!r} already names the training videos in {root}; choose another name with --name NAME"
    )


def _prepare_config(args: argparse.Namespace) -> tuple[Path, dict[str, Any] | None]:
    """Return (config file, None) to run an existing file, or (new file, its keys) for VIDEOS or overrides."""
    from features.config.defaults import marks_in, own_model, with_marks
    from features.config.schema import config_keys, with_paths

    videos, changes = args.videos or args.test, common.changed_keys(args.config)
    if videos is None and args.normal:
        raise ConfigError("--normal only gives the training videos; also pass the videos to score: features run VIDEOS")
    if args.search and not _uses_defaults(args):
        raise ConfigError(
            "--search requires VIDEOS and no config file; in a config, add things: siglip under 'features'"
        )
    if args.weights != WEIGHTS and not _uses_defaults(args):
        changes = {"weights": [path_to_type(str(folder.absolute())) for folder in args.weights], **changes}
    if videos is None and not changes:
        file = common.config_to_run(args)
        if not file.exists() or _is_utf8(file):  # Snakemake reads only UTF-8
            return file, None
    if _uses_defaults(args):
        values = _default_config(args, videos)
    else:
        values = with_paths(common.file_keys(args) if args.config else config_keys(common.config_to_run(args)))
        values |= _videos_for_config(args, videos, values) if videos else {}
    values |= with_paths(changes)
    file = Path(values.get("work", "work"), "config.yaml")
    if _uses_defaults(args) and "models" not in changes:
        values["models"] = [own_model(values["features"])]
        if not args.new_defaults:
            values |= _kept_choices(values, with_paths(common.config_values(file)), "features" in changes)
    if videos and values.get("models") and not marks_in(values):
        values["models"] = with_marks(values["models"], marks_in(common.config_values(file)))
    return file, values


def _kept_choices(values: Mapping[str, Any], previous: Mapping[str, Any], features_given: bool) -> dict[str, Any]:
    """Return a project's existing features and models if the current defaults would replace them, with a notice."""
    from features.config.defaults import project_choices

    kept = project_choices(values, previous, features_given)
    if kept:
        models = [model["name"] if isinstance(model, Mapping) else model for model in kept["models"]]
        print(
            f"{values['dataset']['as']} keeps its features ({', '.join(kept['features'])}) and its model "
            f"({', '.join(models) or 'none'}); to switch to the current defaults, add --new-defaults"
        )
    return kept


def _videos_for_config(args: argparse.Namespace, videos: Path, config: Mapping[str, Any]) -> dict[str, Any]:
    """Return the keys that point a config file at VIDEOS, with a work folder apart from the default detector's."""
    normal = {"normal": os.path.normpath(args.normal.absolute())} if args.normal else {}
    keys = places(args, videos, args.name, **normal)
    dataset = config.get("dataset", {})
    dataset = {"name": dataset} if isinstance(dataset, str) else dict(dataset)
    if dataset.get("name", "folder") not in ("folder", "plaza"):  # VIDEOS is the root of a public dataset
        keys["dataset"] = {**dataset, **({"as": args.name} if args.name else {}), **normal}
    elif dataset.get("name") != "plaza":
        keys["dataset"] = {**keys["dataset"], **dataset, **({"as": args.name} if args.name else {}), **normal}
    folders = config.get("weights", "weights")
    return {
        **keys,
        "work": config.get("work", f"{keys['work']}-{args.config_file.stem}"),
        "weights": [str(Path(folder).absolute()) for folder in (folders if isinstance(folders, list) else [folders])],
    }


def _is_utf8(file: Path) -> bool:
    try:
        file.read_text(encoding="utf-8")
    except UnicodeDecodeError:
        return False
    return True


def _default_config(args: argparse.Namespace, videos: Path) -> dict[str, Any]:
    """Build the default config for the user's videos. Paths are absolute, so it works from any folder."""
    from features.config.defaults import own_features, searchable
    from features.config.event_labeler import own_names

    normal = {"normal": os.path.normpath(args.normal.absolute())} if args.normal else {}
    return {
        **places(args, videos, args.name, **normal),
        "weights": [str(folder.absolute()) for folder in args.weights],
        "features": own_features(args.weights) | (searchable(args.weights) if args.search else {}),
        **own_names(args.weights),
    }


def places(args: argparse.Namespace, videos: Path, name: str | None, **options: Any) -> dict[str, Any]:
    """Return the config keys that locate the videos, the store and the work folder. `options` go to the dataset."""
    if not videos.exists():
        raise ConfigError(f"{videos} is neither a folder nor a video; check the path")
    root = os.path.normpath(videos.absolute())
    name = name or Path(root).name
    work = Path("work", name.replace("{", "(").replace("}", ")"))  # Snakemake treats braces as wildcards
    return {
        "dataset": {"name": "folder", "as": name, **options},
        "root": root,
        "store": [str(path.absolute()) for path in common.store_paths(args)],
        "work": str(work.absolute()),
    }


def show(stands: Iterable[Sequence["Stand"]]) -> None:
    """Show a progress bar per rule while the workflow runs. If stderr is not a terminal, log each finished rule."""
    from rich.console import Console
    from rich.progress import BarColumn, Progress, TaskID, TextColumn, TimeElapsedColumn, TimeRemainingColumn

    console = Console(file=sys.stderr)
    titles, counts = (TextColumn(text, markup=False) for text in ("{task.description:26}", "{task.fields[count]:>14}"))
    columns = (titles, BarColumn(), counts, TimeElapsedColumn(), TimeRemainingColumn())
    tasks: dict[str, TaskID] = {}
    finished: set[str] = set()
    # The bars are erased at the end, so that the results come first on the screen.
    with Progress(*columns, console=console, transient=True, disable=not console.is_interactive) as progress:
        for state in (state for snapshot in stands for state in snapshot):
            title = TITLES.get(state.rule, state.rule)
            if state.rule not in tasks:
                tasks[state.rule] = progress.add_task(title, total=state.total, count="", start=False)
            if state.done:
                progress.start_task(tasks[state.rule])
            progress.update(tasks[state.rule], completed=state.done, count=f"{int(state.done)} of {state.total}")
            if state.done >= state.total and state.rule not in finished:
                finished.add(state.rule)
                if not console.is_interactive:
                    print(f"{title}: done", file=sys.stderr, flush=True)
