"""The export of the layout `frames` against copying the same JPEG files with `shutil.copyfile`.

    python -m bench.frame_export [--work FOLDER]

The videos are from Ped2, Avenue and ShanghaiTech. `linked` is a training's own part,
relative to the same copy. Exits with status 1 if an export takes over 1.5 times as long as the copy. Writes
results/frame_export.json.
"""

import argparse
import json
import shutil
import subprocess
import tempfile
from contextlib import chdir
from pathlib import Path
from typing import Any

import numpy as np

import features
from bench.layout_exports import cpu_seconds
from bench.support.machine import save, shared
from features.config.schema import load_config
from features.pipeline.planning.run_loader import open_run
from features.pipeline.state.run import Run
from features.programs.exports.frame_folders import export_frame_folders, frame_export
from features.programs.exports.links import Links

MAX_RATIO = 1.5
REPEATS = 15
# A dataset -> the folder of its videos in the external data, and two of them.
CASES = {
    "ped2": ("ucsdped2/clips", "Train001.mkv", "Test001.mkv"),
    "avenue": ("avenue_gt/videos", "training_12.avi", "testing_21.avi"),
    "shanghaitech": ("shanghaitech_clip", "01_0014.mp4", "01_0015.mp4"),
}


def prepare_run(dataset: str) -> Run:
    """Store the frames of a dataset's videos, unless they are stored. Return a run with a script that reads them."""
    root = Path(dataset)
    folder, *videos = CASES[dataset]
    if not root.exists():
        for split, video in zip(("train", "test"), videos, strict=True):
            (root / split).mkdir(parents=True)
            shutil.copyfile(shared("data", folder, video), root / split / video)
    if not Path("code").exists():
        subprocess.run(["git", "init", "--quiet", "code"], check=True)
        Path("code/train.py").touch()

    settings = {"dataset": "folder", "root": str(root), "features": {"frames": "jpeg"}, "report": "table"}
    config = root.with_suffix(".yaml")
    config.write_text(json.dumps(settings | {"models": []}))
    assert not features.run(str(config), cores=1).failed

    entry = {"name": "script", "code": "code", "command": "python train.py {data} {out}"}
    config.write_text(json.dumps(settings | {"models": [entry | {"layout": "frames", "test_labels": False}]}))
    return open_run(load_config(config))


def measure(dataset: str) -> dict[str, Any]:
    """Return the median ratios of CPU times. The export, the copy and the links run in turn."""
    run = prepare_run(dataset)
    rows = range(len(run.videos))
    videos = [(each.folder, [*each.files]) for each in map(frame_export(run).files, rows)]

    def copy(out: Path) -> None:
        for source, names in videos:
            (target := out / source.name).mkdir(parents=True)
            for name in names:
                shutil.copyfile(f"{source}/{name}", f"{target}/{name}")

    times = []
    for _ in range(REPEATS):
        shutil.rmtree("work/exports")
        exported = cpu_seconds(lambda out: [*map(frame_export(run).files, rows)])
        linked = cpu_seconds(lambda out: export_frame_folders(run, run.stages.models[0], out, Links()))
        times.append((exported, linked, cpu_seconds(copy)))

    exported, linked, copied = np.transpose(times)
    sizes = [(source / name).stat().st_size for source, names in videos for name in names]
    return {
        "dataset": dataset,
        "files": len(sizes),
        "kB": round(np.mean(sizes) / 1000),
        "copy_seconds": round(float(np.median(copied)), 3),
        "ratio": round(float(np.median(exported / copied)), 2),
        "linked": round(float(np.median(linked / copied)), 2),
    }


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__.partition("\n")[0])
    parser.add_argument("--work", type=Path, help="keep the videos and their frames in this folder")
    args = parser.parse_args()

    with tempfile.TemporaryDirectory() as temporary:
        work = args.work or Path(temporary)
        work.mkdir(exist_ok=True)
        with chdir(work):
            rows = [measure(dataset) for dataset in CASES]
    save("frame_export", {"cases": rows})
    for row in rows:
        print(row)
    if any(row["ratio"] > MAX_RATIO for row in rows):
        raise SystemExit(f"an export takes over {MAX_RATIO} times as long as the copy")


if __name__ == "__main__":
    main()
