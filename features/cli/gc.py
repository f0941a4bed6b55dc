"""Delete artifacts that no config and no pin refers to. Without --delete, only say what would be deleted.

Runs keep the names of what they use in the store, also when a config was changed since. --changed forgets what configs
named before they were changed. `features pin` keeps the results of a data set.
"""

import argparse
from collections import Counter
from typing import Any

from features.cli import common
from features.store.commit import DAY
from features.store.usage import GRACE, Unused, find_unused
from features.utils.formatting import count, size

EXAMPLE = """
features gc
features gc --delete
features gc --changed --days 90 --delete
"""


def add_arguments(parser: argparse.ArgumentParser) -> None:
    """Add the command's options."""
    parser.add_argument("--delete", action="store_true", help="delete them (default: only say what would be deleted)")
    parser.add_argument("--changed", action="store_true", help="also what configs named before they were changed")
    parser.add_argument(
        "--days",
        type=common.natural,
        default=round(GRACE / DAY),
        metavar="N",
        help="keep what is newer than this (default: 14)",
    )
    common.add_store(parser)
    common.add_json(parser)


def run(args: argparse.Namespace) -> int:
    """Find unused artifacts, and delete them if that is wanted."""
    store = common.own_store(args)
    found = find_unused(store, args.days * DAY, args.changed)
    result = {"store": str(store), "deleted": args.delete, "kinds": _kinds(found), "young": found.young}
    if args.delete:
        found.delete()
    common.emit(args, result, lambda: _text(result, args.days))
    return 0


def _kinds(found: Unused) -> list[dict[str, Any]]:
    """Number and bytes of the artifacts of each kind."""
    numbers = Counter(stored.kind for stored in found.artifacts)
    sizes: Counter[str] = Counter()
    for stored in found.artifacts:
        sizes[stored.kind] += stored.path.stat().st_size
    return [{"kind": kind, "artifacts": numbers[kind], "bytes": sizes[kind]} for kind in sorted(numbers)]


def _text(result: dict[str, Any], days: int) -> str:
    rows = [(row["kind"], row["artifacts"], size(row["bytes"])) for row in result["kinds"]]
    whole = sum(row["artifacts"] for row in result["kinds"]), size(sum(row["bytes"] for row in result["kinds"]))
    lines = [common.table(("kind", "artifacts", "size"), [*rows, ("total", *whole)]), ""] if rows else []
    if result["young"]:
        lines.append(f"kept: {count(result['young'], 'unused artifact')} of the last {days} days")
    if not rows:
        return "\n".join([*lines, f"nothing to delete in {result['store']}"])
    done = "deleted from" if result["deleted"] else "nothing was deleted; --delete removes them from"
    return "\n".join([*lines, f"{done} {result['store']}"])
