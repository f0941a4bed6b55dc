"""Plain scripts of the library calls that each stage needs. They check nothing, and keep no metadata."""

import hashlib
import zlib
from collections.abc import Iterator, Mapping
from functools import cache
from itertools import batched, islice
from typing import IO, Any

import cv2
import numpy as np
from numcodecs import Blosc, blosc
from numcodecs.pcodec import PCodec

from features.store.artifact import Artifact

MIN_SCORE = 0.3
MEAN, STD = np.array([[123.675, 116.28, 103.53], [58.395, 57.12, 57.375]], np.float32)[:, :, None, None]


@cache
def yolox_grid(side: int) -> np.ndarray:
    """Return the column, row and stride of each cell of a YOLOX head."""
    cells = [(x, y, stride) for stride in (8, 16, 32) for y in range(side // stride) for x in range(side // stride)]
    return np.array(cells, np.float32)


def detector_input(image: np.ndarray, side: int) -> np.ndarray:
    """Letterbox an RGB image to YOLOX's input (1, 3, side, side)."""
    ratio = side / max(image.shape[:2])
    small = cv2.resize(image, (int(image.shape[1] * ratio), int(image.shape[0] * ratio)))
    bottom, right = side - small.shape[0], side - small.shape[1]
    canvas = cv2.copyMakeBorder(small, 0, bottom, 0, right, cv2.BORDER_CONSTANT, value=(114, 114, 114))
    return np.array(cv2.split(canvas)[::-1], np.float32)[None]


def decode_boxes(output: np.ndarray, image: np.ndarray, side: int) -> np.ndarray:
    """Return the corners (k, 4) in the image of the boxes in a raw YOLOX output, best first."""
    rows = np.flatnonzero(output[:, 4] > MIN_SCORE)
    scores = output[rows, 4:5] * output[rows, 5:]
    row, label = np.nonzero(scores > MIN_SCORE)
    found = output[rows[row], :4]
    grid = yolox_grid(side)[rows[row]]
    size = np.exp(found[:, 2:]) * grid[:, 2:]
    corner = (found[:, :2] + grid[:, :2]) * grid[:, 2:] - size / 2

    candidates: list[Any] = [np.hstack([corner, size]).astype(float), scores[row, label], label.astype(np.int32)]
    kept = list(cv2.dnn.NMSBoxesBatched(candidates[0], candidates[1], candidates[2], MIN_SCORE, 0.45))
    return np.asarray(np.hstack([corner, corner + size])[kept] / (side / max(image.shape[:2])))


def pose_input(image: np.ndarray, box: np.ndarray) -> np.ndarray:
    """Crop and normalise a person to (1, 3, 256, 192)."""
    x1, y1, x2, y2 = box[:4].tolist()
    scale = 256 / (1.25 * max(y2 - y1, (x2 - x1) * 4 / 3))
    matrix = np.array([[scale, 0, 96 - scale * (x1 + x2) / 2], [0, scale, 128 - scale * (y1 + y2) / 2]])
    planes = np.array(cv2.split(cv2.warpAffine(image, matrix, (192, 256))), np.float32)
    planes -= MEAN
    planes /= STD
    return planes[None]


def write(file: IO[bytes], values: np.ndarray, codec: Any) -> None:
    """Compress and write values, with the checksums that the store takes."""
    hashlib.sha256(values.data)
    packed = codec.encode(values.reshape(-1))
    zlib.crc32(packed)
    hashlib.sha256(packed)
    file.write(packed)


def box_bounds(boxes: np.ndarray) -> list[list[int]]:
    """Return the whole-pixel corners of boxes."""
    bounds: list[list[int]] = np.ceil(boxes[:, :4]).clip(0).astype(int).tolist()
    return bounds


class PlainScripts:
    """One script for each stage. Their inputs are those of the `stored` features, still compressed but in memory."""

    def __init__(self, stored: Mapping[str, Artifact], fields: np.ndarray, file: IO[bytes]) -> None:
        blosc.use_threads = False
        self.fields = fields
        self.file = file
        self.pcodec = PCodec(level=8, mode_spec="classic", equal_pages_up_to=2**16)
        self.blosc = Blosc("zstd", 4)

        self.jpegs = np.split(stored["frames"]["data"][:], stored["frames"]["offsets"][:][1:-1])
        table = stored["boxes"].table("boxes")
        self.found = [table.frame(number) for number in range(table.frames)]
        self.people = [rows[(rows[:, 5] == 0) & (rows[:, 4] >= MIN_SCORE)] for rows in self.found]
        raw = stored["flow"].raw("flow")
        self.step = np.float32(raw.spec.scale_factor)
        self.packed = [self.pcodec.encode(raw[number].reshape(-1)) for number in range(len(raw))]

    def _images(self) -> Iterator[Any]:
        return (cv2.imdecode(jpeg, cv2.IMREAD_COLOR_RGB) for jpeg in self.jpegs)

    def _steps(self) -> Iterator[np.ndarray]:
        for packed in [*self.packed, self.packed[-1]]:
            zlib.crc32(packed)
            yield self.pcodec.decode(packed).reshape(self.fields.shape[1:])

    def _crops(self) -> Iterator[list[np.ndarray]]:
        for image, people in zip(self._images(), self.people, strict=True):
            if len(people):
                yield [pose_input(image, box) for box in people]

    def flow(self) -> None:
        """Decode frames, and quantise and store fields."""
        for number, image in enumerate(self._images()):
            image.copy()  # the upload
            write(self.file, np.rint(self.fields[number % len(self.fields)] / self.step).astype(np.int16), self.pcodec)

    def boxes(self, session: Any) -> None:
        """Run a raw YOLOX."""
        side = session.get_inputs()[0].shape[2]
        for image in self._images():
            (output,) = session.run(None, {"image": detector_input(image, side)})
            self.file.write(decode_boxes(output[0], image, side).tobytes())

    def heatmaps(self, session: Any) -> None:
        """Run a heatmap network on one person at a time."""
        for crops in self._crops():
            maps = np.concatenate([session.run(None, {"image": crop})[0] for crop in crops])
            flat = maps.reshape(len(maps), 17, -1)
            peak = flat.argmax(2)[..., None]
            near = np.take_along_axis(flat, (peak + np.array([0, 1, -1, 48, -48])) % flat.shape[2], 2)
            cells = np.concatenate(np.divmod(peak, 48)[::-1], 2) + np.sign(near[..., 1::2] - near[..., 2::2]) / 4
            self.file.write(np.concatenate([cells * 4, near[..., :1]], 2).tobytes())

    def simcc(self, session: Any) -> None:
        """Run a SimCC network on the people of one frame at a time."""
        for crops in self._crops():
            x, y = session.run(None, {"image": np.concatenate(crops)})
            self.file.write(np.stack([x.argmax(2) / 2, y.argmax(2) / 2, np.minimum(x.max(2), y.max(2))], 2).tobytes())

    def clips(self) -> None:
        """Decode frames, and copy them for a device that resizes and crops them."""
        for images in batched(self._images(), 16, strict=False):
            np.stack(images)
            self.file.write(np.zeros(1024, np.float32).tobytes())

    def cubes(self) -> None:
        """Cut each box from five frames and their flow."""
        rows = zip(self._images(), self._steps(), strict=True)
        window = [next(rows)] * 3 + list(islice(rows, 2))
        for boxes in self.found:
            regions = [np.s_[y1:y2, x1:x2] for x1, y1, x2, y2 in box_bounds(boxes)]
            regions = [region for region in regions if window[0][0][region].size]
            if regions:
                planes = [plane for _, field in window for plane in field]
                cubes = [cv2.resize(image[region], (32, 32)) for region in regions for image, _ in window]
                flows = [
                    cv2.resize(plane[region].astype(np.float32), (32, 32)) for region in regions for plane in planes
                ]
                write(self.file, np.array(cubes), self.blosc)
                write(self.file, np.rint(flows).astype(np.int16), self.pcodec)
            window = [*window[1:], next(rows, window[-1])]

    def baselines(self) -> None:
        """Average the flow's magnitude in each frame and each box."""
        for steps, boxes in zip(self._steps(), self.found, strict=True):
            speed = cv2.magnitude(*steps.astype(np.float32))
            means = [speed[y1:y2, x1:x2].mean() for x1, y1, x2, y2 in box_bounds(boxes)]
            self.file.write((np.array([speed.mean(dtype=np.float64), *means]) * self.step).tobytes())
