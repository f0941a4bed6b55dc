"""Small samplers, whose items divide evenly into neither batches nor processes."""

from torch import distributed

from features.torch import Shuffled, Streamed

COUNT, BATCH, EPOCHS = 13, 3, 3


class MockWindows(list):
    ends = (4, 9, COUNT)


SAMPLERS = {
    "shuffled": lambda **options: Shuffled(COUNT, **options),
    "streamed": lambda **options: Streamed(MockWindows(range(COUNT)), BATCH, **options),
}


def assert_whole_epochs(steps, drop_last):
    """Check that the processes together see every item in each epoch. `steps` are this one's (epoch, items)."""
    parts = [steps]
    if distributed.is_initialized():
        parts *= distributed.get_world_size()
        distributed.all_gather_object(parts, steps)
    for epoch in range(EPOCHS):
        seen = {item for part in parts for number, items in part if number == epoch for item in items}
        assert len(seen) == (COUNT - COUNT % BATCH if drop_last else COUNT), parts
