"""The implementation of `features.run`, which does what the command does and returns the results."""

import os
from collections.abc import Mapping
from dataclasses import dataclass
from functools import partial
from pathlib import Path
from textwrap import shorten
from typing import Any

from features.cli.shared.running.execution import finished_run
from features.config.data_digest import has_read_data_of
from features.config.files.origin import generated_file
from features.config.model_trials import file_for_run
from features.config.schema import Config, expand_paths, open_store, read_config, read_config_keys
from features.config.store_variable import warn_of_ignored_variable
from features.errors import ConfigError
from features.installation import default_config, find_config_file
from features.pipeline.planning.other_runs import name_of_run
from features.pipeline.planning.run_loader import open_dataset
from features.pipeline.state.plan import load_plan
from features.pipeline.state.receipts import failed_models, failed_videos
from features.pipeline.state.report_outputs import report_path
from features.report.results.rows import manifest_rows
from features.store.library import Library
from features.store.lookup.naming import config_name
from features.store.manifest import Manifest
from features.store.runs.names import name_with_weights, run_name
from features.user_code.references import anchor_override, map_references
from features.user_code.running.loader import reject_call_on_import
from features.utils.process.system import usable_cores


@dataclass(frozen=True)
class RunResult:
    """The results of `features.run`.

    Attributes:
        rows: One dict per model (averaged over its seeds), baseline and oracle, with the columns of
            `features runs --csv`. Metrics are fractions under the config's first protocol, or None where they are
            undefined. Empty if the videos have no labels.
        report: The path of the HTML report, or with `report: table` of `summary.txt`. The next run in the same work
            folder replaces it.
        failed: Model label or video ID -> why it failed. Empty if everything was done.
    """

    rows: list[dict[str, Any]]
    report: Path
    failed: dict[str, str]

    def _repr_pretty_(self, printer: Any, cycle: bool) -> None:
        """Summarise the fields in IPython. The run has already printed its table, with the caveats."""
        report = self.report.relative_to(Path.cwd()) if self.report.is_relative_to(Path.cwd()) else self.report
        models = shorten(", ".join(str(row["model"]) for row in self.rows), 60, placeholder=" ...")
        rows = f"{len(self.rows)}, for pandas.DataFrame: {models}" if self.rows else "none"
        failed = shorten(", ".join(self.failed), 100, placeholder=" ...") or "nothing"
        printer.text(f"RunResult\n    .rows    {rows}\n    .report  {report}\n    .failed  {failed}")


def run_pipeline(
    file: Any, changes: Mapping[str, Any], cores: int | None, get_weights: bool, get_data: bool = False
) -> RunResult:
    """Run a config with some keys replaced. Implements `features.run`."""
    reject_call_on_import("features.run")
    cores = _plain("cores", cores)
    if cores is not None and (not isinstance(cores, int) or cores < 1):
        raise ConfigError(f"'cores' is {cores!r}; expected a positive integer")
    if not isinstance(file, str | os.PathLike | None):
        raise ConfigError(f"'config' is a {type(file).__name__}; pass a file, and config keys as keyword arguments")
    changes = {key: _plain(key, value) for key, value in changes.items()}
    path, values = _config_to_run(file, changes)
    config = read_config(read_config_keys(path)) if values is None else read_config(values, typed=False)
    if "store" not in changes:
        warn_of_ignored_variable(config)
    earlier = set(config.work.glob("plans/*"))
    named = config_name([path], {})
    if file is None:
        origin = name_with_weights(generated_file(config.work) if changes else path, changes)
    else:
        origin = run_name([_find_file(file)], changes)
    with finished_run(
        path,
        values,
        cores or usable_cores(),
        get_weights,
        origin,
        brief=True,
        get_data=get_data,
        origin_read="" if file is None else "yes",
        is_trial=file is not None,
    ) as status:
        failed = _failures(config, named, earlier) if status else {}
        return RunResult(_result_rows(config, named), report_path(config).absolute(), failed)


def _find_file(file: Any) -> Path:
    return find_config_file(os.fspath(Path(file).expanduser()))


def _config_to_run(file: Any, changes: Mapping[str, Any]) -> tuple[Path, dict[str, Any] | None]:
    """Return (config file, None) to run a file as it is, or (file to generate, its keys)."""
    path = default_config() if file is None else _find_file(file)
    if not changes:
        return path, None
    keys = changes
    if file is not None:
        keys = read_config_keys(path) | map_references(changes, partial(anchor_override, config=path))
    values = expand_paths(keys)
    return file_for_run(read_config(values, typed=False).work, changes, values, path), values


def _plain(key: str, value: Any) -> Any:
    """Convert an argument to what a config file can hold. Raises ConfigError if it cannot."""
    if isinstance(value, Mapping):
        return {name: _plain(key, entry) for name, entry in value.items()}
    if isinstance(value, list | tuple | range):
        return [_plain(key, entry) for entry in value]
    if isinstance(value, os.PathLike):
        return os.fspath(value)
    if callable(value):
        name = getattr(value, "__name__", "NAME")
        raise ConfigError(f"'{key}': jobs run in other processes, so save {name} in a file and pass \"FILE.py:{name}\"")
    if hasattr(value, "tolist"):  # NumPy's scalars and arrays
        return value.tolist()
    if not isinstance(value, str | int | float | None):
        raise ConfigError(f"'{key}' contains a {type(value).__name__}; use numbers, text, lists and mappings")
    return value


def _failures(config: Config, named: str, earlier: set[Path]) -> dict[str, str]:
    """Return what failed in the latest plan of the config, which is not among the `earlier` ones."""
    plans = (plan.parent for plan in sorted(config.work.glob("plans/*/plan.zip"), reverse=True))
    folder = next(folder for folder in plans if folder not in earlier and load_plan(folder).named == named)
    return failed_models(folder) | failed_videos(folder)


def _result_rows(config: Config, named: str) -> list[dict[str, Any]]:
    called = config.called(open_dataset(config).name)
    library = Library(open_store(config))
    name = name_of_run(named, config, called)

    def is_this_run(run: Manifest) -> bool:
        """Its manifest lacks the overrides of the data that change nothing."""
        has_name = run.identity._replace(data=name.data) == name and run.identity.data <= name.data
        return has_name and called in run.datasets and (run.identity == name or has_read_data_of(run, config))

    return manifest_rows(library, next(filter(is_this_run, library.selection.runs)))
