"""The config: what the user asks for. It is checked when it is read."""

import os
import re
import unicodedata
from collections.abc import Callable, Iterator, Mapping
from contextlib import contextmanager
from pathlib import Path
from typing import Any, Literal

from pydantic import BaseModel, ConfigDict, Field, ValidationError, field_validator

from features.config.yaml_loader import PATHS, read_yaml, refuse_repeated
from features.errors import ConfigError, ConfigErrors, FeaturesError
from features.installation import config_names
from features.registry import find, names, nearest, require_name
from features.store.store import Store
from features.utils.paths import each_path, typed_path
from features.validation import only_known, refusal, refuse_switches

Choice = str | dict[str, Any]
Choices = Choice | tuple[Choice, ...]
# Stands for the folder of a data set in a config for others.
VIDEOS = "VIDEOS"
OFF = "off"  # of the key `names`; YAML reads it as False


class Extra(BaseModel):
    """Features and models that are added for one data set only, e.g. because only this one has published poses."""

    model_config = ConfigDict(frozen=True, extra="forbid")

    features: dict[str, Choices] = Field(default_factory=dict)
    models: tuple[dict[str, Any], ...] = ()

    @field_validator("models", mode="before", json_schema_input_type=Choice | tuple[Choice, ...] | None)
    @classmethod
    def _named(cls, value: Any) -> Any:
        return _by_name(value)


