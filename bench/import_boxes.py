"""CPU time of `features import boxes` on indexed videos, against decoding them and against a plain script.

    python -m bench.import_boxes

The box file has VEC's format, with 0 to 24 boxes per frame. "Decoding" is PyAV on one thread, without conversion to
RGB. The plain script splits the file into one npz file per video, without checks or checksums. The command runs in this
process, so Python's start is left out, but its plan and manifest count. The three take turns, and the ratios are
medians over the rounds. Needs the external test data. Writes bench/results/import_boxes.json.
"""

import argparse
import io
import tempfile
from contextlib import chdir, redirect_stdout
from pathlib import Path
from statistics import median

import numpy as np

import features
from bench.long_video import timed
from bench.support.long_floor import decoded
from bench.support.long_footage import CAMERAS, FPS, long_video
from bench.support.machine import save, shared
from features.cli import main as run_command

# Camera -> the seconds of each video. The frame sizes are those of Ped2 and Avenue.
DATASETS = {"240p": range(20, 36, 2), "360p": range(20, 36, 2)}
MAX_BOXES = 24
ROUNDS = 3
BOX_FILE = "bboxes_test.npy"
CONFIG = "{dataset: folder, root: data, store: store, work: work, features: {}, models: []}"


def main() -> None:
    """Measure, print and save."""
    argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter).parse_args()
    clip = shared("data", "shanghaitech_clip", "01_0014.mp4")
    rows = {}
    for camera in DATASETS:
        with tempfile.TemporaryDirectory() as folder, chdir(folder):
            rows[camera] = measure(camera, write_dataset(camera, clip))
        print(camera, rows[camera], flush=True)
    save("import_boxes", {"rows": rows})


def write_dataset(camera: str, clip: Path) -> dict[Path, int]:
    """Write the videos and their config into the current folder. Return each video's number of frames."""
    Path("data/test").mkdir(parents=True)
    Path("config.yaml").write_text(CONFIG)
    lengths = {}
    for seconds in DATASETS[camera]:
        video = long_video(Path("footage"), clip, camera, seconds)
        lengths[video.rename(f"data/test/{video.name}")] = seconds * FPS
    return lengths


def measure(camera: str, lengths: dict[Path, int]) -> dict[str, float]:
    """Return the milliseconds per frame of each way, and the ratios of the import to the other two."""
    frames = sum(lengths.values())
    ways = {
        "import": import_boxes,
        "script": lambda: split_plainly(lengths),
        "decoding": lambda: sum(1 for video in lengths for _ in decoded(video)),
    }
    write_boxes(camera, frames, seed=ROUNDS)
    import_boxes()  # indexes the videos

    rounds = []
    for seed in range(ROUNDS):
        write_boxes(camera, frames, seed)  # other boxes have other keys
        rounds.append({name: timed(way) for name, way in ways.items()})
        check_equal(lengths)

    row = {f"{name}_ms": 1000 * median(spent[name] for spent in rounds) / frames for name in ways}
    for name in ("script", "decoding"):
        row[f"ratio_to_{name}"] = median(spent["import"] / spent[name] for spent in rounds)
    return {"videos": len(lengths), "frames": frames} | {name: float(f"{value:.3g}") for name, value in row.items()}


def write_boxes(camera: str, frames: int, seed: int) -> None:
    """Write random boxes inside the camera's frame, as a pickled array with one entry per frame."""
    generator = np.random.default_rng(seed)
    half_frame = np.array([CAMERAS[camera].width, CAMERAS[camera].height]) / 2
    entries = np.empty(frames, object)
    for frame, count in enumerate(generator.integers(MAX_BOXES + 1, size=frames)):
        corners, sizes = generator.random((2, count, 2)) * half_frame
        entries[frame] = np.hstack([corners, corners + sizes]).astype(np.float32)
    np.save(BOX_FILE, entries)


def import_boxes() -> None:
    """Run the command. Exits if it fails."""
    with redirect_stdout(io.StringIO()) as output:
        status = run_command(["import", "boxes", BOX_FILE])
    if status:
        raise SystemExit(f"features import failed:\n{output.getvalue()}")


def split_plainly(lengths: dict[Path, int]) -> None:
    """Save each video's boxes and frame offsets, as a user's script would."""
    entries = np.load(BOX_FILE, allow_pickle=True)
    first = 0
    for video, frames in lengths.items():
        own = entries[first : first + frames]
        np.savez_compressed(video.stem, boxes=np.concatenate(own), offsets=np.cumsum([0, *map(len, own)]))
        first += frames


def check_equal(lengths: dict[Path, int]) -> None:
    """Assert that the store has the boxes that the script saved."""
    for video in lengths:
        with features.open("store").read("data", f"test/{video.stem}", "boxes") as stored:
            table = stored.table("boxes")
        with np.load(f"{video.stem}.npz") as expected:
            np.testing.assert_array_equal(table.values[:, :4], expected["boxes"])
            np.testing.assert_array_equal(table.frame_offsets, expected["offsets"])


if __name__ == "__main__":
    main()
