"""Which runs bypass Snakemake. The command checks first, so that no other run pays for starting the program."""

import os
import sys

from features.cluster.resources import _on_this_host
from features.config.yaml_loader import read_yaml
from features.installation import workflow_folder
from features.pipeline._planning.idle_run import has_all_features
from features.pipeline._state.run import Run
from features.registry import _plugin_packages

DIRECT_MARKER = "direct"  # in a new plan folder: makes the launcher try the program
DECLINED = 75  # the program's exit status if it leaves the run to Snakemake
# Snakemake sets these to a job's threads.
THREAD_VARIABLES = (
    *(f"{library}_NUM_THREADS" for library in ("OMP", "GOTO", "OPENBLAS", "MKL", "NUMEXPR")),
    "VECLIB_MAXIMUM_THREADS",
)
# Options of the default profile that make no difference to the jobs of a new plan.
_NEUTRAL_OPTIONS = ("rerun-triggers", "rerun-incomplete", "nolock", "printshellcmds", "show-failed-logs", "quiet")


def can_run_directly(run: Run, cores: int) -> bool:
    """Return whether a run lacks no feature, needs no GPU, and has neither plug-ins nor options for Snakemake."""
    return (
        sys.platform == "linux"  # the system libraries of macOS may crash in a forked process
        and _plugin_packages().isdisjoint(sys.modules)  # the jobs would share whatever a plug-in has opened
        and has_all_features(run)
        and not _needs_gpu(run, cores)
        and not _has_snakemake_options()
    )


def _needs_gpu(run: Run, cores: int) -> bool:
    return bool(_on_this_host(run.config.device, cores).gpus) and not all(
        run.store.has("model", run.model_key(stage)) and run.store.has("scores", run.scores_key(stage))
        for stage in run.stages.models
        if stage.recipe.uses_gpu
    )


def _has_snakemake_options() -> bool:
    """Return whether the user names a profile or has edited the default one. The commands pass on no other option."""
    files = list((workflow_folder() / "profiles" / "default").glob("*.yaml"))
    if os.environ.get("SNAKEMAKE_PROFILE") or len(files) != 1 or not isinstance(options := read_yaml(files[0]), dict):
        return True
    return {name: value for name, value in options.items() if name not in _NEUTRAL_OPTIONS} != {"keep-going": True}
