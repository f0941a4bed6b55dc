"""The feature `objects`: for each box how it moves, how the body in it stands, and what it looks like."""

from collections.abc import Mapping, Sequence
from itertools import chain
from typing import Any, ClassVar, Literal

import numpy as np
from pydantic import SerializeAsAny

from features.datasets.people import People
from features.errors import ConfigError, MissingWeights
from features.extract.boxes.backend import COLUMNS, IMPORTED, USUAL_BOXES, plain_rows
from features.extract.boxes.recipe import OFF, BoxesRecipe
from features.extract.clips.network import NetworkRecipe
from features.extract.clips.pictures import resized
from features.extract.clips.recipe import ClipsRecipe
from features.extract.clips.view import Filter, Resize, View
from features.extract.cubes.cut import corners, hold_pixels
from features.extract.feature import Extractor, Machine, Progress, VideoInput, block_rows
from features.extract.flow.recipe import FlowRecipe
from features.extract.frames.recipe import OnFrames, pixels_of
from features.extract.objects.bodies import matched, postures
from features.extract.objects.motion import DIRECTIONS, Steps, arriving, body_velocities, flow_velocities
from features.extract.poses.recipe import PosesRecipe
from features.extract.poses.table import boxes_of, read_people
from features.extract.tracks.recipe import TracksRecipe
from features.recipe import Context
from features.store.arrays import ArraySpec
from features.store.artifact import ArtifactWriter
from features.store.invariants import NO_INFINITY, Invariant
from features.store.table import TableWriter
from features.validation import only_known
from features.video.rate import equal_steps
from features.video.sampling import TICK_TOLERANCE, exact_seconds

BOXES, VELOCITY, POSTURE, LOOK = "boxes", "velocity", "posture", "look"
POSTURE_NUMBERS = 34
PUBLISHED_SIDE = 224
_ROWS = 4096
RULES = ("corrected", "published")
# Crops of objects are small: MobileNetV2 needs a sixth of the time for 128 x 128 pixels that it needs for 224 x 224.
MOBILENET = {"preset": "mobilenet", "side": 128}
# AI-VAD's CLIP, which is shown red as blue.
PUBLISHED = {"preset": "clip", "model": "ViT-B-16-quickgelu", "colour": "bgr", "side": 224}


