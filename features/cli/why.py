"""Explain which parameters, weights or inputs set an artifact apart from the most similar one, and show its recipe.

The comparison is with the most similar artifact of the same kind. Each line reads `field: other -> this one`. A note
says if the config has been edited and now asks for another artifact.
"""

import argparse
import os
from dataclasses import asdict
from pathlib import Path
from typing import TYPE_CHECKING

from features.cli.shared import arguments, configs, output, stores
from features.errors import FeaturesError
from features.store.inspection.recipe_diff import RecipeComparison, compare_with_nearest
from features.store.library import Library
from features.store.lookup.naming import config_name
from features.store.manifest import Manifest, project_id
from features.utils.text.formatting import printable

if TYPE_CHECKING:
    from features.pipeline.state.run import Run

EXAMPLE = """
features why plaza/test/1/flow
features why 3fa9c1 --json
"""


def add_arguments(parser: argparse.ArgumentParser) -> None:
    """Add the command's options."""
    arguments.add_artifact(parser)
    arguments.add_lookup_options(parser)
    arguments.add_json(parser)


def run(args: argparse.Namespace) -> int:
    """Print the differences from the most similar artifact."""
    store = stores.open_stores(args)
    library = stores.open_library(args, store)
    kind, key = library.locate(args.artifact)
    comparison = compare_with_nearest(store, kind, key)
    note = _config_note(args, library, kind, key)
    result = {
        "kind": comparison.meta["kind"],
        "key": comparison.meta["key"],
        "recipe": comparison.meta["recipe"],
        "inputs": comparison.meta["inputs"],
        "kin": comparison.kin.key if comparison.kin else None,
        "differences": [asdict(difference) for difference in comparison.differences],
        "compared": comparison.compared,
        "others": comparison.others,
        "note": note,
    }
    output.print_result(args, result, lambda: _format_comparison(comparison, note))
    return 0


def _config_note(args: argparse.Namespace, library: Library, kind: str, key: str) -> str:
    """Say if the config of a named artifact now asks for another one; "" if it does not, or if there is no config."""
    for manifest in library.roots:
        file = _config_file(args, manifest)
        if file is None or (kind, key) not in manifest.keys():  # noqa: SIM118
            continue
        try:
            planned = _inspect_config(args, file)
        except (FeaturesError, ImportError) as error:  # reading a store needs neither the videos nor the pipeline
            return f"cannot check whether {file} still asks for this artifact: {error}"
        if planned.called in manifest.datasets:
            from features.pipeline.dry_run.outdated import outdated_note

            return outdated_note(planned, manifest, kind, key)
    return ""


def _config_file(args: argparse.Namespace, manifest: Manifest) -> Path | None:
    """Return the file of a manifest's config if it ran in this folder, or else the selected one; None if absent."""
    is_here = manifest.project == project_id(Path.cwd())
    is_selected = args.config_file is not arguments.DEFAULT_CONFIG
    file = Path(manifest.file_read) if is_here and not is_selected else args.config_file
    return file if os.path.isfile(file) else None  # noqa: PTH113  (a name with overrides may be too long for a path)


def _inspect_config(args: argparse.Namespace, file: Path) -> "Run":
    from features.pipeline.planning.inspection import inspect_run
    from features.pipeline.planning.other_runs import name_run

    selected = argparse.Namespace(**{**vars(args), "config_file": file})
    config = configs.load_config_from_args(selected, store=[str(path) for path in stores.store_paths(args)])
    named = config_name([file], configs.parse_overrides(args.config))
    return name_run(inspect_run(config, named))


def _format_comparison(comparison: RecipeComparison, note: str) -> str:
    lines = [
        f"{comparison.meta['kind']} {comparison.meta['key'][:12]}{output.format_source_names(comparison.meta)}",
        *([printable(f"note: {note}")] if note else []),
        *_difference_lines(comparison),
    ]
    return "\n".join([*lines, "", "recipe", *output.format_nested(comparison.meta["recipe"])])


def _difference_lines(comparison: RecipeComparison) -> list[str]:
    """Return lines that name the most similar artifact and list the differences from it."""
    if comparison.kin is None or comparison.kin_meta is None:
        return ["no other readable artifact of this kind"]
    lines = [f"most similar: {comparison.kin.key[:12]}{output.format_source_names(comparison.kin_meta)}"]
    lines += [f"  {difference}" for difference in comparison.differences]
    if comparison.compared < comparison.others:
        lines.append(f"(compared with {comparison.compared} of the {comparison.others} others of its kind)")
    return lines
