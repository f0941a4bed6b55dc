"""What the benchmark must know about a repository, beyond the script that the export writes."""

from collections.abc import Callable, Mapping, Sequence
from dataclasses import dataclass, field
from typing import Any

from bench.support.trainers.scenes import NATIVE, SAMPLED, Scene
from features.exchange.trainers.layouts import TRAINER_BY_NAME, Trainer


def _nothing() -> None:
    pass


@dataclass(frozen=True)
class Driver:
    """How to run one repository briefly, and to read its result. Nothing here may repair what the script misses.

    name      the trainer's name
    auc       a pattern whose group, in its last match in the output, is the repository's own AUC; "" if it has none
    crop      the one crop to export, if it takes only one
    metric    our name for that result
    class_map  a pattern for its mAP by class, which is compared on the scenes that have a benchmark's name
    shorten   script -> further arguments that shorten its training
    edits     file -> texts to replace, if no option shortens its training or prints its AUC
    entry_edits  the option `edits` of its entry, so that `repository` runs another variant than the script
    network   the name of the module class whose output is planted outside training
    plant     given that module's positional and keyword arguments and its output, returns the planted output
    shim      runs in the repository's process before its script, for the mock GPUs or missing weights
    python    another interpreter on PATH, if it cannot run in ours. That gets the `edits`, but no shims or mock GPUs
    scenes    its datasets. The first goes through the script, the second through `repository`, and so on in turn
    extent    how far it runs
    cause     why its results differ from ours, if they do
    """

    name: str
    auc: str
    crop: int | None = None
    metric: str = "micro_auc"
    class_map: str = ""
    shorten: Mapping[str, Sequence[str]] = field(default_factory=dict)
    edits: Mapping[str, Mapping[str, str]] = field(default_factory=dict)
    entry_edits: Mapping[str, Mapping[str, str]] = field(default_factory=dict)
    network: str = ""
    plant: Callable[[tuple, dict, Any], Any] | None = None
    shim: Callable[[], None] = _nothing
    python: str = ""
    scenes: Sequence[Scene] = (NATIVE, SAMPLED)
    extent: str = "training and test"
    cause: str = ""

    @property
    def trainer(self) -> Trainer:
        return TRAINER_BY_NAME[self.name]

    @property
    def export(self) -> str:
        """The arguments of `features export`, without `--out`."""
        crop = "" if self.crop is None else f" --crop {self.crop}"
        return f"{self.trainer.kind} --layout {self.trainer.layout}{crop}"
