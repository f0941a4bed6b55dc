"""The batches of steps that cover a whole dataset."""

from features.pipeline.plan import Batch, batch_id


def dataset_wide_batch(rule: str, name: str, seconds: float = 0.0) -> Batch:
    return Batch(batch_id(rule, [name]), name, 0, 0, 0, seconds)