class Config(BaseModel):
    """All keys of `config.yaml` and of `snakemake --config key=value`."""

    model_config = ConfigDict(frozen=True, extra="forbid")

    dataset: Choice = Field(
        "plaza",
        description="the data set: its name, or a mapping with `name`, its options, and `as` for another name; with a "
        "`root` alone it is `folder`, your own videos",
    )
    root: Path | None = Field(None, description="folder of the data set; `plaza` needs none")
    store: tuple[Path, ...] = Field(
        (Path("store"),),
        description="folder of the feature store, or several: results are written to the first and read from all",
    )
    work: Path = Field(Path("work"), description="folder for plans, logs, checkpoints and the report")
    weights: tuple[Path, ...] = Field((Path("weights"),), description="one or more folders with weights files")
    published: dict[str, Path] = Field(
        default_factory=dict,
        description="published files: a mapping from `poses`, `boxes`, `clips` or `flow` to a folder or a file",
    )
    format: Literal["zarr", "hdf5"] = Field("zarr", description="file format of new artifacts; the store reads both")
    device: str = Field("auto", description="`auto`, `cpu`, `cuda` or `cuda:N`")
    reader: Literal["pyav", "decord"] = Field(
        "pyav", description="library that decodes videos: `pyav` or `decord`; pixels and keys are the same with either"
    )
    batch: int | None = Field(None, ge=1, description="videos in one job; without it a job takes about ten minutes")
    features: dict[str, Choices] = Field(
        default_factory=dict,
        description="features to compute: each with a preset, a backend, a mapping of parameters, or a list of these",
    )
    models: tuple[dict[str, Any], ...] = Field(
        (), description="models to train and score: names, or mappings with `name` and parameters"
    )
    missing_labels: Literal["error", "skip"] = Field(
        "error", description="what to do with a model whose training labels are missing: `error` or `skip`"
    )
    learned: str = Field(
        "",
        description="another data set, or the config file that learned from it: its features and models are used, and "
        "nothing is learned again",
    )
    only: dict[str, Extra] = Field(
        default_factory=dict,
        description="`features` and `models` that are added for one data set: a mapping from its name",
    )
    names: Choice = Field(
        "",
        description="a detector that says in the report what is unusual, such as a bicycle: a model of Hugging Face's "
        "hub, an ONNX file with COCO's classes, or a mapping with `backend`; `off` for none",
    )
    protocols: tuple[str, ...] = Field(
        ("raw",), description="how scores are smoothed and judged: one or more protocols"
    )
    plan: Literal["missing", "all"] = Field(
        "missing", description="`all` also lists jobs whose results are in the store"
    )
    retry: Literal["", "failed"] = Field("", description="`failed` tries videos again that failed in an earlier run")
    force: bool = Field(False, description="start even if the disk seems too small")

    @field_validator("dataset")
    @classmethod
    def _callable(cls, value: Choice) -> Choice:
        name = value.get("as", "-") if isinstance(value, dict) else "-"
        if not isinstance(name, str) or not name.strip(". ") or "/" in name or not name.isprintable():
            how = "without slashes" if isinstance(name, str) else "in quotes"
            raise ValueError(f"'as' is {name!r}; expected a name {how}, e.g. as: lobby")
        if isinstance(value, dict) and (own := {"root", "work"} & value.keys()):
            raise ValueError(f"{min(own)!r} is a key of its own; put it next to 'dataset'")
        return value

    @field_validator("store", "weights", mode="before", json_schema_input_type=Path | tuple[Path, ...])
    @classmethod
    def _one_or_many(cls, value: Any) -> Any:
        return (value,) if isinstance(value, str | Path) else value

    @field_validator("store")
    @classmethod
    def _any_store(cls, value: tuple[Path, ...]) -> tuple[Path, ...]:
        if not value:
            raise ValueError("expected a folder, or several")
        return value

    @field_validator("work")
    @classmethod
    def _without_braces(cls, value: Path) -> Path:
        if has_braces(value):
            raise ValueError("expected a folder without { and }, which Snakemake takes for a wildcard")
        return value

    @field_validator("protocols", mode="before", json_schema_input_type=str | tuple[str, ...])
    @classmethod
    def _one_protocol(cls, value: Any) -> Any:
        return (value,) if isinstance(value, str) else value

    @field_validator("models", mode="before", json_schema_input_type=Choice | tuple[Choice, ...] | None)
    @classmethod
    def _named(cls, value: Any) -> Any:
        return _by_name(value)

    @field_validator("names", mode="before", json_schema_input_type=Choice | Literal[False] | None)
    @classmethod
    def _named_or_off(cls, value: Any) -> Any:
        return OFF if value is False else "" if value is None else value

    @field_validator("device")
    @classmethod
    def _device(cls, value: str) -> str:
        if not re.fullmatch("auto|cpu|cuda(:[0-9]+)?", value):
            raise ValueError("expected auto, cpu, cuda or cuda:N")
        return value

    @field_validator("retry", mode="before")
    @classmethod
    def _nothing(cls, value: Any) -> Any:
        return value or ""

    @property
    def dataset_name(self) -> str:
        """The data set's name in the registry."""
        return self.dataset if isinstance(self.dataset, str) else str(self.dataset.get("name", ""))

    @property
    def dataset_options(self) -> dict[str, Any]:
        """The data set's own options, e.g. `{"part": "ped2"}`."""
        options = {} if isinstance(self.dataset, str) else self.dataset
        return {name: value for name, value in options.items() if name not in ("name", "as")}

    @property
    def given_name(self) -> str:
        """The name that the config gives to its data set; "" if it gives none."""
        return "" if isinstance(self.dataset, str) else unicodedata.normalize("NFC", self.dataset.get("as", ""))

    @property
    def own_folder(self) -> str:
        """The folder of the user's own videos; "" for a published data set."""
        if self.root is None or not find("dataset", self.dataset_name).own:
            return ""
        return os.path.normpath(self.root.absolute())

    @property
    def asked(self) -> dict[str, Any]:
        """What others must write into a config to compute the same features. Folders are words in capitals."""
        folders: dict[str, Any] = {} if self.root is None else {"root": VIDEOS}
        if self.published:
            folders["published"] = {role: role.upper() for role in self.published}
        return {"dataset": _without_folders(self.dataset), **folders, "features": _without_folders(self.features)}

    def called(self, dataset: str) -> str:
        """The data set's name in commands, in Python and in the report; `dataset` is its full name.

        The config can give the name. Without one, a folder of the user's own videos has the folder's name.
        """
        folder = os.fsencode(Path(self.own_folder).name).decode("utf-8", "backslashreplace")
        return self.given_name or unicodedata.normalize("NFC", folder) or dataset


def _without_folders(value: Any) -> Any:
    """A value as JSON. Of a path that says where something is on this machine, only the name of the file is left."""
    if isinstance(value, Mapping):
        return {str(name): _without_folders(entry) for name, entry in value.items()}
    if isinstance(value, list | tuple):
        return [_without_folders(entry) for entry in value]
    if not isinstance(value, str | Path):
        return value
    path = Path(value)
    return path.name if path.is_absolute() or path.parts[:1] in (("..",), ("~",)) else value


def open_store(config: Config) -> Store:
    """The stores of a config. The first one is created if it does not exist."""
    return Store(config.store[0], config.format, create=True, others=config.store[1:])


