"""Generated windows and batches are compared with plain NumPy on the values that were written."""

import io
import json
from dataclasses import replace
from pathlib import Path
from typing import Any

import numpy as np
import pytest
import torch
from torch.utils.data import default_collate

import features
from features.errors import ConfigError, NotStored, StoreError
from features.extract.poses.table import COLUMNS
from features.store.arrays.specs import ArraySpec
from features.store.manifest import new_manifest
from features.store.store import Store
from features.torch import Bags, Shuffled, Streamed, Windows, collate, persons
from tests.store.engine.mocks import Smooth, key_of
from tests.support.lab import write_video

pytestmark = pytest.mark.integration

# Video -> frames. Nobody is in the `empty` videos, and `single` has no pair of frames for flow.
FRAMES = {"empty": 10, "crowd": 23, "single": 1, "unlabelled": 14, "empty too": 8}
KINDS = ("flow", "motion", "frames", "objects", "poses", "tracks", "clips")
HEIGHT, WIDTH, CHUNK_ROWS = 3, 5, 4
INTEGERS = (int, np.int64, np.int8, np.array, torch.tensor)
Arrays = dict[str, np.ndarray]


def generate_video(name: str, random: np.random.Generator) -> dict[str, Arrays]:
    """Return kind -> arrays, as the extractors write them."""
    frames = FRAMES[name]
    present = random.random((frames, 4)) < (0 if name.startswith("empty") else 0.85)
    ids, offsets = np.nonzero(present)[1] - 1, np.cumsum([0, *present.sum(1)])
    look = {"look": random.random((len(ids), 6), np.float32)} if len(ids) else {}
    starts = np.arange(0, frames - 2, 3)
    return {
        "flow": {"flow": random.integers(-99, 99, (frames - 1, 2, HEIGHT, WIDTH)).astype(np.float32)},
        "motion": {"motion": random.random((frames, 2, 3), np.float32)},
        "frames": {"frames": random.integers(0, 256, (frames, HEIGHT, WIDTH, 3), np.uint8)},
        "objects": {"boxes": random.random((len(ids), 7), np.float32), "frame_offsets": offsets, **look},
        "poses": {"poses": random.random((len(ids), len(COLUMNS)), np.float32), "frame_offsets": offsets},
        "tracks": {"ids": ids, "frame_offsets": offsets},
        "clips": {
            "features": random.random((len(starts), 1, 4), np.float32),
            **{"start": starts, "stop": starts + 3, "valid": np.full(len(starts), 3)},
        },
    }


VIDEOS = {name: generate_video(name, np.random.default_rng(seed)) for seed, name in enumerate(FRAMES)}


@pytest.fixture(scope="module", params=["zarr", "hdf5"])
def store(request: pytest.FixtureRequest, tmp_path_factory: pytest.TempPathFactory) -> Path:
    """A store with the generated videos. A labelled video's last frame is its only anomalous one."""
    store = Store(tmp_path_factory.mktemp("windows") / "store", request.param, create=True)
    keys = {kind: {key_of(name): key_of(f"{name} {kind}") for name in FRAMES} for kind in KINDS}
    for name, kind in ((name, kind) for name in FRAMES for kind in KINDS):
        with store.create(kind, keys[kind][key_of(name)], recipe=Smooth(), inputs={}) as out:
            for array, values in VIDEOS[name][kind].items():
                out.add(ArraySpec(array, values.dtype.name, values.shape[1:], CHUNK_ROWS))
                out.append(array, values)
    facts = {
        name: ["test", "", frames, HEIGHT, WIDTH, [1, 10], [[0, 1, frames]], labels]
        for name, frames in FRAMES.items()
        for labels in [None if name == "unlabelled" else [[0, 0, frames - 1], [1, 0, 1]]]
    }
    videos = {name: key_of(name) for name in FRAMES}
    manifest = new_manifest(store.path.parent, {"lobby": videos}, {"lobby": keys}, {}, "config.yaml")
    store.write_manifest(manifest.name, replace(manifest, facts={"lobby": json.dumps(facts)}))
    return store.path