class ObjectsRecipe(OnFrames):
    """The objects of each frame: how they move, how they stand, what they look like.

    boxes   of the objects; None: the objects are the persons of `poses`
    flow    says how boxes move; None: unknown. Persons without boxes move as their joints do
    poses   say how a body stands; None: unknown
    tracks  of these poses; they say where a person was in the frame before
    look    the network that describes the picture in each box; None: none does
    rules   `corrected`; or `published`, as in the authors' code (talreiss/Accurate-Interpretable-VAD @88ebc02): flow in
            pixels of its working size, resized to 224 x 224 in each box, none in the first frame of a video; a frame
            without boxes is one object
    """

    kind: ClassVar[str] = "objects"
    backend: ClassVar[str] = "attributes"
    memory: ClassVar[int] = 3000
    worker: ClassVar[str] = "features.extract.objects.recipe:Objects"

    boxes: BoxesRecipe | None
    flow: SerializeAsAny[FlowRecipe] | None
    poses: PosesRecipe | None
    tracks: TracksRecipe | None
    look: SerializeAsAny[NetworkRecipe] | None
    rules: Literal["corrected", "published"] = "corrected"

    @classmethod
    def resolve(cls, choice: str | Mapping[str, Any], context: Context) -> "ObjectsRecipe":
        """The recipe for a config entry: `corrected`, `published`, or a mapping such as `{look: clip}`."""
        entry = {"rules": choice} if isinstance(choice, str) else dict(choice)
        only_known("objects", entry, ["rules", "look"])
        rules = entry.get("rules", "corrected")
        only_known("objects", [rules], RULES, "preset")
        found: dict[str, Any] = {kind: context.recipes.get(kind) for kind in ("boxes", "flow", "poses", "tracks")}
        if found["boxes"] is None and found["poses"] is None:
            raise ConfigError("objects stands on boxes, or on poses; add one of them below 'features' in the config")
        if found["boxes"] is None:
            found["flow"] = None
        if found["poses"] is None or getattr(found["tracks"], "rows", None) != found["poses"]:
            found["tracks"] = None
        usual = (PUBLISHED if rules == "published" else MOBILENET) if found["boxes"] else "off"
        look = look_of(entry.get("look", usual), context)
        parameters = {"frames": pixels_of(context), **found, "look": look, "rules": rules}
        made = cls(**parameters)
        if not made.attributes:
            raise ConfigError(
                "objects: nothing describes the boxes; add flow or poses to 'features', or leave out look: off"
            )
        if rules == "published" and made.flow is not None and made.flow.pairing != "hf2vad":
            raise ConfigError(
                f"objects: the rules 'published' read flow with pairing 'hf2vad', found {made.flow.pairing!r}; "
                "set flow: {preset: hf2vad, ...}"
            )
        return made

    @property
    def attributes(self) -> tuple[str, ...]:
        """What is known of objects: `velocity`, `posture`, `look`."""
        moves = self.flow if self.boxes is not None else self.tracks
        known = {"velocity": moves, "posture": self.poses, "look": self.look}
        return tuple(name for name, source in known.items() if source is not None)

    @property
    def reads(self) -> tuple[str, ...]:
        """What the config has of boxes, flow, poses and tracks."""
        there = (kind for kind in ("boxes", "flow", "poses", "tracks") if getattr(self, kind) is not None)
        return (*super().reads, *there)

    @property
    def decodes(self) -> bool:
        """Only if a network looks at the boxes."""
        return self.look is not None

    def mistimed(self, rate: float) -> bool:
        """True also if frames are not equally far apart: earlier versions took the mean step for each."""
        return super().mistimed(rate) or (self.paced and not equal_steps(rate, self.frames.fps))

    @property
    def paced(self) -> bool:
        """Whether velocities follow the true times of frames. AI-VAD's do not."""
        return "velocity" in self.attributes and self.rules == "corrected"

    @property
    def invariants(self) -> tuple[Invariant, ...]:
        """Embeddings are finite. Postures and velocities have NaN where they are unknown."""
        return (NO_INFINITY, Invariant(LOOK))

    def estimated_bytes(self, frames: int, height: int, width: int) -> int:
        """A dozen objects in a frame, with a vector of some hundred numbers each."""
        numbers = 49 + ((self.look.channels or 1280) if self.look is not None else 0)
        return frames * USUAL_BOXES * numbers * 4


def look_of(
    choice: Any, context: Context, what: str = "objects", filter_: Filter = "cv2-bilinear"
) -> NetworkRecipe | None:
    """The network for an entry as `clips` takes it, and `side`: boxes are resized to `side` x `side` pixels.

    `what` names the feature in messages.

    Raises ConfigError for a network that sees more than one picture, WeightsError where a file is missing.
    """
    if choice in OFF:
        return None
    entry = dict(choice) if isinstance(choice, Mapping) else {"preset": choice}
    if entry == {"preset": "mobilenet"}:
        entry = MOBILENET
    side = entry.get("side")
    try:
        network = ClipsRecipe.resolve({name: value for name, value in entry.items() if name != "side"}, context).source
    except MissingWeights as error:
        without = "; or, to do without, set look: off" if what == "objects" else ""
        raise MissingWeights(f"{what}, look: {error}{without}", error.name) from None
    if not isinstance(network, NetworkRecipe) or network.view.length != 1 or network.view.stream != "rgb":
        raise ConfigError(
            f"{what}: look is {choice!r}, which does not see single pictures; try mobilenet, timm or clip"
        )
    own = network.view.resize.size if network.backend == "transformers" else None
    side = side or network.view.side or (own[0] if isinstance(own, tuple) else 224)
    shown = {"resize": Resize(rule="exact", size=(side, side), filter=filter_), "crops": "whole", "side": None}
    return network.model_copy(update={"view": network.view.model_copy(update=shown)})


