"""The manifests of `features.compute`, which name its results and protect them from `features gc`."""

import json
import time
from dataclasses import replace
from pathlib import Path

from features.pipeline.state.dataset.ground_truth import video_metadata_json
from features.pipeline.state.manifest import recipes_digest
from features.pipeline.state.run import Run
from features.store.digest import digest
from features.store.library import Library
from features.store.lookup.manifest_cache import read_current
from features.store.manifest import Manifest, new_manifest
from features.store.retention.kept import keep_replaced

# These manifests get their own project. If the caller's folder became a project, it would no longer see the names of
# other projects, including the enclosing one.
PROJECT = "compute"
RETRY_SECONDS = 0.05


def add_to_manifest(run: Run) -> None:
    """Add a run's only video to the user's manifest for its recipes. Raises StoreError if that is not writable."""
    video, store = _video_id(run.videos[0].path), run.store
    empty = new_manifest(Path(PROJECT), {}, {}, {}, "features.compute", recipes=recipes_digest(run.stages))
    dataset = f"{PROJECT}-{digest('manifest', [empty.owner, empty.recipes])[:8]}"
    empty = replace(empty, project=PROJECT, path=PROJECT, datasets={dataset: {}})

    def current() -> Manifest:
        """Read the stored manifest, or return the empty one if there is none."""
        return read_current(store, empty.name) or empty

    def is_listed(manifest: Manifest) -> bool:
        """Return whether the manifest already lists all of this video's feature keys."""
        return all(manifest.key(dataset, video, name) == keys[0] for name, keys in run.keys.items())

    while not is_listed(current()):
        with store.lease("manifest", digest("manifest", empty.name)) as acquired:
            if acquired:
                former = current()
                updated = _with_video(former, dataset, video, run)
                if video in former.datasets[dataset]:
                    keep_replaced(store, former, updated)
                store.write_manifest(empty.name, updated)
                return
        time.sleep(RETRY_SECONDS)


def find_computed(library: Library, path: Path, kind: str | None) -> tuple[Library, str, str] | None:
    """Return the library, dataset and ID of a computed video, in the newest manifest that has `kind`, or else any."""
    if not path.exists() or PROJECT not in library.projects():
        return None
    computed = Library(library.store, PROJECT)
    video = _video_id(path)
    datasets = [name for manifest in computed.roots for name, videos in manifest.datasets.items() if video in videos]
    datasets = [name for name in datasets if kind in computed.kinds(name)] or datasets
    return (computed, datasets[0], video) if datasets else None


def _video_id(path: Path) -> str:
    return path.resolve().as_posix().lstrip("/")


def _with_video(manifest: Manifest, dataset: str, video: str, run: Run) -> Manifest:
    """Return a copy of the manifest with this video, its feature keys and its metadata added or replaced."""
    source = run.videos.digests[0]
    videos = {**manifest.datasets[dataset], video: source}
    # If the file at this path has changed, the features of its earlier content are no longer listed.
    sources = set(videos.values())
    previous = manifest.features.get(dataset, {})
    features = {
        name: {
            **{content: key for content, key in previous.get(name, {}).items() if content in sources},
            source: keys[0],
        }
        for name, keys in run.keys.items()
    }
    (row,) = json.loads(video_metadata_json(run)).values()
    facts = json.dumps({**json.loads(manifest.facts.get(dataset, "{}")), video: row}, separators=(",", ":"))
    return replace(
        manifest, time=time.time(), datasets={dataset: videos}, features={dataset: features}, facts={dataset: facts}
    )
