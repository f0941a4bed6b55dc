"""The input videos of `bench.unusual`, with a chosen amount of normal footage.

Each case function takes a folder to create and the seconds of normal footage, and returns the config keys that select
these videos.
"""

import re
import tarfile
import tempfile
from collections.abc import Iterable, Mapping
from functools import cache
from pathlib import Path
from typing import Any

import av
import numpy as np

from bench.support.machine import ped2_folder, shared
from examples.trajectories_from_npz import write_tree
from features.datasets.benchmarks.ucsd import read_matlab_script

RATE = 24.0  # frame rate of ShanghaiTech's skeletons
CAMERAS = ("01", "02", "04", "07", "08")
STREET_CLIPS = ("01_0014", "01_0015", "01_0016")
Keys = dict[str, Any]


def ped2(folder: Path, seconds: float) -> Keys:
    """Prepare UCSD Ped2: all 12 test clips, and the first `seconds` of the 16 training clips."""
    tests, labels = ped2_clips("Test"), {}
    for clip, intervals in zip(tests, ped2_intervals(), strict=True):
        frames = np.arange(1, count_frames(clip) + 1)
        labels[clip.stem] = np.any([(frames >= first) & (frames <= last) for first, last in intervals], axis=0)
    return make_video_folder(folder, tests, labels, ped2_clips("Train"), seconds)


def ped2_held_out(folder: Path, seconds: float) -> Keys:
    """Prepare the same normal footage as `ped2`, with the training clips that it does not touch as videos to score."""
    clips = ped2_clips("Train")
    keys = make_video_folder(folder, [], {}, clips, seconds)
    for clip in clips:
        if not (folder / "normal" / clip.name).exists():
            (folder / "clips" / clip.name).symlink_to(clip)
    return keys


def ped2_intervals() -> list[list[tuple[int, int]]]:
    """Return the anomalous frames of Ped2's 12 test clips, 1-based and inclusive.

    `UCSDped2.m` covers the first eight. The README beside the other clips lists theirs, as in `Test009 10-50`.
    """
    readme = shared("data", "ucsdped2_rest", "README.md")
    rest = [[(int(first), int(last))] for first, last in re.findall(r"Test\d{3} (\d+)-(\d+)", readme.read_text())]
    if len(rest) != 4:
        raise SystemExit(f"{readme} must list the anomalous frames of Test009 to Test012, as in 'Test009 10-50'")
    return [*read_matlab_script(ped2_folder("UCSDped2.m") / "UCSDped2.m")[:8], *rest]


def ped2_clips(split: str) -> list[Path]:
    """Return all clips of Ped2's split `Train` or `Test`, in order."""
    names = [
        *(f"Test{number:03}.mkv" for number in range(9, 13)),
        *(f"Train{number:03}.mkv" for number in range(5, 17)),
    ]
    folders = ped2_folder() / "clips", shared("data", "ucsdped2_rest", needs=names)
    return [clip for folder in folders for clip in sorted(folder.glob(f"{split}*.mkv"))]


def count_frames(clip: Path) -> int:
    """Count a video's frames without decoding them."""
    with av.open(str(clip)) as source:
        return sum(packet.pts is not None for packet in source.demux(video=0))


def shanghaitech(folder: Path, seconds: float) -> Keys:
    """Prepare three test clips and one training clip from ShanghaiTech's camera 01."""
    clips = [shared("data", "shanghaitech_clip", f"{name}.mp4") for name in STREET_CLIPS]
    masks = shared("data", "hr_shanghaitech_skeletons", "test_frame_mask", needs=[f"{n}.npy" for n in STREET_CLIPS])
    labels = {clip.stem: np.load(masks / f"{clip.stem}.npy") for clip in clips}
    return make_video_folder(
        folder, clips, labels, [shared("data", "shanghaitech_video_01_002", "01_002.avi")], seconds
    )


def plaza(folder: Path, seconds: float) -> Keys:
    """Select the synthetic dataset, always with all its normal videos."""
    return {"dataset": "plaza"}