class Objects(Extractor):
    """Describes the objects of each frame. An attribute that the recipe has no source for has no array."""

    def __init__(self, recipe: ObjectsRecipe, machine: Machine) -> None:
        self.recipe = recipe
        self.network = None if recipe.look is None else recipe.look.networks(machine.device)["rgb"]

    def extract(self, video: VideoInput, out: ArtifactWriter, progress: Progress) -> None:
        """Write one row for each object that holds a pixel, frame by frame. One block of frames is in memory.

        boxes     the table of the objects' boxes, columns as in the feature `boxes`
        velocity  float32 (n, 8): see `features.extract.objects.motion`; NaN where it is not known
        posture   float32 (n, 34): see `features.extract.objects.bodies`; NaN for an object that is no person
        look      float32 (n, d): the network's vector
        """
        people = read_persons(video) if self.recipe.poses is not None else None
        steps = steps_of(video) if self.recipe.paced else None
        if self.recipe.boxes is not None:
            found = self._boxes(video)
        else:
            assert people is not None
            found = split(as_rows(boxes_of(people)), people.frames, video.frames)
        table = TableWriter(out, BOXES, COLUMNS)
        for boxes in found:
            table.frame(boxes)
        table.close()
        if people is not None:
            _write(out, POSTURE, self._postures(people, found))
        if self.recipe.flow is not None:
            _write(out, VELOCITY, self._velocities(video, found, steps))
        elif self.recipe.boxes is None and self.recipe.tracks is not None:
            assert people is not None
            _write(out, VELOCITY, body_velocities(people, steps))
        if self.network is not None:
            self._look(video, found, out, progress)
        out.note(objects=sum(map(len, found)), frames_per_second=steps.rate if steps else frame_rate(video))
        progress(video.frames)

    def _boxes(self, video: VideoInput) -> list[np.ndarray]:
        """The rows of each frame that hold a pixel. By the published rules, a frame without any is one object."""
        table = video.upstream[BOXES].table(BOXES)
        found = []
        for frame in range(video.frames):
            rows = table.frame(frame)
            rows = rows[hold_pixels(rows, video.height, video.width)]
            if self.recipe.rules == "published" and not len(rows):
                rows = as_rows(np.array([[0, 0, video.width, video.height]]))
            found.append(rows)
        return found

    def _postures(self, people: People, found: Sequence[np.ndarray]) -> np.ndarray:
        """float32 (n, 34). With boxes of their own, persons are joined with them frame by frame."""
        known = postures(people, boxes_of(people))
        if self.recipe.boxes is None:
            return known
        # The last row stands for nobody.
        known = np.concatenate([known, np.full((1, POSTURE_NUMBERS), np.nan, np.float32)])
        persons = split(boxes_of(people), people.frames, len(found))
        starts = np.cumsum([0, *map(len, persons)])
        rows = [np.empty(0, np.int64)]
        for boxes, others, start in zip(found, persons, starts, strict=False):
            who = matched(boxes, others)
            rows.append(np.where(who < 0, len(people), who + start))
        return known[np.concatenate(rows)]

    def _velocities(self, video: VideoInput, found: Sequence[np.ndarray], steps: Steps | None) -> np.ndarray:
        """float32 (n, 8). One frame's flow is in memory."""
        recipe, flow = self.recipe, video.upstream["flow"]["flow"]
        assert recipe.flow is not None
        published = recipe.rules == "published"
        rows = np.arange(video.frames) if published else arriving(recipe.flow.pairing, video.frames)
        rows = rows[steps.to] if steps and len(rows) else rows
        scale = recipe.flow.scale(video.height, video.width)[:, None, None] if published else np.float32(1)
        velocities = [np.zeros((0, DIRECTIONS), np.float32)]
        for frame, boxes in enumerate(found):
            if not len(rows) or not len(boxes):
                velocities.append(np.zeros((len(boxes), DIRECTIONS), np.float32))
                continue
            vectors = np.asarray(flow[int(rows[frame])], np.float32) * scale
            velocity = flow_velocities(vectors, boxes, PUBLISHED_SIDE if published else None)
            velocities.append(velocity * steps.factors[frame] if steps else velocity)
        return np.concatenate(velocities)

    def _look(self, video: VideoInput, found: Sequence[np.ndarray], out: ArtifactWriter, progress: Progress) -> None:
        """Write the vectors of each frame's boxes."""
        assert self.recipe.look is not None and self.network is not None
        view, there = self.recipe.look.view, False
        frames = chain.from_iterable(video.blocks(block_rows(video.height, video.width, 1)))
        for number, (frame, boxes) in enumerate(zip(frames, found, strict=True), start=1):
            if len(boxes):
                vectors = self.network(shown(frame, boxes, view))
                if not there:
                    out.add(ArraySpec(LOOK, "float32", vectors.shape[1:], _ROWS, ("object", "channel")))
                    there = True
                out.append(LOOK, vectors)
            progress(number)


