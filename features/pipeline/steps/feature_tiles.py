"""Report tiles for one frame of a video: each feature's image, arrays, health statistic and the code that reads it.

Only frame offsets and the rows of that frame are read, so the cost does not grow with the length of the video.
"""

import json
import os
from collections.abc import Callable, Mapping
from contextlib import ExitStack, suppress
from dataclasses import dataclass, replace
from functools import cached_property, partial
from pathlib import Path

import cv2
import numpy as np

from features.datasets.keypoints import COCO17
from features.datasets.people import NO_TRACK_ID
from features.errors import FeaturesError, SourceError
from features.extract.clips.table import FEATURES, START
from features.extract.frames.stored import StoredFrames
from features.extract.poses.table import IDS, JOINTS, POSES
from features.extract.tracks.recipe import TracksRecipe
from features.pipeline.jobs.job_logging import LOGGER
from features.pipeline.notices.weak_poses import untracked_weak_rows
from features.pipeline.state.run import Run
from features.pipeline.steps.reporting.caveats import MAX_UNTRACKED_FRACTION
from features.report.feature_data import ArtifactFacts, FeatureNode, FeatureTile, SampleFrame
from features.report.media import feature_images
from features.report.media.footage import Footage
from features.report.media.predictions import custom_classes
from features.report.view import box_label
from features.store.arrays.table import OFFSETS
from features.store.artifact import Artifact
from features.store.digest import digest
from features.utils.files.atomic import atomic_write
from features.utils.text.formatting import format_count

IMAGE_VERSION = 2  # of the images; increment it when the drawing changes
JPEG_QUALITY = 82
# Decoding starts at the first frame. Unless frames are stored, the shown frame is within this many decoded source
# pixels: 146 frames of 856x480, or 7 of 4K.
DECODED_PIXELS = 60_000_000
SEARCHED_FRAMES = 100_000  # from the start, searched for a frame with people or boxes
SEARCHED_MOTION = 256  # frames; `motion` has far more values per frame
HEAT_MAP_CLIPS = 32
LISTED_ARRAYS = 3
BOOKKEEPING_ARRAYS = (OFFSETS, "frame_numbers", "seconds", "offsets", "start", "stop", "valid")


@dataclass(frozen=True)
class FeaturePreview:
    """How a feature is shown in its tile.

    code     Python code that reads the values shown, with `{}` for the artifact
    health   see `ArtifactFacts`
    draw     renders the image; None if there is none, in which case `note` explains why
    """

    code: str
    health: str = ""
    warning: bool = False
    draw: Callable[[], np.ndarray] | None = None
    note: str = ""


def build_tiles(run: Run, row: int, nodes: Mapping[str, FeatureNode], folder: Path) -> SampleFrame:
    """Build a video's tiles for the features `nodes`, and write any missing images to `folder`."""
    video = run.videos[row]
    if problem := run.videos.problems[row]:
        return SampleFrame(video.id, video.split, problem=problem)
    try:
        is_unchanged = partial(run.is_unchanged, row)
        footage = Footage(video.path, run.index_with_start(row), run.stages.sampling, is_unchanged=is_unchanged)
    except SourceError as error:
        return SampleFrame(video.id, video.split, problem=str(error))
    with ExitStack() as stack:
        opened = {
            name: stack.enter_context(run.store.open(recipe.kind, run.keys[name][row]))
            for name, recipe in run.stages.features.items()
            if run.present[name][row]
        }
        sample = TileSource(run, row, footage, opened)
        merged = {sample.tracks_for(name) for name in opened}
        tiles = [_tile(sample, name, nodes, folder) for name in nodes if name not in merged]
        seconds = None if footage.index.clock == "none" else float(footage.player_times[sample.frame])
        frame = int(footage.source_numbers[sample.frame])
        frames = footage.index.original_length
        stored_row = None if frame == sample.frame else sample.frame
        return SampleFrame(video.id, video.split, frame, frames, seconds, sample.size, tiles, row=stored_row)


