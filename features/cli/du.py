"""Show the number and size of artifacts in the store, by project, dataset and kind.

If the config lists several stores, only the first is counted. Use --store to select another.
"""

import argparse
import shutil
from dataclasses import asdict
from typing import Any

from features.cli import common
from features.store.usage import other_bytes, usage
from features.utils.formatting import size
from features.utils.quoting import in_shell

EXAMPLE = """
features du
features du --store /data/store --json
"""


def add_arguments(parser: argparse.ArgumentParser) -> None:
    """Add the command's options."""
    common.add_store(parser)
    common.add_json(parser)


def run(args: argparse.Namespace) -> int:
    """Print the disk usage."""
    store = common.store(args)
    rows = usage(store.path, store.roots())
    result = {
        "store": str(store.path),
        "rows": [asdict(row) for row in rows],
        "bytes": sum(row.bytes for row in rows),
        "aside": other_bytes(store.path),
        "free": shutil.disk_usage(store.path).free,
        "not counted": [str(other.path) for other in store.others],
    }
    common.emit(args, result, lambda: _text(result))
    return 0


def _text(result: dict[str, Any]) -> str:
    rows = [
        (row["dataset"], row["kind"], row["artifacts"], size(row["bytes"]), row["project"]) for row in result["rows"]
    ]
    total = ("total", "", sum(row["artifacts"] for row in result["rows"]), size(result["bytes"]), "")
    lines = [common.table(("dataset", "kind", "artifacts", "size", "project"), [*rows, total]), ""]
    lines += [f"{name}: {size(count)}" for name, count in result["aside"].items() if count]
    lines += [f"not counted: {other}; pass --store {in_shell(other)}" for other in result["not counted"]]
    return "\n".join([*lines, f"free on this disk: {size(result['free'])}"])
