"""Explain which parameters, weights or inputs set an artifact apart from the most similar one, and show its recipe.

The comparison is with the most similar artifact of the same kind. Each line reads `field: other -> this one`.
"""

import argparse
from dataclasses import asdict

from features.cli.shared import arguments, output, stores
from features.store.recipe_diff import RecipeComparison, compare_with_nearest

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
    comparison = compare_with_nearest(stores.open_stores(args), *stores.open_library(args).locate(args.artifact))
    result = {
        "kind": comparison.meta["kind"],
        "key": comparison.meta["key"],
        "recipe": comparison.meta["recipe"],
        "inputs": comparison.meta["inputs"],
        "kin": comparison.kin.key if comparison.kin else None,
        "differences": [asdict(difference) for difference in comparison.differences],
        "compared": comparison.compared,
        "others": comparison.others,
    }
    output.print_result(args, result, lambda: _format_comparison(comparison))
    return 0


def _format_comparison(comparison: RecipeComparison) -> str:
    lines = [
        f"{comparison.meta['kind']} {comparison.meta['key'][:12]}{output.format_source_names(comparison.meta)}",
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
