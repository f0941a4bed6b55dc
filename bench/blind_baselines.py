"""The baselines that read no input, on the manual's one-class test sets. No model is run.

    python -m bench.blind_baselines --poses /data  # /data has HR-ShanghaiTech, HR-Avenue, PoseLift and AIHub

A published result must exceed these micro AUCs under its own protocol. A model's smoothing does not apply to them.
Needs external data (docs/development/testing.md). Writes bench/results/blind_baselines.json.
"""

import argparse
import tempfile
from collections.abc import Iterator, Sequence
from pathlib import Path
from typing import Any

import numpy as np

from bench.support import falls, unusual_videos
from bench.support.comparison import micro_auc
from bench.support.machine import save, shared
from bench.support.pose_benchmarks import OTHER_CAMERAS
from features.config.schema import read_config
from features.evaluate.baselines.catalogue import available_baselines
from features.evaluate.evaluation import System, evaluate
from features.evaluate.protocols import find_protocols
from features.pipeline.planning.run_loader import open_dataset

STREET_FPS = 24.97  # of our copies of the three ShanghaiTech clips
RAW = ("raw",)
POSE_PROTOCOLS = ("raw", "stgnf-per-video")
PED2_PROTOCOLS = ("raw", "gaussian-per-video", "aivad", "lbrspr-published")

Labels = dict[str, np.ndarray]
Case = tuple[str, Labels, Sequence[str]]  # title, frame labels by video, protocols


def main() -> None:
    """Measure every test set, then print and save the results."""
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("--poses", type=Path, help="the folder with HR-ShanghaiTech, HR-Avenue, PoseLift and AIHub")
    poses = parser.parse_args().poses or shared("data", "pose_benchmarks")
    with tempfile.TemporaryDirectory() as folder:
        work = Path(folder)
        cases = [*pose_cases(poses, work), *ped2_cases(work), *small_cases(work)]
    rows = [
        {"data": title, "videos": len(labels), "protocol": protocol, "auc": measure(labels, protocol)}
        for title, labels, protocols in cases
        for protocol in protocols
    ]
    print(*rows, sep="\n")
    save("blind_baselines", {"rows": rows})


def measure(labels: Labels, protocol: str) -> dict[str, float]:
    """Return each baseline's micro AUC in percent."""
    systems = [
        System(each.name, "baseline", {video: each.compute({}, len(row)) for video, row in labels.items()})
        for each in available_baselines(())
    ]
    return {row.system: round(micro_auc(row), 1) for row in evaluate(systems, labels, find_protocols([protocol])).rows}


def read_test_labels(work: Path, **keys: Any) -> Labels:
    """Read the frame labels of the test videos that these config keys select."""
    dataset = open_dataset(read_config({**keys, "work": work}))
    return {
        video.id: dataset.labels_for(video.id, video.recording.frames) if video.recording else dataset.labels(video.id)
        for video in dataset.videos()
        if video.split == "test"
    }


def sample_frames(labels: Labels, step: float) -> Labels:
    """Keep the last frame at or before each multiple of `step`, as the option `fps` does at a constant frame rate."""
    return {video: row[np.arange(0, len(row) - 1 + 1e-6, step).astype(int)] for video, row in labels.items()}


def pose_cases(poses: Path, work: Path) -> Iterator[Case]:
    """Yield the pose benchmarks. AIHub's lengths are estimated, so a run omits the two baselines on length there."""
    aihub = {"name": "aihub", "size": "1920x1080"}
    yield "AIHub", read_test_labels(work, dataset=aihub, root=poses / "AIHub"), POSE_PROTOCOLS
    campus = read_test_labels(work, dataset="trajectories", root=poses / "HR-ShanghaiTech")
    yield "HR-ShanghaiTech", campus, POSE_PROTOCOLS
    others = {video: row for video, row in campus.items() if Path(video).name.startswith(OTHER_CAMERAS)}
    yield "HR-ShanghaiTech, other cameras", others, POSE_PROTOCOLS
    avenue = {"name": "trajectories", "part": "avenue", "frames": "hr"}
    yield "HR-Avenue", read_test_labels(work, dataset=avenue, root=poses / "HR-Avenue"), POSE_PROTOCOLS
    yield "PoseLift", read_test_labels(work, dataset="poselift", root=poses / "PoseLift"), POSE_PROTOCOLS


def ped2_cases(work: Path) -> Iterator[Case]:
    """Yield Ped2's test clips, the first eight of them, and all clips."""
    test = read_test_labels(work, **unusual_videos.ped2(work / "ped2", 0))
    yield "UCSD Ped2", test, PED2_PROTOCOLS
    yield "UCSD Ped2, test clips 1 to 8", dict(list(test.items())[:8]), ("raw", "aivad")
    clips = unusual_videos.ped2_clips("Train")
    training = {clip.stem: np.zeros(unusual_videos.count_frames(clip), np.int8) for clip in clips}
    yield "UCSD Ped2, training and test clips", training | test, ("lbrspr-merge",)


def small_cases(work: Path) -> Iterator[Case]:
    """Yield the demo and the samples of other datasets."""
    plaza = read_test_labels(work, dataset="plaza")
    yield "plaza at 12.5 fps", sample_frames(plaza, 25 / 12.5), RAW
    yield "plaza at 10 fps", sample_frames(plaza, 25 / 10), RAW
    street = read_test_labels(work, **unusual_videos.shanghaitech(work / "street", 0))
    yield "ShanghaiTech, 3 clips", street, RAW
    yield "ShanghaiTech, 3 clips at 10 fps", sample_frames(street, STREET_FPS / 10), RAW
    yield "falls", {path.name: row.astype(np.int8) for path, row in falls._fall_labels().items()}, RAW
    yield "fights", read_test_labels(work, dataset="folder", root=shared("cases", "acceptance", "data", "fights")), RAW


if __name__ == "__main__":
    main()
