"""Building the config of a run from command-line arguments."""

import argparse
import os
import sys
from collections.abc import Mapping, Sequence
from contextlib import suppress
from pathlib import Path
from typing import Any

from features.cli.shared import arguments, configs, ignored, stores
from features.cli.shared.running.ignore_option import convert_regions
from features.cli.short_forms.dotted_keys import apply_overrides, locate_code, map_overrides
from features.config.files.origin import generated_file, read_origin
from features.config.schema import read_valid_keys
from features.errors import ConfigError
from features.store.lookup.naming import config_name
from features.store.runs.identity import RESULT_KEYS, parse_name, work_folder_name
from features.store.runs.names import data_overrides, name_with_weights
from features.utils.files.paths import escape_path, expand_path
from features.utils.text.formatting import printable
from features.utils.text.quoting import shell_command

DEFAULT_WEIGHT_DIRS = [Path("weights")]


def uses_defaults(args: argparse.Namespace) -> bool:
    """Return whether this runs the default detector on the user's videos, without a config file."""
    return bool(args.videos or args.test) and args.config_file is arguments.DEFAULT_CONFIG


def describe_origin(args: argparse.Namespace, changes: Mapping[str, Any]) -> str:
    """Name the config and overrides that a generated config comes from; "" for the default detector."""
    changes = _weights_option(args) | dict(changes)
    if uses_defaults(args):
        imported = {key: value for key, value in changes.items() if key.startswith(("published", "weights"))}
        name = parse_name(config_name([args.config_file], changes))._replace(data=data_overrides(imported))
        return str(name) if _is_trial(changes) else ""
    if not args.config_file.exists():  # the overrides are the whole config
        return name_with_weights(args.config_file, changes)
    folders = {"root": args.videos or args.test, "dataset.normal": args.normal}
    stated = {key: escape_path(str(folder)) for key, folder in folders.items() if folder}
    overrides = data_overrides({**stated, **changes})
    with suppress(ConfigError):  # the file's own root may have a variable that is not set
        overrides -= data_overrides({"root": configs.config_values(args.config_file).get("root")})
    return str(parse_name(config_name([args.config_file], changes))._replace(data=overrides))


def _is_trial(changes: Mapping[str, Any]) -> bool:
    """Return whether overrides set a run apart from the default detector. Options of its model edit it instead."""
    from features.config.defaults import DEFAULT_MODEL
    from features.config.model_trials import model_names

    keys = {key.partition(".")[0] for key in changes}.intersection(RESULT_KEYS)
    has_other_model = "models" in changes and model_names(changes) != [DEFAULT_MODEL]
    return has_other_model or bool(keys - {"models"})


def requested_features(args: argparse.Namespace) -> list[str]:
    """Return the features of the short form, `VIDEOS --config clips=i3d`, which has no default features or model."""
    from features.cli.short_forms.default_detector import adjusts_detector

    changes = configs.parse_overrides(args.config)
    if not uses_defaults(args) or "features" in changes or adjusts_detector(args, changes):
        return []
    return sorted({key.split(".")[1] for key in changes if key.startswith("features.")})


def with_tried_models(args: argparse.Namespace) -> argparse.Namespace:
    """Repeat the last trial's models and features if `run VIDEOS` sets an option of a model that only it has."""
    from features.config.model_trials import detector_labels, overrides_of_tried_models

    changes = configs.parse_overrides(args.config)
    labels = {key.split(".")[1] for key in changes if key.startswith("models.")}
    if not labels or "models" in changes or not uses_defaults(args) or requested_features(args):
        return args

    location = location_keys(args, args.videos or args.test, args.name)
    work = _work_folder(apply_overrides(location, _split_overrides(args, changes)[0]))
    if labels <= detector_labels(work):
        return args
    replaced = tuple(key + separator for key in changes for separator in "=.")
    words = [word for word in overrides_of_tried_models(work, labels) if not word.startswith(replaced)]
    if words:
        print(printable(f"continuing the last trial: {shell_command('--config', *words)}"), file=sys.stderr)
    return argparse.Namespace(**vars(args) | {"config": [*words, *args.config]})