def expected_window(name: str, start: int, length: int) -> dict[str, Any]:
    video, frames = VIDEOS[name], np.arange(FRAMES[name])[start : start + length]
    flow = video["flow"]["flow"] if FRAMES[name] > 1 else np.zeros((1, 2, HEIGHT, WIDTH), np.float32)
    labels = np.full(len(frames), -1) if name == "unlabelled" else frames == FRAMES[name] - 1
    window = {"labels": labels.astype(np.int8), "seconds": frames / 10, "flow": flow[frames.clip(0, len(flow) - 1)]}
    window |= {kind: video[kind][kind][frames] for kind in ("motion", "frames")}
    tables = {kind: expected_table(video[kind], frames) for kind in ("objects", "poses", "tracks", "clips")}
    tables["objects"].setdefault("look", np.empty((0, 6), np.float32))
    return window | tables


def expected_table(arrays: Arrays, frames: np.ndarray) -> Arrays:
    offsets = arrays.get("frame_offsets")
    frame = arrays["start"] if offsets is None else np.repeat(np.arange(len(offsets) - 1), np.diff(offsets))
    keep = np.isin(frame, frames)
    columns = {name: rows[keep] for name, rows in arrays.items() if name != "frame_offsets"}
    return columns | {"frame": frame[keep] - frames[0]}


def expected_persons(window: dict[str, Any]) -> np.ndarray:
    ids, length = window["tracks"]["ids"], len(window["seconds"])
    people = [window["poses"]["poses"][ids == one, 6:] for one in range(3) if np.sum(ids == one) == length]
    return np.array(people, np.float32).reshape(-1, length, 17, 3)


def expected_batch(windows: list[dict[str, Any]]) -> dict[str, Any]:
    batch: dict[str, Any] = {}
    for name, first in windows[0].items():
        parts = [window[name] for window in windows]
        if isinstance(first, dict):
            batch[name] = {column: np.concatenate([part[column] for part in parts]) for column in first}
            batch[name]["window"] = np.repeat(np.arange(len(parts)), [len(part["frame"]) for part in parts])
        else:
            batch[name] = np.stack(parts)
    return batch


def assert_same(actual: Any, expected: Any, context: str = "") -> None:
    if isinstance(expected, dict):
        assert actual.keys() == expected.keys() | ({"video", "start"} if "labels" in expected else set()), context
        for name in expected:
            assert_same(actual[name], expected[name], f"{context} {name}")
    else:
        np.testing.assert_array_equal(actual.numpy(), expected, err_msg=context, strict=True)


@pytest.mark.parametrize(("length", "unpacked"), [(1, False), (5, False), (5, True), (24, False)])
def test_window_at_every_frame(store: Path, tmp_path: Path, length: int, unpacked: bool) -> None:
    windows = Windows(store, "lobby", KINDS, length=length, unpacked=tmp_path if unpacked else None)
    for row, (name, frames) in enumerate(FRAMES.items()):
        for start in range(frames):
            form = INTEGERS[start % len(INTEGERS)]
            window = windows.window(form(row - len(FRAMES) * (start % 2)), form(start))
            expected = expected_window(name, start, length)
            assert (window["video"], window["start"], type(window["start"])) == (name, start, int)
            assert_same(window, expected, f"{name} at {start}:")
            assert_same(persons(window), expected_persons(expected))
        for start in (-length - 1, -1, frames, frames + 50):
            with pytest.raises(IndexError, match=f"{name}, which has {frames} frames"):
                windows.window(row, start)


