"""A second project reads a store: video metadata, and windows for training."""

import errno
import subprocess
import sys
from importlib.util import find_spec
from pathlib import Path
from typing import Any

import numpy as np
import pytest
import torch
from torch.utils.data import DataLoader

import features
from features.cli import main
from features.errors import NoSpace, NotStored, SourceError, StoreError
from features.extract.frames.stored import StoredFrames
from features.store.arrays import unpacked
from features.store.commit import Disk
from features.torch import Shuffled, Streamed, Windows, collate, persons
from features.video.sampling import Sampling
from tests.support.lab import Lab, write_video

KINDS = ["flow", "boxes", "cubes"]


@pytest.fixture
def store(template: Lab) -> str:
    return str(template.folder / "store")


@pytest.mark.integration
def test_store_holds_the_video_metadata(finished: Lab) -> None:
    (finished.videos / "labels/test").mkdir(parents=True)
    np.save(finished.videos / "labels/test/läufer.npy", np.repeat([0, 1, -1], [4, 8, 2]).astype(np.int8))
    finished.run()
    finished.videos.rename(finished.folder / "gone")
    dataset = features.open(finished.folder / "store").dataset("videos")
    assert [video.id for video in dataset.split("train")] == ["train/walk 0", "train/walk 1"]
    runner = dataset["test/läufer"]
    assert (runner.frames, runner.height, runner.width, runner.fps) == (14, 72, 96, pytest.approx(25))
    assert runner.labels is not None and runner.labels.tolist() == [0] * 4 + [1] * 8 + [-1] * 2
    assert runner.seconds == pytest.approx(np.arange(14) / 25)
    table = dataset.table()
    assert table.loc["test/läufer", "abnormal"] == 8 and table["abnormal"].isna().sum() == 3
    with pytest.raises(NotStored, match="no video 'test/walk' in videos"):
        dataset["test/walk"]


def test_windows_join_features_in_time(store: str) -> None:
    windows = Windows(store, "videos", KINDS, length=6, stride=4, split="test")
    assert len(windows) == 2 * 3
    window, library = windows[4], features.open(store)
    assert (window["video"], window["start"]) == (windows.videos[1].id, 4)
    with (
        library.read("videos", window["video"], "flow") as flow,
        library.read("videos", window["video"], "cubes") as cubes,
    ):
        np.testing.assert_array_equal(window["flow"], flow["flow"][4:10])
        rows = slice(*cubes["frame_offsets"][:][[4, 10]].tolist())
        np.testing.assert_array_equal(window["cubes"]["cubes"], cubes["cubes"][rows])
    assert set(window["cubes"]["frame"].tolist()) <= set(range(6))
    assert window["labels"].tolist() == [-1] * 6
    assert window["seconds"][0] == pytest.approx(4 / 25)
    last = windows.window(0, 8)["flow"]  # flow has no row for the last frame
    assert len(last) == 6 and torch.equal(last[-1], last[-2])
    assert Windows(store, "videos", "flow", length=1)[13]["flow"].shape == (1, 2, 72, 96)


@pytest.mark.slow
@pytest.mark.parametrize("start", ["fork", "spawn"])
def test_workers_of_any_kind_give_the_same_batches(store: str, start: str) -> None:
    windows = Windows(store, "videos", KINDS, length=4)
    windows[0]  # opens the files in this process

    def batches(workers: int) -> list[dict]:
        context = start if workers else None
        return list(DataLoader(windows, 3, collate_fn=collate, num_workers=workers, multiprocessing_context=context))

    for expected, actual in zip(batches(0), batches(2), strict=True):
        assert expected["video"] == actual["video"]
        torch.testing.assert_close(expected["flow"], actual["flow"])
        torch.testing.assert_close(expected["boxes"], actual["boxes"], equal_nan=True)
        assert len(expected["boxes"]["window"]) == len(expected["boxes"]["frame"]) == len(expected["boxes"]["boxes"])