def prepare_config(args: argparse.Namespace) -> tuple[Path, dict[str, Any] | None]:
    """Return (config file, None) to run an existing file, or (new file, its keys) for VIDEOS or overrides."""
    from features.cli.short_forms.default_detector import warn_of_replaced_detector
    from features.config.model_trials import file_for_run

    videos = args.videos or args.test
    changes = locate_code(configs.parse_overrides(args.config), args.config_file)
    _check_options(args, videos)
    ignored.note_run_options(args)
    changes = _with_folder_options(args, changes)
    if videos is None and not changes and not args.ignore:
        file = configs.config_to_run(args)
        if not file.exists() or _is_utf8(file):  # Snakemake reads only UTF-8
            return file, None

    requested = requested_features(args)
    values = _base_config(args, videos, requested, changes)
    changes, model_options = _split_overrides(args, changes)
    values = apply_overrides(values, changes)
    values |= _appearance_keys(args, values)

    file = generated_file(_work_folder(values))  # it has the project's choices, marks and regions
    if uses_defaults(args) and not requested and "models" not in changes:
        values = _with_default_detector(args, values, changes, file)
    values = apply_overrides(values, model_options)  # last, since the model may be the default one
    if requested:
        warn_of_replaced_detector(args, values)

    project = file if videos else None
    values |= _mark_keys(values, project)
    values |= _ignore_keys(args.ignore, values, project)
    return file_for_run(file.parent, changes, values, None if uses_defaults(args) else args.config_file), values


def _with_folder_options(args: argparse.Namespace, changes: dict[str, Any]) -> dict[str, Any]:
    """Add the folders of weights and the stores to the overrides, where they replace those of the config."""
    if not uses_defaults(args):
        changes = _weights_option(args) | changes
    if _overrides_store(args, changes):
        changes = {**changes, "store": [escape_path(str(path.absolute())) for path in stores.store_paths(args)]}
    return changes


def _weights_option(args: argparse.Namespace) -> dict[str, Any]:
    """Return --weights as an override, if it is given."""
    if args.weights == DEFAULT_WEIGHT_DIRS:
        return {}
    return {"weights": [escape_path(str(folder.absolute())) for folder in args.weights]}


def _split_overrides(args: argparse.Namespace, changes: dict[str, Any]) -> tuple[dict[str, Any], dict[str, Any]]:
    """Return the overrides of the config, and those of its models' options, both with expanded paths."""
    from features.config.schema import expand_paths

    changes = map_overrides(changes, expand_paths)
    if (args.videos or args.test) and "dataset" in changes:
        # It replaces the whole entry, in which --name and --normal are set.
        changes = _stated_dataset_options(args) | changes

    model_options = {key: changes.pop(key) for key in list(changes) if key.startswith("models.")}
    return changes, model_options


def _with_default_detector(
    args: argparse.Namespace, values: Mapping[str, Any], changes: Mapping[str, Any], file: Path
) -> dict[str, Any]:
    """Add the default model to a config, or keep the features and models that the project has in `file`."""
    from features.config.defaults import default_model
    from features.config.model_trials import model_names

    chosen = {**values, "models": [default_model(values["features"])]}
    if changes.keys().isdisjoint({"dataset", "dataset.normal"}):
        chosen["dataset"] = _kept_normal_videos(values, file) | values["dataset"]
    if not args.new_defaults:
        previous = _previous_config(file, chosen, changes)
        if "features" in changes and model_names(previous) == chosen["models"]:
            previous |= {"features": chosen["features"]}  # other features do not reset the model's options
        chosen |= _kept_choices(chosen, previous, "features" in changes)
        chosen |= _appearance_keys(args, chosen)  # also for a project that keeps its features
    return chosen


def _kept_normal_videos(values: Mapping[str, Any], file: Path) -> dict[str, Any]:
    """Return the --normal of the last run on these videos. Without it, their model would lose its alarms."""
    from features.config.schema import expand_paths

    previous = expand_paths(configs.config_values(file))
    dataset = previous.get("dataset") if previous.get("root") == values["root"] else None
    return {"normal": dataset["normal"]} if isinstance(dataset, Mapping) and dataset.get("normal") else {}


