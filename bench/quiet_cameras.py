"""False alarms of `unusual` from pixels, with all default cues, by what the normal footage shows.

    python -m bench.quiet_cameras
    python -m bench.quiet_cameras --folder /tmp/kept  # keeps the clips and the store

Each camera is fitted on some of its clips, and alarms are counted in its other clips, which show nothing unusual.
Several choices are pooled, so the hours count the same footage more than once. The empty room is a looped still scene
with sensor noise, and its foliage is a real tree that is pasted in. Needs external data
(docs/development/testing.md). Writes bench/results/quiet_cameras.json.
"""

import argparse
import tempfile
from collections import defaultdict
from collections.abc import Iterable, Iterator, Mapping, Sequence
from contextlib import ExitStack
from dataclasses import asdict, dataclass, replace
from functools import partial
from itertools import cycle, islice
from pathlib import Path

import av
import numpy as np

from bench.false_alarms import THRESHOLD, find_alarms
from bench.support.machine import save, shared
from bench.unusual import MOTION_CUES, run
from features.config.defaults import default_features
from features.config.files.writer import write_config
from features.models.base import Features
from features.models.unusual.fit import fit_camera_models
from features.models.unusual.score_scale import can_alarm
from features.models.unusual.scorer import Detector
from features.models.unusual.timeline import Timeline, duration
from features.models.unusual.video_scores import score_videos
from features.store.library import Library

FPS, ROOM_SIZE = 10, (384, 216)
ROOM_CUTS = (0, 460, 880, 1390)  # frames in which the room is empty
STILL_FRAMES, EMPTY_FRAMES, NOISE = 20, 700, 2.0
# Event video -> the seconds at its start that show nothing unusual. They are cut in two.
OTHER_CAMERAS = {"pets2001_clouds": 72, "pets2006": 30, "cdnet_highway": 40, "sbi_caviar1": 24, "umn_lawn2": 21}


@dataclass(frozen=True)
class Trial:
    """The result of one camera with one choice of normal footage. `cues` are those that could raise alarms."""

    false_alarms: int
    hours: float
    cues: list[str]


def main() -> None:
    """Run the benchmark, then print and save the results."""
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("--folder", type=Path, help="keep the clips and the store in this folder")
    args = parser.parse_args()
    with ExitStack() as stack:
        folder = (args.folder or Path(stack.enter_context(tempfile.TemporaryDirectory()))).absolute()
        rows = defaultdict(list)
        for name, normal, held_out in choices(extract(folder)):
            rows[name].append(run_trial(normal, held_out))
    print("| normal footage | false alarms per hour | trials with alarms on |\n|---|---|---|")
    for name, trials in rows.items():
        alarms, hours = sum(trial.false_alarms for trial in trials), sum(trial.hours for trial in trials)
        armed = f"{sum(bool(trial.cues) for trial in trials)} of {len(trials)}"
        print(f"| {name} | {alarms / hours:.0f} ({alarms} in {60 * hours:.0f} min) | {armed} |")
    save("quiet_cameras", {"trials": {name: list(map(asdict, trials)) for name, trials in rows.items()}})


def choices(clips: Mapping[str, Features]) -> Iterator[tuple[str, list[Features], list[Features]]]:
    """Yield the name of a row, a choice of normal clips, and the clips that are held out."""
    for camera, scene in (("room", "empty"), ("foliage", "foliage alone")):
        visits, empty = [clips[f"{camera}_{part}"] for part in range(3)], clips[f"{camera}_empty"]
        repeated = [replace(empty, source=f"{copy:064x}") for copy in range(3)]
        yield f"{scene}, 70 s", [empty], visits
        yield f"{scene}, 210 s", repeated, visits
        for chosen in visits:
            others = [clip for clip in visits if clip is not chosen]
            yield f"{camera} with two visitors, 45 s", [chosen], others
            yield f"{camera} with two visitors, 255 s", [chosen, *repeated], others
    for camera in OTHER_CAMERAS:
        for part in range(2):
            yield "five other cameras, 10 to 36 s", [clips[f"{camera}_{part}"]], [clips[f"{camera}_{1 - part}"]]


