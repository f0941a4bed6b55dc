"""Runs Snakemake as a subprocess."""

import os
import subprocess
import sys
from collections.abc import Mapping
from pathlib import Path
from types import MappingProxyType
from typing import Any

import yaml

from features.pipeline.commands.launcher import _RUN_MODULE
from tests.support.lab import Lab

SNAKEMAKE = (sys.executable, "-c", _RUN_MODULE, "snakemake")  # starts faster than with -m
NOTHING: Mapping[str, Any] = MappingProxyType({})


def snakemake(
    lab: Lab, *words: str, asked: Mapping[str, Any] = NOTHING, **config: str
) -> subprocess.CompletedProcess[str]:
    """Run Snakemake in the lab's folder with its config as `config.yaml`. `asked` overrides values in the file."""
    command = command_line(lab, *words, asked=asked, **config)
    environment = {key: value for key, value in os.environ.items() if key != "FEATURES_PLAN"}
    return subprocess.run(command, cwd=lab.folder, env=environment, capture_output=True, text=True, check=False)


def command_line(lab: Lab, *words: str, asked: Mapping[str, Any] = NOTHING, **config: str) -> list[str]:
    values = lab.config(**asked).model_dump(mode="json", exclude_defaults=True)
    (lab.folder / "config.yaml").write_text(yaml.safe_dump(values, allow_unicode=True), encoding="utf-8")
    project = Path(__file__).resolve().parents[2]
    changes = ["--config", *(f"{key}={value}" for key, value in config.items())] if config else []
    program = [*SNAKEMAKE, "--snakefile", str(project / "Snakefile")]
    return [*program, "--workflow-profile", str(project / "profiles" / "default"), *words, *changes]
