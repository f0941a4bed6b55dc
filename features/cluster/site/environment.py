"""Keeping the variables through which SLURM's programs find their cluster. Both plugins delete them with the job's."""

import os
import subprocess
import sys
from types import SimpleNamespace
from typing import Any

CONFIGURATION_VARIABLES = ("SLURM_CONF", "SLURM_CONF_SERVER")


def delete_job_variables() -> None:
    """Forget the job in which Snakemake itself runs, so that the jobs that it submits do not inherit its settings."""
    for name in list(os.environ):
        if name.startswith("SLURM_") and name not in CONFIGURATION_VARIABLES:
            del os.environ[name]


def pass_configuration_to_srun() -> None:
    """Patch the jobstep plugin, which calls `srun` in each job. It has no hook for the environment of that call."""
    plugin = sys.modules.get("snakemake_executor_plugin_slurm_jobstep")
    kept = {name: os.environ[name] for name in CONFIGURATION_VARIABLES if name in os.environ}

    def start(command: str, env: Any = None, **options: Any) -> Any:
        return subprocess.Popen(command, env={**(env or os.environ), **kept}, **options)

    if plugin and kept:
        vars(plugin)["subprocess"] = SimpleNamespace(**{**vars(subprocess), "Popen": start})
