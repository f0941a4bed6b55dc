"""The layouts of frames and cubes against plain scripts, and what a training pays for the layouts that mix videos.

    python -m bench.layout_exports [--work FOLDER]

The inputs are synthetic, with ShanghaiTech's frame size and people per frame, and UCF-Crime's ten crops. The plain
scripts read the same videos and artifacts, and write the same arrays and images without any check. `written` is the
CPU time of the export job, and `linked` that of a training's own part, both scaled to a whole benchmark. Exits with
status 1 if a layout takes over 1.1 times as long as its script. Writes results/layout_exports.json.
"""

import argparse
import json
import os
import shutil
import subprocess
import tempfile
import time
from collections.abc import Callable, Iterator
from contextlib import chdir
from functools import partial
from itertools import count, pairwise
from pathlib import Path
from typing import Any

import av
import cv2
import joblib
import numpy as np

import features
from bench.support.machine import save
from bench.trainer_jobs import write_dataset
from features.config.schema import load_config
from features.exchange.export.cubes import export_for_cube_trainer
from features.pipeline.planning.run_loader import open_run
from features.pipeline.state.run_model import missing_exports
from features.pipeline.state.training.model_data import ModelData
from features.programs.exports.layout_export import export_layout
from features.programs.exports.links import Links
from features.store.library import Library

MAX_RATIO = 1.1
REPEATS = 11  # the lowest of three short times still varies by a third on a virtual machine
PEOPLE = 4  # in each frame
VIDEO_FRAMES = {"train/a": 170, "test/b": 230, "test/c": 190}
TEST_VIDEOS = [video for video in VIDEO_FRAMES if video.startswith("test")]
POSE_VIDEOS, POSE_FRAMES = 12, 720
CLIP_VIDEOS, CLIP_CHANNELS = 20, 1024
# What each layout reads of its benchmark, relative to the data here. LBR-SPR reads only the test videos.
SHANGHAITECH_FRAMES, SHANGHAITECH_TEST_FRAMES, UCF_VIDEOS = 317_398, 40_791, 1900
SCALES = {
    "lbrspr": SHANGHAITECH_TEST_FRAMES / sum(VIDEO_FRAMES[video] for video in TEST_VIDEOS),
    "hf2vad": SHANGHAITECH_FRAMES / sum(VIDEO_FRAMES.values()),
    "stgnf": SHANGHAITECH_FRAMES / (POSE_VIDEOS * POSE_FRAMES),
    "mocodad": SHANGHAITECH_FRAMES / (POSE_VIDEOS * POSE_FRAMES),
    "mist": UCF_VIDEOS / CLIP_VIDEOS,
}
DETECTOR = f"""
import numpy as np
def detect(frames):
    return [np.float32([[90 + 150 * n, 120, 150 + 150 * n, 300, 0.9, 0] for n in range({PEOPLE})])] * len(frames)
"""


def write_video(path: Path, frames: int, size: tuple[int, int]) -> None:
    """Write a smooth texture that drifts. `size` is (width, height)."""
    path.parent.mkdir(parents=True, exist_ok=True)
    random = np.random.default_rng([*path.name.encode()])
    texture = cv2.resize(random.integers(0, 256, (60, 107, 3), np.uint8), size, interpolation=cv2.INTER_CUBIC)
    with av.open(str(path), "w") as file:
        stream = file.add_stream("libx264", rate=24, options={"preset": "veryfast"})
        stream.width, stream.height = size
        for number in range(frames):
            file.mux(stream.encode(av.VideoFrame.from_ndarray(np.roll(texture, number, axis=1), format="rgb24")))
        file.mux(stream.encode())


def write_labels(root: Path, video: str) -> None:
    (root / "labels").mkdir(exist_ok=True)
    (root / "labels/events.csv").write_text(f"Video,Start frame,End frame\n{video},50,99\n")


def write_inputs() -> dict[str, dict[str, Any]]:
    """Write the datasets, unless they exist. Return each layout's config, without its model."""
    if not Path("code").exists():
        for video, frames in VIDEO_FRAMES.items():
            write_video(Path(f"videos/{video}.mp4"), frames, (856, 480))
        write_labels(Path("videos"), TEST_VIDEOS[0])
        write_people()
        write_dataset(Path("clips"), CLIP_VIDEOS, CLIP_CHANNELS)
        Path("fixed.py").write_text(DETECTOR)
        subprocess.run(["git", "init", "--quiet", "code"], check=True)
        Path("code/train.py").touch()

    def cubes(layout: str) -> dict[str, Any]:
        flow = {"backend": "dis", "quality": "ultrafast", "pairing": layout}
        return {"root": "videos", "features": {"flow": flow, "boxes": "fixed.py:detect", "cubes": layout}}

    tracked = {"poses": {"backend": "import", "provenance": "random"}, "tracks": "import"}
    poses = {"root": "people", "features": tracked, "published": {"poses": "poses"}}
    clips = {"dataset": "ucf_crime", "root": "clips", "features": {"clips": "import"}}
    return {"lbrspr": cubes("lbrspr"), "hf2vad": cubes("hf2vad"), "stgnf": poses, "mocodad": poses, "mist": clips}


def write_people() -> None:
    """Write small videos, each with tracks of 120 frames."""
    random = np.random.default_rng(0)
    for number in range(POSE_VIDEOS):
        video = f"{'train' if number > 1 else 'test'}/{number}"
        write_video(Path(f"people/{video}.mp4"), POSE_FRAMES, (64, 48))
        tracks = {}
        for person, start in enumerate([*range(0, POSE_FRAMES, 120)] * PEOPLE, 1):
            joints = (random.random((120, 17, 3), np.float32) * [60, 44, 1]).reshape(120, -1).tolist()
            tracks[person] = {f"{start + step:04d}": {"keypoints": row, "scores": 1} for step, row in enumerate(joints)}
        (path := Path(f"poses/{video}.json")).parent.mkdir(parents=True, exist_ok=True)
        path.write_text(json.dumps(tracks))
    write_labels(Path("people"), "test/0")


