"""From a folder of videos to a page that says where to look, in one command.

VIDEOS is a folder of videos, or one file. If you have videos in which nothing unusual happens, name their folder with
--normal: the model learns from them. Otherwise each video is judged by all others.

With --config-file, the config's features and models run on VIDEOS: `chain` and `chain-small` compute optical flow,
boxes, poses, tracks, cubes and I3D clips, and train the published models. Without VIDEOS, this runs the config file.
"""

import argparse
import os
import sys
from collections.abc import Iterable, Mapping, Sequence
from pathlib import Path
from typing import TYPE_CHECKING, Any

from features.cli import common
from features.errors import ConfigError, FeaturesError
from features.installation import snakemake
from features.utils.paths import path_to_type
from features.utils.quoting import in_shell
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
    "prepare": "making the videos",
    "index": "reading the videos",
    "survey": "checking them",
    "frames": "frames",
    "flow": "optical flow",
    "boxes": "object boxes",
    "objects": "object attributes",
    "things": "embeddings for search",
    "poses": "poses",
    "tracks": "tracks",
    "cubes": "spatio-temporal cubes",
    "clips": "clip features",
    "train": "learning what is normal",
    "score": "scoring",
    "evaluate": "comparing with baselines",
    "report": "making the page",
}


def add_arguments(parser: argparse.ArgumentParser) -> None:
    """Add the command's options."""
    parser.add_argument("videos", nargs="?", type=Path, metavar="VIDEOS", help="a folder of videos, or a video")
    parser.add_argument("--test", type=Path, metavar="VIDEOS", help="the same")
    parser.add_argument("--normal", type=Path, metavar="VIDEOS", help="videos in which nothing unusual happens")
    parser.add_argument("--name", help="what to call these videos (default: the folder's name)")
    parser.add_argument("--search", action="store_true", help="let `features find` search them in words; takes long")
    parser.add_argument(
        "--weights", type=Path, nargs="+", default=WEIGHTS, metavar="DIR", help="folders to search for weight files"
    )
    parser.add_argument("--get-weights", action="store_true", help="download missing weight files without asking")
    parser.add_argument(
        "--new-defaults",
        action="store_true",
        help="use today's default features and model, even if earlier runs of these videos used others",
    )
    parser.add_argument("--cores", type=common.positive, default=usable_cores(), help="default: all")
    common.add_config(parser)
    common.add_store(parser)


def run(args: argparse.Namespace) -> int:
    """Write the config of own videos, run it, and say where to look."""
    file, values = _config(args)
    if _uses_defaults(args) and values and "features" not in common.changed_keys(args.config):
        print(end=_missing(args.weights) if "motion" in values["features"] else "")
    return run_config(file, values, args.cores, args.get_weights)


def _uses_defaults(args: argparse.Namespace) -> bool:
    """Whether this is the default detector on the user's videos, without a config file."""
    return bool(args.videos or args.test) and args.config_file is common.DEFAULT_CONFIG


def _missing(weights: Sequence[Path]) -> str:
    """A line that says what is not looked for, since networks are missing, and how to get them; "" if all are there."""
    from features.config.defaults import not_looked_for, to_get

    lacking = not_looked_for(weights)
    return f"not looked for: {', '.join(lacking)}; {to_get(lacking)}\n" if lacking else ""


def run_config(file: Path, values: Mapping[str, Any] | None, cores: int, get_weights: bool = False) -> int:
    """Print the plan for a config file, run it with a progress line for each step, and print the summary.

    `values` are the keys of a new config. Its file is written once they are known to be valid. With `get_weights`,
    missing weight files are downloaded without a prompt.

    Returns 0, or 1 if a video or a model has failed.
    """
    from features.cli.plan import plan_text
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
    asked = inspect_run(config)
    if values is not None:
        _refuse_taken_name(file, values)
    if get_missing_weights(asked, get_weights):
        asked = inspect_run(config)
    if values is not None:
        write_config(file, values)
    measure_if_worthwhile(asked)
    print(plan_text(asked), flush=True)
    folder = new_folder(config.work)
    try:
        show(run_workflow(file, folder, cores))
    except KeyboardInterrupt:
        print("interrupted; what is finished is kept, and the same command goes on from there", file=sys.stderr)
        raise
    except FeaturesError:
        # Only the index shows that a video is not a copy of one in the stores. The survey then stops for its weights.
        if get_missing_weights(inspect_run(config), get_weights):
            return run_config(file, values, cores, get_weights)
        raise
    if not receipt_path(folder, "report", "report").exists():
        update_summary(asked)
    next_step = "".join(f"\n{line}" for line in getattr(asked.dataset, "next_step", ()))  # the demo ends with it
    print((config.work / "summary.txt").read_text(encoding="utf-8").removesuffix(f"{next_step}\n" if next_step else ""))
    print(f"open {config.work / 'report.html'}")
    print(next_step or f"on a cluster: {snakemake('slurm')} --configfile {in_shell(str(file))}")
    return int(bool(left_out(folder) or failed_models(folder)))


