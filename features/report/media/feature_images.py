"""Feature visualisations for the report and `features view`. All images are RGB, uint8 (height, width, 3)."""

from collections.abc import Sequence
from dataclasses import replace

import cv2
import numpy as np

from features.extract.clips.table import FEATURES, START
from features.report.drawing import draw_people, id_colour, id_tag
from features.report.media.text import BLACK, WHITE, Pen, draw_label
from features.report.view import contact_sheet, draw_boxes, flow_to_rgb, wheel_legend
from features.store.artifact import Artifact

Size = tuple[int, int]  # height, width

MAX_TILE_SIZE: Size = (480, 640)
# A tile is displayed at 0.4 of its size, and on a phone at 0.27, so lines and text must stay legible when scaled down.
PEN = Pen(line=2, dot=2, edge=1, font=0.8, weight=1)
LEGEND_PEN = Pen(line=2, dot=2, edge=6, font=1.3, weight=2)
WHEEL_SIDE = 80  # of the colour wheel of flow
BACKGROUND_BRIGHTNESS = 0.72  # brightness of the frame behind boxes and skeletons
CUBE_COLUMNS = 2
MAX_HEATMAP_ROWS = 256  # rows of a heat map
HEATMAP_MARGINS = (12, 14, 96, 130)  # of a heat map: top, right, bottom, left
MIN_HEATMAP_SIZE: Size = (360, 640)  # which its legend needs


def tile_size(height: int, width: int) -> Size:
    """Return the size of a frame scaled to fit `MAX_TILE_SIZE`."""
    scale = min(MAX_TILE_SIZE[0] / height, MAX_TILE_SIZE[1] / width)
    return max(1, round(height * scale)), max(1, round(width * scale))


def resize_image(image: np.ndarray, size: Size) -> np.ndarray:
    """Resize an image, with area interpolation when shrinking and cubic when enlarging."""
    method = cv2.INTER_AREA if size[1] < image.shape[1] else cv2.INTER_CUBIC
    return np.asarray(cv2.resize(image, size[::-1], interpolation=method))


def _dim_frame(frame: np.ndarray) -> np.ndarray:
    return np.asarray(cv2.convertScaleAbs(frame, alpha=BACKGROUND_BRIGHTNESS))


def flow_image(flow: np.ndarray, size: Size, floor: float, unit: str) -> np.ndarray:
    """Colour-code optical flow (2, h, w) and add a legend. Magnitudes below `floor` stay pale."""
    vectors = np.ascontiguousarray(np.moveaxis(flow, 0, -1))
    lengths = np.nan_to_num(np.hypot(vectors[..., 0], vectors[..., 1]))
    # People are a small part of a surveillance frame. Without the floor, noise would fill a still scene.
    limit = max(float(np.percentile(lengths, 99.8)), floor)
    smooth = cv2.INTER_AREA if size[1] < vectors.shape[1] else cv2.INTER_LINEAR
    image = np.asarray(cv2.resize(flow_to_rgb(vectors, limit), size[::-1], interpolation=smooth))
    text = f"{limit:.2g} {unit}" if limit < 100 else f"{limit:.0f} {unit}"
    if min(size) >= 2 * WHEEL_SIDE:
        image[-WHEEL_SIDE - 8 : -8, -WHEEL_SIDE - 8 : -8] = wheel_legend(WHEEL_SIDE, limit)[:WHEEL_SIDE]
        right = size[1] - WHEEL_SIDE - 16
        pen = _pen_to_fit(text, right)
        pen.write(image, text, (right - pen.width_of(text), size[0] - 16), BLACK)
    return image


def _pen_to_fit(text: str, width: int) -> Pen:
    """Return the pen of legends, with a smaller font if the text would be wider than `width`."""
    scale = min(1.0, 0.9 * width / LEGEND_PEN.width_of(text))
    return replace(LEGEND_PEN, font=scale * LEGEND_PEN.font)


def boxes_image(frame: np.ndarray, boxes: np.ndarray, scale: float, labels: Sequence[str] = ()) -> np.ndarray:
    """Draw rows of a boxes table on a frame that was resized by `scale`. Overlapping labels are omitted."""
    scaled = np.array(boxes, np.float64)
    scaled[:, :4] *= scale
    return draw_boxes(_dim_frame(frame), scaled, _without_overlaps(labels, scaled, frame.shape[1]), PEN)


def _without_overlaps(labels: Sequence[str], boxes: np.ndarray, width: int) -> list[str]:
    """Replace each label that would overlap an earlier one with ""."""
    kept = []
    taken = list[tuple[float, float, float]]()
    for label, (x, y) in zip(labels, boxes[:, :2].tolist(), strict=False):
        length = PEN.width_of(label) + 4
        left = max(0, min(x, width - length))
        free = all(left > end or left + length < start or abs(y - row) > PEN.height + 4 for start, end, row in taken)
        kept.append(label if free else "")
        if label and free:
            taken.append((left, left + length, y))
    return kept


def tracked_boxes_image(frame: np.ndarray, boxes: np.ndarray, scale: float, ids: Sequence[int]) -> np.ndarray:
    """Draw boxes coloured by track ID; grey if untracked."""
    image = _dim_frame(frame)
    for (x1, y1, x2, y2), track in zip(np.rint(boxes[:, :4] * scale).astype(int).tolist(), ids, strict=True):
        cv2.rectangle(image, (x1, y1), (x2, y2), id_colour(track), PEN.line)
        if tag := id_tag(track):
            draw_label(image, tag, (x1, y1), id_colour(track), PEN)
    return image


