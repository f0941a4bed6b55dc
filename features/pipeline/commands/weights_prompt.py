"""The prompt before a run that lists missing weight files and offers to download them."""

import sys
from collections.abc import Sequence

from features.config.schema import Config
from features.errors import ConfigError, WeightsUnavailable
from features.extract.pretrained.missing import can_download, download_all, weights_table
from features.pipeline.checks.required_weights import describe_missing_weights, required_weights
from features.pipeline.checks.trainers import trainer_problems
from features.pipeline.planning.inspection import inspect_run
from features.pipeline.state.run import Run
from features.recipe import Weights
from features.utils.process.environment import has_terminal


def get_missing_weights(run: Run, agreed: bool) -> bool:
    """Download missing weights, prompting once unless the user has `agreed`. Returns whether any were missing.

    Raises WeightsUnavailable, with a list of the files and how to get them, if they are not downloaded.
    """
    missing = required_weights(run, if_unindexed=agreed)
    if not missing:
        return False
    if problems := trainer_problems(run, in_this_environment=False):  # a download would be in vain
        raise ConfigError("\n".join(problems))
    if not (agreed or can_ask()) or not any(map(can_download, missing)):
        flag = "\nOr add --get-weights to this command." if all(map(can_download, missing)) else ""
        raise WeightsUnavailable(describe_missing_weights(missing, run.config) + flag)
    print(f"These weight files are missing:\n{weights_table(missing)}", file=sys.stderr)
    if not agreed and not confirm(f"Download them into {run.config.weights[0]}? [y/N] "):
        raise WeightsUnavailable("nothing was downloaded, so the run cannot start; to download, add --get-weights")
    download_all(missing, run.config.weights)
    _require_found(missing, run.config)
    return True


def _require_found(downloaded: Sequence[Weights], config: Config) -> None:
    """Raise WeightsUnavailable if a download did not help. The run would otherwise repeat it without end."""
    names = {weights.name for weights in downloaded}
    for weights in required_weights(inspect_run(config), if_unindexed=True):
        if weights.name in names:
            raise WeightsUnavailable(
                f"{weights.name} is still missing after its download to {config.weights[0]}; check that the files "
                "there are those of the model that the config needs"
            )


def can_ask() -> bool:
    """Return whether a person can see a question and type the answer."""
    return sys.stdin.isatty() and has_terminal()


def confirm(question: str) -> bool:
    """Ask on standard error, and read one line. Any answer but `y` or `yes` declines."""
    print(question, end="", file=sys.stderr, flush=True)
    return sys.stdin.readline().strip().lower() in ("y", "yes")
