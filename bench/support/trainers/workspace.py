"""Where the benchmark's commands run: the projects, the trainer's `python`, and a job's mock GPU."""

import hashlib
import os
import re
import shlex
import shutil
import subprocess
import sys
from dataclasses import dataclass
from pathlib import Path

from bench.support.trainers import probe, random_clip
from bench.support.trainers.driver import Driver
from bench.support.trainers.packages import link_packages
from bench.support.trainers.scenes import Scene

CHECKOUT = Path(__file__).resolve().parents[3]
MOCK_CUDA = CHECKOUT / "tests" / "support" / "mock_cuda"
SLURM_JOB = {"CUDA_VISIBLE_DEVICES": "1", "SLURM_JOB_ID": "1", "SLURM_JOB_NAME": "run.sh", "SLURM_NTASKS": "4"}
# Options such as `-c` come from our steps, and the rest are the repository's programs.
PYTHON = """\
#!/bin/sh
case $1 in -*) exec {plain} -B "$@";; esac
echo "$1" >> {starts}
exec {shims} "$@"
"""


class StepFailed(Exception):
    """A command has failed."""


@dataclass(frozen=True)
class Workspace:
    """One driver, with its module's `name`, in the folder `work` that all drivers share."""

    name: str
    driver: Driver
    work: Path

    @property
    def python(self) -> Path:
        """The interpreter that runs a repository's program behind the shims."""
        return self.work / "bin" / self.name / "python"

    @property
    def clone(self) -> Path:
        return self.work / "weights" / "github.com" / self.driver.trainer.repository.source

    @property
    def clip(self) -> Path:
        return self.work / "weights" / random_clip.FILE

    @property
    def starts(self) -> Path:
        """The file with a line for each of the repository's programs that has started."""
        return self.python.with_name("starts.log")

    def prepare(self, checkout: Path) -> None:
        """Write the interpreter with its packages, and put the clone and any CLIP under the weights folder."""
        shims = [sys.executable, "-P", "-m", "bench.support.trainers.shims", self.name]
        plain = shlex.quote(self.driver.python or sys.executable)
        self.python.parent.mkdir(parents=True, exist_ok=True)
        self.python.write_text(
            PYTHON.format(plain=plain, starts=shlex.quote(str(self.starts)), shims=shlex.join(shims))
        )
        self.python.chmod(0o755)
        if not self.driver.python:
            link_packages(self.driver.trainer.repository.modules, self.python.with_name("packages"))
        probe.register(self.work / "site")

        self.clone.parent.mkdir(parents=True, exist_ok=True)
        self.clone.unlink(missing_ok=True)
        self.clone.symlink_to(checkout)
        if self.driver.trainer.repository.clip_loader and not self.clip.exists():
            random_clip.write_random_clip(self.clip)

    def project(self, scene: Scene) -> Path:
        """Return a project with the scene's computed features. Drivers with the same scene share it."""
        project = self.work / f"{scene.name}-{hashlib.sha256(repr(scene).encode()).hexdigest()[:8]}"
        if not (project / "computed").exists():
            shutil.rmtree(project, ignore_errors=True)
            scene.write(project)
            self.run("features run --cores 1", project)
            (project / "computed").touch()
        return project

    def run(self, command: str, folder: Path, *imports: Path, **variables: str) -> str:
        """Run a shell command, and return its output. Raises StepFailed with the last lines if it fails."""
        paths = {
            "PATH": [self.python.parent, Path(sys.executable).parent, os.environ["PATH"]],
            "PYTHONPATH": [*imports, CHECKOUT, self.work / "site", os.environ.get("PYTHONPATH")],
        }
        variables |= {name: os.pathsep.join(map(str, filter(None, entries))) for name, entries in paths.items()}
        options = {"stdout": subprocess.PIPE, "stderr": subprocess.STDOUT, "text": True, "errors": "replace"}
        done = subprocess.run(["bash", "-c", command], cwd=folder, env=os.environ | variables, check=False, **options)
        if done.returncode:
            raise StepFailed("\n".join([f"{command} failed:", *done.stdout.splitlines()[-25:]]))
        return done.stdout

    def run_in_job(self, command: str, folder: Path) -> str:
        """Run a command as a job that SLURM has given four tasks and the second of two mock GPUs."""
        shims = {"RANDOM_CLIP": str(self.clip), "TRAINER_PACKAGES": str(self.python.with_name("packages"))}
        mock = {"MOCK_CUDA_FOLDER": str(self.work), "MOCK_CUDA_LOG": str(self.work / "gpu.log")}
        return self.run(command, folder, MOCK_CUDA, **shims, **mock, **SLURM_JOB)

    def train(self, command: str, folder: Path) -> str:
        """Run a command in a job, and raise StepFailed unless it computes on exactly the job's GPU."""
        (log := self.work / "gpu.log").write_text("")
        output = self.run_in_job(command, folder)
        cards = set(re.findall(r'"(cuda:\d) ', log.read_text()))
        expected = set() if self.driver.python else {"cuda:1"}
        if cards != expected:
            raise StepFailed(f"it was given cuda:1, but computed on {', '.join(sorted(cards)) or 'the CPU'}")
        return output
