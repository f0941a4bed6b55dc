"""Move wrong artifacts to the store's trash, with everything that was computed from them.

    features verify --recompute 100% --json > recomputed.json
    python examples/discard_artifacts.py store recomputed.json
    python examples/discard_artifacts.py store --videos videos/a.mp4

An artifact is wrong if its recomputation differs by more than devices do, or than `--tolerance`, or if it comes from
one of `--videos`. These are also indexed again. The next run computes what is missing.
Results of other configs that read a wrong artifact are discarded too, even pinned ones.
"""

import argparse
import json
from pathlib import Path

from features.errors import FeaturesError
from features.store.artifact import Artifact
from features.store.store import Store
from features.video.index import describe_defects
from features.video.scan import open_scan_cache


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


def reindex(store: Store, videos: list[Path]) -> set[str]:
    """Replace the cached indexes of these videos, and return the keys of all their features."""
    scans = open_scan_cache(store)
    digests: set[str] = set()
    for video in videos:
        index = scans.make_index(video)
        print(f"{video}: {describe_defects(index) or f'{index.frames} frames, intact'}")
        digests |= {index.digest, index.as_stored().digest}

    keys = set()
    for stored in store.artifacts():
        with Artifact(stored.path) as artifact:
            source = artifact.meta["inputs"].get("source")
        if isinstance(source, str) and source in digests:
            keys.add(stored.key)
    return keys


def differing_keys(file: Path, tolerance: float | None) -> set[str]:
    """Return the keys of the artifacts that differ from their recomputation."""
    results = json.loads(file.read_text(encoding="utf-8"))
    if tolerance is None:
        return {result["key"] for result in results if result["wrong"]}
    return {result["key"] for result in results if any(value > tolerance for value in result["largest"].values())}


def main() -> None:
    """Discard the wrong artifacts, and print each."""
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("store", type=Path)
    parser.add_argument("results", type=Path, nargs="?", help="the output of `features verify --recompute ... --json`")
    parser.add_argument("--videos", type=Path, nargs="+", help="video files or image folders whose index is wrong")
    parser.add_argument("--tolerance", type=float, help="largest difference to accept (default: that of devices)")
    args = parser.parse_intermixed_args()
    if bool(args.results) == bool(args.videos):
        parser.error("pass either a file of results or --videos")

    try:
        store = Store(args.store)
        wrong = reindex(store, args.videos) if args.videos else differing_keys(args.results, args.tolerance)
    except FeaturesError as error:
        parser.exit(2, f"{error}\n")
    except json.JSONDecodeError:
        parser.exit(2, f"{args.results} has no results; repeat `features verify`, and correct what it reports\n")
    if not wrong:
        print("nothing to discard")
    for kind, key in with_dependants(store, wrong):
        print(store.discard(kind, key, "it, or one of its inputs, was wrong"))


if __name__ == "__main__":
    main()
