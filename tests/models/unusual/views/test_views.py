"""Camera recognition and outages, on synthetic thumbnails."""

from collections.abc import Callable, Sequence
from functools import cache
from itertools import groupby

import cv2
import numpy as np
import pytest

from features.models.unusual.blocks import Block, Samples
from features.models.unusual.views.alignment import Alignment
from features.models.unusual.views.camera_signature import CameraSignature, match_camera
from features.models.unusual.views.registration import grey_view
from features.models.unusual.views.view_monitor import Stretch, ViewMonitor
from features.models.unusual.views.view_tracker import View, recognise_camera

SHAPE, FPS = (90, 160), 4  # every second frame has a thumbnail
OWN = View(0, Alignment(SHAPE, SHAPE))


@cache
def scene(seed: int = 0) -> np.ndarray:
    """Return a grey image of random rectangles."""
    random, image = np.random.default_rng(seed), np.full(SHAPE, 120, np.uint8)
    for x, y, width, height, grey in random.integers((-10, -10, 5, 5, 40), (160, 90, 40, 30, 200), (90, 5)).tolist():
        cv2.rectangle(image, (x, y), (x + width, y + height), grey, -1)
    return image


def signature(image: np.ndarray, name: str = "") -> CameraSignature:
    return CameraSignature(name, grey_view(image).astype(np.uint8), image.shape)


def turn(degrees: float = 0, zoom: float = 1, shift: float = 0) -> np.ndarray:
    matrix = cv2.getRotationMatrix2D((80, 45), degrees, zoom)
    matrix[:, 2] += shift * 160, -shift * 90
    return matrix


def turned(image: np.ndarray, matrix: np.ndarray) -> np.ndarray:
    return cv2.warpAffine(image, matrix, SHAPE[::-1])


def noisy(image: np.ndarray, sigma: float = 1.5, seed: int = 0) -> np.ndarray:
    return np.clip(image + np.random.default_rng(seed).normal(0, sigma, image.shape), 0, 255).astype(np.uint8)


def dusk(image: np.ndarray) -> np.ndarray:
    return noisy(16 + 0.2 * image)


def infrared(image: np.ndarray) -> np.ndarray:
    y, x = np.mgrid[-1:1:90j, -1:1:160j]
    return noisy(255 * (image / 255 * np.cos(0.8 * np.hypot(x, y)) ** 4) ** 1.4, 3)


def captioned(image: np.ndarray) -> np.ndarray:
    return cv2.putText(image.copy(), "2026-12-24 08:53", (2, 9), 0, 0.3, 255)


def letterboxed(image: np.ndarray) -> np.ndarray:
    return np.pad(image, ((15, 15), (0, 0)))


def with_box(image: np.ndarray, x: int, width: int = 8, height: int = 20) -> np.ndarray:
    return cv2.rectangle(image.copy(), (x, 90 - height), (x + width, 90), 250, -1)


def walk(seconds: float, view: Callable[[np.ndarray], np.ndarray] = lambda image: image) -> list[np.ndarray]:
    return [noisy(view(with_box(scene(), 5 + 6 * step % 140)), seed=step) for step in range(round(2 * seconds))]


def still(image: np.ndarray, seconds: float, sigma: float = 1.5) -> list[np.ndarray]:
    return [noisy(image, sigma, seed) for seed in range(round(2 * seconds))]


def block_of(images: Sequence[np.ndarray], first: int = 0, thumbnails: bool = True, name: str = "") -> Block:
    samples = Samples(2 * np.arange(len(images)), np.repeat(np.array(images)[..., None], 3, axis=-1))
    return Block(
        first,
        (first + np.arange(2 * len(images))) / FPS,
        FPS,
        images[0].shape,
        camera=name,
        follows_cut=True,
        view=signature(np.median(images, axis=0)).view,
        samples={"thumbnails": samples} if thumbnails else {},
    )


def stretches(blocks: Sequence[Block], assumed: View | None = None, name: str = "") -> list[Stretch]:
    monitor = ViewMonitor([signature(scene(), name), signature(scene(9), name * 2)], assumed)
    found = [*(each for block in blocks for each in monitor.push(block)), *monitor.finish()]
    groups = groupby(found, lambda each: (each.state, each.view))
    return [Stretch(sum(each.frames for each in group), *key) for key, group in groups]


def states(*blocks: Block, assumed: View | None = None, name: str = "") -> list[tuple[str, float]]:
    return [(each.state, each.frames / FPS) for each in stretches(blocks, assumed, name)]


COVER = captioned(np.full(SHAPE, 16, np.uint8))
# A change of the image, and the map that it applies to positions.
SAME_CAMERA = {
    "sub stream": (lambda image: cv2.resize(image, (120, 90)), np.diag([0.75, 1, 1])[:2]),
    "main stream": (lambda image: cv2.resize(image, (320, 180)), np.diag([2, 2, 1])[:2]),
    "cropped": (lambda image: image[:, 20:-20], np.array([[1, 0, -20], [0, 1, 0]])),
    "letterboxed": (letterboxed, np.array([[1, 0, 0], [0, 1, 15]])),
    "tilted": (lambda image: turned(image, turn(5)), turn(5)),
    "zoomed out": (lambda image: turned(image, turn(zoom=0.92)), turn(zoom=0.92)),
    "tilted, zoomed and shifted": (lambda image: turned(image, turn(-5, 1.08, 0.08)), turn(-5, 1.08, 0.08)),
    "dusk": (dusk, turn()),
    "infrared": (infrared, turn()),
}


