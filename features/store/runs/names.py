"""A run's name as users type and read it."""

import re
from collections.abc import Iterable, Mapping
from contextlib import suppress
from pathlib import Path
from typing import Any

from features.installation import config_names, find_config_file, workflow_folder
from features.registry import names
from features.store.lookup.naming import config_name
from features.store.manifest import Manifest
from features.store.runs.identity import DATA_KEYS, OVERRIDE_START, RESULT_KEYS, RunName, as_text, parse_name
from features.utils.files.local_paths import relative_if_inside
from features.utils.files.paths import expand_path
from features.utils.text.quoting import quote_shell

GENERATED_SUFFIX = "-generated"  # ends the stem of a generated config, if the user has a file of its usual name


def paths_in_name(name: str) -> list[Any]:
    """Return the config files in a run's name and the values of its overrides, which may hold paths.

    >>> paths_in_name("/a, b/c.yaml, d.yaml models=[e, /f/g.py:H] root=/i j")
    ['/a, b/c.yaml', 'd.yaml', ['e', '/f/g.py:H'], '/i j']
    """
    import yaml  # readers of a store should not wait for it

    parsed = parse_name(name)
    values: list[Any] = re.split(r"(?:(?<=\.yaml)|(?<=\.yml)|(?<=\.json)), ", parsed.file)
    for text in (override.partition("=")[2] for override in parsed.overrides):
        with suppress(yaml.YAMLError):
            values.append(yaml.safe_load(text) if text.startswith(("[", "{")) else text)
    return values


def with_full_keys(name: str) -> str:
    """Spell a name as a run records it, if an override leaves out `features.`, as it may on the command line.

    >>> with_full_keys("my flow.yaml models.a.seed=1 flow.quality=fast limit=2")
    'my flow.yaml limit=2 features.flow.quality=fast models.a.seed=1'
    """

    def expand(key: re.Match[str]) -> str:
        return " features." if key[1] in names("feature") else " "

    expanded = re.sub(rf"(?!{OVERRIDE_START}) (?=(\w+)(?:\.[^= ]*)?=)", expand, name)
    if expanded == name:
        return name

    parsed = parse_name(expanded)
    return str(parsed._replace(results=tuple(sorted(parsed.results, key=_position_in_name))))


def with_bundled_path(name: str) -> str:
    """Spell a name as a run records it, if it starts with the name of a bundled config, such as `unusual`."""
    file = parse_name(name).file
    return f"{find_config_file(file)}{name.removeprefix(file)}" if file in config_names() else name


def _position_in_name(override: str) -> tuple[int, str]:
    """Order overrides as `config_name` does."""
    key = override.partition("=")[0]
    return (RESULT_KEYS.index(key) if key in RESULT_KEYS else len(RESULT_KEYS)), key


def shown_config(name: str) -> str:
    """Shorten the paths of bundled configs in a run's name to the names that select them, for a label.

    >>> shown_config("/lab/ann/venv/lib/features/workflow/config/stgnf.yaml root=small")
    'stgnf root=small'
    """
    # A colleague's installation is elsewhere, and a source checkout has no folder `workflow`.
    folders = rf"(?:[^=,]*/features/workflow|{re.escape(str(workflow_folder()))})"
    return re.sub(rf"(?:^|(?<=, )|(?<= learned=)){folders}/config/([\w-]+)\.yaml", r"\1", name)


def with_limit(label: str, asked: Mapping[str, Any]) -> str:
    """Add the `limit` among a run's settings to a label of the run or its model, unless an override shows it.

    >>> with_limit("idea.yaml", {"limit": 2}), with_limit("idea.yaml limit=2", {"limit": 2})
    ('idea.yaml with limit=2', 'idea.yaml limit=2')
    """
    if "limit" not in asked or " limit=" in label:
        return label
    return f"{label} with limit={asked['limit']}"


def selecting_options(run: Manifest) -> str:
    """Return the command-line options that select a run."""
    return format_options(run.identity, with_file=not run.videos)


def format_options(name: RunName, with_file: bool) -> str:
    """Write a run's name as command-line options.

    >>> format_options(parse_name("idea.yaml protocols=[raw]"), with_file=True)
    "--config-file idea.yaml --config 'protocols=[raw]'"
    """
    words = ["--config", *name.overrides] if name.overrides else []
    if with_file or not words:
        words = ["--config-file", shown_config(name.file), *words]
    return " ".join(map(quote_shell, words))


def run_name(files: Iterable[Path | str], changes: Mapping[str, Any]) -> str:
    """Name the run of config files with overrides."""
    return str(parse_name(config_name(files, changes))._replace(data=data_overrides(changes)))


def data_overrides(changes: Mapping[str, Any]) -> frozenset[str]:
    """Return the overrides that choose data, in one spelling.

    >>> sorted(data_overrides({"root": "./small/", "dataset": {"name": "avenue", "labels": "none"}, "device": "cpu"}))
    ['dataset.labels=none', 'dataset=avenue', 'root=small']
    """
    values: dict[str, Any] = {}
    for key in sorted(key for key in changes if key.partition(".")[0] in DATA_KEYS):
        if isinstance(changes[key], Mapping):
            values |= {f"{key}.{option}": value for option, value in changes[key].items()}
        else:
            values[key] = changes[key]
    if "dataset.name" in values:
        values["dataset"] = values.pop("dataset.name")
    if values.get("root"):
        values["root"] = relative_if_inside(Path.cwd(), expand_path(str(values["root"])))

    weights = values.pop("weights", None)
    words = {f"{key}={as_text(value)}" for key, value in values.items()}
    if weights is not None:
        folders = weights if isinstance(weights, list | tuple) else [weights]
        words.add(weights_override(expand_path(str(folder)) for folder in folders))
    return frozenset(words)


def weights_override(folders: Iterable[Path | str]) -> str:
    """Spell the override that gives these folders of weights.

    >>> weights_override(["./tuned/"]), weights_override(["tuned", "/lab/weights"])
    ('weights=tuned', 'weights=[tuned, /lab/weights]')
    """
    paths = [relative_if_inside(Path.cwd(), folder) for folder in folders]
    return f"weights={as_text(paths[0] if len(paths) == 1 else paths)}"


def name_with_weights(file: Path | str, changes: Mapping[str, Any]) -> str:
    """Name a run whose overrides are its whole config. Its dataset's name stands for the other keys of its data."""
    weights = {key: value for key, value in changes.items() if key == "weights"}
    return " ".join([config_name([file], changes), *data_overrides(weights)])


def is_dataset_option(override: str) -> bool:
    """Return whether an override says how to read a dataset, rather than which one it is or where."""
    return override.startswith("dataset.") and not override.startswith("dataset.as=")
