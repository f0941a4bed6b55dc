"""Recordings that were cut between two keyframes, as by `ffmpeg -i live.ts -ss 1 -c copy`.

The camera sends 60 frames at 10 fps, with a keyframe every 30. Without its first second, frame 30 is the first that can
be decoded, and a player shows it at 0:02. FFmpeg, mpv and Chromium agree on that.
"""

from fractions import Fraction
from pathlib import Path

import av
import numpy as np

FPS, DELAY, FRAMES = 10, 2.0, 30
SAMPLE_RATE, CUT = 8000, 10


def write_recording(path: Path, start: str = "sound", offset: int = 0, b_frames: int = 0, fps: int = FPS) -> Path:
    """Write H.264 in the container of the suffix. Its clock starts at `offset` seconds.

    start  `sound`: the sound starts at the cut, and the video at its next keyframe;
           `packets`: there is no sound, and the packets before that keyframe are kept;
           `keyframe`: the file is cut at that keyframe, and so has no delay
    """
    path.parent.mkdir(parents=True, exist_ok=True)
    cut = 30 if start == "keyframe" else CUT
    with av.open(str(path), "w") as file:
        options = {"x264-params": f"keyint=30:scenecut=0:bframes={b_frames}:b-adapt=0"}
        video = file.add_stream("libx264", rate=fps, options=options)
        video.width, video.height, video.pix_fmt = 64, 48, "yuv420p"
        sound = None if start == "packets" else file.add_stream("aac", rate=SAMPLE_RATE, layout="mono")
        frames = [_frame(number, number - cut + offset * fps, fps) for number in range(60)]
        packets = [packet for frame in (*frames, None) for packet in video.encode(frame)]
        file.mux(packets[CUT if start == "packets" else 30 :])
        if sound:
            silence = av.AudioFrame.from_ndarray(np.zeros((1, 3 * SAMPLE_RATE), np.float32), "fltp", "mono")
            silence.sample_rate, silence.time_base = SAMPLE_RATE, Fraction(1, SAMPLE_RATE)
            # The encoder starts with samples of its own, which only Matroska hides.
            silence.pts = offset * SAMPLE_RATE + (0 if path.suffix == ".mkv" else 1024)
            file.mux([*sound.encode(silence), *sound.encode()])
    return path


def _frame(number: int, pts: int, fps: int) -> av.VideoFrame:
    """Draw a slow square, which is fast in frames 40 to 49: from 0:03 to 0:04 in a player."""
    image = np.random.default_rng(0).integers(60, 160, (48, 64, 3), np.uint8)
    left = number // 6 + 4 * min(max(number - 40, 0), 10)
    image[16:32, left : left + 12] = 240
    frame = av.VideoFrame.from_ndarray(image, "rgb24")
    frame.pts, frame.time_base = pts, Fraction(1, fps)
    return frame
