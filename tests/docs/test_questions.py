"""The answers of "How do I ...?" work one after another in one folder, and export what they would in an empty one."""

import json
import random
import re
import shutil
from contextlib import chdir
from itertools import count
from pathlib import Path

import numpy as np
import pytest
import yaml

from features.pipeline.commands import launcher
from features.store.store import Store
from tests.docs.documented import fenced
from tests.support.in_process import in_this_process
from tests.support.lab import write_video
from tests.support.one_folder import read_folder, shell
from tests.support.paths import PROJECT
from tests.support.seeds import slow_seeds
from tests.support.shipped import demo_config

pytestmark = pytest.mark.integration

EMBED = """

def embed(clips, gain=1):
    return clips.reshape(len(clips), -1, 8).mean(1) * gain
"""
# These need a download, a camera, a cluster or an installation. `my.yaml` needs a clone of a paper's code.
LEFT_OUT = re.compile(r"^(?!features)|features (watch|doctor|weights|audit|diff)|--get-data|UCF-Crime|my\.yaml")
# Light backends and local data. Each run gets other values, so that an export of the wrong one is noticed.
REPLACEMENTS = {
    " --get-weights": "",
    "/my/": "",
    "/lab/store ucsdped2": "lab plaza",
    "--config-file chain": "--config-file chain.yaml",
    "clips=i3d models=rtfm": "clips=idea.py:embed models=rtfm models.rtfm.steps=2 report=table",
    "clips=i3d": "clips=idea.py:embed clips.gain=2",
    "flow=raft": "flow=dis",
    "boxes=yolo poses=rtmpose": "boxes=motion boxes.motion.blur=3 poses=import published.poses=poses",
}
DEMO = "features run"
# A part of an answer -> that of one which it refers to.
FOLLOWS = {"score new.mp4": "--name lobby", "gc videos": "flow=dis frames", "--layout rtfm": "clips.gain=2"}
# A part of an answer that only exports -> the answers that may have computed it. The latest of them counts.
EXPORTS_LATEST = {
    "--layout rtfm": r"run .*(clips=|stgnf.epochs|chain.yaml(?!.*limit))",
    "export scores plaza": rf"^{DEMO}$|stgnf.epochs",
}


def read_answers():
    answers = []
    for block in (each for each in fenced("") if each.page == "docs/how-do-i.md"):
        text = "\n".join(line for line in block.text.splitlines() if not LEFT_OUT.search(line))
        for old, new in REPLACEMENTS.items():
            text = text.replace(old, new)
        answers.append(
            text.replace(
                "features run --config-file avenue",
                "features run --config-file ped2.yaml\nfeatures run --config-file avenue",
            )
        )
    return list(filter(None, answers))


def write_inputs():
    """Write the user's videos, labels, poses, code and configs into the current folder."""
    labelled = [
        f"labelled/{split}/{label}/{split}-{label}" for split in ("train", "test") for label in ("normal", "abnormal")
    ]
    for seed, video in enumerate(["videos/train/hall", "videos/test/fall", "normal-videos/calm", "new", *labelled]):
        write_video(Path(f"{video}.mp4"), frames=32, seed=seed)
    for folder, video in (("videos", "fall"), ("labelled", "test-abnormal")):
        Path(folder, "labels").mkdir()
        Path(folder, "labels/anomalies.csv").write_text(f"Video,Start,End\n{video}.mp4,0:00.4,0:00.8\n")

    for folder, left in (("poses", 10), ("chain-poses", 20)):
        Path(folder).mkdir()
        joints = [value for joint in range(17) for value in (left + joint, 5 + 2 * joint, 0.9)]
        poses = [{"image_id": frame, "keypoints": joints, "score": 0.9} for frame in range(32)]
        for video in ("hall", "fall"):
            Path(folder, f"{video}.json").write_text(json.dumps(poses))

    (idea,) = (each.text for each in fenced("python") if "class OddPose" in each.text)
    Path("idea.py").write_text(idea + EMBED)
    Store("lab", create=True)
    write_configs()


