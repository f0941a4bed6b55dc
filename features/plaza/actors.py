"""The people in a clip: walkers, plus one cyclist, runner or falling person in an anomalous clip.

Seed, split and clip number determine everything, so all positions are known before a frame is rendered.
"""

from dataclasses import dataclass, replace
from functools import cached_property
from typing import Literal

import numpy as np

from features.plaza.appearance import Appearance
from features.plaza.body import TEXTURE_OVERSAMPLING, BodyBuilder, BodyPart, ProjectedPart, project_part, project_wheel
from features.plaza.camera import Camera, CropWindow, drone_window
from features.plaza.kinematics import RUN, WALK, WHEEL_METRES, Role, cycling_pose, falling_pose, gait_pose, to_world
from features.plaza.scene import FURNITURE

FPS = 25
SPLITS = {"train": 0, "test": 1}
ANOMALIES: tuple[Role, ...] = ("cyclist", "runner", "fall")
SPEED = {"runner": 3.7, "cyclist": 4.6, "fall": 1.35}
# Range of the walkable ground, in meters from the camera.
NEAREST, FARTHEST = 8.0, 18.5
MIN_SPACING_METRES = 0.75
MAX_PATH_ATTEMPTS = 200


@dataclass(frozen=True)
class StraightPath:
    """A straight path at constant speed: at (x, y) at time 0, with `heading` in radians from the x axis."""

    x: float
    y: float
    heading: float
    speed: float

    def at(self, metres: np.ndarray) -> np.ndarray:
        """Return the ground positions (..., 2) after the given distances."""
        return np.stack([self.x + np.cos(self.heading) * metres, self.y + np.sin(self.heading) * metres], axis=-1)