def _base_config(
    args: argparse.Namespace, videos: Path | None, requested: Sequence[str], changes: Mapping[str, Any]
) -> dict[str, Any]:
    """Return the config that the overrides apply to: that of the short form, the default detector or a file."""
    from features.cli.short_forms.default_detector import OTHER_SAMPLING
    from features.config.schema import expand_paths, read_config_keys

    if videos and requested:
        return _extraction_config(args, videos, requested, bool(changes.get("models")))
    if videos and uses_defaults(args):
        values = _default_config(args, videos)
        keeps_policy = changes.get("features.frames.policy") == "fps"
        if not keeps_policy and any(f"features.frames.{option}" in changes for option in OTHER_SAMPLING):
            del values["features"]["frames"]["fps"]
        return values
    keys = configs.config_file_keys(args) if args.config else read_config_keys(configs.config_to_run(args))
    values = expand_paths(keys)
    return values | (_videos_for_config(args, videos, values) if videos else {})


def _stated_dataset_options(args: argparse.Namespace) -> dict[str, str]:
    normal = args.normal and os.path.normpath(args.normal.absolute())
    return {key: value for key, value in {"dataset.as": args.name, "dataset.normal": normal}.items() if value}


def _overrides_store(args: argparse.Namespace, changes: Mapping[str, Any]) -> bool:
    """Return whether --store differs from the store that the config writes to. If not, the file can run unchanged."""
    if not args.store:
        return False
    listed = {**configs.config_values(args.config_file), **changes}.get("store") or "store"
    first = listed[0] if isinstance(listed, list) else listed
    return Path(expand_path(str(first))).resolve() != stores.store_paths(args)[0].resolve()


def _mark_keys(values: Mapping[str, Any], project: Path | None) -> dict[str, Any]:
    """Return `models` with the marks of the `project`, unless the config has its own."""
    from features.config.defaults import read_marks, with_marks

    if not project or not values.get("models") or read_marks(values):
        return {}
    return {"models": with_marks(values["models"], read_marks(configs.config_values(project)))}


def _ignore_keys(texts: Sequence[str], values: Mapping[str, Any], project: Path | None) -> dict[str, Any]:
    """Return `models` with the regions of --ignore or else, unless the config has its own, those of the `project`."""
    from features.config.defaults import DEFAULT_MODEL, has_default_model, read_regions, with_regions

    if not has_default_model(values.get("models")):
        if texts:
            raise ConfigError(f"--ignore works only with the model {DEFAULT_MODEL!r}; add it to the config's models")
        return {}
    if texts:
        return {"models": with_regions(values["models"], convert_regions(texts, values))}
    remembered = read_regions(configs.config_values(project)) if project and not read_regions(values) else []
    return {"models": with_regions(values["models"], remembered)} if remembered else {}


def _check_options(args: argparse.Namespace, videos: Path | None) -> None:
    """Raise ConfigError for an option that would have no effect."""
    if videos is None and args.normal:
        raise ConfigError("--normal only gives the training videos; also pass the videos to score: features run VIDEOS")
    if args.search and not uses_defaults(args):
        raise ConfigError(
            "--search requires VIDEOS and no config file; in a config, add 'things: siglip' under 'features'"
        )
    if getattr(args, "appearance", False) and not uses_defaults(args):
        raise ConfigError(
            "--appearance requires VIDEOS and no config file; in a config, add 'patches: dinov2' under 'features'"
        )


def _appearance_keys(args: argparse.Namespace, values: Mapping[str, Any]) -> dict[str, Any]:
    """Return the config keys that --appearance changes."""
    from features.config.defaults import with_appearance

    return {"features": with_appearance(values["features"])} if getattr(args, "appearance", False) else {}


def _previous_config(file: Path, values: Mapping[str, Any], changes: Mapping[str, Any]) -> dict[str, Any]:
    """Return the config of a project's last run. Overrides of `frames` and `models` hold for one run."""
    from features.config.model_trials import holds_model_trial
    from features.config.schema import expand_paths

    previous = expand_paths(configs.config_values(file))
    if holds_model_trial(file, previous):
        return {}
    overridden = any(word.startswith("features.frames") for word in (*changes, *read_origin(file).split()))
    if overridden and isinstance(previous.get("features"), Mapping):
        return apply_overrides(previous, {"features.frames": values["features"].get("frames")})
    return previous


def _kept_choices(values: Mapping[str, Any], previous: Mapping[str, Any], features_given: bool) -> dict[str, Any]:
    """Return a project's existing features and models if the current defaults would replace them, with a notice."""
    from features.config.defaults import choices_to_keep

    kept = choices_to_keep(values, previous, features_given)
    if kept:
        models = [model["name"] if isinstance(model, Mapping) else model for model in kept["models"]]
        print(
            f"{values['dataset']['as']} keeps its features ({', '.join(kept['features'])}) and its model "
            f"({', '.join(models) or 'none'}); to switch to the current defaults, add --new-defaults"
        )
    return kept


