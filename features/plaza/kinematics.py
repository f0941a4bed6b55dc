"""Forward kinematics: 3D poses for walking, running, cycling and falling, computed from joint angles.

A pose is a float64 array (joints, 3) in meters, in body coordinates: forward, left, up. The ground is at height 0.
Segment lengths are fractions of the body height, from Winter, Biomechanics and Motor Control of Human Movement, fig.
4.1.
"""

from collections.abc import Sequence
from dataclasses import dataclass
from typing import Literal

import numpy as np

from features.datasets.keypoints import COCO17

Role = Literal["walker", "runner", "cyclist", "fall"]

# The COCO keypoints in order, followed by points that only the renderer needs.
JOINTS = (
    *COCO17,
    *("pelvis", "neck", "chin", "crown", "back", "left_hand", "right_hand", "left_toe", "right_toe"),
    *("rear_hub", "front_hub", "bracket", "saddle", "bars", "fork"),
)
JOINT_INDEX = {name: number for number, name in enumerate(JOINTS)}

THIGH, SHIN, FOOT, ANKLE = 0.245, 0.246, 0.11, 0.039
TORSO, NECK, HEAD = 0.288, 0.06, 0.125
UPPER_ARM, FOREARM, HAND = 0.186, 0.146, 0.06
HIPS, SHOULDERS = 0.052, 0.112
WHEEL_METRES = 0.34
# Distance that the bicycle travels per pedal revolution.
GEAR_METRES = 4.6
SIDES = (("left", 1.0), ("right", -1.0))


@dataclass(frozen=True)
class Gait:
    """The parameters of a walking or running gait. Angles are in radians.

    stride   length of a two-step cycle, as a fraction of the body height
    swing    swing amplitude of the thigh
    knee     knee flexion during the swing phase
    arms     swing amplitude of the upper arm
    elbow    constant elbow flexion
    lean     forward lean of the torso
    bounce   height above the ground between two steps, in meters
    """

    stride: float
    swing: float
    knee: float
    arms: float
    elbow: float
    lean: float
    bounce: float


WALK = Gait(stride=0.80, swing=0.42, knee=1.0, arms=0.40, elbow=0.25, lean=0.04, bounce=0.0)
RUN = Gait(stride=1.45, swing=0.80, knee=1.85, arms=0.75, elbow=1.5, lean=0.20, bounce=0.08)


@dataclass(frozen=True)
class JointAngles:
    """Joint angles as (left, right) pairs. At 0 a limb hangs straight down; positive angles point forward."""

    thigh: Sequence[float]
    knee: Sequence[float]
    arm: Sequence[float]
    elbow: Sequence[float]
    lean: float


def gait_angles(gait: Gait, phase: float) -> JointAngles:
    """Return the joint angles at a phase of the gait cycle, in radians. Phase 0 is the left heel strike."""
    phases = (phase, phase + np.pi)
    thigh = [gait.swing * np.cos(p) + 0.08 for p in phases]
    knee = [0.12 + 0.2 * _periodic_gaussian(p, 0.9, 0.5) + gait.knee * _periodic_gaussian(p, 4.5, 0.75) for p in phases]
    arm = [-gait.arms * np.cos(p) for p in phases]
    elbow = [gait.elbow + 0.3 * max(0.0, -np.cos(p)) for p in phases]
    return JointAngles(thigh, knee, arm, elbow, gait.lean)


def _periodic_gaussian(phase: float, centre: float, width: float) -> float:
    apart = np.angle(np.exp(1j * (phase - centre)))
    return float(np.exp(-0.5 * (apart / width) ** 2))


def gait_pose(stature: float, gait: Gait, metres: float) -> np.ndarray:
    """Return the pose after walking or running the given distance."""
    phase = 2 * np.pi * metres / (gait.stride * stature)
    joints = pose_from_angles(stature, gait_angles(gait, phase))
    return place_on_ground(joints, stature, gait.bounce * abs(np.sin(phase)) ** 2)


def place_on_ground(joints: np.ndarray, stature: float, height: float = 0.0) -> np.ndarray:
    """Shift the pose vertically, in place, so that its lowest foot is at `height` meters."""
    ankles = min(joints[JOINT_INDEX[f"{side}_ankle"], 2] for side, _ in SIDES) - ANKLE * stature
    toes = min(joints[JOINT_INDEX[f"{side}_toe"], 2] for side, _ in SIDES) - 0.012 * stature
    joints[:, 2] += height - min(ankles, toes)
    return joints