@dataclass(frozen=True)
class Actor:
    """One person in a clip.

    track   track ID within the clip, starting at 1
    onset   frame in which a fall begins or a cyclist or runner enters the view; negative if the person is
            in view from the start; None for walkers
    """

    track: int
    role: Role
    path: StraightPath
    stature: float
    look: Appearance
    phase: float
    onset: int | None
    seed: tuple[int, ...]
    camera: Camera
    frames: int

    def metres(self, frame: float | np.ndarray) -> np.ndarray:
        """Return the meters traveled since time 0. A fall stops the walk with a time constant of 0.25 s."""
        seconds = np.asarray(frame) / FPS
        if self.role != "fall" or self.onset is None:
            return np.asarray(self.path.speed * seconds)
        since = np.maximum(seconds - self.onset / FPS, 0.0)
        walked = np.minimum(seconds, self.onset / FPS) + 0.25 * (1 - np.exp(-since / 0.25))
        return np.asarray(self.path.speed * walked)

    def positions(self, frames: np.ndarray) -> np.ndarray:
        """Return the ground positions (frames, 2), in meters."""
        return self.path.at(self.metres(frames))

    def pose(self, frame: int) -> np.ndarray:
        """Return the world coordinates (joints, 3) of the joints in a frame."""
        if (joints := self._last_pose.get(frame)) is None:
            metres = float(self.metres(frame))
            x, y = self.path.at(np.asarray(metres))
            joints = to_world(self._body_pose(frame, metres + self.phase), float(x), float(y), self.path.heading)
            self._last_pose.clear()
            self._last_pose[frame] = joints
        return joints.copy()

    @cached_property
    def _last_pose(self) -> dict[int, np.ndarray]:
        """A one-entry cache of poses by frame. The body, its shadow and its keypoints all need the same pose."""
        return {}

    def _body_pose(self, frame: int, metres: float) -> np.ndarray:
        if self.role == "cyclist":
            return cycling_pose(self.stature, metres)
        if self.role == "fall" and self.onset is not None and frame > self.onset:
            return falling_pose(self.stature, metres, (frame - self.onset) / FPS)
        return gait_pose(self.stature, RUN if self.role == "runner" else WALK, metres)

    @cached_property
    def parts(self) -> list[BodyPart]:
        """The person's textured body parts."""
        trajectory = self.positions(np.arange(self.frames))
        rng = np.random.default_rng(self.seed)
        depth = float(np.clip(np.median(trajectory[:, 1]), NEAREST, FARTHEST)) + 1.0
        builder = BodyBuilder(self.look, self.stature, TEXTURE_OVERSAMPLING * self.camera.focal / depth, rng)
        towards = -trajectory[len(trajectory) // 2]
        towards /= np.linalg.norm(towards)
        gaze = np.array([np.cos(self.path.heading), np.sin(self.path.heading)])
        aside = float(gaze @ [-towards[1], towards[0]])
        body = builder.dressed(aside, float(gaze @ towards))
        return body + (builder.bicycle() if self.role == "cyclist" else [])

    def drawn(self, frame: int) -> list[ProjectedPart]:
        """Project all parts into a frame, in the order of `parts`."""
        joints = self.pose(frame)
        image, depth = self.camera.project(joints)
        ahead = np.array([np.cos(self.path.heading), np.sin(self.path.heading), 0.0])
        rolled = (float(self.metres(frame)) + self.phase) / WHEEL_METRES
        return [
            project_wheel(part, joints[part.start], ahead, rolled, self.camera)
            if part.wheel
            else project_part(part, image, depth, self.camera)
            for part in self.parts
        ]

    def abnormal(self, frame: int) -> bool:
        """Return whether the person is anomalous in a frame. Cyclists and runners always are."""
        return self.onset is not None and (self.role != "fall" or frame >= self.onset)


@dataclass(frozen=True)
class PlazaClip:
    """The description of one plaza video, from which its frames are rendered.

    film      width and height of the drone's crop of the camera image; None for the full image
    abnormal  whether a training clip contains an anomaly; test clips always do
    """

    split: Literal["train", "test"]
    number: int
    frames: int
    seed: int
    camera: Camera
    film: tuple[int, int] | None = None
    abnormal: bool = False

    @property
    def anomaly(self) -> Role | None:
        """The anomalous person's role, cycling through cyclist, runner and fall; None in a normal clip."""
        if self.split == "test" or self.abnormal:
            return ANOMALIES[(self.number - 1) % len(ANOMALIES)]
        return None

    def window(self, frame: int) -> CropWindow:
        """Return the crop of the camera image that a frame shows."""
        if self.film is None:
            return CropWindow(0, 0, self.camera.width, self.camera.height)
        rng = np.random.default_rng([self.seed, SPLITS[self.split], self.number, 5])
        return drone_window(self.camera, self.film, frame / FPS, rng)

    @cached_property
    def actors(self) -> tuple[Actor, ...]:
        """All people, ordered by track ID. The anomalous person, if any, is track 1."""
        rng = np.random.default_rng([self.seed, SPLITS[self.split], self.number])
        cast: list[Actor] = []
        if self.anomaly is not None:
            cast.append(self._anomaly(self.anomaly, rng))
        for _ in range(int(rng.integers(4, 7))):
            self._add_walkers(cast, rng)
        return tuple(cast)

    def _create_actor(
        self, cast: list[Actor], role: Role, path: StraightPath, rng: np.random.Generator, onset: int | None
    ) -> Actor:
        track = len(cast) + 1
        stature = float(1.58 + 0.30 * rng.random())
        look = Appearance.draw(rng, sporty=role == "runner")
        phase = float(3 * rng.random())
        seed = (self.seed, SPLITS[self.split], self.number, track)
        return Actor(track, role, path, stature, look, phase, onset, seed, self.camera, self.frames)

    def _anomaly(self, role: Role, rng: np.random.Generator) -> Actor:
        """Create the anomalous person. The onset is random, so the frame index says little about the label.

        Cyclists and runners may already be in view when the clip starts. Falls happen near the middle of the image and
        of the clip.
        """
        fraction = 0.3 + 0.4 * rng.random() if role == "fall" else -0.3 + 0.8 * rng.random()
        onset = int(self.frames * fraction)
        for _ in range(MAX_PATH_ATTEMPTS):
            path = self._anomalous_path(role, onset, rng)
            if not _hits_furniture(path.at(path.speed * np.arange(-1.0, self.frames / FPS, 0.1))):
                break
        return self._create_actor([], role, path, rng, onset)

    def _anomalous_path(self, role: Role, onset: int, rng: np.random.Generator) -> StraightPath:
        """Sample a path that enters the view at frame `onset`, or for a fall is near its centre by then."""
        y = float(9.5 + 4.5 * rng.random())
        rightwards = bool(rng.random() < 0.5)
        heading = (0.0 if rightwards else np.pi) + 0.12 * (rng.random() - 0.5)
        travelled = SPEED[role] * onset / FPS
        edge = self.camera.half_width(y) + (1.1 if role == "cyclist" else 0.5)
        inside = 0.5 * edge * (rng.random() - 0.5)
        entrance = -edge if rightwards else edge
        onset_x = inside if role == "fall" else entrance
        return StraightPath(
            onset_x - travelled * np.cos(heading), y - travelled * np.sin(heading), heading, SPEED[role]
        )

    def _add_walkers(self, cast: list[Actor], rng: np.random.Generator) -> None:
        """Add a walker, or a pair side by side, on a collision-free path. Add nobody if no such path is found."""
        for _ in range(MAX_PATH_ATTEMPTS):
            path = self._sample_path(rng)
            if self._is_free(path, cast):
                cast.append(self._create_actor(cast, "walker", path, rng, None))
                aside, ahead = 0.7 * np.sin(path.heading), 0.7 * np.cos(path.heading)
                companion = replace(path, x=float(path.x - aside), y=float(path.y + ahead))
                if rng.random() < 0.3 and self._is_free(companion, cast[:-1]):
                    cast.append(self._create_actor(cast, "walker", companion, rng, None))
                return

    def _sample_path(self, rng: np.random.Generator) -> StraightPath:
        """Sample a path. Most people cross sideways; some walk toward or away from the camera."""
        y = float(NEAREST + (FARTHEST - NEAREST) * rng.random() ** 1.3)
        speed = float(1.05 + 0.5 * rng.random())
        if rng.random() < 0.75:
            heading = (0.0 if rng.random() < 0.5 else np.pi) + 0.5 * (rng.random() - 0.5)
            middle = 1.5 * self.camera.half_width(y) * (rng.random() - 0.5)
        else:
            heading = (np.pi / 2 if rng.random() < 0.5 else -np.pi / 2) + 0.6 * (rng.random() - 0.5)
            middle = 1.2 * self.camera.half_width(y) * (rng.random() - 0.5)
        half = speed * self.frames / FPS / 2
        return StraightPath(
            float(middle - half * np.cos(heading)), float(y - half * np.sin(heading)), float(heading), speed
        )

    def _is_free(self, path: StraightPath, cast: list[Actor]) -> bool:
        """Return whether a path stays in the walkable area and clear of the furniture and the other actors."""
        frames = np.arange(0, self.frames, 3)
        positions = path.at(path.speed * frames / FPS)
        if positions[:, 1].min() < NEAREST - 1 or positions[:, 1].max() > FARTHEST + 1 or _hits_furniture(positions):
            return False
        others = (actor.positions(frames) for actor in cast)
        return all(np.linalg.norm(positions - other, axis=1).min() > MIN_SPACING_METRES for other in others)


def _hits_furniture(positions: np.ndarray) -> bool:
    return any(
        bool((np.linalg.norm(positions - [piece.x, piece.y], axis=1) < piece.radius + 0.45).any())
        for piece in FURNITURE
    )
