"""A tiny labelled project with own code, and the edits that a user makes to it."""

import json
import os
import random
import shutil
from contextlib import chdir
from itertools import count

import av
import numpy as np

from features.cli import main

CODE = """import numpy as np


def embed(clips, gain=1):
    change = np.abs(np.diff(clips.mean(4), axis=1))
    return np.stack([(change > level).mean((1, 2, 3)) for level in (8, 32)], axis=1) * gain * {embed}


class Distance:
    reads = ("clips",)

    def __init__(self, power=2):
        self.power = power

    def fit(self, videos):
        means = [video.open("clips")["features"][:].mean() for video in videos]
        return dict(mean=np.mean(means, keepdims=True) * {fit})

    def score(self, state, video):
        return (np.abs(video.open("clips")["features"][:] - state["mean"]) ** self.power).sum((1, 2)) * {score}
"""
# Edits of the videos and labels, and of all else.
CURATION = ("add", "duplicate", "remove", "rename", "move", "swap", "overwrite", "relabel", "flip_label")
OTHER_EDITS = ("feature_option", "model_option", "code", "protocol", "colleague")


def write_video(path, seed):
    """Write two seconds of a moving square. All these files have the same size."""
    rng = random.Random(seed)
    path.parent.mkdir(parents=True, exist_ok=True)
    with av.open(str(path), "w") as container:
        stream = container.add_stream("rawvideo", rate=10)
        stream.width, stream.height, stream.pix_fmt = 64, 48, "yuv420p"
        for left in np.cumsum(rng.choices(range(5), k=20)) % 50:
            image = np.full((48, 64, 3), 60, np.uint8)
            image[10:24, left : left + 10] = 230
            container.mux(stream.encode(av.VideoFrame.from_ndarray(image, format="rgb24")))
        container.mux(stream.encode())


class EditedProject:
    """The dataset `v` and its config. Edits toggle between few values, so that some are reverted."""

    def __init__(self, folder, seed=0):
        self.folder, self.random, self.numbers = folder, random.Random(seed), count()
        self.ranges, self.factors = {"ea": (5, 12), "eb": (8, 15)}, {"embed": 1, "fit": 1, "score": 1}
        self.config = {
            "root": "v",
            "device": "cpu",
            "report": "table",
            "features": {"clips": {"backend": "idea.py:embed", "length": 4, "gain": 1}},
            "models": [{"name": "idea.py:Distance", "power": 2}],
        }
        for video in ("train/ta", "train/tb", "test/ea", "test/eb", "test/ec"):
            write_video(folder / f"v/{video}.avi", next(self.numbers))

    def run(self, name="config.yaml", **changes):
        """Save the edits, and run a config."""
        rows = [f"{video}.avi,{first},{last}\n" for video, (first, last) in self.ranges.items()]
        (self.folder / "v/labels").mkdir(exist_ok=True)
        (self.folder / "v/labels/anomalies.csv").write_text("".join(["Video,Start frame,End frame\n", *rows]))
        (self.folder / "idea.py").write_text(CODE.format(**self.factors))
        (self.folder / name).write_text(json.dumps(self.config | changes))
        with chdir(self.folder):
            assert main(["run", "--cores", "1", "--config-file", name]) == 0

    def videos(self):
        return sorted(self.folder.glob("v/*/*.avi"))

    def _spare(self):
        """Return a video of which its split has another with the same label, after adding videos if necessary."""
        kinds = {path: (path.parent, path.stem in self.ranges) for path in self.videos()}
        if spare := [path for path, kind in kinds.items() if list(kinds.values()).count(kind) > 1]:
            return self.random.choice(spare)
        self.add()
        return self._spare()

    def _new_path(self):
        return self.folder / "v" / self.random.choice(["train", "test"]) / f"new{next(self.numbers)}.avi"

    def add(self):
        write_video(self._new_path(), next(self.numbers))

    def duplicate(self):
        shutil.copy(self.random.choice(self.videos()), self._new_path())

    def remove(self):
        path = self._spare()
        path.unlink()
        self.ranges.pop(path.stem, None)

    def rename(self):
        path = self.random.choice(self.videos())
        name = path.rename(path.with_name(self._new_path().name)).stem
        self.ranges = {name if video == path.stem else video: frames for video, frames in self.ranges.items()}

    def move(self):
        path = self._spare()
        path.rename(self.folder / "v" / ("test" if path.parent.name == "train" else "train") / path.name)

    def swap(self):
        first, second = self.random.sample(self.videos(), 2)
        aside = first.rename(self.folder / "aside")
        second.rename(first)
        aside.rename(second)

    def overwrite(self):
        """Keep the inode, the size and the modification time, as `cp -p` may."""
        path = self.random.choice(self.videos())
        before = path.stat()
        write_video(path, next(self.numbers))
        os.utime(path, ns=(before.st_atime_ns, before.st_mtime_ns))

    def relabel(self):
        name = self.random.choice(sorted(self.ranges))
        self.ranges[name] = (8, 15) if self.ranges[name] == (5, 12) else (5, 12)

    def flip_label(self):
        name = self._spare().stem
        if not self.ranges.pop(name, None):
            self.ranges[name] = (5, 12)

    def feature_option(self):
        self.config["features"]["clips"]["gain"] ^= 3

    def model_option(self):
        self.config["models"][0]["power"] ^= 3

    def code(self):
        self.factors[self.random.choice(sorted(self.factors))] ^= 3

    def protocol(self):
        self.config["protocols"] = self.random.sample(["raw", "gaussian-per-video"], self.random.randint(1, 2))

    def second_config(self):
        """Compute a feature that only this config has."""
        self.run("second.yaml", features={"boxes": "motion"}, models=[], work="second")

    def colleague(self):
        """Run the same videos into the same store from another project."""
        other = self.folder.with_name("colleague")
        other.mkdir(exist_ok=True)
        folders = {"root": str(self.folder / "v"), "store": str(self.folder / "store")}
        config = self.config | folders | {"features": {"boxes": "motion"}, "models": []}
        (other / "config.yaml").write_text(json.dumps(config))
        with chdir(other):
            assert main(["run", "--cores", "1"]) == 0
