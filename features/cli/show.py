"""Show an artifact's recipe, inputs, arrays and statistics, and where and how it was computed."""

import argparse
from typing import Any

from features.cli.shared import arguments, output, stores
from features.store.artifact import Artifact
from features.store.inspection.backend_names import with_backend_names
from features.utils.text.formatting import format_size

EXAMPLE = """
features show plaza/test/1/flow
features show 3fa9c1
features show plaza/unusual/scores --json
"""
# Left out of the last section of the text output; --json has everything.
_HIDDEN = ("leaves", "recipe", "statistics", "inputs")


def add_arguments(parser: argparse.ArgumentParser) -> None:
    """Add the command's options."""
    arguments.add_artifact(parser)
    arguments.add_lookup_options(parser)
    arguments.add_json(parser)


def run(args: argparse.Namespace) -> int:
    """Print the artifact's metadata."""
    store, (kind, key) = stores.open_stores(args), stores.open_library(args).locate(args.artifact)
    with store.open(kind, key) as artifact:
        arrays = {name: _describe_array(artifact, name) for name in artifact.names}
        path = store.find(kind, key)
        result = {**artifact.meta, "file": str(path), "bytes": path.stat().st_size if path else 0, "arrays": arrays}
    output.print_result(args, result, lambda: _format_artifact(result))
    return 0


def _describe_array(artifact: Artifact, name: str) -> dict[str, Any]:
    raw = artifact.raw(name)
    return {"shape": list(raw.shape), "dtype": str(raw.dtype), "columns": list(raw.columns), **raw.attrs}


def _format_artifact(result: dict[str, Any]) -> str:
    arrays = result.pop("arrays")
    lines = [f"{result['kind']} {result['key']}", f"file      {result.pop('file')}, {format_size(result['bytes'])}"]
    sections = {
        "recipe": output.format_nested(with_backend_names(result["recipe"])),
        "inputs": output.format_nested(result["inputs"]),
        "arrays": [
            f"  {name}: {array['dtype']} {tuple(array['shape'])} {_format_array_notes(array)}".rstrip()
            for name, array in arrays.items()
        ],
        "statistics": output.format_nested(result["statistics"]),
        "metadata": output.format_nested({name: value for name, value in result.items() if name not in _HIDDEN}),
    }
    for title, content in sections.items():
        lines += ["", title, *content]
    return "\n".join(lines)


def _format_array_notes(array: dict[str, Any]) -> str:
    notes = []
    if array.get("scale_factor") is not None:
        notes.append(f"x {array['scale_factor']}")
    if array.get("units"):
        notes.append(str(array["units"]))
    if "read_size" in array:
        notes.append("resized to {} x {} on reading".format(*array["read_size"]))
    if array["columns"]:
        notes.append(", ".join(array["columns"]))
    return " · ".join(notes)
