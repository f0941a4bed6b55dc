"""Show the number and size of artifacts in the store, by project, dataset and kind.

If the config lists several stores, only the first is counted. Use --store to select another.
"""

import argparse
import shutil
from dataclasses import asdict
from typing import Any

from features.cli.shared import arguments, output, stores
from features.store.inspection.usage import disk_usage, overhead_bytes
from features.utils.text.formatting import format_size
from features.utils.text.quoting import quote_shell

EXAMPLE = """
features du
features du --store /data/store --json
"""


def add_arguments(parser: argparse.ArgumentParser) -> None:
    """Add the command's options."""
    arguments.add_store(parser)
    arguments.add_json(parser)


def run(args: argparse.Namespace) -> int:
    """Print the disk usage."""
    store = stores.open_stores(args)
    rows = disk_usage(store.path, store.manifests())
    result = {
        "store": str(store.path),
        "rows": [asdict(row) for row in rows],
        "bytes": sum(row.bytes for row in rows),
        "aside": overhead_bytes(store.path),
        "free": shutil.disk_usage(store.path).free,
        "not counted": [str(other.path) for other in store.others],
    }
    output.print_result(args, result, lambda: _format_disk_usage(result))
    return 0


def _format_disk_usage(result: dict[str, Any]) -> str:
    rows = [
        (row["dataset"], row["kind"], row["artifacts"], format_size(row["bytes"]), row["project"])
        for row in result["rows"]
    ]
    total = ("total", "", sum(row["artifacts"] for row in result["rows"]), format_size(result["bytes"]), "")
    lines = [output.format_table(("dataset", "kind", "artifacts", "size", "project"), [*rows, total]), ""]
    lines += [f"{name}: {format_size(count)}" for name, count in result["aside"].items() if count]
    lines += [f"not counted: {other}; pass --store {quote_shell(other)}" for other in result["not counted"]]
    return "\n".join([*lines, f"free on this disk: {format_size(result['free'])}"])
