"""Move wrong artifacts to the store's trash, with everything that was computed from them.

    features verify --recompute 100% --json > recomputed.json
    python examples/discard_artifacts.py store recomputed.json

An artifact is wrong if its recomputation differs by more than `--tolerance`. The next run computes what is missing.
Results of other configs that read a wrong artifact are discarded too.
"""

import argparse
import json
from pathlib import Path

from features.store.artifact import Artifact
from features.store.store import Store


def with_dependants(store: Store, keys: set[str]) -> list[tuple[str, str]]:
    """Return (kind, key) of these artifacts and of all that read them, directly or not. Readers come first."""
    inputs: dict[tuple[str, str], set[str]] = {}
    for stored in store.artifacts():
        with Artifact(stored.path) as artifact:
            roles = list(artifact.meta["inputs"].values())
            if "context" in artifact.meta["inputs"]:  # cached scores, which name other videos only by a digest
                roles.append(keys)
        inputs[stored.kind, stored.key] = {key for role in roles for key in ([role] if isinstance(role, str) else role)}
    found, new = [], [(kind, key) for kind, key in inputs if key in keys]
    while new:
        found = [*new, *found]
        keys = {key for _, key in new}
        new = [artifact for artifact, read in inputs.items() if read & keys]
    return list(dict.fromkeys(found))


def main() -> None:
    """Discard the artifacts that differ from their recomputation, and print each."""
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("store", type=Path)
    parser.add_argument("results", type=Path, help="the output of `features verify --recompute ... --json`")
    parser.add_argument("--tolerance", type=float, default=0.0, help="largest difference to accept (default: 0)")
    args = parser.parse_args()
    results = json.loads(args.results.read_text(encoding="utf-8"))
    wrong = {result["key"] for result in results if any(value > args.tolerance for value in result["largest"].values())}
    store = Store(args.store)
    for kind, key in with_dependants(store, wrong):
        print(store.discard(kind, key, "it, or one of its inputs, differs from its recomputation"))


if __name__ == "__main__":
    main()