def _videos_for_config(args: argparse.Namespace, videos: Path, config: Mapping[str, Any]) -> dict[str, Any]:
    """Return the keys that point a config file at VIDEOS, with a work folder apart from the default detector's."""
    from features.config.defaults import has_default_model
    from features.config.event_labeler import default_labeler_keys

    normal = {"normal": os.path.normpath(args.normal.absolute())} if args.normal else {}
    keys = location_keys(args, videos, args.name, **normal)
    dataset = config.get("dataset", {})
    dataset = {"name": dataset} if isinstance(dataset, str) else dict(dataset)
    if dataset.get("name", "folder") not in ("folder", "plaza"):  # VIDEOS is the root of a public dataset
        keys["dataset"] = {**dataset, **({"as": args.name} if args.name else {}), **normal}
    elif dataset.get("name") != "plaza":
        keys["dataset"] = {**keys["dataset"], **dataset, **({"as": args.name} if args.name else {}), **normal}
    listed = config.get("weights", "weights")
    folders = [Path(folder).absolute() for folder in (listed if isinstance(listed, list) else [listed])]
    if has_default_model(config.get("models")) and "names" not in config:  # its report advises the download
        keys |= default_labeler_keys(folders)
    return {
        **keys,
        "work": config.get("work", f"{keys['work']}-{work_folder_name(args.config_file.stem)}"),
        "weights": [str(folder) for folder in folders],
    }


def _is_utf8(file: Path) -> bool:
    """Return whether a config is UTF-8. Raises ConfigError if it is not a config, such as a video of any size."""
    from features.config.schema import read_config_keys

    read_config_keys(file)
    try:
        file.read_text(encoding="utf-8")
    except UnicodeDecodeError:
        return False
    return True


def _default_config(args: argparse.Namespace, videos: Path) -> dict[str, Any]:
    """Build the default config for the user's videos. Paths are absolute, so it works from any folder."""
    from features.config.defaults import default_features, search_features
    from features.config.event_labeler import default_labeler_keys

    normal = {"normal": os.path.normpath(args.normal.absolute())} if args.normal else {}
    return {
        **location_keys(args, videos, args.name, **normal),
        "weights": [str(folder.absolute()) for folder in args.weights],
        "features": default_features(args.weights) | (search_features(args.weights) if args.search else {}),
        **default_labeler_keys(args.weights),
    }


def _extraction_config(args: argparse.Namespace, videos: Path, kinds: Sequence[str], trains: bool) -> dict[str, Any]:
    """Build the config of the short form. Its own work folder leaves the detector's marks and other features alone."""
    values = _default_config(args, videos)
    values["features"] = {"things": values["features"]["things"]} if args.search else {}
    values["work"] += f"-{extraction_suffix(kinds)}"
    return values if trains else values | {"names": "off", "report": "table"}


def extraction_suffix(kinds: Sequence[str]) -> str:
    """Return what the short form appends to the name of the work folder, such as `clips-flow`."""
    return "-".join([kind for kind in kinds if kind != "frames"] or kinds)


def location_keys(args: argparse.Namespace, videos: Path, name: str | None, **options: Any) -> dict[str, Any]:
    """Return the config keys that locate the videos, the store and the work folder. `options` go to the dataset."""
    if not videos.exists():
        raise ConfigError(f"{videos} is neither a folder nor a video; check the path")
    root = os.path.normpath(videos.absolute())
    if not name and not Path(root).name.isprintable():
        raise ConfigError(f"the name of {root} is not printable UTF-8 text; rename it, or pass --name NAME")

    name = name or Path(root).name
    work = Path("work", work_folder_name(name))
    return {
        "dataset": {"name": "folder", "as": name, **options},
        "root": root,
        "store": [str(path.absolute()) for path in stores.store_paths(args)],
        "work": str(work.absolute()),
    }


def _work_folder(values: Mapping[str, Any]) -> Path:
    """Return the work folder of config keys with expanded paths. Invalid keys are left for `read_config` to report."""
    deciding = {key: values[key] for key in ("dataset", "root", "work", "only") if key in values}
    return read_valid_keys(deciding, typed=False)[0].work
