"""A run's name: that of its config (`config_name`), followed by the overrides that choose other data."""

import re
from collections.abc import Iterable, Mapping
from contextlib import suppress
from functools import lru_cache
from pathlib import Path
from typing import Any, NamedTuple

from features.installation import config_names, find_config_file, workflow_folder
from features.registry import names
from features.store.lookup.naming import DATA_KEYS, OVERRIDE_START, RESULT_KEYS, as_text, config_name
from features.store.manifest import Manifest
from features.utils.files.local_paths import relative_if_inside
from features.utils.files.paths import expand_path
from features.utils.text.quoting import quote_shell

GENERATED_SUFFIX = "-generated"  # ends the stem of a generated config, if the user has a file of its usual name
_DATA_KEY = rf"(?:{'|'.join(DATA_KEYS)})(?:\.[^= ]*)?="
_CACHED_NAMES = 1 << 16  # more than a store has runs


class RunName(NamedTuple):
    """`config` includes the overrides of features and models. `data` has words such as `root=small`."""

    config: str
    data: frozenset[str]

    def __str__(self) -> str:
        return " ".join([self.config, *sorted(self.data)])

    @property
    def file(self) -> str:
        """The config without any overrides."""
        return _file_of(self.config)

    @property
    def overrides_results(self) -> bool:
        """Whether it overrides more than the data, which makes it a trial of its file."""
        return self.config != self.file

    @property
    def is_import(self) -> bool:
        """Whether `features import` gave this name. An import adds to its file's results, and tries nothing out."""
        return bool(re.search(r" features=\{\w+: import\}$", self.config))

    @property
    def overrides_limit(self) -> bool:
        """Whether `limit` is the first override of the config file."""
        return self.config.startswith(f"{self.file} limit=")

    @property
    def root(self) -> str:
        """The folder that an override names, or ""."""
        return next((word.removeprefix("root=") for word in self.data if word.startswith("root=")), "")

    @property
    def without_root(self) -> RunName:
        """The name of the same config on its file's own folder of videos."""
        return RunName(self.config, self.data - {f"root={self.root}"})


@lru_cache(maxsize=_CACHED_NAMES)
def _file_of(config: str) -> str:
    return re.split(OVERRIDE_START, config, maxsplit=1)[0]


@lru_cache(maxsize=_CACHED_NAMES)
def parse_name(name: str) -> RunName:
    """Split a run's name. A user may type its overrides in another order than that of a stored name.

    >>> parse_name("idea.yaml root=small limit=2")
    RunName(config='idea.yaml limit=2', data=frozenset({'root=small'}))
    """
    file, *overrides = re.split(OVERRIDE_START, name)
    data = {word for word in overrides if re.match(_DATA_KEY, word)}
    others = sorted((word for word in overrides if word not in data), key=lambda word: not word.startswith("limit="))
    return RunName(" ".join([file, *others]), frozenset(data))


def paths_in_name(name: str) -> list[Any]:
    """Return the config files in a run's name and the values of its overrides, which may hold paths.

    >>> paths_in_name("/a, b/c.yaml, d.yaml models=[e, /f/g.py:H] root=/i j")
    ['/a, b/c.yaml', 'd.yaml', ['e', '/f/g.py:H'], '/i j']
    """
    import yaml  # readers of a store should not wait for it

    files, *overrides = re.split(OVERRIDE_START, name)
    values: list[Any] = re.split(r"(?:(?<=\.yaml)|(?<=\.yml)|(?<=\.json)), ", files)
    for text in (override.partition("=")[2] for override in overrides):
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
    file, *overrides = re.split(OVERRIDE_START, parsed.config)
    return str(RunName(" ".join([file, *sorted(overrides, key=_position_in_name)]), parsed.data))


def with_bundled_path(name: str) -> str:
    """Spell a name as a run records it, if it starts with the name of a bundled config, such as `unusual`."""
    file = _file_of(name)
    return f"{find_config_file(file)}{name.removeprefix(file)}" if file in config_names() else name


def _position_in_name(override: str) -> tuple[int, str]:
    """Order overrides as `config_name` does."""
    key = override.partition("=")[0]
    return (RESULT_KEYS.index(key) if key in RESULT_KEYS else len(RESULT_KEYS)), key


def name_of(manifest: Manifest) -> RunName:
    """Return the name of a manifest's run. A generated config counts as the one that it was generated from."""
    return parse_name(manifest.origin or manifest.config or "")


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
    return format_options(name_of(run), with_file=run.origin_read != "no")


def format_options(name: RunName, with_file: bool) -> str:
    """Write a run's name as command-line options.

    >>> format_options(parse_name("idea.yaml protocols=[raw]"), with_file=True)
    "--config-file idea.yaml --config 'protocols=[raw]'"
    """
    file, *overrides = re.split(OVERRIDE_START, str(name))
    words = ["--config", *overrides] if overrides else []
    if with_file or not overrides:
        words = ["--config-file", shown_config(file), *words]
    return " ".join(map(quote_shell, words))


def run_name(files: Iterable[Path | str], changes: Mapping[str, Any]) -> str:
    """Name the run of config files with overrides."""
    return str(RunName(config_name(files, changes), data_overrides(changes)))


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
    return frozenset(f"{key}={as_text(value)}" for key, value in values.items())


def is_dataset_option(override: str) -> bool:
    """Return whether an override says how to read a dataset, rather than which one it is or where."""
    return override.startswith("dataset.") and not override.startswith("dataset.as=")