def skeletons(folder: Path, seconds: float) -> Keys:
    """Prepare the precomputed skeletons of five HR-ShanghaiTech cameras, with `seconds` of training data each."""
    folder.mkdir(parents=True)
    with tempfile.TemporaryDirectory() as scratch:
        for path in skeleton_archives().glob("training_*.npz"):
            with np.load(path) as arrays:
                np.savez(Path(scratch, path.name), **first_seconds(arrays, seconds))
        write_tree(Path(scratch), folder)
    (folder / "testing").symlink_to(write_test_tree(folder.parent / "tested") / "testing")
    return {"dataset": "trajectories", "root": str(folder)}


def avenue(folder: Path, seconds: float) -> Keys:
    """Prepare the precomputed skeletons of HR-Avenue, always with all its training videos."""
    with tarfile.open(shared("data", "hr_avenue_skeletons", "HR-Avenue.tar.xz")) as archive:
        archive.extractall(folder, filter="data")
    return {"dataset": {"name": "trajectories", "part": "avenue", "frames": "hr"}, "root": str(folder / "HR-Avenue")}


def skeleton_archives() -> Path:
    """Return the folder with the skeleton archives of all five cameras and the test masks."""
    archives = [f"{split}_{camera}.npz" for split in ("training", "testing") for camera in CAMERAS]
    return shared("data", "hr_shanghaitech_skeletons", needs=[*archives, "test_frame_mask"])


@cache
def write_test_tree(folder: Path) -> Path:
    """Write the test clips of all five cameras, once, and return their folder."""
    with tempfile.TemporaryDirectory() as scratch:
        archives = skeleton_archives()
        for path in (*archives.glob("testing_*.npz"), archives / "test_frame_mask"):
            Path(scratch, path.name).symlink_to(path)
        write_tree(Path(scratch), folder)
    return folder


def first_seconds(arrays: Mapping[str, np.ndarray], seconds: float) -> dict[str, np.ndarray]:
    """Keep the skeletons of the first `seconds` of the concatenated videos."""
    video, frame = arrays["video"], arrays["frame"]
    numbers, video_index = np.unique(video, return_inverse=True)
    lengths = [frame[video == number].max() + 1 for number in numbers]
    keep = (np.cumsum([0, *lengths])[video_index] + frame) / RATE < seconds
    return {name: arrays[name][..., keep] for name in ("frame", "video", "person", "xy")}


def make_video_folder(
    folder: Path, clips: Iterable[Path], labels: Mapping[str, np.ndarray], normal: Iterable[Path], seconds: float
) -> Keys:
    """Lay out the clips as a user would: one label file per clip, and a separate folder of normal videos."""
    (folder / "clips/labels").mkdir(parents=True)
    for clip in clips:
        (folder / "clips" / clip.name).symlink_to(clip)
        np.save(folder / "clips/labels" / clip.stem, labels[clip.stem].astype(np.int8))
    dataset = {"name": "folder", "as": folder.name}
    if seconds > 0:
        (folder / "normal").mkdir()
        for clip in sorted(normal, key=lambda clip: clip.name):
            seconds -= copy_start(clip, folder / "normal" / clip.name, seconds) if seconds > 0 else 0
        dataset["normal"] = str(folder / "normal")
    return {"dataset": dataset, "root": str(folder / "clips")}


def copy_start(clip: Path, to: Path, seconds: float) -> float:
    """Remux the first `seconds` of a video, deterministically, and return the copied duration.

    A video that fits as a whole is linked, so that its features are reused.
    """
    with av.open(str(clip)) as source:
        duration = source.duration / av.time_base
    if duration <= seconds:
        to.symlink_to(clip)
        return duration
    with av.open(str(clip)) as source, av.open(str(to), "w", container_options={"fflags": "bitexact"}) as target:
        stream = source.streams.video[0]
        copy, length = target.add_stream_from_template(stream), 0.0
        for packet in source.demux(stream):
            if packet.dts is not None and packet.pts is not None and packet.pts * packet.time_base < seconds:
                length = max(length, float((packet.pts + packet.duration) * packet.time_base))
                packet.stream = copy
                target.mux(packet)
    return length
