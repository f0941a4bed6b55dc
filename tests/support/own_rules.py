"""A project with rules of its own: one per video, a second behind it, a table, and one on the whole flow."""

import json
import os
import re
import shutil
import subprocess
from collections import Counter
from pathlib import Path
from typing import Any

from tests.support.lab import write_video
from tests.support.paths import PROJECT
from tests.support.workflow import SNAKEMAKE

MODULE = f"""
configfile: "config.yaml"

module vad:
    snakefile: {str(PROJECT / "Snakefile")!r}
    config: config

use rule * from vad as vad_*

PIPELINE = vad.PIPELINE
"""
RULES = """
rule speed:
    input: rules.vad_flow.input
    output: "out/speed/{video}.txt"
    script: "speed.py"

rule copy:
    input: "out/speed/{video}.txt"
    output: "out/copy/{video}.txt"
    shell: "cp {input:q} {output:q}; echo copy {wildcards.video:q} >> jobs.log"

rule table:
    input: expand("out/copy/{video}.txt", video=PIPELINE.videos)
    output: "out/table.txt"
    shell: "cat {input:q} > {output}; echo table >> jobs.log"

rule whole:
    input: rules.vad_flow.input
    output: "whole.json"
    shell: "cp {input:q} {output}; echo whole >> jobs.log"
"""
SCRIPT = """
import features

with features.read(snakemake.input[0]) as artifact, open(snakemake.output[0], "w") as output:
    print(artifact.key, abs(artifact["flow"][:]).mean(), file=output)
with open("jobs.log", "a", encoding="utf-8") as log:
    print("speed", snakemake.wildcards.video, file=log)
"""
OWN_RULES = ("speed", "copy", "table", "whole")


class Project:
    """A folder with `RULES`, in a copy of the Snakefile or in a workflow that imports it."""

    def __init__(self, folder: Path, layout: str, rules: str = RULES) -> None:
        self.folder = folder
        self.output = ""
        self.config: dict[str, Any] = {"root": "videos", "report": "table", "features": {"flow": "dis"}}

        folder.mkdir(exist_ok=True)
        if layout == "copy":
            for name in ("rules", "scripts", "profiles", "envs"):
                shutil.copytree(PROJECT / name, folder / name)
            text = (PROJECT / "Snakefile").read_text(encoding="utf-8") + rules.replace("vad_", "")
        else:
            text = MODULE + rules
        (folder / "Snakefile").write_text(text, encoding="utf-8")
        (folder / "speed.py").write_text(SCRIPT, encoding="utf-8")

    def video(self, name: str) -> Path:
        return self.folder / "videos" / f"{name}.mp4"

    def add(self, name: str, seed: int) -> None:
        write_video(self.video(name), frames=4, seed=seed)

    def run(self, *words: str, status: int = 0) -> list[str]:
        """Run Snakemake, and return the own jobs that ran, as `RULE VIDEO`."""
        (self.folder / "config.yaml").write_text(json.dumps(self.config), encoding="utf-8")
        environment = {name: value for name, value in os.environ.items() if name != "FEATURES_PLAN"}
        done = subprocess.run(
            [*SNAKEMAKE, *words, "--cores", "1", "--scheduler", "greedy"],
            cwd=self.folder,
            env=environment | {"PYTHONPATH": str(PROJECT)},
            capture_output=True,
            text=True,
            check=False,
        )
        self.output = done.stdout + done.stderr
        assert done.returncode == status, self.output
        return self.take_jobs()

    def take_jobs(self) -> list[str]:
        """Return the own jobs that have run since the last call."""
        log = self.folder / "jobs.log"
        jobs = log.read_text(encoding="utf-8").splitlines() if log.exists() else []
        log.unlink(missing_ok=True)
        return sorted(jobs)

    def dry_run(self, *words: str) -> Counter[str]:
        """Return how many jobs of each own rule a dry run lists, and assert that it changes no file."""
        before = self.snapshot("work", "store", "out")
        assert not self.run(*words, "-n")
        assert self.snapshot("work", "store", "out") == before
        return Counter(re.findall(rf"^(?:local)?rule ({'|'.join(OWN_RULES)}):", self.output, re.MULTILINE))

    def snapshot(self, *folders: str) -> dict[Path, tuple[int, bytes]]:
        files = (file for folder in folders for file in (self.folder / folder).rglob("*") if file.is_file())
        return {file: (file.stat().st_mtime_ns, file.read_bytes()) for file in files}

    def read(self, path: str) -> str:
        return (self.folder / path).read_text(encoding="utf-8")


def jobs_of(*videos: str) -> list[str]:
    """Return the jobs that are due for the table if the flow of these videos has changed."""
    return sorted([*(f"{rule} {video}" for rule in ("speed", "copy") for video in videos), "table"])


def count_rules(jobs: list[str]) -> Counter[str]:
    return Counter(job.split()[0] for job in jobs)