def pose_from_angles(stature: float, angles: JointAngles) -> np.ndarray:
    """Compute the pose for the given joint angles, with the pelvis at the origin."""
    joints = np.zeros((len(JOINTS), 3))
    _upper_body(joints, stature, angles.lean)
    for side, (name, left) in enumerate(SIDES):
        hip = np.array([0.0, left * HIPS * stature, 0.0])
        knee = hip + THIGH * stature * _limb_direction(angles.thigh[side])
        ankle = knee + SHIN * stature * _limb_direction(angles.thigh[side] - angles.knee[side])
        _set_leg_joints(joints, name, hip, knee, ankle, FOOT * stature, angles.thigh[side] - angles.knee[side])
        shoulder = joints[JOINT_INDEX[f"{name}_shoulder"]]
        elbow = shoulder + UPPER_ARM * stature * (_limb_direction(angles.arm[side]) + np.array([0.0, left * 0.12, 0.0]))
        bent = _limb_direction(angles.arm[side] + angles.elbow[side])
        _set_arm_joints(joints, name, elbow, elbow + FOREARM * stature * bent, bent, stature)
    return joints


def _limb_direction(angle: float) -> np.ndarray:
    """Return the unit vector of a limb swung forwards by `angle` radians from hanging straight down."""
    return np.array([np.sin(angle), 0.0, -np.cos(angle)])


def _upper_body(joints: np.ndarray, stature: float, lean: float) -> None:
    """Set the upper-body joints in place, for a torso that leans forwards by `lean` radians."""
    up = np.array([np.sin(lean), 0.0, np.cos(lean)])
    head_up = np.array([np.sin(lean * 0.4), 0.0, np.cos(lean * 0.4)])
    ahead = np.array([head_up[2], 0.0, -head_up[0]])
    left = np.array([0.0, 1.0, 0.0])
    neck = TORSO * stature * up
    chin = neck + NECK * stature * head_up
    head = chin + 0.5 * HEAD * stature * head_up
    back = 0.62 * neck - 0.075 * stature * np.array([up[2], 0.0, -up[0]])
    points = {"neck": neck, "chin": chin, "crown": chin + HEAD * stature * head_up, "back": back}
    points["nose"] = head + stature * (0.052 * ahead - 0.006 * head_up)
    for name, sign in SIDES:
        points[f"{name}_eye"] = head + stature * (0.046 * ahead + sign * 0.02 * left + 0.012 * head_up)
        points[f"{name}_ear"] = head + stature * (sign * 0.042 * left)
        points[f"{name}_shoulder"] = neck * 0.97 + sign * SHOULDERS * stature * left
    for name, point in points.items():
        joints[JOINT_INDEX[name]] = point


def _set_leg_joints(
    joints: np.ndarray, name: str, hip: np.ndarray, knee: np.ndarray, ankle: np.ndarray, foot: float, tilt: float
) -> None:
    for joint, point in (("hip", hip), ("knee", knee), ("ankle", ankle)):
        joints[JOINT_INDEX[f"{name}_{joint}"]] = point
    # A foot on the ground is level. A foot in the air behind the body points down.
    down = np.clip(-tilt - 0.25, 0.0, 1.1)
    joints[JOINT_INDEX[f"{name}_toe"]] = ankle + foot * np.array([np.cos(down), 0.0, -0.25 - np.sin(down)])


def _set_arm_joints(
    joints: np.ndarray, name: str, elbow: np.ndarray, wrist: np.ndarray, along: np.ndarray, stature: float
) -> None:
    joints[JOINT_INDEX[f"{name}_elbow"]] = elbow
    joints[JOINT_INDEX[f"{name}_wrist"]] = wrist
    joints[JOINT_INDEX[f"{name}_hand"]] = wrist + HAND * stature * along