def write_configs():
    demo = yaml.safe_load(demo_config().read_text())
    demo["dataset"] = {"name": "plaza", "clips": 1, "frames": 40, "size": "160x120"}
    demo["only"]["plaza"]["default_features"]["clips"] = "idea.py:embed"
    chain = yaml.safe_load((PROJECT / "config/chain.yaml").read_text())
    chain["features"] |= {"flow": "dis", "boxes": "motion", "poses": "import", "clips": "idea.py:embed"}
    chain |= {"published": {"poses": "chain-poses"}, "models": [{"name": "stgnf", "epochs": 1}]}
    ped2 = {"root": "videos", "dataset": {"name": "folder", "as": "ped2"}, "features": {"motion": "dis"}}
    configs = {
        "config": demo,
        "chain": chain,
        "ped2": ped2 | {"models": "unusual"},
        "avenue": {"root": "normal-videos"},
    }
    for name, keys in configs.items():
        Path(f"{name}.yaml").write_text(json.dumps(keys | {"report": "table"}))


class Reader:
    """Follows answers in the current folder, and compares each export with that of an empty folder."""

    def __init__(self, folder, capsys):
        self.folders = (folder / f"empty{number}" for number in count())
        self.run = shell(capsys)
        self.followed = []

    def type(self, answer):
        for line in answer.splitlines():
            self.run(line.removeprefix("features "))

    def follow(self, answer):
        if answer in self.followed:
            return
        for part in (FOLLOWS[key] for key in FOLLOWS if key in answer):
            self.follow(next(each for each in read_answers() if part in each))
        self.type(answer)
        for out in re.findall(r"features export .*--out (\w+)", answer):
            exported = self.read_export(out)
            assert exported and exported == self.export_alone(answer, out), (answer, self.followed)
        self.followed.append(answer)

    def export_alone(self, answer, out):
        folder = next(self.folders)
        folder.mkdir()
        with chdir(folder):
            write_inputs()
            if "plaza" in answer:
                self.type(DEMO)
            for pattern in (EXPORTS_LATEST[key] for key in EXPORTS_LATEST if key in answer):
                self.type(next(each for each in reversed(self.followed) if re.search(pattern, each)))
            self.type(answer)
            return self.read_export(out)

    @staticmethod
    def read_export(out):
        """A layout's lists have absolute paths."""
        return {name: content.replace(bytes(Path.cwd()), b"") for name, content in read_folder(out).items()}


@pytest.mark.parametrize("seed", ["page", *slow_seeds(3)])
def test_the_answers_work_in_one_folder(seed, tmp_path, monkeypatch, capsys):
    (tmp_path / "project").mkdir()
    monkeypatch.chdir(tmp_path / "project")
    monkeypatch.delenv("FEATURES_PLAN", raising=False)
    monkeypatch.setattr(launcher, "run_workflow", in_this_process)
    write_inputs()
    answers = read_answers()
    assert len(answers) >= 20
    if seed != "page":
        random.Random(seed).shuffle(answers)

    reader = Reader(tmp_path, capsys)
    for answer in (DEMO, *answers):
        reader.follow(answer)

    (track,) = json.loads(Path("pose/fall_alphapose_tracked_person.json").read_text()).values()
    assert track[max(track)]["keypoints"][:2] == [10, 5]
    assert np.load("npy/fall.npy").shape == (2, 8)
    assert "rtfm" in reader.run("runs") and "oddpose" in reader.run("runs --config-file chain.yaml")
    assert {row["dataset"] for row in json.loads(reader.run("runs --config-file config.yaml --json"))} == {"plaza"}

    for options in ("", "--model stgnf", "--model oddpose", "--kind overlay", "--kind poses", "--kind cubes"):
        reader.run(f"view videos/test/fall --out fall.png {options}")
    for what in ("scores", "boxes", "poses", "flow", "cubes"):
        reader.run(f"export {what} videos/test/fall --out named")
        shutil.rmtree("named")
