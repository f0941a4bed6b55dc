"""Under a training framework, a run that is resumed at any step sees the items of an uninterrupted one."""

import os
import pickle
import socket
import subprocess
import sys
from importlib.util import find_spec
from itertools import chain, islice

import pytest
from torch.utils.data import BatchSampler

from tests.support.paths import PROJECT
from tests.support.trainers.common import BATCH, COUNT, EPOCHS, SAMPLERS

each_sampler = pytest.mark.parametrize("make", SAMPLERS.values(), ids=SAMPLERS)


def train(sampler, driver, step=0):
    """Yield each step's epoch, items and state. Like a framework, this asks for the length only once."""
    loader = BatchSampler(sampler, BATCH, drop_last=False)
    length = len(loader)
    for since_restart, epoch in enumerate(range(step // length, EPOCHS)):
        batches = iter(loader)
        if driver == "prefetches" and not since_restart:  # as Lightning's workers do
            batches = chain(list(islice(batches, 2)), batches)
        if driver != "plain":
            sampler.set_epoch(epoch)
        for batch in islice(batches, length):
            step += 1
            yield epoch, batch, sampler.state((step - epoch * length) * BATCH)


@each_sampler
@pytest.mark.parametrize("driver", ["plain", "sets the epoch", "prefetches"])
@pytest.mark.parametrize("world_size", [1, 2])
def test_resume_at_every_step(make, driver, world_size):
    ranks = [{"rank": rank, "world_size": world_size} for rank in range(world_size)]
    runs = [list(train(make(seed=1, **rank), driver)) for rank in ranks]
    for rank, whole in zip(ranks, runs, strict=True):
        plain = make(seed=1, **rank)
        assert [item for _, batch, _ in whole for item in batch] == [item for _ in range(EPOCHS) for item in plain]
        for step, (_, _, state) in enumerate(runs[0], 1):
            sampler = make(**rank)
            sampler.load_state_dict(state)
            assert sampler.epoch == step * EPOCHS // len(whole)
            assert list(train(sampler, driver, step)) == whole[step:]


@each_sampler
def test_set_epoch_skips_ahead_and_drops_the_position(make):
    whole, sampler = make(), make()
    orders = [list(whole) for _ in range(4)]
    sampler.load_state_dict(sampler.state(4))
    sampler.set_epoch(2)
    assert list(sampler) == orders[2]
    sampler.set_epoch(3)
    assert sampler.state(0)["epoch"] == 3 and list(sampler) == orders[3]


@each_sampler
def test_only_restore_shortens_the_length(make):
    sampler = make()
    sampler.load_state_dict(sampler.state(4))
    assert len(sampler) == COUNT
    sampler.restore(sampler.state(4))
    assert len(sampler) == COUNT - 4


@each_sampler
def test_pickles_name_the_public_module(make):
    assert b"features.torch" in pickle.dumps(make())


@pytest.mark.slow
@pytest.mark.integration
@pytest.mark.parametrize("processes", [1, 2])
@pytest.mark.parametrize("package", ["lightning", "accelerate"])
def test_real_framework(package, processes, tmp_path):
    if not find_spec(package):
        pytest.skip(f"needs {package}")
    with socket.create_server(("127.0.0.1", 0)) as free:
        port = free.getsockname()[1]
    launcher = ["torch.distributed.run", f"--nproc-per-node={processes}", f"--master-port={port}"]
    command = [sys.executable, "-m", *launcher, "-m", f"tests.support.trainers.under_{package}", tmp_path]
    environment = os.environ | {"OMP_NUM_THREADS": "1"}
    result = subprocess.run(command, cwd=PROJECT, env=environment, capture_output=True, text=True, timeout=900)
    assert result.returncode == 0, result.stderr[-5000:]
    assert result.stdout.count("all resumed runs agree") == processes


@each_sampler
@pytest.mark.parametrize("looks", [1, 2])
@pytest.mark.parametrize("resumes", [False, True])
def test_a_look_at_a_batch_costs_no_items(make, looks, resumes):
    def epochs(looks):
        sampler = make(rank=0, world_size=2)
        if resumes:
            sampler.load_state_dict(sampler.state(BATCH) | {"epoch": 1})
        for _ in range(looks):
            next(iter(sampler))
        for epoch in range(int(resumes), 3):
            sampler.set_epoch(epoch)
            yield list(sampler), sampler.state(0)

    assert list(epochs(looks)) == list(epochs(0))


@each_sampler
def test_a_look_that_prefetches_the_rest_of_a_resumed_epoch_costs_no_items(make):
    sampler = make()
    sampler.load_state_dict(sampler.state(BATCH))
    prefetched = list(sampler)
    sampler.set_epoch(0)
    assert list(sampler) == prefetched == list(make())[BATCH:]


@each_sampler
def test_set_epoch_undoes_a_whole_pass(make):
    sampler = make()
    first = list(sampler)
    sampler.set_epoch(0)
    assert list(sampler) == first