@pytest.mark.parametrize("seed", range(len(INTEGERS)))
def test_generated_batches(store: Path, seed: int) -> None:
    random, form = np.random.default_rng(seed), INTEGERS[seed]
    length, stride = random.integers(1, 6, 2).tolist()
    windows = Windows(store, "lobby", KINDS, length=form(length), stride=form(stride))
    places = [(name, start) for name, frames in FRAMES.items() for start in range(0, frames - length + 1, stride)]
    assert len(windows) == len(places)
    drawn = [random.integers(-len(places), len(places), size).tolist() for size in (1, 2, length, 8)]
    for numbers in ([0, -1], [0, len(places) // 2], *drawn):  # the first has no objects at all
        batch = collate([windows[form(number)] for number in numbers])
        expected = [expected_window(*places[number], length) for number in numbers]
        assert list(zip(batch["video"], batch["start"].tolist(), strict=True)) == [places[each] for each in numbers]
        assert_same(batch, expected_batch(expected), f"{numbers}:")
        assert_same(persons(batch), np.concatenate([expected_persons(each) for each in expected]))
    for number in (len(places), -len(places) - 1):
        with pytest.raises(IndexError):
            windows[number]


def test_collate_drops_nothing(store: Path) -> None:
    windows = Windows(store, "lobby", ["objects", "poses", "tracks"], length=4)
    empty, crowd, other = windows.window(0, 0), windows.window(1, 0), windows.window(1, 4)
    del empty["objects"]["look"], other["objects"]["look"]
    for pair in ([empty, crowd], [crowd, empty]):
        assert torch.equal(collate(pair)["objects"]["look"], crowd["objects"]["look"])
    with pytest.raises(StoreError, match="only some windows have 'look'"):
        collate([other, crowd])
    with pytest.raises(StoreError, match="cannot batch objects, which window 0 lacks"):
        collate([Windows(store, "lobby", ["poses", "tracks"], length=4)[0], crowd])
    with pytest.raises(StoreError, match="different lengths"):
        collate([crowd, windows.window(1, 21)])
    with pytest.raises(TypeError, match="collate_fn=collate"):
        persons(default_collate([crowd]))


@pytest.mark.parametrize("form", INTEGERS[1:])
def test_bags_and_samplers_take_any_integer(store: Path, form: Any) -> None:
    bags = Bags(store, "lobby", "motion", form(2))
    halves = VIDEOS["empty too"]["motion"]["motion"].reshape(2, 4, 2, 3).mean(1)
    np.testing.assert_allclose(bags[form(-1)]["features"], halves, rtol=1e-6)
    windows = Windows(store, "lobby", "flow", length=2)
    for make in (
        lambda each: Shuffled(each(len(windows)), each(3), rank=each(1), world_size=each(2)),
        lambda each: Streamed(windows, each(4), each(2), each(3), rank=each(1), world_size=each(2)),
    ):
        sampler, order, checkpoint = make(form), list(make(int)), io.BytesIO()
        assert list(sampler) == order
        torch.save(sampler.state(form(5)), checkpoint)
        sampler.restore(torch.load(io.BytesIO(checkpoint.getvalue())))
        assert (len(sampler), list(sampler)) == (len(order) - 5, order[5:])
        sampler.restore(sampler.state(form(100)))
        assert (len(sampler), list(sampler)) == (0, [])


@pytest.mark.parametrize("options", [{"length": 0}, {"length": 2.5}, {"stride": -1}])
def test_invalid_length_is_rejected(store: Path, options: dict[str, Any]) -> None:
    with pytest.raises(ConfigError, match="expected a positive integer"):
        Windows(store, "lobby", "flow", **options)


def test_compute_takes_paths_and_any_integer(tmp_path: Path) -> None:
    video, boxes, store = tmp_path / "walk.mp4", tmp_path / "idea.py:detect", tmp_path / "store"
    write_video(video, frames=4)
    (tmp_path / "idea.py").write_text("def detect(frames):\n    return [[[10, 10, 30, 30, 0.9, 0]] for _ in frames]\n")
    plain = {"flow": {"backend": "dis", "size": 48}, "frames": {"every": 2}, "boxes": str(boxes), "threads": 1}
    other = {"flow": {"backend": "dis", "size": torch.tensor(48)}, "frames": {"every": np.int64(2)}, "boxes": boxes}
    computed = features.compute(video, store=store, threads=np.int64(1), **other)
    for kind, artifact in features.compute(video, store=store, **plain).items():
        assert computed[kind].key == artifact.key
    library = features.open(store, project="all")
    with pytest.raises(NotStored, match=r"store them with features.compute\(..., frames="):
        Windows(library, library.datasets()[0], "frames")
