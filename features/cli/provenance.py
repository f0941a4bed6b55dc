"""Trace an artifact's inputs and recipes back to the source videos and weights.

If there are several inputs of one kind, only the first is followed. --json includes all of them.

Your own code also shows its Git commit, its options with defaults, and the library versions.
"""

import argparse
from collections.abc import Iterator, Mapping
from textwrap import shorten
from typing import Any

from features.cli.shared import arguments, output, stores
from features.store.inspection.backend_names import with_backend_names
from features.store.inspection.provenance import describe_software, input_digests, iter_weights, trace_provenance
from features.store.inspection.recipe_diff import format_value
from features.store.lookup.stored_precision import configured_parameters
from features.utils.text.formatting import printable

EXAMPLE = """
features provenance plaza/test/1/flow
features provenance plaza/unusual/scores --json
"""
MAX_LINE_WIDTH = 110


def add_arguments(parser: argparse.ArgumentParser) -> None:
    """Add the command's options."""
    arguments.add_artifact(parser)
    arguments.add_lookup_options(parser)
    arguments.add_json(parser)


def run(args: argparse.Namespace) -> int:
    """Print the provenance as a tree."""
    kind, key = stores.open_library(args).locate(args.artifact)
    artifacts = trace_provenance(stores.open_stores(args), kind, key, everything=args.json)
    output.print_result(args, {"artifact": key, "made": artifacts}, lambda: "\n".join(_tree(artifacts, key, "", set())))
    return 0


def _tree(
    artifacts: Mapping[str, dict[str, Any]], key: str, indent: str, printed: set[str], note: str = ""
) -> Iterator[str]:
    """Yield the lines of an artifact and its inputs. An artifact that was already printed gets only one line."""
    artifact = artifacts[key]
    above = "" if key not in printed else ", see above"
    yield f"{indent}{artifact['kind']} {key[:12]}{output.format_source_names(artifact)}{note}{above}"
    if above:
        return
    printed.add(key)
    yield f"{indent}  by {format_recipe_line(artifact['recipe'])}"
    if "precision" in artifact:
        yield printable(f"{indent}  computed in {artifact['precision']} on {artifact['device']}")
    if "user_code" in artifact:
        yield from (printable(f"{indent}  {topic} {text}") for topic, text in describe_software(artifact).items())
    for name, digest in iter_weights(artifact["recipe"]):
        yield f"{indent}  weights {digest[:12]} ({printable(name)})"
    for role, entry in artifact["inputs"].items():
        first, *others = input_digests(entry) or [""]
        note = f", the first of {len(others) + 1:,}" if others else ""
        if "members" in artifact["inputs"] and role == "scores":  # of a fusion
            for member in filter(artifacts.__contains__, [first, *others]):
                yield from _tree(artifacts, member, f"{indent}  ", printed)
        elif first in artifacts:
            yield from _tree(artifacts, first, f"{indent}  ", printed, note)
        elif first:
            yield f"{indent}  {role} {first[:12]}{note}"


def format_recipe_line(recipe: Mapping[str, Any]) -> str:
    """Format a recipe as one line: its backend and as many parameters as fit, nested recipes last."""
    recipe = with_backend_names(recipe)
    parameters = sorted(configured_parameters(recipe).items(), key=lambda pair: isinstance(pair[1], Mapping))
    listed = ", ".join(f"{name} {_parameter(value)}" for name, value in parameters if value is not None)
    return printable(
        shorten(f"{recipe['backend']}, version {recipe['version']}: {listed}", MAX_LINE_WIDTH, placeholder=" ...")
    )


def _parameter(value: Any) -> str:
    """Abbreviate a parameter: a nested recipe to its backend, a weights file to its name."""
    if isinstance(value, Mapping):
        value = value.get("backend") or value.get("name") or value
    return format_value(value)
