"""Running a config through the workflow and printing its results."""

import json
import sys
from collections.abc import Mapping
from contextlib import AbstractContextManager, nullcontext, redirect_stdout
from pathlib import Path
from typing import Any

from features.cli.shared.running.execution import finished_run


def run_config(file: Path, values: Mapping[str, Any] | None, cores: int, get_weights: bool = False) -> int:
    """Run a config file with a progress display, then print the summary.

    `values` are the keys of a new config, which is written to `file` once it is validated. With `get_weights`, missing
    weight files are downloaded without a prompt. It waits for any other run in the same work folder.

    Returns 0, or 1 if a video or a model failed.
    """
    with finished_run(file, values, cores, get_weights) as status:
        return status


def text_output(as_json: bool) -> AbstractContextManager[object]:
    """Return the context for a command's text. With --json it goes to stderr, which leaves stdout to the JSON."""
    return redirect_stdout(sys.stderr) if as_json else nullcontext()


def read_events(file: Path) -> dict[str, Any]:
    """Read the `events.json` of the config in `file`, and add the `folder` that its clip paths start from."""
    from features.config.schema import read_config_keys
    from features.pipeline.checks.config_errors import check_config

    work = check_config(read_config_keys(file)).work
    return {"folder": str(work.absolute()), **json.loads((work / "events.json").read_text(encoding="utf-8"))}
