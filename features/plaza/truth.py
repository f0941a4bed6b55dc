"""Exact ground truth of a plaza clip: people, optical flow and anomaly masks, computed without decoding video."""

from dataclasses import dataclass
from functools import lru_cache

import numpy as np

from features.datasets.keypoints import COCO17
from features.plaza.actors import Actor, PlazaClip
from features.plaza.body import ProjectedPart
from features.plaza.kinematics import JOINT_INDEX, Role
from features.plaza.render import PARTS, RenderedFrame, anomaly_mask, person_mask, render_frame

# COCO keypoint visibility flags.
ABSENT, HIDDEN, VISIBLE = 0, 1, 2
HEAD = ("nose", "left_eye", "right_eye", "left_ear", "right_ear")
# The body parts that meet at each joint. A joint is visible if its pixel shows one of them.
JOINT_PARTS = {
    "shoulder": ("torso", "upper_arm"),
    "elbow": ("upper_arm", "forearm"),
    "wrist": ("forearm", "hand"),
    "hip": ("torso", "thigh", "tail"),
    "knee": ("thigh", "shin", "tail"),
    "ankle": ("shin", "foot"),
}


@dataclass(frozen=True)
class Person:
    """One person who is at least partly inside a frame.

    box        float64 (4,): x1, y1, x2, y2 in pixel-edge coordinates; covers the person and any bicycle,
               including occluded parts, clipped to the frame
    visible    fraction of the person's pixels that are not occluded, 0 to 1
    keypoints  float64 (17, 3): x, y in pixels, and the COCO flag: 2 visible, 1 occluded, 0 outside the frame
    abnormal   whether the person is anomalous in this frame
    """

    track: int
    role: Role
    box: np.ndarray
    visible: float
    keypoints: np.ndarray
    abnormal: bool


@dataclass(frozen=True)
class Truth:
    """The exact ground truth of one clip. Frames are 0-based; arrays have the layout of the matching features."""

    clip: PlazaClip

    @property
    def frames(self) -> int:
        """Number of frames."""
        return self.clip.frames

    def image(self, frame: int) -> np.ndarray:
        """Return the frame before sensor noise and compression, uint8 (h, w, 3) RGB."""
        return _render_cached(self.clip, frame).image

    def people(self, frame: int) -> tuple[Person, ...]:
        """Return everyone who is at least partly inside the frame, ordered by track ID."""
        return people_in_frame(_render_cached(self.clip, frame), frame)

    def boxes(self, frame: int) -> np.ndarray:
        """Return the boxes, float32 (people, 4): x1, y1, x2, y2 in pixels."""
        return np.array([person.box for person in self.people(frame)], np.float32).reshape(-1, 4)

    def tracks(self, frame: int) -> np.ndarray:
        """Return the track IDs, int64 (people,), in the order of `boxes`."""
        return np.array([person.track for person in self.people(frame)], np.int64)

    def keypoints(self, frame: int) -> np.ndarray:
        """Return the keypoints, float32 (people, 17, 3): x, y, visibility flag, in the order of `boxes`."""
        return np.array([person.keypoints for person in self.people(frame)], np.float32).reshape(-1, len(COCO17), 3)

    def flow(self, frame: int) -> tuple[np.ndarray, np.ndarray]:
        """Return the optical flow from a frame to the next.

        The background is static, or shifts as a whole under a drone. Moving shadows do not count as motion.

        Args:
            frame: Index of the first frame of the pair.

        Returns:
            The flow, float32 (2, h, w) in pixels with x first, and a bool (h, w) validity mask. A pixel is invalid if
            it is occluded or out of view in the next frame.

        Raises:
            IndexError: `frame` is the last frame or out of range.
        """
        if not 0 <= frame < self.frames - 1:
            raise IndexError(f"there is no flow for frame {frame}: the clip has flow for frames 0 to {self.frames - 2}")
        current, following = _render_cached(self.clip, frame), _render_cached(self.clip, frame + 1)
        flow = _compute_flow(current, following)
        return flow, _valid_flow_mask(current.identity, following.identity, flow)

    def mask(self, frame: int) -> np.ndarray:
        """Return the bool (h, w) mask of the visible anomalous people."""
        return anomaly_mask(self.clip, frame)

    def labels(self) -> np.ndarray:
        """Return the frame labels, int8 (frames,): 1 where any pixel is anomalous."""
        return np.array(_frame_labels(self.clip), np.int8)


@lru_cache(maxsize=64)
def _frame_labels(clip: PlazaClip) -> tuple[bool, ...]:
    return tuple(bool(anomaly_mask(clip, frame).any()) for frame in range(clip.frames))