def falling_pose(stature: float, metres: float, seconds: float) -> np.ndarray:
    """Return the pose `seconds` after tripping at distance `metres`: first falling, then lying and stirring."""
    down = min(seconds / 0.85, 1.0) ** 1.8
    stir = np.sin(2 * np.pi * 0.8 * seconds) * min(max(seconds - 0.9, 0.0), 1.0)
    walk = gait_angles(WALK, 2 * np.pi * metres / (WALK.stride * stature))
    angles = JointAngles(
        thigh=(walk.thigh[0] * (1 - down) + 0.35 * stir + 0.5 * down, walk.thigh[1] * (1 - down) - 0.25 * stir),
        knee=(walk.knee[0] + 0.55 * down + 0.4 * stir, walk.knee[1] + 0.25 * down - 0.2 * stir),
        arm=(
            walk.arm[0] * (1 - down) + (1.9 + 0.45 * stir) * down,
            walk.arm[1] * (1 - down) + (2.5 - 0.4 * stir) * down,
        ),
        elbow=(walk.elbow[0] + 0.5 * down, walk.elbow[1] + 0.3 * down - 0.3 * stir),
        lean=walk.lean + 0.3 * np.sin(np.pi * down),
    )
    joints = place_on_ground(pose_from_angles(stature, angles), stature)
    tilt = down * np.deg2rad(86)
    turned = joints.copy()
    turned[:, 0] = joints[:, 0] * np.cos(tilt) + joints[:, 2] * np.sin(tilt)
    turned[:, 2] = joints[:, 2] * np.cos(tilt) - joints[:, 0] * np.sin(tilt)
    # Raise a lying body by its thickness, so that it rests on the ground.
    turned[:, 2] = np.maximum(turned[:, 2] + 0.1 * down, 0.05)
    return turned


def cycling_pose(stature: float, metres: float) -> np.ndarray:
    """Return the pose of a cyclist and the bicycle after the given distance."""
    joints = pose_from_angles(stature, JointAngles((0.0, 0.0), (0.0, 0.0), (0.0, 0.0), (0.0, 0.0), lean=0.62))
    saddle = np.array([-0.22, 0.0, 0.93])
    joints += saddle + np.array([0.0, 0.0, 0.05])
    bicycle = {"rear_hub": (-0.50, WHEEL_METRES), "front_hub": (0.56, WHEEL_METRES), "bracket": (-0.04, 0.29)}
    bicycle |= {"saddle": (-0.20, 0.90), "bars": (0.38, 1.02), "fork": (0.42, 0.82)}
    for name, (ahead, up) in bicycle.items():
        joints[JOINT_INDEX[name]] = (ahead, 0.0, up)
    crank = -2 * np.pi * metres / GEAR_METRES
    for side, (name, left) in enumerate(SIDES):
        turn = crank + np.pi * side
        pedal = joints[JOINT_INDEX["bracket"]] + [0.17 * np.cos(turn), left * 0.10, 0.17 * np.sin(turn) + 0.06]
        hip = joints[JOINT_INDEX[f"{name}_hip"]]
        knee = _solve_middle_joint(hip, pedal, THIGH * stature, SHIN * stature, np.array([1.0, 0.0, 0.3]))
        _set_leg_joints(joints, name, hip, knee, pedal, FOOT * stature, 0.0)
        grip = joints[JOINT_INDEX["bars"]] + [0.04, left * 0.22, 0.02]
        shoulder = joints[JOINT_INDEX[f"{name}_shoulder"]]
        elbow = _solve_middle_joint(shoulder, grip, UPPER_ARM * stature, FOREARM * stature, np.array([0, 0, -1.0]))
        _set_arm_joints(joints, name, elbow, grip, np.array([0.6, 0.0, -0.2]), stature)
    return joints


def _solve_middle_joint(
    start: np.ndarray, end: np.ndarray, upper: float, lower: float, towards: np.ndarray
) -> np.ndarray:
    """Solve two-bone inverse kinematics: return the middle joint, bent in the direction `towards`.

    The limb is straight if `end` is out of reach.
    """
    reach = end - start
    distance = float(np.linalg.norm(reach))
    along = reach / distance
    near = (upper**2 - lower**2 + distance**2) / (2 * distance)
    aside = np.sqrt(max(upper**2 - near**2, 0.0))
    across = towards - along * (towards @ along)
    middle: np.ndarray = start + near * along + aside * across / np.linalg.norm(across)
    return middle


def to_world(joints: np.ndarray, x: float, y: float, heading: float) -> np.ndarray:
    """Transform a pose to world coordinates at (x, y). `heading` is in radians, counterclockwise from the x axis."""
    cos = np.cos(heading)
    sin = np.sin(heading)
    ahead, left, up = joints.T
    return np.stack([x + ahead * cos - left * sin, y + ahead * sin + left * cos, up], axis=1)