def skeletons_image(frame: np.ndarray, keypoints: np.ndarray, scale: float, ids: Sequence[int]) -> np.ndarray:
    """Draw keypoints (k, 17, 3) with track IDs on a frame that was resized by `scale`; grey if untracked."""
    colours, tags = [id_colour(track) for track in ids], [id_tag(track) for track in ids]
    return draw_people(_dim_frame(frame), keypoints * (scale, scale, 1), colours, tags, pen=PEN)


def cubes_per_image(size: Size, length: int, with_flow: bool) -> int:
    """Return how many cubes of `length` frames fit in an image of this size."""
    cell_height = size[1] / CUBE_COLUMNS / length * (1 + with_flow) + 16
    return CUBE_COLUMNS * int(np.clip(round(size[0] / cell_height), 1, 4))


def cubes_image(cubes: np.ndarray, flow_cubes: np.ndarray | None, size: Size) -> np.ndarray:
    """Draw a contact sheet of cubes, centred on a white image."""
    sheet = contact_sheet(cubes, flow_cubes, columns=CUBE_COLUMNS if len(cubes) > 2 else 1)
    scale = min(size[0] / sheet.shape[0], size[1] / sheet.shape[1])
    height, width = (max(1, int(side * scale)) for side in sheet.shape[:2])
    image = np.full((*size, 3), WHITE, np.uint8)
    top, left = (size[0] - height) // 2, (size[1] - width) // 2
    image[top : top + height, left : left + width] = resize_image(sheet, (height, width))
    return image


def clips_image(clips: Artifact, rows: Sequence[int], size: Size, current: int | None = None) -> np.ndarray:
    """Draw a heat map of clip features (first crop), with one row per clip and one column per channel.

    Rows are labelled with their first frame, and the clip `current` is marked. Colours span the 1st to the 99th
    percentile. Clips are read one at a time, so memory use does not depend on the video's length.
    """
    values = np.stack([clips[FEATURES][row, 0] for row in rows])
    size = max(size[0], MIN_HEATMAP_SIZE[0]), max(size[1], MIN_HEATMAP_SIZE[1])
    top, right, bottom, left = HEATMAP_MARGINS
    height, width = size[0] - top - bottom, size[1] - left - right
    low, high = np.percentile(values, (1, 99)).tolist()
    levels = (np.clip((values - low) / (high - low or 1), 0, 1) * 255).astype(np.uint8)
    narrow = cv2.resize(levels, (min(width, levels.shape[1]), len(rows)), interpolation=cv2.INTER_AREA)
    grid = cv2.resize(narrow, (width, height), interpolation=cv2.INTER_NEAREST)
    image = np.full((*size, 3), WHITE, np.uint8)
    image[top : top + height, left : left + width] = cv2.applyColorMap(grid, cv2.COLORMAP_MAGMA)[..., ::-1]
    step = height / len(rows)
    if step >= 12:
        image[[top + round(number * step) for number in range(1, len(rows))], left : left + width] = WHITE
    starts = clips[START][rows[0] : rows[-1] + 1]
    for number in range(0, len(rows), int(np.ceil(2 * LEGEND_PEN.height / step))):
        label = str(starts[rows[number] - rows[0]])
        y = top + round((number + 0.5) * step) + LEGEND_PEN.height // 2
        pen = _pen_to_fit(label, left)
        pen.write(image, label, (left - 6 - pen.width_of(label), y), BLACK)
    if current is not None and current in rows:
        x, y = left + width + 2, top + round((list(rows).index(current) + 0.5) * step)
        cv2.fillConvexPoly(image, np.array([(x, y), (x + 10, y - 7), (x + 10, y + 7)]), BLACK, cv2.LINE_AA)
    LEGEND_PEN.write(image, "frame", (4, size[0] - 54), BLACK)
    for line, y in (
        (f"{values.shape[1]} channels", size[0] - 54),
        (f"dark {low:.2g}, bright {high:.2g}", size[0] - 14),
    ):
        pen = _pen_to_fit(line, width)
        pen.write(image, line, (left + (width - pen.width_of(line)) // 2, y), BLACK)
    return image


def clips_overview(clips: Artifact) -> np.ndarray:
    """Draw the heat map of a whole video, using at most `MAX_HEATMAP_ROWS` evenly spaced clips."""
    count = len(clips[FEATURES])
    rows = np.linspace(0, count - 1, min(count, MAX_HEATMAP_ROWS)).round().astype(int).tolist()
    return clips_image(
        clips,
        rows,
        (
            HEATMAP_MARGINS[0] + HEATMAP_MARGINS[2] + 2 * MAX_HEATMAP_ROWS,
            HEATMAP_MARGINS[1] + HEATMAP_MARGINS[3] + 1024,
        ),
    )


def stamp_untrained(image: np.ndarray) -> np.ndarray:
    """Return a copy of the image stamped as untrained, so that the warning survives copying it from the page."""
    marked = np.ascontiguousarray(image).copy()
    text = "UNTRAINED: random weights"
    pen = _pen_to_fit(text, marked.shape[1])
    draw_label(marked, text, ((marked.shape[1] - pen.width_of(text)) // 2, 0), (230, 159, 0), pen)
    return marked
