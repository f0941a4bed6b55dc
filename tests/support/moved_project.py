"""A project that is always run by one command, while its code is upgraded and its folder moves.

It keeps its own account of the rows that the user should see. `observe` uses only what every release since 0.7.0 has.
"""

import io
import json
import os
import random
import shutil
import subprocess
import sys
import tempfile
from contextlib import redirect_stdout
from itertools import count
from pathlib import Path
from typing import NamedTuple

import av
import numpy as np

import features
from features.cli import main
from features.errors import FeaturesError

TODAY = Path(__file__).resolve().parents[2]
FILE = "idea.yaml"
CODE = """import numpy as np


def embed(clips):
    return np.abs(np.diff(clips.mean(4), axis=1)).mean((1, 2, 3))[:, None]


class Change:
    reads = ("clips",)

    def __init__(self, version):
        self.version = version

    def score(self, video):
        return video.open("clips")["features"][:].sum((1, 2)) + self.version
"""
PED2_FRAMES = {"Train001": 120, "Train002": 150, "Test001": 180, "Test002": 180, "Test003": 150, "Test004": 180}


class Habits(NamedTuple):
    """How a user runs the project.

    command  `run`, `python` for `features.run`, or `snakemake`
    dataset  `ucsd` or `folder`, each with an option
    root     who names the first folder: the `file`, an `override`, or the benchmark's `default`
    release  the commit of the release that makes the first run, or "" for today's code
    """

    command: str
    dataset: str
    root: str
    release: str = ""


class Row(NamedTuple):
    version: int
    videos: tuple[str, ...]

    @property
    def tested(self):
        return sum("test" in video.lower() for video in self.videos)


def draw_sequence(seed):
    """Draw habits and steps. The first step is the usual command, which is all that can follow an upgrade."""
    rng = random.Random(seed)
    dataset = rng.choice(["ucsd", "folder"])
    root = rng.choice(["file", "override", "default"] if dataset == "ucsd" else ["file", "override"])
    habits = Habits(
        rng.choice(["run", "python", "snakemake"]), dataset, root, rng.choice(["", "243e31c1", "5063933d", "5706b654"])
    )
    steps = ["move", "limit", rng.choice(["subset", "subset", "copy", "add"])]
    rng.shuffle(steps)
    position = rng.randint(0, len(steps))
    steps[position:position] = ["unplug", *rng.sample(["sample", "limit_on_sample"], 2), "plug_in"]
    return habits, [rng.choice(["edit", "move"]), *steps, rng.choice(["edit", "delete_others", "limit"])]