def run_trial(normal: Sequence[Features], held_out: Sequence[Features]) -> Trial:
    """Fit a camera, and count the alarms in its held-out clips."""
    (camera,) = fit_camera_models(normal, MOTION_CUES, True)
    alarms = 0
    for clip in held_out:
        (scores,) = score_videos(Detector([camera], THRESHOLD), Timeline([clip]), range(1), ["motion"], None)
        if scores.facts["camera"] is None:
            raise SystemExit(f"{clip.id}: the camera was not recognised, so its alarms cannot be counted")
        alarms += len(find_alarms(clip, scores.arrays["scores"]))
    return Trial(alarms, sum(map(duration, held_out)) / 3600, [cue for cue in MOTION_CUES if can_alarm(camera, cue)])


def extract(folder: Path) -> dict[str, Features]:
    """Write the clips and compute the default features. Return each clip by its name."""
    config = folder / "config.yaml"
    if not config.exists():
        write_clips(folder / "clips")
        paths = {name: str(folder / name) for name in ("store", "work")} | {"root": str(folder / "clips")}
        write_config(config, {"dataset": "folder", **paths, "features": default_features([]), "models": []})
    run(config, 1, "motion")
    library = Library(folder / "store")
    (dataset,) = library.datasets()
    return {
        name: Features(
            str(library.source(dataset, name)),
            *(video.frames, video.height, video.width, "test", partial(library.read, dataset, name)),
            id=name,
            clock=partial(np.asarray, video.seconds),
        )
        for name, video in library.dataset(dataset).items()
    }


def write_clips(folder: Path) -> None:
    """Write the clips of all cameras."""
    folder.mkdir(parents=True, exist_ok=True)
    room = read_frames(shared("data", "neutral", "one-by-one-person-detection.mp4"), ROOM_SIZE)
    random = np.random.default_rng(0)
    stills = islice(cycle(room[:STILL_FRAMES]), EMPTY_FRAMES)
    parts = {str(part): room[ROOM_CUTS[part] : ROOM_CUTS[part + 1]] for part in range(3)}
    parts["empty"] = [np.clip(each + random.normal(0, NOISE, each.shape), 0, 255).astype(np.uint8) for each in stills]
    tree = read_frames(shared("data", "events", "videos", "trees.mp4"))
    for name, frames in parts.items():
        write_clip(folder / f"room_{name}.mp4", frames)
        write_clip(folder / f"foliage_{name}.mp4", map(paste, frames, cycle(tree + tree[::-1])))
    for name, seconds in OTHER_CAMERAS.items():
        frames = read_frames(shared("data", "events", "videos", f"{name}.mp4"))[: seconds * FPS]
        write_clip(folder / f"{name}_0.mp4", frames[: len(frames) // 2])
        write_clip(folder / f"{name}_1.mp4", frames[len(frames) // 2 :])


def paste(frame: np.ndarray, patch: np.ndarray) -> np.ndarray:
    """Return a copy of a frame with a patch in its top left corner."""
    frame = frame.copy()
    frame[: patch.shape[0], : patch.shape[1]] = patch
    return frame


def read_frames(path: Path, size: tuple[int, int] | tuple[None, None] = (None, None)) -> list[np.ndarray]:
    """Read a video's RGB frames at `FPS`, optionally resized to (width, height)."""
    frames: list[np.ndarray] = []
    with av.open(str(path)) as source:
        for frame in source.decode(video=0):
            if frame.time * FPS >= len(frames) - 1e-6:
                frames.append(frame.to_ndarray(width=size[0], height=size[1], format="rgb24"))
    return frames


def write_clip(path: Path, frames: Iterable[np.ndarray]) -> None:
    """Encode RGB frames at `FPS`."""
    with av.open(str(path), "w") as target:
        stream = target.add_stream("libx264", rate=FPS, options={"preset": "veryfast", "crf": "18", "threads": "1"})
        for number, frame in enumerate(frames):
            if not number:
                stream.height, stream.width = frame.shape[:2]
            target.mux(stream.encode(av.VideoFrame.from_ndarray(frame, format="rgb24")))
        target.mux(stream.encode())


if __name__ == "__main__":
    main()
