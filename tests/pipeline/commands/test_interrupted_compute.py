"""Wherever Ctrl-C or a time limit stops `features.compute`, later calls store what an undisturbed one does."""

import gc
import os
import pickle
import random
import shutil
import signal
import sys
from contextlib import suppress
from functools import partial
from pathlib import Path

import numpy as np
import pytest

import features
from features.errors import SourceError, UserCodeError
from tests.support.interruptions import (
    TimeLimitError,
    at_random_points,
    call_with_signal,
    list_points,
    raising_on_signal,
)
from tests.support.lab import write_video

pytestmark = pytest.mark.integration

IDEA = """
import os, numpy as np

def embed(clips):
    os.environ["IDEA"] = "1"
    np.seterr(all="raise")
    os.chdir(os.path.join(os.path.dirname(__file__), "poses"))
    return clips.mean((1, 2, 3)) + np.random.rand()
"""
OPTIONS = {
    "poses": {"poses": "import", "published": {"poses": "poses"}},
    "flow": {"flow": {"backend": "import", "pairing": "lbrspr"}, "published": {"flow": "flow"}},
    "clips": {"clips": {"backend": "idea.py:embed", "length": 2, "resize": 16}},
}


@pytest.fixture(autouse=True)
def videos(tmp_path, monkeypatch):
    """In video n, the person is at x = 10 n, and the flow is n."""
    monkeypatch.chdir(tmp_path)
    Path("idea.py").write_text(IDEA)
    Path("poses").mkdir()
    for number in (1, 2):
        write_video(Path(f"v{number}.mp4"), frames=4, seed=number, size=(96, 64))
        person = [np.array([10.0 * number, 5, 20, 40]), np.ravel([[10.0 * number, 9 + y, 0.9] for y in range(17)])]
        Path(f"poses/v{number}.pkl").write_bytes(pickle.dumps({frame: {1: person} for frame in range(4)}))
        Path(f"flow/v{number}").mkdir(parents=True)
        for frame in range(4):
            np.save(f"flow/v{number}/{frame}.npy", np.full((64, 96, 2), number, np.float32))


def compute(kind, number=1):
    return features.compute(f"v{number}.mp4", threads=1, **OPTIONS[kind])[kind]


def stored(kind):
    with compute(kind, 2) as second, compute(kind, 1) as first:
        return [(artifact.key, artifact.meta["digest"]) for artifact in (first, second)]


def process_state():
    handlers = [signal.getsignal(number) for number in (signal.SIGINT, signal.SIGALRM)]
    return Path.cwd(), dict(os.environ), list(sys.path), list(sys.meta_path), np.geterr(), handlers, signal.signal


def points_of(call):
    """Return the points of a call on an empty store, and leave the store empty."""
    call()
    shutil.rmtree("store")
    points = list_points(call)
    shutil.rmtree("store")
    return points


def signal_in(monkeypatch, owner, name, send):
    """Send a signal whenever a function is called."""
    function = getattr(owner, name)
    monkeypatch.setattr(owner, name, lambda *arguments, **options: send() or function(*arguments, **options))