def cpu_seconds(work: Callable[[Path], object]) -> float:
    """Time a function that writes into a new folder. The user's and the system's time both count."""
    out = Path("out").absolute()
    shutil.rmtree(out, ignore_errors=True)
    start = sum(os.times()[2:4]) + time.process_time()
    work(out)
    return sum(os.times()[2:4]) + time.process_time() - start


def plain_frames(library: Library, out: Path) -> None:
    for video in VIDEO_FRAMES:
        (out / video).mkdir(parents=True)
        with av.open(f"videos/{video}.mp4") as file:
            for number, frame in enumerate(file.decode(video=0)):
                cv2.imwrite(f"{out}/{video}/{number:06d}.jpg", frame.to_ndarray(format="bgr24"))


def plain_cubes(library: Library, videos: list[str]) -> Iterator[tuple[np.ndarray, np.ndarray, np.ndarray]]:
    """Yield each video's BGR cubes, its flow cubes with the vectors last, and its frames' offsets."""
    for video in videos:
        with library.read("folder", video, "cubes") as cubes:
            images = cubes["cubes"][:]
            images = cv2.cvtColor(images.reshape(-1, 32, 3), cv2.COLOR_RGB2BGR).reshape(images.shape)
            grid = cubes.meta["statistics"]["flow_grid"]
            flow = cubes["flow_cubes"][:]
            yield (
                images,
                np.stack([flow[:, :, 0] * grid["x"], flow[:, :, 1] * grid["y"]], -1),
                cubes["frame_offsets"][:],
            )


def plain_lbrspr(library: Library, out: Path) -> None:
    out.mkdir()
    names = count()
    for images, flow, offsets in plain_cubes(library, TEST_VIDEOS):
        for values in (images, flow):
            for part in (*values, *(values[start:stop] for start, stop in pairwise(offsets))):
                np.save(f"{out}/{next(names)}.npy", part)


def plain_hf2vad(library: Library, out: Path) -> None:
    out.mkdir()
    for split in ("train", "test"):
        videos = [video for video in VIDEO_FRAMES if video.startswith(split)]
        images, flow, _ = zip(*plain_cubes(library, videos), strict=True)
        joblib.dump({"appearance": np.concatenate(images), "motion": np.concatenate(flow)}, out / f"{split}.pkl")


def compare_with_script(kind: str, layout: str, plain: Callable[[Library, Path], None]) -> dict[str, Any]:
    """Return the lowest CPU seconds of the export and of its plain script, which run in turn."""
    library = Library(Path("store"), config=f"{layout}.yaml")
    config = load_config(Path(f"{layout}.yaml"))
    ours = partial(export_for_cube_trainer, library, config, kind, layout=layout)
    times = [(cpu_seconds(ours), cpu_seconds(partial(plain, library))) for _ in range(REPEATS)]
    seconds, plain_seconds = np.min(times, axis=0).tolist()
    row = {"kind": kind, "layout": layout, "seconds": round(seconds, 3), "plain_seconds": round(plain_seconds, 3)}
    return row | {"ratio": round(seconds / plain_seconds, 2)}


def measure_training(layout: str, settings: dict[str, Any]) -> dict[str, Any]:
    """Return the CPU seconds of a layout's shared export and of one training's own part, for a whole benchmark."""
    entry = {"name": "script", "code": "code", "command": "python train.py {data} {out}", "layout": layout}
    if layout == "mist":
        entry["crop"] = 0
    Path("training.yaml").write_text(json.dumps(settings | {"models": [entry]}))
    shutil.rmtree("work/exports", ignore_errors=True)
    run = open_run(load_config(Path("training.yaml")))
    ((export, rows),) = missing_exports(run).items()
    written = cpu_seconds(lambda out: [*map(export.files, rows)])

    (stage,) = run.stages.models
    link = partial(export_layout, ModelData(run, stage), stage.recipe._trainer, stage.recipe.crop)
    linked = min(cpu_seconds(lambda out: link(out, Links())) for _ in range(REPEATS))
    return {"layout": layout, "written": round(written * SCALES[layout]), "linked": round(linked * SCALES[layout], 1)}


def measure() -> dict[str, Any]:
    configs = {name: {"dataset": "folder", "report": "table"} | each for name, each in write_inputs().items()}
    for layout, settings in configs.items():
        Path(f"{layout}.yaml").write_text(json.dumps(settings | {"models": []}))
        assert not features.run(f"{layout}.yaml", cores=2).failed
    cases = [("frames", "lbrspr", plain_frames), ("cubes", "lbrspr", plain_lbrspr), ("cubes", "hf2vad", plain_hf2vad)]
    return {
        "scripts": [compare_with_script(*case) for case in cases],
        "trainings": [measure_training(layout, settings) for layout, settings in configs.items()],
    }


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__.partition("\n")[0])
    parser.add_argument("--work", type=Path, help="keep the datasets and their features in this folder")
    args = parser.parse_args()
    cv2.setNumThreads(1)

    with tempfile.TemporaryDirectory() as temporary:
        work = args.work or Path(temporary)
        work.mkdir(exist_ok=True)
        with chdir(work):
            result = measure()
    save("layout_exports", result)
    for row in (*result["scripts"], *result["trainings"]):
        print(row)
    if any(row["ratio"] > MAX_RATIO for row in result["scripts"]):
        raise SystemExit(f"a layout takes over {MAX_RATIO} times as long as its plain script")


if __name__ == "__main__":
    main()
