"""Recordings of ten people, of whom one runs now and then: as pixels, skeletons or clip features."""

from pathlib import Path

import av
import numpy as np

PEOPLE, FPS = 10, 25
PERIOD, RUNNING = 400, range(200, 230)  # one person runs in these frames of each period
TRAINING_FRAMES = 400
TRACK_FRAMES = 300
WIDTH, HEIGHT = 320, 192
BOX = np.array([14, 26])
# A standing body's 17 joints, in pixels from the nose.
BODY = np.column_stack(
    [
        [0, *np.outer([2, 4, 8, 10, 10, 5, 5, 5], [1, -1]).ravel()],
        np.repeat([0, -2, -1, 8, 18, 27, 28, 42, 56], [1, *[2] * 8]),
    ]
)


def is_abnormal(frames: int) -> np.ndarray:
    """Return whether somebody runs in each frame."""
    return np.isin(np.arange(frames) % PERIOD, RUNNING)


def positions(labels: np.ndarray, seed: int) -> np.ndarray:
    """Return the top left corner of each person in each frame, (frames, people, 2). They pace to and fro."""
    steps = np.random.default_rng(seed).uniform(0.8, 1.2, (len(labels), PEOPLE))
    steps[labels, 0] *= 4
    x = np.arange(PEOPLE) % 2 * WIDTH // 2 + 5 + np.abs((np.cumsum(steps, axis=0) + 17 * np.arange(PEOPLE)) % 240 - 120)
    y = np.broadcast_to(np.arange(PEOPLE) // 2 * 38 + 6, x.shape)
    return np.stack([x, y], axis=-1)


def write_skeletons(root: Path, frames: int) -> None:
    """Write a training and a test recording in the layout of the dataset `trajectories`."""
    recordings = {"training/trajectories/01/01_001": np.zeros(5 * TRAINING_FRAMES, bool)}
    recordings["testing/trajectories/01/0001"] = is_abnormal(frames)
    for seed, (name, labels) in enumerate(recordings.items()):
        (root / name).mkdir(parents=True)
        noise = np.random.default_rng(seed).normal(0, 0.3, (len(labels), PEOPLE, 17, 2))
        joints = 2 * positions(labels, seed)[:, :, None] + BODY + 10 + noise
        for person in range(PEOPLE):
            rows = np.column_stack([np.arange(len(labels)), joints[:, person].reshape(-1, 34)])
            # One person stays throughout, and the others are replaced.
            tracks = np.split(rows, range(TRACK_FRAMES, len(rows), TRACK_FRAMES)) if person else [rows]
            for number, track in enumerate(tracks):
                np.savetxt(root / name / f"{number * PEOPLE + person + 1:04}.csv", track, "%.1f", ",")

    (root / "testing/frame_level_masks/01").mkdir(parents=True)
    np.save(root / "testing/frame_level_masks/01/01_0001.npy", is_abnormal(frames).astype(np.uint8))


def _labels_by_video(frames: int) -> dict[str, np.ndarray]:
    return {
        "train/normal/calm": np.zeros(TRAINING_FRAMES, bool),
        "train/abnormal/run": is_abnormal(TRAINING_FRAMES),
        "test/abnormal/long": is_abnormal(frames),
    }


def write_videos(root: Path, frames: int, scale: int = 1) -> None:
    """Write a folder of three labelled videos, downscaled by `scale`. The abnormal training video has masks."""
    random = np.random.default_rng(0)
    ground = random.integers(40, 90, (HEIGHT // 4, WIDTH // 4, 3), np.uint8).repeat(4, axis=0).repeat(4, axis=1)
    person = random.integers(150, 255, (BOX[1] // 2, BOX[0] // 2, 3), np.uint8).repeat(2, axis=0).repeat(2, axis=1)
    for seed, (name, labels) in enumerate(_labels_by_video(frames).items()):
        corners = positions(labels, seed).astype(int)
        for folder in (root, root / "labels"):
            (folder / name).parent.mkdir(parents=True, exist_ok=True)

        with av.open(str(root / f"{name}.mp4"), "w") as container:
            stream = container.add_stream("libx264", FPS, {"preset": "ultrafast"})
            stream.width, stream.height = WIDTH // scale, HEIGHT // scale
            for of_frame in corners:
                image = ground.copy()
                for x, y in of_frame:
                    image[y : y + BOX[1], x : x + BOX[0]] = person
                container.mux(stream.encode(av.VideoFrame.from_ndarray(image[::scale, ::scale].copy(), "rgb24")))
            container.mux(stream.encode())

        has_masks = name.startswith("train/abnormal")
        np.save(root / "labels" / f"{name}.npy", _masks(labels, corners) if has_masks else labels)


def _masks(labels: np.ndarray, corners: np.ndarray) -> np.ndarray:
    masks = np.zeros((len(labels), HEIGHT, WIDTH), bool)
    for frame in np.flatnonzero(labels):
        x, y = corners[frame, 0]
        masks[frame, y : y + BOX[1], x : x + BOX[0]] = True
    return masks


def write_clips(root: Path, frames: int, channels: int) -> None:
    """Write tiny videos, and beside their folder `clips`, with random features of ten crops per 16 frames."""
    write_videos(root, frames, scale=4)
    (root.parent / "clips").mkdir()
    for seed, (name, labels) in enumerate(_labels_by_video(frames).items()):
        values = np.random.default_rng(seed).random((len(labels) // 16, 10, channels), np.float32)
        values[labels[: 16 * len(values) : 16]] *= 2
        np.save(root.parent / "clips" / f"{Path(name).name}.npy", values)


def write_scores(root: Path, frames: int) -> None:
    """Write tiny videos, and beside their folder `scores.csv`, with a row per frame: the costliest form to read."""
    write_videos(root, frames, scale=4)
    scores = is_abnormal(frames) + np.random.default_rng(0).normal(0, 0.3, frames)
    rows = (f"long,{frame},{score}\n" for frame, score in enumerate(scores))
    (root.parent / "scores.csv").write_text("".join(["video,frame,score\n", *rows]), encoding="utf-8")
