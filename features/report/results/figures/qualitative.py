"""The qualitative figure of a paper: a video's frames above its score curve and its ground truth."""

from collections.abc import Sequence
from dataclasses import dataclass
from typing import TYPE_CHECKING, Any

import numpy as np

from features.datasets.annotations.clip_labels import labels_to_intervals
from features.evaluate.metrics.frame_level import UNKNOWN_LABEL
from features.report import charts
from features.report.media.footage import Footage

if TYPE_CHECKING:
    from matplotlib.figure import Figure

FRAMES = 5
IMAGE_WIDTH = 400  # pixels, which is 300 dpi if the figure spans a page
# The layout, in CSS pixels. Three strips fit a paper's page.
WIDTH = 604
LEFT = 56  # the margin for the score's axis
GAP = 6  # between two frames
# The heights of a strip's parts, apart from its frames.
TITLE = 22
LEADERS = 14
CURVE = 70
AXIS = 40
TILE = (WIDTH - LEFT - (FRAMES - 1) * GAP) / FRAMES
ANOMALY_SHADE = "#fbdcc8"
ANOMALY_INK = "#d55e00"
SHADES = {1: ("ground truth: abnormal", ANOMALY_SHADE), UNKNOWN_LABEL: ("not labelled", "#e8eaed")}
Bounds = tuple[float, float, float, float]  # left, bottom, width and height, as fractions of the figure


@dataclass(frozen=True)
class Strip:
    """One video in the figure. `numbers` are the source's frame numbers, and `images` are RGB by sampled frame."""

    scores: np.ndarray
    labels: np.ndarray | None
    numbers: np.ndarray
    images: dict[int, np.ndarray]

    @property
    def image_height(self) -> float:
        """The height of the row of frames. Portrait frames are drawn narrower."""
        height, width = next(iter(self.images.values())).shape[:2]
        return float(TILE * min(1, height / width))

    @property
    def height(self) -> float:
        """The height with the title and the axis."""
        return TITLE + self.image_height + LEADERS + CURVE + AXIS


def choose_frames(scores: np.ndarray, labels: np.ndarray | None, examples: Sequence[int] = ()) -> list[int]:
    """Choose the frames to show: `examples`, the highest score, one of each label, and then evenly spread ones.

    >>> choose_frames(np.arange(100), np.arange(100) // 3 == 1)
    [4, 27, 51, 75, 99]
    """
    chosen = set(examples)
    frames = np.arange(len(scores))
    if scores.max() not in scores[list(chosen)]:
        chosen.add(int(scores.argmax()))
    for label in (0, 1):
        if labels is not None and label in labels and label not in labels[list(chosen)]:
            chosen.add(int(np.quantile(frames[labels == label], 0.5, method="lower")))
    while len(chosen) < min(FRAMES, len(scores)):
        chosen.add(int(np.abs(frames[:, None] - list(chosen)).min(axis=1).argmax()))
    return sorted(chosen)


def read_strip(footage: Footage, scores: np.ndarray, labels: np.ndarray | None, examples: Sequence[int]) -> Strip:
    """Decode the frames to show. Raises SourceError if the video cannot be read."""
    frames = choose_frames(scores, labels, examples)
    images = dict(zip(frames, map(np.array, footage.frames(frames, IMAGE_WIDTH)), strict=True))
    return Strip(scores, labels, footage.source_numbers, images)


def draw_strips(figure: "Figure", strips: dict[str, Strip], limits: tuple[float, float], scorer: str) -> None:
    """Draw strips (title -> strip) from the top down, on a figure as high as all of them, with one legend below."""
    top = total = sum(strip.height for strip in strips.values())
    legend: dict[str, Any] = {}

    def bounds(left: float, top: float, width: float, height: float) -> Bounds:
        return left / WIDTH, (top - height) / total, width / WIDTH, height / total

    for title, strip in strips.items():
        figure.text(LEFT / WIDTH, (top - TITLE + GAP) / total, title, size=9, verticalalignment="bottom")
        curve = figure.add_axes(bounds(LEFT, top - TITLE - strip.image_height - LEADERS, WIDTH - LEFT, CURVE))
        legend |= _draw_curve(curve, strip, limits, scorer)
        for column, frame in enumerate(strip.images):
            tile = bounds(LEFT + column * (TILE + GAP), top - TITLE, TILE, strip.image_height)
            _draw_frame(tile, curve, strip, frame)
        top -= strip.height
    figure.legend(legend.values(), legend, loc="upper left", bbox_to_anchor=(LEFT / WIDTH, 0), ncols=3, borderaxespad=0)


def _draw_curve(axes: Any, strip: Strip, limits: tuple[float, float], scorer: str) -> dict[str, Any]:
    """Plot the scores over the shaded labels, and return the legend's entries."""
    numbers = strip.numbers
    edges = np.concatenate([numbers[:1] - 0.5, (numbers[1:] + numbers[:-1]) / 2, numbers[-1:] + 0.5])
    labels = np.full(len(numbers), UNKNOWN_LABEL) if strip.labels is None else strip.labels
    legend = {scorer: axes.plot(numbers, strip.scores, color=charts.PALETTE["blue"])[0]}
    for label, (name, colour) in SHADES.items():
        for start, stop in labels_to_intervals((labels == label).astype(np.int8)):
            legend[name] = axes.axvspan(edges[start], edges[stop], color=colour, linewidth=0, zorder=0)
    axes.set(xlabel="frame", ylabel="raw score", xlim=edges[[0, -1]], ylim=limits)
    axes.grid(visible=False, axis="x")
    return legend


def _draw_frame(tile: Bounds, curve: Any, strip: Strip, frame: int) -> None:
    """Show a frame, outlined if it is abnormal, with a line to its point on the curve."""
    from matplotlib.patches import ConnectionPatch

    abnormal = strip.labels is not None and strip.labels[frame] == 1
    colour = ANOMALY_INK if abnormal else charts.TONES["muted"]
    number = strip.numbers[frame]
    score = strip.scores[frame]
    foot = _add_image(curve, strip.images[frame], tile, colour, 2 if abnormal else 0.5)
    line: dict[str, Any] = {"color": colour, "linewidth": 0.6, "clip_on": False}
    top = curve.get_ylim()[1]
    curve.plot([number, number], [score, top], marker="o", markersize=3.5, markevery=[0], **line)
    curve.figure.add_artist(ConnectionPatch(foot, (number, top), curve.figure.transFigure, curve.transData, **line))


def _add_image(axes: Any, pixels: np.ndarray, tile: Bounds, colour: str, outline: float) -> tuple[float, float]:
    """Centre an image in a tile, and return the middle of its lower edge. Axes of its own would be slow."""
    from matplotlib.image import AxesImage
    from matplotlib.patches import Rectangle
    from matplotlib.transforms import Bbox

    figure = axes.figure
    space = Bbox.from_bounds(*tile)
    figure.suppressComposite = True  # with `interpolation="none"`, embeds the pixels instead of resampling them
    figure_aspect = figure.bbox.height / figure.bbox.width
    box = space.shrunk_to_aspect(pixels.shape[0] / pixels.shape[1], space, figure_aspect).anchored("C", space)
    image = AxesImage(axes, extent=(box.x0, box.x1, box.y0, box.y1), interpolation="none", clip_on=False)
    image.set(data=pixels, transform=figure.transFigure)
    figure.add_artist(image)
    figure.add_artist(Rectangle((box.x0, box.y0), box.width, box.height, fill=False, color=colour, linewidth=outline))
    return (box.x0 + box.x1) / 2, box.y0
