"""The trackers on MOT17's validation half, through `features run`, `features export --format mot` and TrackEval.

    python -m bench.mot17 FOLDER

All trackers get the same precomputed detections, through placeholder videos with each sequence's length and
rate. So BoT-SORT cannot compensate camera motion. At a lower rate, only the sampled frames are evaluated.
Writes bench/results/mot17.json.
"""

import configparser
import shutil
import tempfile
from pathlib import Path
from typing import Any, NamedTuple

import av
import numpy as np

from bench.support import replay
from bench.support.machine import save
from bench.support.mot_metrics import Truth, evaluate_tracks, percent
from bench.support.quality import parse_data_folder, require_evaluator, run_and_export

NAMES = [f"MOT17-{number:02}" for number in (2, 4, 5, 9, 10, 11, 13)]
TRUTH = "gt/{}-FRCNN/gt/gt.txt"
INFO = "gt/{}-FRCNN/seqinfo.ini"
DETECTIONS = "detections/{}-SDP.txt"

BOXES = {"backend": "replay.py:detect", "weights": "detections.npy"}
# ByteTrack's reference code uses all boxes above 0.1, and MOT17's boxes extend beyond the frame.
UNFILTERED = {"score": 0.1, "min_area": 0, "cover": 1, "clip": False}
# The settings of config/chain.yaml, for your own `Run`; `score` is the poses' `min_score`. No row uses them, because
# these detections overstate what the filter costs. `bench.tracked_people` measures it from pixels.
CHAIN_FILTER = {"score": 0.3, "min_area": 64, "cover": 0.6, "clip": True}

# The thresholds of the `trackers` library, which the other two trackers have by default.
BYTETRACK = {"backend": "bytetrack", "track_activation_threshold": 0.7, "high_conf_det_threshold": 0.6}
BOTSORT = {"backend": "botsort", "camera": "still"}
TWO_WAY = {"two_way": True}
TRACKERS = [BYTETRACK, {"backend": "ocsort"}, BOTSORT]


class Run(NamedTuple):
    """The settings of one row: the entry of `tracks`, the filter of `boxes`, and the rate of `frames`."""

    tracker: dict[str, Any]
    filter: dict[str, Any]
    fps: int | None = None


RUNS = [
    *(Run(tracker, UNFILTERED, fps) for fps in (None, 5) for tracker in TRACKERS),
    *(Run(tracker | TWO_WAY, UNFILTERED, fps) for fps in (None, 5) for tracker in TRACKERS),
]


class Clip(NamedTuple):
    """The second half of a sequence. Its ground truth and detections are rows in MOTChallenge's format."""

    name: str
    frames: int
    fps: int
    truth: np.ndarray
    detections: np.ndarray


def main() -> None:
    """Run the benchmark, then print and save the results."""
    data = parse_data_folder(__doc__, [path.format(name) for name in NAMES for path in (TRUTH, INFO, DETECTIONS)])
    evaluator = require_evaluator("trackeval")
    clips = [read_clip(data, name) for name in NAMES]
    rows = []
    with tempfile.TemporaryDirectory() as folder:
        videos = write_project(Path(folder), clips)
        for run in RUNS:
            rows.append(run._asdict() | evaluate(track(videos, run), clips, run.fps))
            print(rows[-1], flush=True)
    save("mot17", {"evaluator": evaluator, "frames": sum(clip.frames for clip in clips), "rows": rows})


def read_clip(data: Path, name: str) -> Clip:
    """Read a sequence. Its detections may also cover the first half, so they are aligned by the last frame."""
    info = configparser.ConfigParser()
    info.read(data / INFO.format(name))
    frames = info.getint("Sequence", "seqLength")
    truth = np.loadtxt(data / TRUTH.format(name), delimiter=",")
    detections = np.loadtxt(data / DETECTIONS.format(name), delimiter=",")
    detections[:, 0] -= detections[:, 0].max() - frames
    return Clip(name, frames, info.getint("Sequence", "frameRate"), truth, detections[detections[:, 0] >= 1])


def write_project(folder: Path, clips: list[Clip]) -> Path:
    """Write the placeholder videos and the detector that reads them. Return the videos' folder."""
    videos = folder / "videos"
    videos.mkdir()
    first = 0
    rows = []
    for clip in clips:
        write_video(videos / f"{clip.name}.mp4", range(first, first + clip.frames), clip.fps)
        frame, _, left, top, width, height, score = clip.detections[:, :7].T
        corners = np.column_stack([left, top, left + width, top + height]) - 1
        rows.append(np.column_stack([first + frame - 1, corners, score, np.zeros_like(score)]))
        first += clip.frames

    np.save(folder / BOXES["weights"], np.concatenate(rows).astype(np.float32))
    shutil.copy(replay.__file__, folder)
    return videos


def write_video(path: Path, numbers: range, fps: int) -> None:
    with av.open(path, "w") as container:
        stream = container.add_stream("libx264", fps, {"preset": "ultrafast"}, width=replay.WIDTH, height=replay.HEIGHT)
        for number in numbers:
            container.mux(stream.encode(av.VideoFrame.from_ndarray(replay.draw_number(number), format="gray")))
        container.mux(stream.encode())


def track(videos: Path, run: Run) -> Path:
    """Run a tracker, and return the folder of its exported tracks."""
    features = {"boxes": BOXES | run.filter, "tracks": run.tracker | {"of": "boxes"}}
    if run.fps:
        features["frames"] = {"fps": run.fps}
    return run_and_export(videos, features, "tracks", "mot", weights=videos.parent)


def sampled_truth(clip: Clip, fps: int | None) -> np.ndarray:
    """Return the ground truth of the frames that the option `fps` samples."""
    if fps is None:
        return clip.truth
    samples = np.arange((clip.frames - 1) * fps // clip.fps + 1)
    return clip.truth[np.isin(clip.truth[:, 0], samples * clip.fps // fps + 1)]


def evaluate(tracks: Path, clips: list[Clip], fps: int | None) -> dict[str, Any]:
    """Evaluate a folder of `<sequence>.txt` by MOT17's rules. All metrics but `switches` are percentages."""
    truths = {clip.name: Truth(clip.frames, sampled_truth(clip, fps)) for clip in clips}
    pooled, _ = evaluate_tracks(tracks, truths)

    fields = {"hota": "HOTA", "idf1": "IDF1", "mota": "MOTA", "recall": "CLR_Re"}
    percentages = {name: percent(pooled[field]) for name, field in fields.items()}
    return percentages | {"switches": int(pooled["IDSW"])}


if __name__ == "__main__":
    main()
