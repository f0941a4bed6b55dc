"""CPU time of `features runs --figures` against an earlier release: `python -m bench.figures PATH/TO/features`.

The argument is the command of the earlier release, with the same matplotlib. Both commands read one store, and must
write the same file names. The synthetic test set is as large as that of `shanghaitech-weak`: 199 videos, of which 44
are abnormal. It is drawn without its videos, as for precomputed features, and then with them. Times include start-up.

Writes bench/results/figures.json.
"""

import argparse
import os
import subprocess
import sys
import tempfile
from importlib.metadata import version
from pathlib import Path
from typing import Any

import av
import cv2
import numpy as np

from bench._support.machine import save

VIDEOS, ABNORMAL = 199, 44
WIDTH, HEIGHT = 400, 224
CURRENT = Path(sys.executable).with_name("features")
MODEL = """
import numpy as np

class Noise:
    reads = ("frames",)

    def score(self, video):
        return np.random.default_rng(video.frames).random(video.frames)
"""
CONFIG = "{root: videos, report: table, features: {frames: {codec: jpeg, max_side: 32}}, models: ['model.py:Noise']}"


def main() -> None:
    """Run the benchmark, then print and save the results."""
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("earlier", type=Path, help="the `features` command of the release to compare with")
    earlier = parser.parse_args().earlier.absolute()
    release = subprocess.check_output([earlier, "--version"], text=True).strip()
    with tempfile.TemporaryDirectory() as name:
        folder = Path(name)
        write_project(folder)
        cpu_seconds(folder, earlier, "run", "--cores", "1")
        videos = folder / "videos"
        rows = []
        for case, location in {"without videos": "moved", "with videos": "videos"}.items():
            videos = videos.rename(folder / location)
            rows.append(compare(folder, earlier, case))
            save("figures", {"earlier": release, "matplotlib": version("matplotlib"), "videos": VIDEOS, "rows": rows})


def write_project(folder: Path) -> None:
    """Write short videos of smooth random textures, their labels, a model and a config."""
    generator = np.random.default_rng(0)
    for part in ("videos/test", "videos/labels/test"):
        (folder / part).mkdir(parents=True)
    for number in range(VIDEOS):
        name, frames = f"{number % 13:02}_{number:04}", int(generator.integers(20, 60))
        image = cv2.resize(generator.integers(0, 256, (14, 25, 3), np.uint8), (WIDTH, HEIGHT))
        frame = av.VideoFrame.from_ndarray(np.asarray(image, np.uint8), format="rgb24").reformat(format="yuv420p")
        with av.open(folder / f"videos/test/{name}.mp4", "w") as container:
            stream: Any = container.add_stream("libx264", rate=25, options={"preset": "ultrafast"})
            stream.width, stream.height = WIDTH, HEIGHT
            for position in range(frames):
                frame.pts = position
                container.mux(stream.encode(frame))
            container.mux(stream.encode())
        np.save(folder / f"videos/labels/test/{name}.npy", (np.arange(frames) > 9) & (number < ABNORMAL))
    (folder / "model.py").write_text(MODEL)
    (folder / "config.yaml").write_text(CONFIG)


def compare(folder: Path, earlier: Path, case: str) -> dict[str, Any]:
    """Time both commands once."""
    seconds, files = {}, {}
    for name, command in {"current": CURRENT, "earlier": earlier}.items():
        out = folder / case / name
        seconds[name] = cpu_seconds(folder, command, "runs", "--figures", out)
        files[name] = {path.relative_to(out) for path in out.rglob("*.*")}
    if files["current"] != files["earlier"]:
        raise SystemExit(f"only one release wrote {min(files['current'] ^ files['earlier'])}")
    ratio = round(seconds["earlier"] / seconds["current"], 2)
    print(f"{case}: {seconds['current']} CPU seconds, earlier {seconds['earlier']}; ratio {ratio}", flush=True)
    return {"case": case, "files": len(files["current"]), "cpu_seconds": seconds, "ratio": ratio}


def cpu_seconds(folder: Path, *words: str | Path) -> float:
    """Run a command in a folder, and return its user and system time."""
    before = os.times()
    subprocess.run(words, cwd=folder, check=True, stdout=subprocess.DEVNULL)
    after = os.times()
    return round(after.children_user + after.children_system - before.children_user - before.children_system, 1)


if __name__ == "__main__":
    main()
