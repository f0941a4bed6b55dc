"""Resume at every step under Accelerate, with a loader that it prepares and with one that it does not."""

from itertools import product

import pytest
from accelerate import Accelerator
from accelerate.data_loader import prepare_data_loader
from torch.utils.data import DataLoader

from features.errors import ConfigError
from features.torch import Shuffled
from tests.support.trainers.common import BATCH, COUNT, EPOCHS, SAMPLERS, assert_whole_epochs


def train(accelerator, make, prepared, workers, step=0, state=None):
    rank = {} if prepared else {"rank": accelerator.process_index, "world_size": accelerator.num_processes}
    sampler = make(seed=1, **rank)
    loader = DataLoader(range(COUNT), BATCH, sampler=sampler, num_workers=workers, drop_last=prepared)
    if prepared:
        loader = accelerator.prepare(loader)
    if state:
        sampler.load_state_dict(state)
    for epoch in range(sampler.epoch, EPOCHS):
        if accelerator.is_main_process:
            next(iter(loader), None)
        (loader if prepared else sampler).set_epoch(epoch)
        for batch in loader:
            step += 1
            seen = (step - epoch * len(loader)) * (loader.total_batch_size if prepared else BATCH)
            yield epoch, batch.tolist(), sampler.state(seen)


def assert_second_division_is_rejected(accelerator):
    sampler = Shuffled(COUNT, rank=accelerator.process_index, world_size=accelerator.num_processes)
    for dispatch in (False, True):
        loader = DataLoader(range(COUNT), BATCH, sampler=sampler)
        loader = prepare_data_loader(loader, put_on_device=True, dispatch_batches=dispatch)
        if accelerator.is_main_process:  # with `dispatch_batches`, the others would wait for its batch
            with pytest.raises(ConfigError, match="divide the epoch"):
                next(iter(loader))


if __name__ == "__main__":
    accelerator = Accelerator(cpu=True)
    if accelerator.num_processes > 1:
        assert_second_division_is_rejected(accelerator)
    for make, prepared, workers in product(SAMPLERS.values(), (False, True), (0, 1)):
        whole = list(train(accelerator, make, prepared, workers))
        assert_whole_epochs([each[:2] for each in whole], drop_last=prepared)
        for step, (_, _, state) in enumerate(whole, 1):
            resumed = list(train(accelerator, make, prepared, workers, step, state))
            assert resumed == whole[step:], (prepared, workers, step, resumed, whole)
    print("all resumed runs agree")