def _refuse_taken_name(file: Path, values: Mapping[str, Any]) -> None:
    """Check that no model was learned from other videos of this name: it would be replaced.

    Raises ConfigError naming them.
    """
    from features.config.schema import with_paths

    former = with_paths(common.config_values(file))
    root, same = former.get("root"), former.get("root") == values.get("root") and not values.get("learned")
    if same or former.get("learned") or not root or not Path(root).exists():
        return
    raise ConfigError(
        f"{file.parent.name!r} is the name of {root}, which was learned from; choose another: --name NAME"
    )


def _config(args: argparse.Namespace) -> tuple[Path, dict[str, Any] | None]:
    """The config file to run, and None; or a new file for the user's videos or for changed keys, with its values."""
    from features.config.defaults import marks_in, own_model, with_marks
    from features.config.schema import config_keys, with_paths

    videos, changes = args.videos or args.test, common.changed_keys(args.config)
    if videos is None and args.normal:
        raise ConfigError("--normal names normal videos; name the videos to look at, too: features run VIDEOS")
    if args.search and not _uses_defaults(args):
        raise ConfigError("--search belongs to VIDEOS; in a config, write things: siglip below 'features'")
    if args.weights != WEIGHTS and not _uses_defaults(args):
        changes = {"weights": [path_to_type(str(folder.absolute())) for folder in args.weights], **changes}
    if videos is None and not changes:
        file = common.config_to_run(args)
        if not file.exists() or _is_utf8(file):  # Snakemake reads no other text
            return file, None
    if _uses_defaults(args):
        values = _own_videos(args, videos)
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


def _kept_choices(values: Mapping[str, Any], former: Mapping[str, Any], features_given: bool) -> dict[str, Any]:
    """The features and models of an existing project, if today's defaults would replace them. A line says so."""
    from features.config.defaults import project_choices

    kept = project_choices(values, former, features_given)
    if kept:
        models = [model["name"] if isinstance(model, Mapping) else model for model in kept["models"]]
        print(
            f"{values['dataset']['as']} keeps its features ({', '.join(kept['features'])}) and its model "
            f"({', '.join(models) or 'none'}); to switch to today's defaults, add --new-defaults"
        )
    return kept


def _videos_for_config(args: argparse.Namespace, videos: Path, config: Mapping[str, Any]) -> dict[str, Any]:
    """The keys that point a config file at VIDEOS. Its work folder is not that of the default detector."""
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


def _own_videos(args: argparse.Namespace, videos: Path) -> dict[str, Any]:
    """The config for the user's own videos. Its paths are absolute, so it can be used from any folder."""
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
    """The config's keys that say which videos, and where results go. `options` are those of the data set."""
    if not videos.exists():
        raise ConfigError(f"{videos} is neither a folder nor a video; check the path")
    root = os.path.normpath(videos.absolute())
    name = name or Path(root).name
    work = Path("work", name.replace("{", "(").replace("}", ")"))  # Snakemake takes braces for a wildcard
    return {
        "dataset": {"name": "folder", "as": name, **options},
        "root": root,
        "store": [str(path.absolute()) for path in common.store_paths(args)],
        "work": str(work.absolute()),
    }


def show(stands: Iterable[Sequence["Stand"]]) -> None:
    """Show a line of progress for each rule. In a pipe or a file, a line says when a rule is done."""
    from rich.console import Console
    from rich.progress import BarColumn, Progress, TaskID, TextColumn, TimeElapsedColumn, TimeRemainingColumn

    console = Console(file=sys.stderr)
    columns = ("{task.description:26}", "{task.fields[said]:>14}")
    first, said = (TextColumn(column, markup=False) for column in columns)
    lines: dict[str, TaskID] = {}
    finished: set[str] = set()
    with Progress(first, BarColumn(), said, TimeElapsedColumn(), TimeRemainingColumn(), console=console) as progress:
        for each in (each for now in stands for each in now):
            title = TITLES.get(each.rule, each.rule)
            if each.rule not in lines:
                lines[each.rule] = progress.add_task(title, total=each.total, said="", start=False)
            if each.done:
                progress.start_task(lines[each.rule])
            progress.update(lines[each.rule], completed=each.done, said=f"{int(each.done)} of {each.total}")
            if each.done >= each.total and each.rule not in finished:
                finished.add(each.rule)
                if not console.is_terminal:
                    print(f"{title}: done", file=sys.stderr, flush=True)