def has_braces(path: Path | str) -> bool:
    """True if Snakemake would take a part of a path for a wildcard, as in `runs/{today}`."""
    return not {"{", "}"}.isdisjoint(str(path))


def _by_name(value: Any) -> Any:
    """One model or a list of them as a list of mappings. Anything else is refused later, by the schema."""
    listed = [value] if isinstance(value, str | dict) else value or ()
    if not isinstance(listed, list | tuple):
        return value
    return [{"name": entry} if isinstance(entry, str) else entry for entry in listed]


def _with_extras(config: Config) -> Config:
    """The config with the extras of its data set. `only` is empty then, so they are not added twice."""
    extra = config.only.get(config.dataset_name, Extra())
    return config.model_copy(
        update={
            "features": {**config.features, **extra.features},
            "models": (*config.models, *extra.models),
            "only": {},
        }
    )


def with_paths(values: Mapping[str, Any], change: Callable[[str], str] = typed_path) -> dict[str, Any]:
    """The keys of a config with the real paths for `~` and for variables such as `$SCRATCH`, or other `change`s.

    Raises ConfigError if a variable has no value.
    """
    return {name: each_path(value, change, among_words=name not in PATHS) for name, value in values.items()}


def read_config(values: Mapping[str, Any], typed: bool = True) -> Config:
    """Validate a config. If a person `typed` it, `~` and variables in its paths are expanded (`with_paths`).

    Raises ConfigError with each wrong key, its value, and the nearest valid name.
    """
    config, errors = read_valid_keys(values, typed)
    if errors:
        raise ConfigErrors.of(errors)
    return config


def read_valid_keys(values: Mapping[str, Any], typed: bool = True) -> tuple[Config, list[FeaturesError]]:
    """A config without its invalid keys, unknown features and unknown models, and one error for each of those."""
    refuse_repeated(values)
    options = values.get("dataset") or {}
    if values.get("root") and isinstance(options, Mapping) and "name" not in options:
        # A root without a dataset is a folder of the user's videos, not a place for the demo.
        values = {**values, "dataset": {"name": "folder", **options} if options else "folder"}
    errors: list[FeaturesError] = []
    valid: dict[str, Any] = {}
    for key, value in values.items():
        with collecting(errors):
            valid[key] = _valid_value(key, value, typed)
    config = Config.model_validate(valid)
    features, models = {}, []
    for kind, choice in _with_extras(config).features.items():
        with collecting(errors):
            require_name("feature", kind)
            features[kind] = choice
    for model in _with_extras(config).models:
        with collecting(errors):
            if "name" not in model:
                raise ConfigError(f"config key 'models': {model} has no name; there are: {', '.join(names('model'))}")
            require_name("model", str(model["name"]))
            models.append(model)
    return config.model_copy(update={"features": features, "models": tuple(models), "only": {}}), errors


def _valid_value(key: str, value: Any, typed: bool) -> Any:
    only_known("config", [key], Config.model_fields, "key")
    expanded = with_paths({key: value})[key] if typed else value
    try:
        alone = Config.model_validate({key: expanded})
    except ValidationError as error:
        where, what = refusal(error, Config)
        raise ConfigError(f"config key {where!r}: {what}") from None
    if key == "batch":
        refuse_switches("config key 'batch'", value, alone.batch)
    for dataset in (alone.dataset_name, *alone.only):
        require_name("dataset", dataset)
    return expanded


@contextmanager
def collecting(errors: list[FeaturesError]) -> Iterator[None]:
    """Append a ConfigError of the block to `errors`, and continue after it."""
    try:
        yield
    except ConfigError as error:
        errors.append(error)


def load_config(path: Path, **changes: Any) -> Config:
    """Read the config in a YAML file; `changes` replace single keys.

    Raises ConfigError if the file is missing or not a YAML mapping.
    """
    return read_config({**config_keys(path), **changes})


def config_keys(path: Path) -> dict[str, Any]:
    """The keys of a config file as they stand there. Raises ConfigError as `load_config` does."""
    if not path.exists():
        known = config_names()
        listed = f"a file, or one of {', '.join(known)}"
        raise ConfigError(f"no config file at {path}{nearest(path.stem, known)}; say --config-file with {listed}")
    values = read_yaml(path) or {}
    if not isinstance(values, dict):
        raise ConfigError(f"{path} holds {type(values).__name__}, expected a mapping of config keys")
    return values