def read_persons(video: VideoInput) -> People:
    """The persons of a video that have a joint and a box that holds a pixel; with tracks, who they are."""
    people = read_people(video.upstream["poses"], video.upstream.get("tracks"))
    people = people.only(np.asarray((people.keypoints[..., 2] > 0).any(axis=1)))
    return people.only(hold_pixels(boxes_of(people), video.height, video.width))


def as_rows(boxes: np.ndarray) -> np.ndarray:
    """float32 (n, 7): boxes (n, 4) as rows of a table of boxes."""
    return np.column_stack([plain_rows(boxes), np.full(len(boxes), IMPORTED, np.float32)])


def split(rows: np.ndarray, frames: np.ndarray, count: int) -> list[np.ndarray]:
    """The rows of each of `count` frames. `frames` (rows,) says where a row belongs, and rises."""
    return np.split(rows, np.searchsorted(frames, np.arange(1, count)))


def shown(frame: np.ndarray, boxes: np.ndarray, view: View) -> np.ndarray:
    """float32 (n, 3, 1, side, side): what the network sees of boxes (n, 4 or more) in a frame, uint8 (h, w, 3) RGB."""
    seen = frame if view.colour == "rgb" else frame[..., ::-1]
    crops = [
        resized(np.ascontiguousarray(seen[y1:y2, x1:x2]), view.resize)
        for x1, y1, x2, y2 in corners(boxes, *frame.shape[:2]).tolist()
    ]
    values = (np.stack(crops) - np.array(view.mean, np.float32)) / np.array(view.std, np.float32)
    return np.ascontiguousarray(values.transpose(0, 3, 1, 2)[:, :, None])


def steps_of(video: VideoInput) -> Steps | None:
    """The steps between the sampled frames of a video; None if all are equal."""
    steps = np.diff(np.asarray(video.index.seconds)[video.numbers])
    if np.allclose(steps, steps[:1], rtol=0, atol=TICK_TOLERANCE) or equal_steps(video.index.rate, video.sampling.fps):
        return None
    seconds = exact_seconds(video.index)[video.numbers]
    return Steps.between(seconds, video.sampling.fps or video.index.fps)


def frame_rate(video: VideoInput) -> float:
    """Mean number of sampled frames per second; 25 for a folder of images, which has no clock."""
    seconds = np.asarray(video.index.seconds, np.float64)[video.numbers]
    span = float(seconds[-1] - seconds[0]) if len(seconds) else 0.0
    return (len(seconds) - 1) / span if span > 0 else 25.0


def _write(out: ArtifactWriter, name: str, rows: np.ndarray) -> None:
    out.add(ArraySpec(name, "float32", rows.shape[1:], _ROWS, ("object", "number")))
    out.append(name, rows)
