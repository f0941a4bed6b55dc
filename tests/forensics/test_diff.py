"""`features diff` on artifacts, datasets, files and folders."""

import json
from collections.abc import Sequence
from pathlib import Path

import h5py
import numpy as np
import pytest

from features.extract.clips.table import ClipRows, ClipsWriter
from features.store.manifest import Manifest
from features.store.store import Store
from tests.support.commands import Run
from tests.support.sample_store import Dis

Array = np.ndarray
RANDOM = np.random.default_rng(0)
CLIPS = {name: RANDOM.gamma(0.4, 1, (9, 10, 64)).astype(np.float32) for name in ("01_001", "01_002", "01_003")}


def key(number: int) -> str:
    return f"{number:02x}" * 32


@pytest.fixture
def store(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> Store:
    """A dataset `sht` of three videos with clips."""
    store = Store(tmp_path / "store", create=True)
    monkeypatch.setenv("FEATURES_STORE", str(store.path))
    for number, (name, values) in enumerate(CLIPS.items(), 1):
        put(store, key(number), values, [f"train/{name}"])
    sources = {f"train/{name}": key(number + 100) for number, name in enumerate(CLIPS, 1)}
    clips = {key(number + 100): key(number) for number in range(1, 4)}
    store.write_manifest("mine", Manifest("mine", "user", "/p", 0.0, {"sht": sources}, {"sht": {"clips": clips}}, {}))
    return store


def put(store: Store, name: str, values: Array, names: Sequence[str] = ()) -> None:
    start = np.arange(len(values), dtype=np.int64) * 16
    with store.create("clips", name, recipe=Dis(), inputs={}, names=names) as out:
        ClipsWriter(out, *values.shape[1:]).add(ClipRows(values, start, start + 16, np.full(len(values), 16)))


@pytest.fixture
def files(tmp_path: Path) -> Path:
    """The same features as files, L2-normalised for the second video."""
    folder = tmp_path / "files"
    folder.mkdir()
    for name, values in CLIPS.items():
        norms = np.linalg.norm(values, axis=2, keepdims=True) if name == "01_002" else 1
        np.save(folder / f"{name}_i3d.npy", values / norms)
    return folder


def test_two_artifacts_by_key(store: Store, features: Run) -> None:
    put(store, key(9), CLIPS["01_001"] * np.float32(1.01))
    code, out, _ = features("diff", key(1)[:8], key(9)[:8])
    assert code == 1
    lines = dict(line.split(maxsplit=1) for line in out.splitlines())
    assert lines["shape"] == "9 clips each, 10 crops each, 64 channels each"
    assert (
        lines["verdict"] == "* the same features up to a constant factor, possibly from a different BatchNorm epsilon"
    )


def test_an_artifact_and_itself(store: Store, features: Run) -> None:
    code, out, _ = features("diff", "sht/train/01_001/clips", key(1)[:8])
    assert code == 0
    assert out.splitlines()[-1].split(maxsplit=1) == ["values", "equal: all values are identical"]


def test_artifact_and_a_file_of_any_name(store: Store, files: Path, features: Run) -> None:
    assert features("diff", "sht/train/01_001/clips", files / "01_001_i3d.npy")[0] == 0
    code, out, _ = features("diff", "sht/train/01_001/clips", files / "01_003_i3d.npy")
    assert code == 1
    assert "no evidence that both are from the same video" in out


def test_dataset_and_a_folder_video_by_video(store: Store, files: Path, features: Run) -> None:
    code, out, _ = features("diff", "sht/clips", files)
    assert code == 1
    rows = {line.split()[0]: line.split()[1:] for line in out.splitlines()[1:4]}
    assert rows["01_001"][-1] == rows["01_003"][-1] == "equal"
    assert rows["01_002"][0] == "1.0000"
    assert "2 videos: equal: all values are identical" in out
    assert "1 video: the same features, but normalised differently" in out


def test_secondary_differences_are_summarised_over_videos(store: Store, tmp_path: Path, features: Run) -> None:
    folder = tmp_path / "moved"
    folder.mkdir()
    for name, values in CLIPS.items():
        np.save(folder / f"{name}.npy", values[:-1, [1, 0, *range(2, 10)]])
    code, out, _ = features("diff", "sht/clips", folder)
    assert code == 1
    assert "3 of 3 videos differ in shape: 9 and 8 clips, 10 crops each, 64 channels each" in out
    assert "3 of 3 videos differ in crops: " in out


def test_subfolder_is_compared_and_duplicate_names_are_rejected(store: Store, files: Path, features: Run) -> None:
    assert features("diff", "sht/train/clips", files) == features("diff", "sht/clips", files)
    sources = {f"{split}/01_001": key(101 + number) for number, split in enumerate(("train", "test"))}
    store.write_manifest(
        "twice",
        Manifest(
            "twice", "user", "/p", 0.0, {"two": sources}, {"two": {"clips": {key(101): key(1), key(102): key(2)}}}, {}
        ),
    )
    assert (
        "train/01_001 and test/01_001, which both match the file name 01_001" in features("diff", "two/clips", files)[2]
    )
    assert features("diff", "two/train/clips", files / "01_001_i3d.npy")[0] == 0


def test_dataset_name_may_end_with_its_video_name(store: Store, files: Path, features: Run) -> None:
    root = Manifest(
        "one", "user", "/p", 0.0, {"set01_001": {"01_001": key(101)}}, {"set01_001": {"clips": {key(101): key(1)}}}, {}
    )
    store.write_manifest("one", root)
    assert features("diff", "set01_001/clips", files / "01_001_i3d.npy")[0] == 0
    assert features("diff", "set01_001/01_001/clips", key(1)[:8])[0] == 0


def test_video_without_clips_is_reported_and_skipped(store: Store, files: Path, features: Run) -> None:
    sources = {f"train/{name}": key(number + 100) for number, name in enumerate(CLIPS, 1)}
    clips = {key(101): key(1), key(103): key(3)}
    store.write_manifest("mine", Manifest("mine", "user", "/p", 0.0, {"sht": sources}, {"sht": {"clips": clips}}, {}))
    code, out, _ = features("diff", "sht/clips", files)
    assert (
        code == 1
        and "1 video: no clips of sht/train/01_002" in out
        and "2 videos: equal: all values are identical" in out
    )


def test_videos_that_only_one_side_has_are_named_and_counted(store: Store, files: Path, features: Run) -> None:
    (files / "01_002_i3d.npy").unlink()
    for number in range(7):
        np.save(files / f"02_00{number}_i3d.npy", CLIPS["01_001"])
    code, out, _ = features("diff", "sht/clips", files)
    assert code == 1
    assert "2 videos: equal: all values are identical" in out
    assert "1 video only in sht/clips: 01_002" in out
    assert f"7 videos only in {files}: 02_000, 02_001, 02_002, 02_003, 02_004 and 2 more" in out
    result = json.loads(features("diff", "sht/clips", files, "--json")[1])
    assert [name for name, each in result.items() if each["findings"][0]["topic"] == "only in"] == [
        "01_002", *(f"02_00{number}" for number in range(7)),
    ]  # fmt: skip


def test_a_set_and_one_of_its_videos_differ_by_the_others(store: Store, files: Path, features: Run) -> None:
    code, out, _ = features("diff", "sht/clips", files / "01_001_i3d.npy")
    assert code == 1
    assert "2 videos only in sht/clips: 01_002, 01_003" in out


def test_single_named_video_is_compared_alone(store: Store, files: Path, features: Run) -> None:
    code, out, _ = features("diff", "sht/train/01_001/clips", files)
    assert code == 0 and "only in" not in out


def test_video_limit_with_json_output(store: Store, files: Path, features: Run) -> None:
    result = json.loads(features("diff", "sht/clips", files, "-n", "2", "--json")[1])
    assert [each["equal"] for each in result.values()] == [True, False]
    assert result["01_002"]["figures"]["cosine"] == pytest.approx(1, abs=1e-6)
    assert result["01_002"]["findings"][-1]["topic"] == "verdict"


def test_a_file_for_each_crop(tmp_path: Path, files: Path, features: Run) -> None:
    split = tmp_path / "split"
    split.mkdir()
    for crop in range(10):
        np.save(split / f"01_001__{crop}.npy", CLIPS["01_001"][:, crop])
    assert features("diff", split, files / "01_001_i3d.npy")[0] == 0


def test_one_file_of_many_videos(tmp_path: Path, features: Run) -> None:
    with h5py.File(tmp_path / "all.h5", "w") as file:
        for name, values in CLIPS.items():
            file[f"{name}.npy"] = values[:, 0]
    single = tmp_path / "single"
    single.mkdir()
    for name, values in CLIPS.items():
        np.save(single / f"{name}.npy", values[:, 0])
    code, out, err = features("diff", tmp_path / "all.h5", single)
    assert (code, err) == (0, "")
    assert "3 videos: equal: all values are identical" in out


def test_corrupt_file_is_reported_and_skipped(store: Store, files: Path, features: Run) -> None:
    path = files / "01_001_i3d.npy"
    path.write_bytes(path.read_bytes()[:2000])
    code, out, _ = features("diff", "sht/clips", files)
    assert code == 1
    assert "01_001_i3d.npy is not a valid npy file of plain numbers, or is damaged" in out
    assert "1 video: equal: all values are identical" in out


@pytest.mark.parametrize(
    ("words", "message"),
    [
        (["sht/train/01_001/clips", "nowhere.npy"], "no artifact 'nowhere.npy'"),
        (["sht/clips", "{empty}"], "share no video (the first ones are 01_001 and none)"),
        (["sht/train/01_009/clips", "{files}"], "no video 'train/01_009' in sht"),
    ],
)
def test_errors_are_one_line(words: list[str], message: str, store: Store, files: Path, features: Run) -> None:
    (files.parent / "empty").mkdir()
    code, _, err = features("diff", *(word.format(files=files, empty=files.parent / "empty") for word in words))
    assert code == 2
    assert message in err
    assert err.count("\n") == 1
