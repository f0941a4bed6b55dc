"""The name of a generated config, and the comment that says what it was generated from."""

import hashlib
import json
import math
import re
from collections.abc import Container, Mapping
from itertools import takewhile
from pathlib import Path
from typing import Any, Literal

from features.store.lookup.naming import config_name
from features.store.runs.names import GENERATED_SUFFIX

# The first line identifies generated files, so it must not change.
GENERATED_MARK = (
    "# Written by a command of `features`, and written anew by the next one. To change it, copy it, and name the copy:"
)
TRIAL_STEM = "config-trial"
_GENERATED_NAME = re.compile(rf"(config|config-limit|{TRIAL_STEM})({GENERATED_SUFFIX})*\.yaml")
# The name of the run follows as a JSON string, so that Snakemake gives the same name to a run of the file.
ORIGIN_PREFIX = "# Generated from: "
# Followed by yes or no. `run VIDEOS --config clips=i3d` is named after the default file, but does not read it.
FILE_READ_PREFIX = "# That file was read: "
# Followed by that file's keys, as YAML in a JSON string. The file may be edited before this one runs.
FILE_VALUES_PREFIX = "# Before the overrides, it had: "
CHECKSUM_PREFIX = "# Checksum: "


def generated_file(work: Path, overrides: Container[str] = ()) -> Path:
    """Return the file that a command generates for these overrides.

    One with `limit` has its own, so that it leaves the default detector's settings alone.
    """
    return replaceable_file(work, "config-limit" if "limit" in overrides else "config")


def replaceable_file(work: Path, stem: str) -> Path:
    """Return `STEM.yaml`, or a longer name if that file is the user's. Once it exists, the longer name stays."""
    file = work / f"{stem}.yaml"
    longer = f"{stem}{GENERATED_SUFFIX}"
    if _author(file) == "user" or _author(file.with_stem(longer)) == "command":
        return replaceable_file(work, longer)
    return file


def _author(file: Path) -> Literal["user", "command", "nobody"]:
    """Return who wrote a config. A copy of a generated one is the user's; its header still names the original.

    If that is gone, the file has either moved with its folder, or it is a copy. It is then replaced only if unedited.
    """
    try:
        text = file.read_text(encoding="utf-8", errors="replace")
    except FileNotFoundError, NotADirectoryError:
        return "user" if file.is_symlink() else "nobody"
    if not text.startswith(GENERATED_MARK):
        return "user"

    named = re.search(r"^#.* --configfile '?(.+?)'?$", text, re.MULTILINE)
    original = Path(named[1]) if named else file
    is_copy = not original.samefile(file) if original.exists() else _is_edited(text)
    return "user" if is_copy else "command"


def checksum_comment(text: str) -> str:
    """Return the line by which `_is_edited` recognises the rest of a generated config."""
    return f"{CHECKSUM_PREFIX}{hashlib.sha256(text.encode()).hexdigest()[:16]}\n"


def _is_edited(text: str) -> bool:
    """Return whether a generated config has changed since it was written. Releases before 0.11.0 left no checksum."""
    stated = re.search(rf"^{CHECKSUM_PREFIX}.*\n", text, re.MULTILINE)
    return stated is not None and stated[0] != checksum_comment(text.replace(stated[0], "", 1))


def find_generated_file(named: str, work: Path) -> Path | None:
    """Return the file of the config `named`, if it is a generated one in `work`. A copy is the user's own."""
    file = work / Path(named).name
    has_generated_name = _GENERATED_NAME.fullmatch(file.name) and named == config_name([file], {})
    return file if has_generated_name and _author(file) != "user" else None


def header_of_copy(file: Path) -> str:
    """Return the opening comments of a user's copy of a generated config; "" for any other file."""
    if not file.is_file() or _author(file) != "user":
        return ""
    lines = file.read_text(encoding="utf-8", errors="replace").splitlines(keepends=True)
    header = "".join(takewhile(lambda line: line.startswith("#"), lines))
    return header if header.startswith(GENERATED_MARK) else ""


def read_origin(file: Path) -> str:
    """Return the name of the config from which a file was generated; "" if it has no such comment."""
    try:
        return str(json.loads(_read_comment(file, ORIGIN_PREFIX)))
    except ValueError:
        return ""


def was_origin_read(file: Path) -> str:
    """Return whether a generated config's values come from the file in its origin: "yes", "no", or "" if unknown."""
    return _read_comment(file, FILE_READ_PREFIX)


def origin_comments(origin: str, was_read: str) -> str:
    """Return the lines that `read_origin` and `was_origin_read` read."""
    if not origin:
        return ""
    return f"{ORIGIN_PREFIX}{json.dumps(origin)}\n" + (f"{FILE_READ_PREFIX}{was_read}\n" if was_read else "")


def read_origin_values(file: Path) -> dict[str, Any] | None:
    """Return the keys that the file in a generated config's origin had; None if no file was read."""
    import yaml  # readers of a store should not wait for it

    try:
        values = yaml.safe_load(str(json.loads(_read_comment(file, FILE_VALUES_PREFIX))))
    except ValueError, yaml.YAMLError:
        return None
    return values if isinstance(values, dict) else None


def values_comment(values: Mapping[str, Any] | None) -> str:
    """Return the line that `read_origin_values` reads."""
    import yaml

    if values is None:
        return ""
    text = yaml.safe_dump(dict(values), default_flow_style=True, sort_keys=False, width=math.inf)
    return f"{FILE_VALUES_PREFIX}{json.dumps(text.strip())}\n"


def _read_comment(file: Path, prefix: str) -> str:
    try:
        lines = file.read_text(encoding="utf-8").splitlines()
    except OSError, ValueError:
        return ""
    return next((line.removeprefix(prefix) for line in lines if line.startswith(prefix)), "")
