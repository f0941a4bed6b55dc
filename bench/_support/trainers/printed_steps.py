"""Follows the numbered steps in an export's output, as a user would: only their text is read."""

import re
import shutil
import subprocess
from collections.abc import Iterator, Mapping
from pathlib import Path
from typing import NamedTuple


class StepFailed(Exception):
    """A step could not be followed."""


class PrintedStep(NamedTuple):
    sentence: str
    details: list[str]


def read_steps(output: str, name: str) -> list[PrintedStep]:
    """Return the steps for one repository. Raises StepFailed with the export's reason if it prints none."""
    if obstacle := re.search(f"^{re.escape(name)} cannot run on this export: .*", output, re.MULTILINE):
        raise StepFailed(obstacle[0])
    section = output.partition(f"To run {name} on this export:\n")[2].partition("\n\n")[0]
    steps: list[PrintedStep] = []
    for line in section.splitlines():
        if numbered := re.fullmatch(r" ?\d+\. (.*)", line):
            steps.append(PrintedStep(numbered[1], []))
        else:
            steps[-1].details.append(line.strip())
    if not steps:
        raise StepFailed(f"the export prints no steps for {name}")
    return steps


def replace_texts(file: Path, texts: Mapping[str, str]) -> None:
    """Replace each occurrence of each text. Raises StepFailed if one does not occur."""
    content = file.read_bytes()
    for old, new in texts.items():
        if old.encode() not in content:
            raise StepFailed(f"{file.name} has no `{old}`")
        content = content.replace(old.encode(), new.encode())
    file.write_bytes(content)


def run_command(command: str, folder: Path, environment: Mapping[str, str]) -> str:
    """Run a shell command, and return its output. Raises StepFailed with the last lines if it fails."""
    options = {"stdout": subprocess.PIPE, "stderr": subprocess.STDOUT, "text": True, "errors": "replace"}
    done = subprocess.run(["bash", "-c", command], cwd=folder, env=environment, check=False, **options)
    if done.returncode:
        raise StepFailed("\n".join([f"{command} failed:", *done.stdout.splitlines()[-25:]]))
    return done.stdout


class Follower:
    """Follows steps in turn. A local `checkout` stands in for GitHub, and `edits` are applied to the fresh copy."""

    def __init__(
        self, project: Path, checkout: Path, environment: Mapping[str, str], edits: Mapping[str, Mapping[str, str]]
    ) -> None:
        self.project = project
        self.checkout = checkout
        self.environment = environment
        self.edits = edits
        self.folder = project
        self.output = ""

    def follow(self, step: PrintedStep) -> None:
        if replaced := re.search(r"\. In (.+), replace each$", step.sentence):
            for file in replaced[1].split(" and "):
                replace_texts(self.folder / file, dict(_replacements(step.details)))
        elif "fresh copy" in step.sentence:
            self._copy(step.details[0])
        else:
            for command in step.details:
                self.output += self.run(command)

    def run(self, command: str) -> str:
        """Run a command of ours in the project, and any other in the copy of the repository."""
        return run_command(command, self.project if command.startswith("features ") else self.folder, self.environment)

    def _copy(self, command: str) -> None:
        clone = re.fullmatch(r"git clone \S+ (.+) && cd \1 && git checkout (\w+)", command)
        self.folder = Path(self.run(f"printf %s {clone[1]}"))
        commit = subprocess.check_output(["git", "-C", self.checkout, "rev-parse", "HEAD"], text=True)
        if not commit.startswith(clone[2]):
            raise StepFailed(f"{self.checkout} is at {commit[:7]}; check out {clone[2]}")
        shutil.copytree(self.checkout, self.folder, ignore=shutil.ignore_patterns(".git"), symlinks=True)
        for file, texts in self.edits.items():
            replace_texts(self.folder / file, texts)


def _replacements(lines: list[str]) -> Iterator[tuple[str, str]]:
    for line in lines:
        old, new = re.fullmatch("`(.+)` with `(.*)`", line).groups()
        yield old, new
