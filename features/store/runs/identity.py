"""What a run is, besides its project and dataset: a config file or a folder of videos, and its overrides."""

import json
import re
from collections.abc import Iterable, Mapping
from functools import lru_cache
from pathlib import Path
from typing import Any, NamedTuple

# Config keys that determine what is computed, as opposed to where and on which machine.
RESULT_KEYS = ("limit", "features", "models", "learned", "only", "protocols")
# Config keys that determine which data is read. Such an override names a run unless it changes no key.
DATA_KEYS = ("dataset", "published", "root", "weights")
# The space before each override in a config's name.
OVERRIDE_START = rf" (?=(?:{'|'.join(RESULT_KEYS + DATA_KEYS)})(?:\.[^=]*)?=)"
_DATA_OVERRIDE = re.compile(rf"(?:{'|'.join(DATA_KEYS)})(?:\.[^= ]*)?=")
_CACHED_NAMES = 1 << 16  # more than a store has runs


class RunName(NamedTuple):
    """The name of a run. As text, it is what `features.open` takes as its `config`.

    file     the config file. A run that has read none has the default one, so that `--config` alone selects it
    results  the overrides of `RESULT_KEYS`, such as `models.peak.at=15`
    data     the overrides of `DATA_KEYS`, such as `root=small`
    videos   the folder of `features run VIDEOS --config ...`; "" if the run has read its file
    """

    file: str
    results: tuple[str, ...] = ()
    data: frozenset[str] = frozenset()
    videos: str = ""

    def __str__(self) -> str:
        return " ".join([self.file, *self.overrides])

    @property
    def overrides(self) -> tuple[str, ...]:
        """All overrides, in the order in which they are shown."""
        return *self.results, *sorted(self.data)

    @property
    def config(self) -> str:
        """The file with the overrides of its results."""
        return " ".join([self.file, *self.results])

    @property
    def is_import(self) -> bool:
        """Whether `features import` gave this name. An import adds to its file's results, and tries nothing out."""
        return any(word.startswith("features={") and word.endswith(": import}") for word in self.results)

    @property
    def overrides_limit(self) -> bool:
        """Whether `limit` is among the overrides."""
        return any(word.startswith("limit=") for word in self.results)

    @property
    def root(self) -> str:
        """The folder that an override names, or ""."""
        return next((word.removeprefix("root=") for word in self.data if word.startswith("root=")), "")

    @property
    def weights(self) -> frozenset[str]:
        """The override of the folders of weights, if there is one."""
        return frozenset(word for word in self.data if word.startswith("weights="))

    @property
    def without_root(self) -> RunName:
        """What the name keeps when its folder of videos moves."""
        return self._replace(data=self.data - {f"root={self.root}"}, videos="." if self.videos else "")


@lru_cache(maxsize=_CACHED_NAMES)
def build_name(file: str, overrides: tuple[str, ...], videos: str = "") -> RunName:
    """Sort overrides into those of the results and those of the data."""
    data = frozenset(filter(_DATA_OVERRIDE.match, overrides))
    results = sorted((word for word in overrides if word not in data), key=lambda word: not word.startswith("limit="))
    return RunName(file, tuple(results), data, videos)


def parse_name(name: str) -> RunName:
    """Read a name that was typed, or passed on as text.

    >>> parse_name("idea.yaml root=small limit=2")
    RunName(file='idea.yaml', results=('limit=2',), data=frozenset({'root=small'}), videos='')
    """
    file, *overrides = re.split(OVERRIDE_START, name)
    return build_name(file, tuple(overrides))


def with_dataset_options(name: RunName, datasets: Iterable[str], asked: Mapping[str, Any]) -> RunName:
    """Add the dataset options of `features run VIDEOS` to its name. No file has them, so each was an override."""
    dataset = asked.get("dataset")
    if not isinstance(dataset, Mapping) or not is_of_videos(name, datasets):
        return name
    options = dataset.keys() - {"name", "as", "normal"}  # later runs keep `normal`
    return name._replace(data=name.data | {f"dataset.{option}={as_text(dataset[option])}" for option in options})


def is_of_videos(name: RunName, datasets: Iterable[str]) -> bool:
    """Return whether `features run VIDEOS` made a run. The default detector keeps its settings in a file of its own."""
    return bool(name.videos) or any(name.config == f"work/{work_folder_name(each)}/config.yaml" for each in datasets)


def work_folder_name(dataset: str) -> str:
    """Return the name of a dataset's work folder. It has no braces, so it is never taken for `{dataset}`.

    >>> work_folder_name("cam{1}")
    'cam(1)'
    """
    return dataset.replace("{", "(").replace("}", ")")


def as_text(value: Any) -> str:
    """Format a value as on a command line. Snakemake passes numbers as strings, so `90` and `"90"` must match."""
    if isinstance(value, Mapping):
        return "{" + ", ".join(f"{name}: {as_text(entry)}" for name, entry in value.items()) + "}"
    if isinstance(value, list | tuple):
        return "[" + ", ".join(map(as_text, value)) + "]"
    return str(value) if isinstance(value, str | Path) else json.dumps(value, default=str)
