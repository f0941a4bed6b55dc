"""After any sequence of changes, a rule per video has the outputs that an empty store gives, for the fewest jobs."""

import os
import random
import shutil
from itertools import count
from pathlib import Path

import pytest

import features
from tests.support.own_rules import Project
from tests.support.seeds import slow_seeds

pytestmark = pytest.mark.integration

STEPS = 5
NAMES = ("a", "b", "deep/c", "läufer 1")
FLOWS = [{"backend": "dis", "quality": quality} for quality in ("ultrafast", "fast", "medium")]


class Changes:
    """What a user may do between two runs. Few contents and recipes exist, so that stored keys return."""

    def __init__(self, project: Project, generator: random.Random) -> None:
        self.project = project
        self.random = generator
        self.videos: dict[str, int] = {}  # name -> seed of its content
        self._times = count(10**9, 1000)

    def write_video(self) -> None:
        name = self.random.choice(NAMES)
        self.videos[name] = self.random.randrange(3)
        self.project.add(name, self.videos[name])
        self._touch(name)

    def delete_video(self) -> None:
        if len(self.videos) > 1:
            name = self.random.choice(sorted(self.videos))
            del self.videos[name]
            self.project.video(name).unlink()

    def touch_video(self) -> None:
        self._touch(self.random.choice(sorted(self.videos)))

    def change_flow(self) -> None:
        self.project.config["features"] = {"flow": self.random.choice(FLOWS)}

    def try_flow_for_another_rule(self) -> None:
        before = self.project.config["features"]
        self.change_flow()
        self.project.run("whole")
        self.project.config["features"] = before

    def delete_folder(self) -> None:
        shutil.rmtree(self.project.folder / self.random.choice(["store", "work"]), ignore_errors=True)

    def apply_any(self) -> None:
        frequent = [self.write_video, self.change_flow] * 3
        rare = [self.delete_video, self.touch_video, self.try_flow_for_another_rule, self.delete_folder]
        self.random.choice([*frequent, *rare])()

    def _touch(self, name: str) -> None:
        os.utime(self.project.video(name), (next(self._times),) * 2)


def outputs_of_empty_store(changes: Changes, store: Path) -> dict[str, str]:
    outputs = {}
    for name in changes.videos:
        computed = features.compute(changes.project.video(name), store=store, **changes.project.config["features"])
        with computed["flow"] as artifact:
            outputs[name] = f"{artifact.key} {abs(artifact['flow'][:]).mean()!s}\n"
    return outputs


@pytest.mark.parametrize("seed", slow_seeds(2))
def test_outputs_equal_those_of_an_empty_store(seed: int, tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.chdir(tmp_path)
    project = Project(tmp_path / "project", ("copy", "module")[seed % 2])
    changes = Changes(project, random.Random(seed))
    changes.write_video()
    changes.change_flow()

    written: dict[str, str] = {}
    for step in range(STEPS):
        changes.apply_any()
        changes.apply_any()
        jobs = project.run("table")

        expected = outputs_of_empty_store(changes, tmp_path / f"empty-{step}")
        assert {name: project.read(f"out/copy/{name}.txt") for name in expected} == expected
        assert sorted(project.read("out/table.txt").splitlines(keepends=True)) == sorted(expected.values())
        due = sorted(name for name in expected if written.get(name) != expected[name])
        assert [job for job in jobs if job != "table"] == [
            f"{rule} {name}" for rule in ("copy", "speed") for name in due
        ]
        written |= expected