@lru_cache(maxsize=4)
def _render_cached(clip: PlazaClip, frame: int) -> RenderedFrame:
    rendered = render_frame(clip, frame)
    rendered.image.flags.writeable = rendered.identity.flags.writeable = False
    return rendered


def people_in_frame(found: RenderedFrame, frame: int) -> tuple[Person, ...]:
    """Return everyone who is at least partly inside a rendered frame, ordered by track ID."""
    people = (_annotate_person(actor, parts, found, frame) for actor, parts in found.people)
    return tuple(person for person in people if person is not None)


def _annotate_person(actor: Actor, parts: list[ProjectedPart], rendered: RenderedFrame, frame: int) -> Person | None:
    """Return an actor's ground truth in a frame, with an amodal box, or None if the actor is out of view."""
    amodal_mask = rendered.whole.get(actor.track)
    if amodal_mask is None:
        return None
    rows, columns = np.flatnonzero(amodal_mask.any(axis=1)), np.flatnonzero(amodal_mask.any(axis=0))
    return Person(
        track=actor.track,
        role=actor.role,
        box=np.array([columns[0], rows[0], columns[-1] + 1, rows[-1] + 1], np.float64),
        visible=float(np.count_nonzero(person_mask(rendered.identity, actor.track))) / np.count_nonzero(amodal_mask),
        keypoints=_project_keypoints(actor, parts, rendered, frame),
        abnormal=actor.abnormal(frame),
    )


def _project_keypoints(actor: Actor, parts: list[ProjectedPart], rendered: RenderedFrame, frame: int) -> np.ndarray:
    """Return an actor's COCO keypoints, (17, 3) as x, y, visibility. Those outside the frame are zero."""
    joints = actor.pose(frame)
    identity = rendered.identity
    points, depth = actor.camera.project(joints[: len(COCO17)])
    points = points - [rendered.window.left, rendered.window.top]
    head = (depth[JOINT_INDEX["left_ear"]] + depth[JOINT_INDEX["right_ear"]]) / 2
    names = [part.part.name for part in parts]
    keypoints = np.zeros((len(COCO17), 3))
    for number, (joint, (column, row)) in enumerate(zip(COCO17, np.rint(points).astype(int).tolist(), strict=True)):
        if not (0 <= row < identity.shape[0] and 0 <= column < identity.shape[1]):
            continue
        track, part = divmod(int(identity[row, column]), PARTS)
        # The head occludes keypoints on its far side.
        behind = joint in HEAD and depth[number] > head + 0.02
        visible = track == actor.track and names[part] in _parts_at_joint(joint) and not behind
        keypoints[number] = (*points[number], VISIBLE if visible else HIDDEN)
    return keypoints


def _parts_at_joint(joint: str) -> tuple[str, ...]:
    """Return the names of the parts in which a joint can be visible."""
    if joint in HEAD:
        return ("head",)
    side, kind = joint.split("_")
    return tuple(name if name == "torso" else f"{side}_{name}" for name in JOINT_PARTS[kind])


def _compute_flow(current: RenderedFrame, following: RenderedFrame) -> np.ndarray:
    """Compute the flow, float32 (2, h, w), from each part's affine motion and the camera's drift."""
    window, next_window = current.window, following.window
    drift = np.array([[window.left - next_window.left], [window.top - next_window.top]])
    flow = np.broadcast_to(drift[..., None], (2, *current.identity.shape)).astype(np.float32)
    next_parts = {actor.track: parts for actor, parts in following.people}
    for actor, parts in current.people:
        for number, part in enumerate(parts):
            rows, columns = np.nonzero(current.identity == PARTS * actor.track + number)
            if rows.size:
                transform = _to_homogeneous(next_parts[actor.track][number].matrix) @ np.linalg.inv(
                    _to_homogeneous(part.matrix)
                )
                points = np.stack([columns + window.left, rows + window.top, np.ones_like(rows)]).astype(np.float64)
                flow[:, rows, columns] = (transform @ points - points)[:2] + drift
    return flow


def _to_homogeneous(matrix: np.ndarray) -> np.ndarray:
    return np.vstack([matrix, [0.0, 0.0, 1.0]])


def _valid_flow_mask(ids: np.ndarray, next_ids: np.ndarray, flow: np.ndarray) -> np.ndarray:
    """Return a bool (h, w) mask of the pixels whose flow vector ends on the same part or on background again."""
    height, width = ids.shape
    rows, columns = np.indices(ids.shape)
    to_row, to_column = np.rint(rows + flow[1]).astype(int), np.rint(columns + flow[0]).astype(int)
    inside = (to_row >= 0) & (to_row < height) & (to_column >= 0) & (to_column < width)
    target_ids = next_ids[to_row.clip(0, height - 1), to_column.clip(0, width - 1)]
    valid: np.ndarray = inside & (target_ids == ids)
    return valid
