"""Write the small synthetic videos of docs/guides/paper.md into `videos` and `yard`, with the test videos' labels.

Squares walk across the frame, and those nearer to the camera seem faster. In an abnormal video, one runs or falls.
"""

from pathlib import Path

import av
import numpy as np

SIDE, SQUARE, FRAMES, EVENT_FRAMES = 64, 10, 48, 12
COUNTS = {
    "videos": {"train/normal": 6, "test/normal": 4, "test/running": 4, "test/falling": 4},
    "yard": {"test/normal": 2, "test/running": 2, "test/falling": 2},
}
rng = np.random.default_rng(0)
background = rng.integers(40, 90, (SIDE, SIDE), np.uint8)


def draw_video(category, labels):
    """Return grey frames, uint8 (frames, height, width). The first square is abnormal where the labels are 1."""
    frames = np.repeat(background[None], FRAMES, axis=0)
    for number, row in enumerate(rng.uniform([2, 20, 38], [16, 34, 52])):
        steps = np.tile([0, rng.choice([-1, 1]) * rng.uniform(0.8, 1.2) * (0.6 + row / 20)], (FRAMES, 1))
        if number == 0 and category == "running":
            steps[labels == 1] *= rng.uniform(2.5, 4)
        if number == 0 and category == "falling":
            steps[labels == 1, 0] = rng.uniform(0.7, 1.5)

        texture = rng.integers(150, 255, (SQUARE, SQUARE), np.uint8)
        corners = (steps.cumsum(axis=0) + np.array([row, rng.uniform(0, SIDE)])).astype(int)
        for frame, corner in zip(frames, corners, strict=True):
            frame[np.ix_(*((start + np.arange(SQUARE)) % SIDE for start in corner))] = texture
    return frames


def write_video(path, frames):
    """Encode frames without loss, so that all machines get the same."""
    path.parent.mkdir(parents=True, exist_ok=True)
    with av.open(path, "w") as file:
        stream = file.add_stream("ffv1", rate=10, width=SIDE, height=SIDE, pix_fmt="gray")
        for frame in frames:
            file.mux(stream.encode(av.VideoFrame.from_ndarray(frame, "gray")))
        file.mux(stream.encode())


def write_dataset(root, counts):
    """Write a dataset with this number of videos in each folder."""
    for folder, count in counts.items():
        split, category = folder.split("/")
        for number in range(1, count + 1):
            labels = np.zeros(FRAMES, np.int8)
            if category != "normal":
                start = rng.integers(FRAMES - EVENT_FRAMES)
                labels[start : start + EVENT_FRAMES] = 1
            write_video(root / folder / f"{number}.mkv", draw_video(category, labels))
            if split == "test":
                (root / "labels" / folder).mkdir(parents=True, exist_ok=True)
                np.save(root / "labels" / folder / f"{number}.npy", labels)


for name, counts in COUNTS.items():
    write_dataset(Path(name), counts)
