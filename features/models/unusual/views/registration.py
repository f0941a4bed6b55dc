"""Image registration: whether two images show the same scene, and the affine map between them.

All images are squeezed to the shape of the `motion` feature's `view`, so resolution and aspect ratio do not matter. A
coarse search over rotation, zoom and shift proposes a map, ECC (Evangelidis and Psarakis, 2008) refines it, and
`similarity` verifies it.
"""

from collections.abc import Iterator
from itertools import product

import cv2
import numpy as np

from features.extract.motion.recipe import VIEW_SHAPE

MIN_SIMILARITY = 0.35  # different scenes reach about 0.2
MAX_SHIFT = 0.22  # fraction of each side
ROTATIONS = (0.0, -3.5, 3.5, -7.0, 7.0)  # degrees; ECC bridges the steps
ZOOMS = (1.0, 0.93, 1.075)
MAX_DEFORMATION = 0.12  # the most that ECC may change a coefficient of the proposal's linear part
MIN_ASPECT_CHANGE = 0.05  # from here on, a stream may be cropped or padded instead of squeezed
MAX_BAR_LEVEL, MAX_BAR_RANGE = 24, 4  # grey levels
UNMOVED_FRACTION = 0.9  # a camera has not moved if the identity reaches this fraction of the best similarity
MIN_VISIBLE_LEVEL = 4  # grey levels
MIN_OVERLAP = 0.3  # fraction of the frame that both images must show
TILE = 12  # pixels
STRONGEST_TILES = 0.2  # the fraction of the textured tiles that `similarity` distrusts
MIN_TILE_ENERGY = 0.05
MIN_PROPOSAL_SIMILARITY = 0.1  # less is not worth refining

IDENTITY = np.eye(2, 3)


def grey_view(image: np.ndarray) -> np.ndarray:
    """Squeeze an RGB or greyscale image to float32 `VIEW_SHAPE`."""
    grey = cv2.cvtColor(image, cv2.COLOR_RGB2GRAY) if image.ndim == 3 else image
    return np.asarray(cv2.resize(grey.astype(np.float32), VIEW_SHAPE[::-1], interpolation=cv2.INTER_AREA))


def edge_map(view: np.ndarray) -> np.ndarray:
    """Return a band-pass image with normalised local contrast, which changes little with lighting and noise.

    It is 0 where the image is black and shows nothing: in bars, and outside the beam of an infrared lamp.
    """
    grey = view.astype(np.float32)
    edges = np.zeros(view.shape, np.float32)
    content = (
        _between_bars(grey.max(axis=1), np.ptp(grey, axis=1)),
        _between_bars(grey.max(axis=0), np.ptp(grey, axis=0)),
    )
    lit = cv2.blur(grey, (3, 3)) >= MIN_VISIBLE_LEVEL
    detail = _band_pass(grey[content]) * lit[content]
    strength = np.sqrt(cv2.GaussianBlur(detail**2, (0, 0), 4))
    # The floor keeps blank walls blank. It follows the image's contrast, so that dusk looks like day.
    # The offset tells a plain surface, which is evidence, from black.
    edges[content] = detail / (strength + 0.2 * float(strength.mean()) + 0.1) + 1e-4
    return np.asarray(edges * lit)


def detail_fraction(view: np.ndarray, level: float) -> float:
    """Return the fraction of an image's tiles whose fine detail exceeds `level` grey levels."""
    return float(np.mean(tile_means(_band_pass(view.astype(np.float32)) ** 2) > level**2))


def _band_pass(grey: np.ndarray) -> np.ndarray:
    return np.asarray(cv2.GaussianBlur(grey, (0, 0), 0.7) - cv2.GaussianBlur(grey, (0, 0), 2.5))


def _between_bars(brightest: np.ndarray, ranges: np.ndarray) -> slice:
    """Return the rows or columns between black bars, given each one's highest grey level and range of levels."""
    content = np.flatnonzero((brightest > MAX_BAR_LEVEL) | (ranges > MAX_BAR_RANGE))
    if len(content) < len(ranges) / 3:
        return slice(None)
    # The line next to a bar is partly black.
    return slice(content[0] + (content[0] > 0), content[-1] + (content[-1] == len(ranges) - 1))


def similarity(edges: np.ndarray, reference: np.ndarray, warp: np.ndarray = IDENTITY) -> float:
    """Return the correlation of two edge maps, without the tiles that contribute most to it.

    A clock or a caption is common to different cameras, but it fills few tiles. `warp` maps pixels of
    `reference` to pixels of `edges`.
    """
    warped = _warp(edges, warp)
    shown = (warped != 0) & (reference != 0)
    if shown.mean() < MIN_OVERLAP:
        return 0.0
    first, second = warped * shown, reference * shown
    products, *energies = (tile_means(values) for values in (first * second, first**2, second**2))
    textured = np.count_nonzero(np.maximum(*energies) > MIN_TILE_ENERGY)
    kept = np.argsort(products)[: len(products) - round(STRONGEST_TILES * textured)]
    return float(products[kept].sum() / (np.sqrt(energies[0][kept].sum() * energies[1][kept].sum()) + 1e-3))