class MovedProject:
    """Works in the current folder. Each step returns whether its run, if it has one, was accepted.

    rows  folder -> its last run, the latest last
    """

    def __init__(self, habits):
        self.habits, self.numbers = habits, count()
        self.name = "ucsdped2" if habits.dataset == "ucsd" else "v"
        self.source = TODAY  # of the code that runs
        self.version, self.every = 0, 1
        self.report = "table"
        self.folder = self.first_folder = Path("data/ucsd" if habits.dataset == "ucsd" else "data/v")
        self.rows: dict[Path, Row] = {}
        self.unused = list(PED2_FRAMES)
        for _ in range(5):
            self._add_video()
        Path("idea.py").write_text(CODE)

    @property
    def own_row(self):
        """The run of the file as it is, or else the latest."""
        has_own_folder = self.habits.root != "override" and self.first_folder in self.rows
        return self.rows[self.first_folder] if has_own_folder else [*self.rows.values()][-1]

    def usual(self):
        return self._run_on(self.folder)

    def edit(self):
        """Change the model and the frame sampling."""
        self.version += 1
        self.every ^= 3
        return self.usual()

    def add(self):
        self._add_video()
        return self.usual()

    def move(self):
        """Move the folder, which gains a video on every other version. The file is not told."""
        self.folder = self.folder.rename(self._new_folder())
        if self.version % 2:
            self._add_video()
        return self.edit()

    def subset(self):
        return self._run_on(shutil.copytree(self.folder, self._new_folder(), ignore=shutil.ignore_patterns("*t002*")))

    def copy(self):
        """Run a new version on a copy, as on a node's disk."""
        self.version += 1
        return self._run_on(shutil.copytree(self.folder, self._new_folder()))

    def delete_others(self):
        for folder in self.rows.keys() - {self.folder}:
            shutil.rmtree(folder)
        return self.usual()

    def limit(self):
        """Try a new version on a few videos."""
        self.version += 1
        return self.limit_unchanged()

    def unplug(self):
        """Copy a sample of the folder, which then disappears."""
        self.sample_folder = shutil.copytree(self.folder, self._new_folder(), ignore=shutil.ignore_patterns("*002*"))
        return self.folder.rename("unplugged")

    def sample(self):
        return self._run_on(self.sample_folder)

    def limit_on_sample(self):
        return self._execute({"root": str(self.sample_folder), "limit": 1})

    def limit_unchanged(self):
        return self._execute(self._root_override(self.folder) | {"limit": 1})

    def plug_in(self):
        return Path("unplugged").rename(self.folder)

    def _new_folder(self):
        parent = Path(f"disk{next(self.numbers)}")
        parent.mkdir()
        return parent / self.folder.name

    def _add_video(self):
        if not self.unused:
            return
        name = self.unused.pop(0)
        if self.habits.dataset == "ucsd":
            _write_video(self.folder / f"{name}.avi", PED2_FRAMES[name])
            (self.folder / "UCSDped2.m").write_text("TestVideoFile{end+1}.gt_frame = [5:12];\n" * 12)
            return
        _write_video(self.folder / ("test" if "Test" in name else "train") / f"{name}.avi", 40)
        Path("labels.csv").write_text("Video,Start frame,End frame\nTest001,4,11\n")

    def _root_override(self, folder):
        is_known = self.habits.root != "override" and folder == self.first_folder
        return {} if is_known else {"root": str(folder)}

    def _run_on(self, folder):
        if not self._execute(self._root_override(folder)):
            return False
        videos = tuple(path.stem for path in folder.rglob("*.avi"))
        self.rows.pop(folder, None)
        self.rows = {
            other: row for other, row in self.rows.items() if other.exists() or len(videos) < 0.9 * len(row.videos)
        }
        self.rows[folder] = Row(self.version, videos)
        return True

    def _write_config(self):
        options = {"part": "ped2"} if self.habits.dataset == "ucsd" else {"labels": "labels.csv"}
        sampling = {"every": self.every} if self.every > 1 else {}
        config = {
            "dataset": {"name": self.habits.dataset, **options},
            "device": "cpu",
            "report": self.report,
            "features": {"frames": sampling, "clips": {"backend": "idea.py:embed", "length": 4}},
            "models": [{"name": "idea.py:Change", "version": self.version}],
        }
        if self.habits.root == "file":
            config["root"] = str(self.first_folder)
        Path(FILE).write_text(json.dumps(config))

    def _execute(self, changes):
        self._write_config()
        words = [f"{key}={value}" for key, value in changes.items()]
        overrides = ["--config", *words] if words else []
        if self.habits.command == "snakemake":
            options = ["--cores", "1", "--snakefile", self.source / "Snakefile", "--configfile", FILE]
            return self._python("-m", "snakemake", *options, *overrides)
        if self.habits.command == "python":
            if self.source != TODAY:
                return self._python("-c", f"import features; features.run({FILE!r}, cores=1, **{changes!r})")
            return not features.run(FILE, cores=1, **changes).failed
        options = ["run", "--cores", "1", "--config-file", FILE, *overrides]
        if self.source != TODAY:
            return self._python("-c", "import sys, features.cli; sys.exit(features.cli.main(sys.argv[1:]))", *options)
        return main(options) == 0

    def _python(self, *words):
        environment = {key: value for key, value in os.environ.items() if key != "FEATURES_PLAN"}
        environment["PYTHONPATH"] = str(self.source)
        return subprocess.run([sys.executable, *words], env=environment, check=False).returncode == 0

    def expected(self):
        """Return what `observe` should."""
        own = self.own_row
        rows = sorted([row.version, row.tested] for row in self.rows.values())
        return {
            "all rows": rows,
            "rows of the file": rows,
            "own row": [[own.version, own.tested]],
            "videos": sorted(own.videos),
            "exported scores": [own.version, own.tested],
        }


def observe(dataset, store="store"):
    """Return what each reader gives, without trials with `limit`; None where it fails."""

    def run(*words):
        with redirect_stdout(io.StringIO()) as out:
            return None if main([*words, "--store", store]) else out.getvalue()

    def rows(*options):
        listed = json.loads(run("runs", "--json", *options) or "[]")
        return sorted([row["options"]["version"], row["videos"]] for row in listed if "limit" not in row["overrides"])

    def videos():
        try:
            library = features.open(store, config=FILE)
            for video in library.videos(dataset):
                library.read(dataset, video, "clips").close()
        except FeaturesError:
            return None
        return sorted(Path(video).name for video in library.videos(dataset))

    def scores():
        with tempfile.TemporaryDirectory() as out:
            if run("export", "scores", "--config-file", FILE, "--out", out) is None:
                return None
            tables = [np.genfromtxt(file, delimiter=",", names=True) for file in Path(out).iterdir()]
        return [int(np.nanmin(tables[0]["change"])), len(tables)]

    return {
        "all rows": rows(),
        "rows of the file": rows("--config-file", FILE),
        "own row": rows("--config-file", FILE, "--config", "none"),
        "videos": videos(),
        "exported scores": scores(),
    }


def _write_video(path, frames):
    """Write a square that moves in frames 4 to 11 alone, so that the lowest score is the model's version."""
    path.parent.mkdir(parents=True, exist_ok=True)
    with av.open(str(path), "w") as container:
        stream = container.add_stream("rawvideo", rate=10)
        stream.width, stream.height, stream.pix_fmt = 32, 16, "yuv420p"
        for number in range(frames):
            image = np.full((16, 32, 3), 40 + 8 * list(PED2_FRAMES).index(path.stem), np.uint8)
            left = 2 * np.clip(number, 3, 11)
            image[4:12, left : left + 6] = 230
            container.mux(stream.encode(av.VideoFrame.from_ndarray(image, format="rgb24")))
        container.mux(stream.encode())
