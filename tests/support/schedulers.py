"""The guide's commands for `cluster-generic`, and mocks of the programs that they call."""

import shlex
from pathlib import Path

from tests.support.paths import PROJECT

# A folder's name that a shell, SLURM and Snakemake would each expand.
SPECIAL_NAME = """it's "a" $(touch MARKER) `touch MARKER` $HOME 10%s 5%j <b> <logs> {x} {batch} {"""
SRUN = """
while case "$1" in -*) true;; *) false;; esac; do shift; done
exec "$@"
"""


def documented_options(heading: str) -> list[str]:
    """Return the arguments of the `snakemake` command below a heading of the guide, for the file `config.yaml`."""
    guide = (PROJECT / "docs/guides/slurm.md").read_text(encoding="utf-8")
    command = guide.partition(f"### {heading}\n")[2].split("```")[1]
    return shlex.split(command.replace("\\\n", " ").replace("my.yaml", "config.yaml"))[1:]


def write_program(path: Path, script: str) -> None:
    """Write an executable shell script."""
    path.write_text(f"#!/bin/sh\n{script}\n", encoding="utf-8")
    path.chmod(0o755)