@at_random_points
@pytest.mark.parametrize("interruption", [KeyboardInterrupt, TimeoutError])
@pytest.mark.parametrize("kind", OPTIONS)
def test_later_calls_are_undisturbed(kind, interruption):
    expected = stored(kind)
    call = partial(compute, kind)
    points = points_of(call)
    kept = []  # as a notebook keeps a traceback
    with raising_on_signal(interruption) as send:
        before = process_state()
        for point in random.Random(kind + interruption.__name__).sample(range(len(points) * 9 // 10), 12):
            try:
                call_with_signal(call, point, send)
            except (interruption, UserCodeError) as error:
                assert isinstance(error, interruption) or isinstance(error.__cause__, interruption)
                kept.append(error)
            assert process_state() == before and not [*Path("store").glob("failed/*/*")], points[point]
            assert stored(kind) == expected, points[point]
            shutil.rmtree("store")
    assert len(kept) > 6
    kept.clear()
    gc.collect()


def test_no_video_gets_the_poses_of_the_one_before(monkeypatch):
    for number in (1, 2):  # once the files are known, each is read only once
        features.compute(f"v{number}.mp4", frames={"every": 2}, **OPTIONS["poses"])
    with raising_on_signal(KeyboardInterrupt) as send, monkeypatch.context() as patch, pytest.raises(KeyboardInterrupt):
        signal_in(patch, sys.modules["multiprocessing.connection"].Connection, "recv", send)
        compute("poses")
    assert [compute("poses", number)["poses"][0, 0] for number in (1, 2)] == [10, 20]


@pytest.mark.parametrize("limit", [TimeoutError, TimeLimitError, ValueError])
def test_a_time_limit_is_not_recorded_as_a_damaged_file(limit, monkeypatch):
    with raising_on_signal(limit) as expire, monkeypatch.context() as patch, pytest.raises(limit):
        signal_in(patch, np.lib.format, "open_memmap", expire)
        compute("flow")
    assert (compute("flow")["flow"][:] == 1).all()


def test_nor_is_it_if_a_library_drops_it_and_then_fails(monkeypatch):
    def open_memmap(*_, **__):
        with suppress(OSError):
            expire()
        raise ValueError("not an npy file")

    with raising_on_signal(TimeoutError) as expire, monkeypatch.context() as patch, pytest.raises(TimeoutError):
        patch.setattr(np.lib.format, "open_memmap", open_memmap)
        compute("flow")
    assert (compute("flow")["flow"][:] == 1).all()


@pytest.mark.parametrize(("file_format", "function"), [("zarr", "<lambda> decode "), ("hdf5", "_array read ")])
def test_a_time_limit_does_not_call_an_artifact_damaged(file_format, function):
    artifact = features.compute("v1.mp4", format=file_format, **OPTIONS["flow"])["flow"]

    def read():
        return artifact["flow"][:]

    read()
    point = next(number for number, point in enumerate(list_points(read)) if function in point)
    with raising_on_signal(TimeLimitError) as expire, pytest.raises(TimeLimitError):
        call_with_signal(read, point, expire)
    assert (read() == 1).all()


class TestAlarmsOfAFunction:
    @pytest.fixture
    def expire(self):
        with raising_on_signal(TimeoutError) as expire:
            yield expire

    def compute(self, embed, **options):
        return features.compute("v1.mp4", clips={"backend": embed, "version": 1, "length": 2}, **options)

    @pytest.fixture
    def catching(self, expire):
        def embed(clips):
            try:
                expire()
            except TimeoutError:
                return np.full((len(clips), 1), 7)

        return embed

    def test_it_may_catch_its_own(self, catching):
        assert (self.compute(catching)["clips"]["features"][:] == 7).all()

    def test_a_caught_one_hides_no_damage(self, catching):
        def flow(first, second):
            catching(first)
            raise SourceError("the lens is covered")

        for message in ("^the lens is covered", "failed in an earlier run"):
            with pytest.raises(SourceError, match=message):
                features.compute("v1.mp4", flow={"backend": flow, "version": 1})

    def test_any_other_is_its_failure(self, expire):
        with pytest.raises(UserCodeError, match="TimeoutError"):
            self.compute(lambda clips: expire())
        assert not [*Path("store").glob("failed/*/*")]


def test_a_plug_in_may_catch_its_own_alarm(monkeypatch):
    def catch_alarm():
        with pytest.raises(TimeoutError):
            expire()

    monkeypatch.setattr("features.user_code.failures.plugin_packages", lambda: {"tests"})
    with raising_on_signal(TimeoutError) as expire:
        signal_in(monkeypatch, np.lib.format, "open_memmap", catch_alarm)
        assert (compute("flow")["flow"][:] == 1).all()