def register(
    edges: np.ndarray, aspect: float, reference: np.ndarray, reference_aspect: float
) -> tuple[np.ndarray, float]:
    """Find the affine map (2, 3) from pixels of `reference` to pixels of `edges`, and the similarity under it.

    The aspects are width / height of the frames before they were squeezed.
    """
    small, small_reference = _halve(edges), _halve(reference)
    candidates = []
    for framing in _framings(aspect / reference_aspect):
        proposals = (_best_shift(small, small_reference, framing @ turn) for turn in _turns(reference_aspect))
        candidates.append(max(proposals, key=lambda each: each[1])[0])
    warp, score = max(((warp, similarity(edges, reference, warp)) for warp in candidates), key=lambda each: each[1])
    if score < MIN_PROPOSAL_SIMILARITY:
        return warp, score
    warp = _refine(edges, reference, warp)
    score, unmoved = similarity(edges, reference, warp), similarity(edges, reference)
    # An exact identity spares a camera that has not moved all resampling.
    return (IDENTITY, unmoved) if unmoved >= UNMOVED_FRACTION * score else (warp, score)


def rough_similarity(edges: np.ndarray, aspect: float, reference: np.ndarray, reference_aspect: float) -> float:
    """Return a cheap measure that ranks the references worth passing to `register`. It tries no rotation or zoom."""
    small, small_reference = _halve(edges), _halve(reference)
    best = max(_best_shift(small, small_reference, framing)[1] for framing in _framings(aspect / reference_aspect))
    return best / (float(np.linalg.norm(small_reference)) + 1e-3)


def _framings(ratio: float) -> Iterator[np.ndarray]:
    """Yield the linear maps to a stream with `ratio` times the aspect: squeezed, of equal height, of equal width."""
    yield np.eye(2)
    if abs(np.log(ratio)) > MIN_ASPECT_CHANGE:
        yield np.diag([1 / ratio, 1.0])
        yield np.diag([1.0, ratio])


def _turns(aspect: float) -> Iterator[np.ndarray]:
    """Yield the rotations and zooms of a frame with this aspect, as linear maps of its squeezed image."""
    squeeze = np.diag([VIEW_SHAPE[1] / aspect, VIEW_SHAPE[0]])
    for degrees, zoom in product(ROTATIONS, ZOOMS):
        yield squeeze @ cv2.getRotationMatrix2D((0, 0), degrees, zoom)[:, :2] @ np.linalg.inv(squeeze)


def _best_shift(small: np.ndarray, reference: np.ndarray, linear: np.ndarray) -> tuple[np.ndarray, float]:
    """Complete a linear map by the best shift of two halved edge maps. Returns it at full size, and its score."""
    size = np.array(small.shape[::-1])
    centre = (size - 1) / 2
    turned = _warp(small, np.column_stack([linear, centre - linear @ centre]))
    x, y = np.ceil(MAX_SHIFT * size).astype(int).tolist()
    scores = cv2.matchTemplate(cv2.copyMakeBorder(turned, y, y, x, x, cv2.BORDER_CONSTANT), reference, cv2.TM_CCORR)
    _, score, _, position = cv2.minMaxLoc(scores)
    shift, centre = 2.0 * (np.array(position) - (x, y)), size - 0.5
    return np.column_stack([linear, centre + linear @ (shift - centre)]), score


def _refine(edges: np.ndarray, reference: np.ndarray, proposal: np.ndarray) -> np.ndarray:
    """Refine a map by ECC. Keeps the proposal if ECC diverges, as it does for different scenes."""
    criteria = (cv2.TERM_CRITERIA_COUNT | cv2.TERM_CRITERIA_EPS, 15, 1e-3)
    try:
        _, warp = cv2.findTransformECC(reference, edges, proposal.astype(np.float32), cv2.MOTION_AFFINE, criteria)
    except cv2.error:
        return proposal
    return warp.astype(np.float64) if np.abs(warp - proposal)[:, :2].max() <= MAX_DEFORMATION else proposal


def _warp(image: np.ndarray, warp: np.ndarray) -> np.ndarray:
    return np.asarray(cv2.warpAffine(image, warp, image.shape[::-1], flags=cv2.INTER_LINEAR | cv2.WARP_INVERSE_MAP))


def _halve(image: np.ndarray) -> np.ndarray:
    return np.asarray(cv2.resize(image, None, fx=0.5, fy=0.5, interpolation=cv2.INTER_AREA))


def tile_means(image: np.ndarray) -> np.ndarray:
    """Return the mean of each tile of a float32 image, flattened."""
    return np.asarray(cv2.resize(image, None, fx=1 / TILE, fy=1 / TILE, interpolation=cv2.INTER_AREA).ravel())
