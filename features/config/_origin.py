"""The comment in a generated config that says what it was generated from."""

import json
from pathlib import Path

from features.store.naming import config_name

# A comment, not a key, so that earlier versions can run the file. The name follows as a JSON string.
ORIGIN_PREFIX = "# Generated from: "


def origin_of(named: str, work: Path) -> str:
    """Return the origin of the config `named`, if it is the generated one in `work`. A copy is the user's own."""
    file = work / "config.yaml"
    return read_origin(file) if named == config_name([file], {}) else ""


def read_origin(file: Path) -> str:
    try:
        lines = file.read_text(encoding="utf-8").splitlines()
        return next(
            (str(json.loads(line[len(ORIGIN_PREFIX) :])) for line in lines if line.startswith(ORIGIN_PREFIX)), ""
        )
    except (OSError, ValueError):
        return ""
