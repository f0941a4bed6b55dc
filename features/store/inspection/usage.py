"""Disk usage of a store, by dataset and kind."""

from collections import defaultdict
from collections.abc import Iterable, Iterator, Sequence
from dataclasses import dataclass
from pathlib import Path

from features.store.layout import SEGMENTS_FOLDER, iter_artifacts, kind_of
from features.store.manifest import Manifest
from features.store.parts import PART_KIND, parts_in_use
from features.store.store import Store
from features.utils.files.local_paths import file_size

UNCLAIMED = "(in no project)"


@dataclass(frozen=True)
class DiskUsage:
    """The number and total size in bytes of the artifacts of one kind in a project's dataset."""

    dataset: str
    project: str
    kind: str
    artifacts: int
    bytes: int


def disk_usage(store: Path, roots: Sequence[Manifest]) -> list[DiskUsage]:
    """Count artifacts and bytes by dataset and kind. A shared artifact counts towards the first dataset by name.

    Artifacts in no manifest, left over from old recipes or deleted projects, are listed as `(in no project)`.
    """
    owners: dict[tuple[str, str], tuple[str, str]] = {}
    for dataset, project, kind, keys in sorted(_references(roots), key=lambda reference: reference[:3]):
        for key in keys:
            owners.setdefault((kind, key), (dataset, project))
    for root, name, key in sorted(parts_in_use(Store(store), roots), key=lambda part: part[1]):
        owners.setdefault((PART_KIND, key), (name, root.path))
    totals: dict[tuple[str, str, str], list[int]] = defaultdict(lambda: [0, 0])
    for stored in iter_artifacts(store):
        total = totals[*owners.get((stored.kind, stored.key), (UNCLAIMED, "")), stored.kind]
        total[0] += 1
        total[1] += size(stored.path)
    return [DiskUsage(*group, *total) for group, total in sorted(totals.items())]


def overhead_bytes(store: Path) -> dict[str, int]:
    """Return the size in bytes of everything except artifacts, by folder. `temporary` is unfinished artifacts."""
    sizes = {name: sum(map(size, (store / name).rglob("*"))) for name in ("failed", "sources", "roots", "trash")}
    unfinished = [*(store / "objects").glob("*/.*.tmp"), *(store / SEGMENTS_FOLDER).glob("*/*")]
    return {**sizes, "temporary": sum(map(size, unfinished))}


def folder_bytes(folder: Path) -> int:
    """Return the total size in bytes of the files under a folder. A symbolic link counts by its own blocks."""
    return sum(_link_bytes(path) if path.is_symlink() else size(path) for path in folder.rglob("*"))


def _link_bytes(link: Path) -> int:
    try:
        return 512 * link.lstat().st_blocks
    except FileNotFoundError:
        return 0


def _references(roots: Sequence[Manifest]) -> Iterator[tuple[str, str, str, Iterable[str]]]:
    """Yield (dataset, project, kind, keys). Models, scores and evaluations use their own name as the dataset."""
    for manifest in roots:
        for dataset, kinds in manifest.features.items():
            yield from ((dataset, manifest.path, kind_of(name), keys.values()) for name, keys in kinds.items())
        for kind, named in manifest.named.items():
            yield from ((name, manifest.path, kind, [key]) for name, key in named.items())


def size(path: Path) -> int:
    """Return a file's size in bytes, or 0 for a folder or a file that has just been removed."""
    return file_size(path) or 0
