"""Pickles what the API returns. `test_pickles` runs this file with a release's code, in a project that has run."""

import dataclasses
import importlib
import inspect
import pickle
from contextlib import suppress
from pathlib import Path

from pydantic import BaseModel

import features
from features.config.resolve import resolve
from features.config.schema import load_config, read_config
from features.report.runs import list_runs

BUILT_IN = {"flow": "dis", "motion": "dis", "boxes": "motion"}


def api_objects():
    """Return the objects that programs keep in a cache or a checkpoint."""
    from features.torch import Windows

    library = features.open("store")
    config = load_config(Path("config.yaml"))
    clips = library.read("v", "test/ea", "clips")
    return {
        "runs": list_runs(library),
        "library": library,
        "unread library": features.open("store"),
        "config": config,
        "stages": resolve(read_config({"root": "v", "features": BUILT_IN, "models": ["unusual"]}), "folder"),
        "metadata": library.dataset("v"),
        "artifact": clips,
        "array": clips["features"],
        "inputs": library.inputs("v", "test", supervision="frames"),
        "training inputs": library.inputs("v", "train"),
        "windows": Windows(library, "v", ["clips"], length=4),
    }


def field_names(cls):
    if issubclass(cls, BaseModel):
        return list(cls.model_fields)
    return [field.name for field in dataclasses.fields(cls)] if dataclasses.is_dataclass(cls) else []


def blank_records():
    """Yield an instance of each public dataclass and pydantic model, with None in all its fields."""
    package = Path(features.__file__).parent
    for file in sorted(package.rglob("*.py")):
        name = ".".join(file.relative_to(package.parent).with_suffix("").parts).removesuffix(".__init__")
        if "._" in name:
            continue
        with suppress(ModuleNotFoundError):  # an extra
            members = vars(importlib.import_module(name)).items()
            classes = (value for key, value in members if isinstance(value, type) and not key.startswith("_"))
            yield from (blank(cls) for cls in classes if cls.__module__ == name and is_plain_record(cls))


def is_plain_record(cls):
    return field_names(cls) and cls.__reduce__ is object.__reduce__ and not inspect.isabstract(cls)


def blank(cls):
    if issubclass(cls, BaseModel):
        return cls.model_construct(**dict.fromkeys(field_names(cls)))
    record = cls.__new__(cls)
    for name in field_names(cls):
        object.__setattr__(record, name, None)
    return record


if __name__ == "__main__":
    Path("api.pickle").write_bytes(pickle.dumps(api_objects()))
    Path("records.pickle").write_bytes(pickle.dumps(list(blank_records())))
