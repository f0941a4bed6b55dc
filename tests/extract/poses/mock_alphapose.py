"""A mock of AlphaPose's scripts/demo_inference.py, with its options, result file and failure modes.

The first line of the cfg file selects the behaviour. A bright spot is detected as a person's nose.
"""

import argparse
import json
import os
import re
import subprocess
import sys
import time
from pathlib import Path

import cv2


def options() -> argparse.Namespace:
    parser = argparse.ArgumentParser()
    for name in ("--cfg", "--checkpoint", "--outdir"):
        parser.add_argument(name, required=True)
    for name, default in (("--video", ""), ("--indir", ""), ("--detector", "yolo"), ("--gpus", "0")):
        parser.add_argument(name, default=default)
    for name in ("--sp", "--pose_track"):
        parser.add_argument(name, action="store_true")
    return parser.parse_args()


def images(args: argparse.Namespace):
    """Yield each frame's name and image: numbered from 0 for a video, or by file name in natural order."""
    if args.video:
        reader = cv2.VideoCapture(args.video)
        number = 0
        while (read := reader.read())[0]:
            yield f"{number}.jpg", read[1]
            number += 1
        return
    files = Path(args.indir).iterdir()
    for file in sorted(files, key=lambda file: [int(part or 0) for part in re.split(r"\D+", file.name)]):
        yield file.name, cv2.imread(str(file))


def person(name: str, image, tracked: bool) -> dict:
    y, x = (int(axis) for axis in divmod(int(image.max(axis=2).argmax()), image.shape[1]))
    keypoints = [value for joint in range(17) for value in (float(x), float(y + joint), 0.9 - joint / 100)]
    entry = {"image_id": name, "category_id": 1, "keypoints": keypoints, "score": 2.5, "box": [x - 10, y - 20, 20, 40]}
    return entry | {"idx": 7 if tracked else [0.0]}


def main() -> None:
    args = options()
    mode = Path(args.cfg).read_text().split("\n")[0]
    assert Path("scripts/demo_inference.py").is_file() and Path(args.checkpoint).is_file()
    Path("seen.json").write_text(json.dumps({**vars(args), "argv": sys.argv[1:]}))
    print("Loading pose model...")
    persons = [person(name, image, args.pose_track) for name, image in images(args) if image.max() > 128]
    result = Path(args.outdir, "alphapose-results.json")
    print(f"\r 50%\r100%|##| {len(persons)}", file=sys.stderr)
    if mode == "crash":
        raise RuntimeError("CUDA out of memory")
    if mode == "hang":
        child = subprocess.Popen([sys.executable, "-c", "import time; time.sleep(600)"])
        Path("pids.new").write_text(f"{os.getpid()} {child.pid}")
        Path("pids.new").replace("pids")
        time.sleep(600)
    if mode in ("give up", "give up and hang"):
        print("KeyError('conv')")
        print("An error as above occurs when processing the images, please check it")
        time.sleep(600 if "hang" in mode else 0)
        return
    if mode == "once" and Path("done").exists():
        return
    Path("done").touch()
    if mode == "no file":
        return
    if mode == "untracked":
        persons = [{**entry, "idx": [0.0]} for entry in persons]
    if mode == "one more":
        persons[-1]["image_id"] = f"{len(persons)}.jpg"
    result.write_text(json.dumps(persons) if mode != "cut off" else json.dumps(persons)[:-20])


if __name__ == "__main__":
    main()
