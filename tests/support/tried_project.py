"""An edited project in which the user also tries subsets, other labels, other splits and further models."""

import json
import shutil
from contextlib import chdir

from features.cli import main
from tests.support.edited_project import EditedProject

VARIATIONS = ("subset", "other_labels", "other_split", "further_model", "other_sampling")


class TriedProject(EditedProject):
    """Each variation writes its files, and returns the dotted config keys that use them."""

    def __init__(self, folder, seed=0):
        super().__init__(folder, seed)
        self.config["dataset"] = {"name": "folder", "as": "v"}

    def trial(self, changes):
        """Run config.yaml with overrides. Returns the options that choose this run."""
        words = [f"{key}={json.dumps(value)}" for key, value in changes.items()]
        options = ("--config-file", "config.yaml", "--config", *words)
        with chdir(self.folder):
            assert main(["run", "--cores", "1", *options]) == 0
        return options

    def other_config(self, changes):
        """Run a new config file with these changes. Returns the options that choose it."""
        name = f"other{next(self.numbers)}"
        values = {"work": name}
        for key, value in changes.items():
            outer, _, inner = key.partition(".")
            values[outer] = self.config[outer] | {inner: value} if inner else value
        self.run(f"{name}.yaml", **values)
        return "--config-file", f"{name}.yaml"

    def subset(self):
        omitted = self._spare()
        copy = self.folder / f"small{next(self.numbers)}"
        shutil.copytree(self.folder / "v", copy, ignore=shutil.ignore_patterns(omitted.name))
        self._write_ranges(copy / "labels/anomalies.csv", self.ranges.keys() - {omitted.stem}, shift=0)
        return {"root": copy.name}

    def other_labels(self):
        file = self._new_file("anomalies.csv")
        self._write_ranges(file, self.ranges, shift=self.random.randint(1, 4))
        return {"dataset.labels": str(file)}

    def other_split(self):
        moved = self._spare()
        splits = {path: path.parent.name for path in self.videos()}
        splits[moved] = "train" if splits[moved] == "test" else "test"
        file = self._new_file("split.csv")
        file.write_text("".join(f"{path.parent.name}/{path.stem},{split}\n" for path, split in splits.items()))
        return {"dataset.split": str(file)}

    def further_model(self):
        return {"models": [*self.config["models"], {"name": "idea.py:Distance", "label": "cubed", "power": 3}]}

    def other_sampling(self):
        return {"features.frames": {"every": 2}}

    def _new_file(self, name):
        """Such files differ only in their folder."""
        folder = self.folder / f"tables{next(self.numbers)}"
        folder.mkdir()
        return folder / name

    def _write_ranges(self, file, videos, shift):
        rows = [f"{video}.avi,{self.ranges[video][0] - shift},{self.ranges[video][1]}\n" for video in sorted(videos)]
        file.write_text("".join(["Video,Start frame,End frame\n", *rows]))
