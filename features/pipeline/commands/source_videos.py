"""The way from a manifest to the files of its videos."""

from collections.abc import Collection, Iterator
from dataclasses import dataclass, field, replace
from pathlib import Path

from features.config.files.own_configs import configs_of_manifest, for_listing_videos
from features.config.schema import Config
from features.datasets.base import Video
from features.errors import FeaturesError
from features.pipeline.planning.run_loader import open_dataset
from features.pipeline.state.dataset.sources import has_digest
from features.pipeline.state.training.validation_videos import listed_with_validation
from features.store.library import Library
from features.store.lookup.naming import ALL_PROJECTS
from features.store.manifest import Manifest
from features.store.store import Store
from features.video.scan import ScanCache, open_scan_cache


@dataclass
class SourceVideos:
    """The result of a search for source videos.

    unconfirmed  the IDs without a file that is known to have the stored content
    videos       the videos that were found, by ID
    problem      why any others were not
    """

    unconfirmed: set[str]
    videos: dict[str, Video] = field(default_factory=dict)
    problem: str = "its config is unknown"


def find_source_videos(
    library: Library, manifest: Manifest, dataset: str, names: Collection[str], root: Path | None = None
) -> SourceVideos:
    """Locate the named videos of a manifest. `root` overrides the dataset's folder.

    The config file may name another folder than the run read, so a file that is known to have the stored content wins
    over a namesake. The caller must still check the content.
    """
    scans = open_scan_cache(library.store) if isinstance(library.store, Store) else None
    digests = manifest.datasets[dataset]
    found = SourceVideos(unconfirmed=set(names))

    for config, owner in _candidate_configs(library, manifest, dataset):
        try:
            located = for_listing_videos(config, owner).model_copy(update={"root": root} if root else {})
            listed = {video.id: video for video in listed_with_validation(located, open_dataset(located))}
        except FeaturesError as error:
            found.problem = error._problem
            continue

        for name in found.unconfirmed & listed.keys():
            video = replace(listed[name], path=listed[name].path.absolute())
            found.videos.setdefault(name, video)
            if _is_known_as(scans, video, digests.get(name)):
                found.videos[name] = video
                found.unconfirmed.remove(name)

        if not found.unconfirmed:
            break
        if missing := found.unconfirmed - found.videos.keys():
            found.problem = f"no video {min(missing)!r} in {located.root}"
    return found


def _candidate_configs(library: Library, manifest: Manifest, dataset: str) -> Iterator[tuple[Config, Manifest]]:
    """Yield the configs that may list the videos, each with its manifest."""
    yield from ((config, manifest) for config in configs_of_manifest(manifest))

    # A manifest does not record a benchmark's `root`, but another config of the project may name it.
    for other in Library(library.store, ALL_PROJECTS).roots:
        is_sibling = other.project == manifest.project and other.name != manifest.name
        if is_sibling and other.datasets.get(dataset) == manifest.datasets[dataset]:
            yield from ((config, other) for config in configs_of_manifest(other))


def _is_known_as(scans: ScanCache | None, video: Video, digest: str | None) -> bool:
    """Return whether the scan cache has this digest for a video. An unknown file is not hashed."""
    return bool(scans and digest and scans.digest(video.path) and has_digest(scans, video, digest))
