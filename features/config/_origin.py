"""The comment in a generated config that says what it was generated from."""

import json
from collections.abc import Container
from pathlib import Path

from features.store.naming import config_name

# A comment, not a key, so that earlier versions can run the file. The name follows as a JSON string.
ORIGIN_PREFIX = "# Generated from: "
# Followed by yes or no. `run VIDEOS --config clips=i3d` is named after the default file, but does not read it.
FILE_READ_PREFIX = "# That file was read: "


def generated_file(work: Path, overrides: Container[str] = ()) -> Path:
    """Return the file that a command generates for these overrides.

    One with `limit` has its own, and thus its own manifest: the full run may have needed a generated file too.
    """
    return work / ("config-limit.yaml" if "limit" in overrides else "config.yaml")


def find_generated_file(named: str, work: Path) -> Path | None:
    """Return the file of the config `named`, if it is a generated one in `work`. A copy is the user's own."""
    files = (generated_file(work), generated_file(work, ["limit"]))
    return next((file for file in files if named == config_name([file], {})), None)


def origin_of(named: str, work: Path) -> str:
    """Return the origin of the config `named`; "" if it is not a generated one in `work`."""
    file = find_generated_file(named, work)
    return read_origin(file) if file else ""


def read_origin(file: Path) -> str:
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


def _read_comment(file: Path, prefix: str) -> str:
    try:
        lines = file.read_text(encoding="utf-8").splitlines()
    except (OSError, ValueError):
        return ""
    return next((line.removeprefix(prefix) for line in lines if line.startswith(prefix)), "")