@pytest.mark.integration
def test_unpacked_windows_are_the_same(store: str, tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    def values(window: dict[str, Any]) -> list[Any]:
        return [window[kind] for kind in KINDS]

    packed = Windows(store, "videos", KINDS, length=4)
    plain = Windows(store, "videos", KINDS, length=4, unpacked=tmp_path)
    for window, same in zip(packed, DataLoader(plain, None, num_workers=2), strict=True):
        torch.testing.assert_close(values(same), values(window), rtol=0, atol=0, equal_nan=True)
    monkeypatch.setattr(unpacked, "unpack_array", None)  # everything is already unpacked
    plain[0]["flow"] += 1  # the caller owns the returned window
    torch.testing.assert_close(values(plain[0]), values(packed[0]), rtol=0, atol=0, equal_nan=True)


@pytest.mark.parametrize("plain", [False, True])
def test_raw_windows_are_the_same_times_their_scale(store: str, tmp_path: Path, plain: bool) -> None:
    whole = Windows(store, "videos", ["flow", "boxes"], length=4)
    raw = Windows(store, "videos", ["flow", "boxes"], length=4, raw=True, unpacked=tmp_path if plain else None)
    for window, same in zip(whole, raw, strict=True):
        assert same["flow"].dtype == torch.int16 and bool(same["flow"].any())
        torch.testing.assert_close(same["flow"] * raw.scale("flow"), window["flow"], rtol=0, atol=0)
        torch.testing.assert_close(same["boxes"], window["boxes"], rtol=0, atol=0, equal_nan=True)


def test_a_full_disk_is_one_line_and_leaves_nothing(
    store: str, tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    def full(handle: int, data: memoryview) -> int:
        raise OSError(errno.ENOSPC, "No space left on device")

    monkeypatch.setattr(Disk, "write", staticmethod(full))
    with pytest.raises(NoSpace, match=r"cannot unpack flow into .* 718,848 bytes are needed; free up disk space"):
        Windows(store, "videos", ["flow"], length=4, unpacked=tmp_path)[0]
    assert [path for path in tmp_path.rglob("*") if path.is_file()] == []


@pytest.mark.integration
def test_jpeg_frames_are_returned_decoded(finished: Lab) -> None:
    finished.run(features={"frames": "jpeg"}, models=[])
    store = finished.folder / "store"
    window = Windows(store, "videos", ["frames"], length=6)[1]
    with features.open(store).read("videos", window["video"], "frames") as frames:
        np.testing.assert_array_equal(window["frames"], np.stack([StoredFrames(frames)[at] for at in range(6, 12)]))


ORDERS = {
    "shuffled": lambda seed=0: Shuffled(1000, seed),
    "streamed": lambda seed=0: Streamed(MockWindows(range(1000)), batch_size=8, workers=3, seed=seed),
}


class MockWindows(list[int]):
    """A mock of the windows of two videos."""

    ends = (300, 1000)


@pytest.mark.parametrize("order", ORDERS.values(), ids=ORDERS)
def test_interrupted_epoch_resumes_where_it_stopped(order: Any) -> None:
    whole = order(seed=3)
    epochs = [list(whole), list(whole)]
    assert sorted(epochs[0]) == sorted(epochs[1]) == list(range(1000)) and epochs[0] != epochs[1]
    stopped = order(seed=3)
    list(stopped)
    second = iter(stopped)
    seen = [next(second) for _ in range(400)]
    again = order()
    again.restore(stopped.state(400))
    assert again.state(400) == stopped.state(400)
    assert len(again) == 600 and seen + list(again) == epochs[1]
    assert len(list(again)) == 1000


def test_state_of_another_sampler_is_rejected() -> None:
    with pytest.raises(StoreError, match="had 10 items, this one has 9"):
        Shuffled(9).restore(Shuffled(10).state(4))
    with pytest.raises(StoreError, match="used a different sampler"):
        ORDERS["shuffled"]().restore(ORDERS["streamed"]().state(4))


def test_a_stream_reads_each_part_once_from_front_to_back() -> None:
    batches = np.reshape(list(ORDERS["streamed"](seed=1)), (-1, 8))
    parts = np.where(batches < 300, batches // 128, 3 + (batches - 300) // 128)
    for part in range(9):
        assert (np.diff(batches[parts == part]) == 1).all()
    # The loader gives batch i to worker i % 3. Workers share parts only at the end, when one has no more of its own.
    workers = [set(parts[:90][worker::3].flat) for worker in range(3)]
    assert sum(map(len, workers)) == 9 and all(len(set(batch)) > 1 for batch in parts[:30])


LENGTH = 3
FRAMES = [0, 0, 0, 1, 1, 1, 2, 2]


@pytest.mark.parametrize(
    ("ids", "found"),
    [
        ([7, 4, -1, 4, 7, -1, 7, 4], [[1, 3, 7], [0, 4, 6]]),
        ([7, 4, 5, 4, 6, 5, 6, 4], [[1, 3, 7]]),
        ([7, 7, 5, 7, 6, 5, 6, 4], []),  # one ID occurs twice in a frame
    ],
)
def test_persons_are_those_tracked_through_the_whole_window(ids: list[int], found: list[list[int]]) -> None:
    frame, rows = torch.tensor(FRAMES), torch.arange(8 * 57, dtype=torch.float64).reshape(8, 57)
    window = {
        "seconds": torch.arange(LENGTH),
        "poses": {"poses": rows, "frame": frame},
        "tracks": {"ids": torch.tensor(ids), "frame": frame},
    }
    joints = persons(window)
    assert joints.shape == (len(found), LENGTH, 17, 3) and joints.dtype == torch.float32
    assert joints[:, :, 0, 0].tolist() == [[57 * row + 6 for row in each] for each in found]
    window["tracks"]["frame"] = torch.zeros(8)
    with pytest.raises(StoreError, match="computed from different poses"):
        persons(window)


# Dependencies of the pipeline that a second project does not have.
ABSENT = ("snakemake", "pydantic", "rfc8785", "yaml", "cv2", "av", "decord", "torchvision", "onnxruntime", "matplotlib")


def test_scores_are_read_without_the_pipeline(store):
    code = (
        f"import sys; sys.modules.update(dict.fromkeys({ABSENT})); import features\n"
        "store = features.open(sys.argv[1]); (name,) = store.roots[0].named['scores']\n"
        "with store.read_named(name, 'scores') as artifact:\n"
        "    print(features.Scores(artifact).frames(store.source('videos', 'test/läufer')).ndim)"
    )
    assert subprocess.check_output([sys.executable, "-c", code, store], text=True) == "1\n"


@pytest.mark.slow
def test_the_tutorial_trains_on_a_store_without_the_pipeline(store: str, project: Path) -> None:
    code = (
        f"import runpy, sys; sys.modules.update(dict.fromkeys({ABSENT}))\n"
        "sys.argv = sys.argv[1:]; runpy.run_path(sys.argv[0], run_name='__main__')"
    )
    command = [sys.executable, "-c", code, project / "examples/train_in_torch.py", store, "videos", "--epochs", "2"]
    result = subprocess.run(command, capture_output=True, text=True, check=False)
    assert result.returncode == 0, result.stderr
    assert "epoch 2: loss" in result.stdout and "no labels, so the AUC is undefined" in result.stdout


@pytest.mark.integration
@pytest.mark.parametrize("reader", ["pyav", *(["decord"] if find_spec("decord") else [])])
def test_frames_that_are_not_stored_are_decoded(finished: Lab, reader: Any) -> None:
    sampled = {"fps": 20, "max_side": 48}
    finished.run(features={"frames": sampled, "flow": "dis"}, models=[])
    windows = Windows(finished.folder / "store", "videos", ["frames", "flow"], length=3, stride=2, reader=reader)
    decoded = [window["frames"] for window in DataLoader(windows, None, num_workers=1)]
    finished.run(features={"frames": {**sampled, "codec": "lossless"}}, models=[])
    stored = Windows(finished.folder / "store", "videos", ["frames"], length=3, stride=2)
    assert len(decoded) == len(stored) == 20 and decoded[0].shape == (3, 36, 48, 3)
    assert all(torch.equal(frames, stored[number]["frames"]) for number, frames in enumerate(decoded))


@pytest.mark.integration
def test_frames_of_a_published_store_have_its_sampling(finished, monkeypatch):
    finished.run(features={"frames": {"fps": 20, "max_side": 48}, "flow": "dis"}, models=[])
    store, published = finished.folder / "store", finished.folder / "published"
    assert main(["publish", str(published), "videos/flow", "--store", str(store)]) == 0
    own, theirs = (Windows(each, "videos", ["frames"], length=3, root=finished.videos) for each in (store, published))
    assert own[1]["frames"].shape == (3, 36, 48, 3) and torch.equal(own[1]["frames"], theirs[1]["frames"])
    monkeypatch.setattr("features.pipeline.commands.source_windows._sampling", lambda manifest: Sampling())
    with pytest.raises(StoreError, match="does not record how the frames"):
        Windows(published, "videos", ["frames"], length=3, root=finished.videos)


def test_moved_and_changed_videos_are_noticed(finished: Lab) -> None:
    finished.run(models=[])
    store, moved = finished.folder / "store", finished.videos.rename(finished.folder / "moved")
    with pytest.raises(NotStored, match="pass root=FOLDER"):
        Windows(store, "videos", ["frames"], length=4)
    windows = Windows(store, "videos", ["frames"], length=4, split="train", root=moved)
    assert windows[2]["frames"].shape == (4, 72, 96, 3)
    write_video(moved / "train" / "walk 0.mp4", seed=99)
    with pytest.raises(SourceError, match="has changed"):
        windows[2]
    with pytest.raises(StoreError, match="differs from the video stored as train/walk 0"):
        Windows(store, "videos", ["frames"], length=4, root=moved)
