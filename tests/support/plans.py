"""Builds plans without a dataset."""

from pathlib import Path

from features.cluster.resources import Resources
from features.config.schema import Config, read_config
from features.config.stages import Stages
from features.pipeline._state.plan import Batch, Plan

NOTHING = Stages({}, ()).frozen()
ROOM = Resources("cpu", cores=2, feeding=1, gpus=0)


def plan_in(folder: Path, config: Config | None = None, **facts: object) -> Plan:
    values: dict = {"frozen": NOTHING, "gpus": {}, "reads": {}, "batches": {}, "report": "", **facts}
    return Plan(folder, config or read_config({}), "plaza", **values)


def batch(name: str, group: int = 0, members: int = 1, seconds: float = 1.5) -> Batch:
    return Batch(name, "", group, members, 10 * members, seconds)