def representative_frame(amounts: np.ndarray) -> int:
    """Pick a busy frame by `amounts` (frames,), such as people per frame. Ties go to the frame nearest the middle.

    Uses the 90th percentile of the non-zero amounts, because the maximum is often a burst of false detections.
    """
    busy = amounts[amounts > 0]
    candidates = np.arange(len(amounts))
    if len(busy):
        candidates = candidates[amounts == np.percentile(busy, 90, method="higher")]
    return int(candidates[np.abs(candidates - len(amounts) // 2).argmin()])


@dataclass(frozen=True)
class TileSource:
    """A video with its open artifacts by feature name, and the frame that the report shows."""

    run: Run
    row: int
    footage: Footage
    opened: Mapping[str, Artifact]

    @cached_property
    def frame(self) -> int:
        """The frame to show: one with many tracks, or else many poses or boxes, or else strong motion."""
        reach = min(self._reach(), SEARCHED_FRAMES)
        if "tracks" in self.opened:
            offsets = self.opened["tracks"][OFFSETS][: reach + 1]
            tracked = np.append(0, np.cumsum(self.opened["tracks"][IDS][: offsets[-1]] != NO_TRACK_ID))
            if tracked[-1]:
                return representative_frame(np.diff(tracked[offsets]))
        for name in ("poses", "boxes", "objects", "things"):
            if name in self.opened and (counts := np.diff(self.opened[name][OFFSETS][: reach + 1])).any():
                return representative_frame(counts)
        if "motion" in self.opened:
            motion = self.opened["motion"]["motion"][: min(reach, SEARCHED_MOTION)]
            return representative_frame(np.nan_to_num(np.square(motion)).sum(axis=(1, 2, 3)))
        return reach // 2

    def _reach(self) -> int:
        """Return how many frames from the start are cheap to read."""
        index = self.footage.index
        if "frames" in self.opened or index.reader in ("none", "images"):
            return self.footage.count
        return max(1, int(np.searchsorted(self.footage.sampled, DECODED_PIXELS // (index.height * index.width))))

    @cached_property
    def size(self) -> feature_images.Size:
        """Height and width of the images."""
        return feature_images.tile_size(*self.footage.size())

    @property
    def scale(self) -> float:
        """The factor from feature coordinates to image pixels."""
        return self.size[1] / self.footage.size()[1]

    @cached_property
    def image(self) -> np.ndarray:
        """The frame, resized to the tile. Raises SourceError if it has to be decoded and that fails."""
        if "frames" in self.opened:
            return feature_images.resize_image(StoredFrames(self.opened["frames"])[self.frame], self.size)
        (frame,) = self.footage.frames([self.frame], self.size[1])
        return feature_images.resize_image(frame, self.size)

    def rows(self, table: Artifact) -> slice:
        """Return the rows of the shown frame in a ragged table."""
        return slice(*table[OFFSETS][self.frame : self.frame + 2].tolist())

    def tracks_for(self, name: str) -> str:
        """Return the first tracks feature built from this feature, which shares its tile; "" if there is none."""
        tracks = (each for each, artifact in self.opened.items() if artifact.kind == "tracks")
        return next((each for each in tracks if self.tracked(each) == name), "")

    def tracked(self, name: str) -> str:
        """Return the feature whose rows these tracks assign IDs to."""
        recipe = self.run.stages.recipes[name]
        assert isinstance(recipe, TracksRecipe)
        return self.run.stages.reads(name)[recipe.rows.kind]


# One function per kind of feature.


def _preview_frames(sample: TileSource, name: str) -> FeaturePreview:
    footage = sample.footage
    span = footage.played[-1] - footage.played[0]  # `footage.fps` also counts the time after the last sample
    health = f"{format_count(footage.count, 'frame')} at {(footage.count - 1) / span if span else footage.fps:.3g} fps"
    code = f'{{}}["frames"][{sample.frame}]' if name in sample.opened else ""
    if sample.footage.index.reader == "none":
        return FeaturePreview(code, health, note="This dataset has no video frames.")
    return FeaturePreview(code, health, draw=lambda: sample.image)


def _preview_flow(sample: TileSource, name: str) -> FeaturePreview:
    kind = sample.opened[name].kind
    array = sample.opened[name][kind]
    if not len(array):
        return FeaturePreview(f'{{}}["{kind}"][:]', note="A single frame has no flow.")
    row = min(sample.frame, len(array) - 1)
    step = max(1, array.shape[-1] // sample.size[1])
    flow = array[row, :, ::step, ::step]
    lengths = np.hypot(*flow)
    finite = lengths[np.isfinite(lengths)]
    unit, floor = ("px", max(1, array.shape[-1] / 300)) if kind == "flow" else ("sides/s", 0.05)
    health = (
        f"median {np.median(finite):.2f}, largest {finite.max():.2f} {unit} here" if len(finite) else "no valid values"
    )
    code = f'{{}}["{kind}"][{row}]'
    return FeaturePreview(
        code, health, not len(finite), lambda: feature_images.flow_image(flow, sample.size, floor, unit)
    )


def _per_frame(rows: int, frames: int, noun: str) -> str:
    """Format the mean number of rows per frame, such as "2.5 boxes per frame"."""
    return f"{rows / frames:.{1 if rows >= frames else 2}f} {noun} per frame" if rows else f"no {noun} in this video"


def _boxes(sample: TileSource, name: str, tracks: str = "") -> FeaturePreview:
    """Preview `boxes`, `objects` or `things`, whose tables all start with box corners."""
    artifact, tracks = sample.opened[name], tracks or sample.tracks_for(name)
    table = "things" if artifact.kind == "things" else "boxes"

    def draw() -> np.ndarray:
        rows = sample.rows(artifact)
        boxes = artifact[table][rows]
        if tracks:
            return feature_images.tracked_boxes_image(
                sample.image, boxes, sample.scale, sample.opened[tracks][IDS][rows].tolist()
            )
        if artifact.kind != "boxes":
            return feature_images.boxes_image(sample.image, boxes[:, :4], sample.scale)
        labels = [box_label(box, custom_classes(artifact)) if np.isfinite(box[4]) else "" for box in boxes]
        return feature_images.boxes_image(sample.image, boxes, sample.scale, labels)

    total = len(artifact[table])
    code = f'{{}}.table("{table}").frame({sample.frame})'
    return FeaturePreview(code, _per_frame(total, sample.footage.count, artifact.kind), not total, draw)


def _preview_poses(sample: TileSource, name: str, tracks: str = "") -> FeaturePreview:
    poses, tracks = sample.opened[name], tracks or sample.tracks_for(name)

    def draw() -> np.ndarray:
        rows = sample.rows(poses)
        keypoints = poses[POSES][rows][:, JOINTS].reshape(-1, len(COCO17), 3)
        source = sample.opened[tracks] if tracks else poses
        ids = source[IDS][rows].tolist() if IDS in source.names else [NO_TRACK_ID] * len(keypoints)
        return feature_images.skeletons_image(sample.image, keypoints, sample.scale, ids)

    total = len(poses[POSES])
    code = f'{{}}.table("{POSES}").frame({sample.frame})'
    return FeaturePreview(code, _per_frame(total, sample.footage.count, POSES), not total, draw)


def _preview_tracks(sample: TileSource, name: str) -> FeaturePreview:
    tracks = sample.opened[name]
    table = sample.tracked(name)
    weak = len(untracked_weak_rows(sample.run, name, sample.row))
    statistics = tracks.meta["statistics"]
    total = len(tracks[IDS]) - weak
    rows = sample.rows(tracks)
    kind = sample.run.stages.recipes[table].kind
    untracked = statistics.get("rows_without_track", 0) - weak
    health = f"{format_count(statistics.get('tracks', 0), 'track')}; {untracked:,} of {total:,} {kind} without a track"
    if weak:
        health += f", not counting {format_count(weak, 'weak one')}"
    draw = (_preview_poses if kind == POSES else _boxes)(sample, table, name).draw if table in sample.opened else None
    return FeaturePreview(
        f'{{}}["{IDS}"][{rows.start}:{rows.stop}]', health, untracked >= MAX_UNTRACKED_FRACTION * total > 0, draw
    )


def _preview_cubes(sample: TileSource, name: str) -> FeaturePreview:
    cubes = sample.opened[name]
    total = len(cubes["cubes"])
    with_flow = "flow_cubes" in cubes.names
    health = _per_frame(total, sample.footage.count, "cubes")
    rows = sample.rows(cubes)
    max_cubes = feature_images.cubes_per_image(sample.size, cubes["cubes"].shape[1], with_flow)
    rows = slice(rows.start, min(rows.stop, rows.start + max_cubes))
    code = f'{{}}["cubes"][{rows.start}:{rows.stop}]'
    if rows.start == rows.stop:
        return FeaturePreview(code, health, not total, note="This frame has no boxes, so no cubes.")

    def draw() -> np.ndarray:
        return feature_images.cubes_image(
            cubes["cubes"][rows], cubes["flow_cubes"][rows] if with_flow else None, sample.size
        )

    return FeaturePreview(code, health, draw=draw)


def _preview_clips(sample: TileSource, name: str) -> FeaturePreview:
    clips = sample.opened[name]
    total = len(clips[FEATURES])
    statistics = clips.meta["statistics"]
    current = max(0, int(np.searchsorted(clips[START][:], sample.frame, side="right")) - 1)
    first = max(0, min(current - HEAT_MAP_CLIPS // 2, total - HEAT_MAP_CLIPS))
    rows = range(first, min(total, first + HEAT_MAP_CLIPS))
    health = format_count(total, "clip")
    if "norms" in statistics:
        health += f"; L2 norm {statistics['norms']['min']:.3g} to {statistics['norms']['max']:.3g}"
    code = f'{{}}["{FEATURES}"][{rows.start}:{rows.stop}, 0]'
    return FeaturePreview(code, health, draw=lambda: feature_images.clips_image(clips, rows, sample.size, current))


def _other(sample: TileSource, name: str) -> FeaturePreview:
    """Preview any other kind, including plug-ins, by listing its arrays without an image."""
    arrays = _arrays(sample, name)
    return FeaturePreview(
        f"{{}}[{_literal(arrays[0][0])}][:1]" if arrays else "{}.meta", note="No preview for this feature."
    )


PREVIEWS: dict[str, Callable[[TileSource, str], FeaturePreview]] = {
    "frames": _preview_frames,
    "flow": _preview_flow,
    "motion": _preview_flow,
    "boxes": _boxes,
    "objects": _boxes,
    "things": _boxes,
    "poses": _preview_poses,
    "tracks": _preview_tracks,
    "cubes": _preview_cubes,
    "clips": _preview_clips,
}


def _tile(sample: TileSource, name: str, nodes: Mapping[str, FeatureNode], folder: Path) -> FeatureTile:
    """Build the tile of a feature and its tracks. A bug in a preview loses only the tile, not the report."""
    run = sample.run
    if name in run.stages.features and name not in sample.opened:
        failure = run.failed[name].get(sample.row)
        if not failure and not run.needed[name][sample.row]:
            return FeatureTile([ArtifactFacts(nodes[name])], note="Not computed: nothing reads it for this video.")
        health = f"failed: {failure.reason}" if failure else "not computed"
        return FeatureTile(
            [ArtifactFacts(nodes[name], health=health, warning=True)], note="Not available for this video."
        )
    names = [name, *filter(None, [sample.tracks_for(name)])]
    facts = [ArtifactFacts(nodes[each]) for each in names]
    try:
        previews = [PREVIEWS.get(run.stages.recipes[each].kind, _other)(sample, each) for each in names]
        facts = [
            _collect_artifact_facts(sample, nodes[each], preview) for each, preview in zip(names, previews, strict=True)
        ]
        if previews[0].draw is None:
            return FeatureTile(facts, note=previews[0].note)
        return FeatureTile(facts, _cached_image(sample, [nodes[each] for each in names], previews[0].draw, folder))
    except SourceError as error:
        return FeatureTile(facts, note=f"The frame cannot be decoded: {error}")
    except FeaturesError:  # a store error: the report step repairs the damaged artifact and restarts
        raise
    except Exception:
        LOGGER.exception("cannot draw %s of %s for the report", name, run.videos[sample.row].id)
        return FeatureTile(facts, note="Drawing failed; the report's log has the error.")


def _collect_artifact_facts(sample: TileSource, node: FeatureNode, preview: FeaturePreview) -> ArtifactFacts:
    run = sample.run
    artifact = sample.opened.get(node.name)
    facts = ArtifactFacts(node, _arrays(sample, node.name), health=preview.health, warning=preview.warning)
    if artifact is None:
        return facts
    read = f"store.read({', '.join(map(_literal, (run.called, run.videos[sample.row].id, node.name)))})"
    return replace(facts, bytes=run.store.size(artifact.kind, artifact.key), code=preview.code.replace("{}", read, 1))


def _literal(text: str) -> str:
    """Return a Python string literal, with escapes only if the text is not printable."""
    return json.dumps(text, ensure_ascii=False) if text.isprintable() else ascii(text)


def _arrays(sample: TileSource, name: str) -> list[tuple[str, tuple[int, ...], str]]:
    """Return the name, shape and dtype of a feature's main arrays, as they are when read."""
    if name == "frames":
        return [("frames", (sample.footage.count, *sample.footage.size(), 3), "uint8")]
    artifact = sample.opened[name]
    main = [each for each in artifact.names if each not in BOOKKEEPING_ARRAYS] or list(artifact.names)
    return [(each, artifact[each].shape, str(artifact[each].dtype)) for each in main[:LISTED_ARRAYS]]


def _cached_image(sample: TileSource, nodes: list[FeatureNode], draw: Callable[[], np.ndarray], folder: Path) -> str:
    """Return an image's path relative to the report. It is named by a digest of its inputs, so it is drawn once."""
    keys = [sample.opened[node.name].key if node.name in sample.opened else node.name for node in nodes]
    key_parts = [IMAGE_VERSION, sample.footage.index.digest, sample.footage.sampling.to_json(), keys, sample.frame]
    path = folder / f"{digest('feature image', key_parts)[:32]}.jpg"
    if path.exists():
        with suppress(OSError):  # a fresh mtime protects it from another run's cleanup; the file may be another user's
            os.utime(path)
    else:
        image = feature_images.stamp_untrained(draw()) if any(node.origin == "untrained" for node in nodes) else draw()
        with atomic_write(path) as temporary:
            temporary.write_bytes(
                cv2.imencode(".jpg", image[..., ::-1], [cv2.IMWRITE_JPEG_QUALITY, JPEG_QUALITY])[1].tobytes()
            )
    return f"{folder.name}/{path.name}"
