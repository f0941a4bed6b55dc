"""A note on the videos whose repeated frames distort `motion`, with the frame rate that avoids them."""

from collections.abc import Sequence

import numpy as np

from features.datasets.annotations.folder_annotations import format_first_few
from features.extract.motion._repeats import estimate_camera_rate
from features.pipeline._state.run import Run
from features.store.layout import kind_of

# Every run that writes a summary reads these blocks, so long footage is only sampled.
BLOCK_SECONDS = 6.4  # one chunk at the default 10 fps
BLOCKS_PER_RUN = 256
MAX_BLOCKS_PER_VIDEO = 32


def repeated_frame_notes(run: Run, rows: Sequence[int]) -> list[str]:
    """Inspect the stored `motion` of these videos, if they are the user's own."""
    name = next((name for name in run.stages.features if kind_of(name) == "motion"), None)
    if name is None or not run.dataset.own:
        return []

    stored = [row for row in rows if run.present[name][row]]
    blocks = int(np.clip(BLOCKS_PER_RUN // max(len(stored), 1), 1, MAX_BLOCKS_PER_VIDEO))
    rates = {row: rate for row in stored if (rate := _camera_rate(run, name, row, blocks))}
    if not rates:
        return []

    videos = format_first_few([f"{run.videos[row].id} (about {rate:g} fps)" for row, rate in rates.items()])
    action = "train again with" if any(stage.learned for stage in run.stages.models) else "set"
    setting = _setting(run, min(rates, key=lambda row: rates[row]), min(rates.values()))
    return [f"repeated frames from a slow camera distort the speeds in {videos}; {action} {setting}"]


def _camera_rate(run: Run, name: str, row: int, count: int) -> float | None:
    """Estimate a video's rate from up to `count` evenly spaced blocks. None if no repeats distort it."""
    seconds = run.seconds(row)
    length = max(1, round(BLOCK_SECONDS * run.stages.sampling._nominal_rate(run.index(row).fps)))
    starts = range(0, len(seconds), length)
    stride = -(-len(starts) // count)
    blocks = [slice(start, start + length) for start in starts[(stride - 1) // 2 :: stride]]

    with run.store.open("motion", run.keys[name][row]) as artifact:
        return estimate_camera_rate((artifact["motion"][block], seconds[block]) for block in blocks)


def _setting(run: Run, row: int, rate: float) -> str:
    """Return the overrides that sample each image of a video once."""
    copies = run.index(row).fps / rate
    if abs(copies - round(copies)) < 1e-3:
        return f"frames.fps={rate:g}"
    # The default rule samples just when the image changes, so it would get now the old one and now the new.
    return f"frames.fps={rate:g} frames.resampling=ffmpeg"
