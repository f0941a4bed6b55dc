"""Builds plans without a dataset."""

from pathlib import Path

from features.cluster.resources import Resources
from features.config.resolve import resolve
from features.config.schema import Config, read_config
from features.config.stages import Stages
from features.datasets.config_facts import ConfigFacts
from features.pipeline.state.plan import Batch, Plan

NOTHING = Stages({}, ()).frozen()
ROOM = Resources("cpu", cores=2, feeding=1, gpus=0)


def plan_in(folder: Path, config: Config | None = None, **facts: object) -> Plan:
    values: dict = {"frozen": NOTHING, "gpus": {}, "reads": {}, "batches": {}, "report": "", **facts}
    return Plan(folder, config or read_config({}), "plaza", config_facts=ConfigFacts().frozen(), **values)


def batch(name: str, group: int = 0, members: int = 1, seconds: float = 1.5) -> Batch:
    return Batch(name, "", group, members, 10 * members, seconds)


def plan_with_new_training(folder: Path, **batches: list[Batch]) -> Plan:
    """Return a plan whose job `new` trains a model for the first time."""
    config = read_config({"features": {"motion": "dis"}, "models": ["unusual"]})
    training = Batch("new", "unusual", 0, 1, 10, 0)
    return plan_in(folder, config, frozen=resolve(config, "plaza").frozen(), batches={"train": [training], **batches})
