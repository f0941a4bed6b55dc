"""Delete artifacts that no config or pin refers to. Without --delete, only list what would be deleted.

Artifacts of earlier versions of a config are kept unless you pass --changed. Use `features pin` to protect the results
of a dataset. The segments that an abandoned run left of a long video are deleted too.
"""

import argparse
from collections import Counter
from typing import Any

from features.cli.shared import arguments, output, stores
from features.store.commit import DAY
from features.store.gc import GRACE_PERIOD, UnusedFiles, find_unused
from features.store.usage import folder_bytes
from features.utils.formatting import format_count, format_size

EXAMPLE = """
features gc
features gc --delete
features gc --changed --days 90 --delete
"""


def add_arguments(parser: argparse.ArgumentParser) -> None:
    """Add the command's options."""
    parser.add_argument("--delete", action="store_true", help="delete the unused artifacts (default: dry run)")
    parser.add_argument(
        "--changed", action="store_true", help="include artifacts used only by earlier versions of a config"
    )
    parser.add_argument(
        "--days",
        type=arguments.natural,
        default=round(GRACE_PERIOD / DAY),
        metavar="N",
        help="keep artifacts newer than this many days (default: 14)",
    )
    arguments.add_store(parser)
    arguments.add_json(parser)


def run(args: argparse.Namespace) -> int:
    """Find unused artifacts, and delete them if --delete is set."""
    store = stores.open_writable_store(args)
    unused = find_unused(store, args.days * DAY, args.changed)
    result = {"store": str(store), "deleted": args.delete, "kinds": _kinds(unused), "young": unused.young}
    if args.delete:
        unused.delete()
    output.print_result(args, result, lambda: _format_gc_summary(result, args.days))
    return 0


def _kinds(unused: UnusedFiles) -> list[dict[str, Any]]:
    """Return the number and size of the artifacts of each kind. The segments of one video count as one."""
    counts = Counter(stored.kind for stored in unused.artifacts)
    sizes: Counter[str] = Counter()
    for stored in unused.artifacts:
        sizes[stored.kind] += stored.path.stat().st_size
    for folder in unused.segments:
        counts["segments"] += 1
        sizes["segments"] += folder_bytes(folder)
    return [{"kind": kind, "artifacts": counts[kind], "bytes": sizes[kind]} for kind in sorted(counts)]


def _format_gc_summary(result: dict[str, Any], days: int) -> str:
    rows = [(row["kind"], row["artifacts"], format_size(row["bytes"])) for row in result["kinds"]]
    totals = sum(row["artifacts"] for row in result["kinds"]), format_size(sum(row["bytes"] for row in result["kinds"]))
    lines = [output.format_table(("kind", "artifacts", "size"), [*rows, ("total", *totals)]), ""] if rows else []
    if result["young"]:
        lines.append(f"kept: {format_count(result['young'], 'unused artifact')} from the last {days} days")
    if not rows:
        return "\n".join([*lines, f"nothing to delete in {result['store']}"])
    done = "deleted from" if result["deleted"] else "nothing was deleted; --delete removes them from"
    return "\n".join([*lines, f"{done} {result['store']}"])
