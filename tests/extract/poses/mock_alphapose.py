"""A mock of AlphaPose's scripts/demo_inference.py, with its options, threads, queues, result file and failure modes.

As there, frames pass from a reader through a detector and the main thread to a writer. No thread is a daemon, and no
queue has a timeout, so one thread's death leaves the others waiting.

The first line of the cfg file selects the behaviour. A bright spot is detected as a person's nose.
"""

import argparse
import json
import os
import re
import subprocess
import sys
import time
from itertools import islice
from pathlib import Path
from queue import Queue
from threading import Thread

import cv2

BATCH = 5


def options() -> argparse.Namespace:
    parser = argparse.ArgumentParser()
    for name in ("--cfg", "--checkpoint", "--outdir"):
        parser.add_argument(name, required=True)
    for name, default in (("--video", ""), ("--indir", ""), ("--detector", "yolo"), ("--gpus", "0")):
        parser.add_argument(name, default=default)
    for name in ("--sp", "--pose_track"):
        parser.add_argument(name, action="store_true")
    parser.add_argument("--qsize", type=int, default=1024)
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


def stated_frames(args: argparse.Namespace) -> int:
    if args.video:
        return int(cv2.VideoCapture(args.video).get(cv2.CAP_PROP_FRAME_COUNT))
    return len(list(Path(args.indir).iterdir()))


def read(args: argparse.Namespace, batches: Queue) -> None:
    frames = images(args)
    while batch := list(islice(frames, BATCH)):
        batches.put(batch)
    batches.put(None)


def detect(args: argparse.Namespace, mode: str, batches: Queue, detected: Queue) -> None:
    if mode == "dead thread" and not Path("repaired").exists():
        raise RuntimeError("CUDA out of memory")
    for _ in range(0, stated_frames(args), BATCH):
        if (batch := batches.get()) is None:
            detected.put(None)
            return
        for frame in batch:
            detected.put(frame)


def collect(args: argparse.Namespace, mode: str, estimated: Queue, persons: list) -> None:
    if mode == "dead writer":
        raise MemoryError
    while frame := estimated.get():
        if frame[1].max() > 128:
            persons.append(person(*frame, args.pose_track))


def estimate(args: argparse.Namespace, mode: str) -> list[dict]:
    batches, detected, estimated, persons = Queue(args.qsize), Queue(10 * args.qsize), Queue(args.qsize), []
    Thread(target=read, args=(args, batches)).start()
    Thread(target=detect, args=(args, mode, batches, detected)).start()
    print("Loading pose model...")
    if mode == "dead main thread":
        raise EOFError("Ran out of input")
    writer = Thread(target=collect, args=(args, mode, estimated, persons))
    writer.start()
    for number in range(total := stated_frames(args)):
        sys.stderr.write(f"\r{number / total:4.0%}|# | {number}/{total} [00:00<?, ?it/s]")
        if (frame := detected.get()) is None:
            break
        estimated.put(frame)
    estimated.put(None)
    writer.join()
    return persons


class FailingDestructor:
    def __del__(self):
        raise OSError("harmless")


def main() -> None:
    args = options()
    mode = Path(args.cfg).read_text().split("\n")[0]
    assert Path("scripts/demo_inference.py").is_file() and Path(args.checkpoint).is_file()
    Path("seen.json").write_text(json.dumps({**vars(args), "argv": sys.argv[1:]}))
    if mode == "ignored exception":
        FailingDestructor()
    if mode == "small gpu":
        Path("gpu").touch(exist_ok=False)
        time.sleep(0.5)
        Path("gpu").unlink()
    persons = estimate(args, mode)
    result = Path(args.outdir, "alphapose-results.json")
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