@pytest.mark.parametrize("case", SAME_CAMERA)
def test_the_same_view_is_recognised_among_many_and_aligned(case: str) -> None:
    change, matrix = SAME_CAMERA[case]
    view = recognise_camera(signature(change(scene())), [signature(scene(seed)) for seed in reversed(range(8))])
    assert view and view.camera == 7
    points = np.array([[40.0, 20], [120, 20], [80, 70]])
    assert np.abs(view.alignment.points(points @ matrix[:, :2].T + matrix[:, 2]) - points).max() < 1.5
    assert states(block_of(walk(3, change))) == [("ok", 3)]


def test_a_camera_that_has_not_moved_is_not_resampled() -> None:
    assert stretches([block_of(walk(2))]) == [Stretch(8, "ok", OWN)]


@pytest.mark.parametrize("shared", [captioned, letterboxed])
def test_a_shared_caption_or_black_bars_do_not_make_the_same_camera(shared: Callable) -> None:
    cameras = [signature(shared(scene(seed))) for seed in range(4)]
    assert [match_camera(cameras[at], cameras[:at]) for at in range(1, 4)] == [None] * 3


@pytest.mark.parametrize("thumbnails", [True, False])
@pytest.mark.parametrize("seconds", [0.5, 9.5, 12])
def test_another_scene_is_unknown_however_short(seconds: float, thumbnails: bool) -> None:
    assert states(block_of(still(scene(1), seconds), thumbnails=thumbnails)) == [("unknown", seconds)]


def test_a_model_without_thumbnails_recognises_by_the_background() -> None:
    parts = walk(4, SAME_CAMERA["tilted"][0]), still(COVER, 6), walk(4, SAME_CAMERA["sub stream"][0])
    blocks = [block_of(part, first, thumbnails=False) for part, first in zip(parts, (0, 16, 40), strict=True)]
    assert states(*blocks) == [("ok", 4), ("covered", 6), ("ok", 4)]


@pytest.mark.integration
def test_outages_are_dated_exactly_and_end_however_the_video_is_cut() -> None:
    images = walk(4) + still(COVER, 6) + walk(4)
    images += [images[-1]] * 14 + walk(2) + still(scene(1), 11) + walk(3, SAME_CAMERA["tilted"][0])
    whole = block_of(images)
    found = states(whole)
    assert found[:5] == [("ok", 4), ("covered", 6), ("ok", 4), ("frozen", 7), ("ok", 2)]
    # A new alignment waits for the next search.
    assert [state for state, _ in found[5:]] == ["moved", "ok"] and 11 <= found[5][1] < 14
    for length in (1, 7):
        parts = [whole.part(start, start + length) for start in range(0, whole.frames, length)]
        assert stretches(parts) == stretches([whole])


def test_a_knock_changes_the_alignment_without_an_outage() -> None:
    before, after = stretches([block_of(walk(3) + walk(3, lambda image: turned(image, turn(shift=0.08))))])
    assert (before.state, after.state, before.frames, after.frames) == ("ok", "ok", 12, 12)
    assert before.view == OWN != after.view


def test_a_stream_may_switch_to_another_known_camera() -> None:
    found = stretches([block_of(walk(3) + still(scene(9), 3))])
    assert [(each.state, each.view.camera, each.frames) for each in found] == [("ok", 0, 12), ("ok", 1, 12)]


def nightfall() -> list[np.ndarray]:
    """Fade to an image that has nothing in common with the day, as when lamps light other things."""
    return [noisy((1 - night) * scene() + 0.4 * night * scene(1)) for night in np.linspace(0, 1, 160)]


NO_OUTAGE = {
    "a van hides everything": lambda: walk(3) + still(np.full(SHAPE, 230), 4) + walk(3),
    "a van is there at the start": lambda: still(scene(1), 3) + walk(3),
    "a van parks": lambda: walk(3) + still(with_box(scene(), 0, 80, 70), 12),
    "the light is switched on": lambda: still(dusk(scene()), 12) + [scene()] * 14,
    "night falls": lambda: nightfall() + still(0.4 * scene(1), 12),
    "identical frames throughout": lambda: [scene()] * 30,
    "identical frames after someone left": lambda: [with_box(scene(), x) for x in range(100, 250, 6)],
    "identical frames after a car stopped": lambda: [with_box(scene(), 99 - int(90 * 0.6**t), 30) for t in range(24)],
    "a short freeze": lambda: walk(4) + walk(4)[-1:] * 4 + walk(3),
}


@pytest.mark.integration
@pytest.mark.parametrize("case", NO_OUTAGE)
def test_ordinary_events_are_no_outage(case: str) -> None:
    images = NO_OUTAGE[case]()
    assert stretches([block_of(images)]) == [Stretch(2 * len(images), "ok", OWN)]


def test_a_quiet_scene_is_frozen_when_its_noise_stops() -> None:
    images = still(scene(), 13)
    assert states(block_of(images + images[-1:] * 14)) == [("ok", 13), ("frozen", 7)]


@pytest.mark.parametrize("options", [{"assumed": OWN}, {"name": "gate"}])
def test_an_assumed_or_named_camera_can_be_covered_but_not_moved(options: dict) -> None:
    block = block_of(walk(2) + still(COVER, 6) + still(scene(1), 11), name=options.get("name", ""))
    assert states(block, **options) == [("ok", 2), ("covered", 6), ("ok", 11)]


def test_names_decide_if_both_cameras_have_one_or_there_is_no_image() -> None:
    assert match_camera(signature(scene(), "a"), [signature(scene(), "b"), signature(scene(1), "a")]) == 1
    assert match_camera(signature(scene()), [signature(scene(1), "a"), signature(scene(), "b")]) == 1
    known = [CameraSignature(name, None, SHAPE) for name in "ab"]
    assert [match_camera(CameraSignature(name, None, SHAPE), known) for name in "bc"] == [1, None]
