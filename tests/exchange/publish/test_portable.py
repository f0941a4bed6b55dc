"""Portable published files that other programs can open, and their description in the dataset card."""

import json
import re
import shutil
import subprocess
import sys
from collections.abc import Callable
from pathlib import Path
from zipfile import ZipFile

import numpy as np
import pytest

import features
from features.store.sharing.copying import copy_named
from features.store.store import Store
from tests.support.commands import commands
from tests.support.dataset_hub import running_hub
from tests.support.lab import Lab

pytestmark = pytest.mark.integration

Run = Callable[..., tuple[int, str, str]]
# Codecs that TensorStore, zarrs and zarr-python support without extra packages.
STANDARD_CODECS = {"bytes", "blosc", "gzip", "zstd", "crc32c", "transpose"}


@pytest.fixture
def run(capsys: pytest.CaptureFixture[str]) -> Run:
    return commands(capsys)


def codecs(folder: Path) -> set[str]:
    """Return all codecs used in a published set."""
    names = set()
    for path in folder.glob("objects/*/*.zarr.zip"):
        with ZipFile(path) as file:
            documents = [json.loads(file.read(name)) for name in file.namelist() if name.endswith("/zarr.json")]
        names |= {codec["name"] for document in documents for codec in document["codecs"]}
    return names


def same_flow(folder: Path, other: Path) -> bool:
    """Assert that two stores have the same flow under the same keys, and return True."""
    one, two = (features.open(place, project="all") for place in (folder, other))
    for video in one.videos("videos"):
        assert one.key("videos", video, "flow") == two.key("videos", video, "flow")
        with one.read("videos", video, "flow") as mine, two.read("videos", video, "flow") as theirs:
            assert mine.meta == theirs.meta
            np.testing.assert_array_equal(mine["flow"][:], theirs["flow"][:])
    return True


def test_portable_files_have_the_same_content_under_the_same_keys(run: Run, template: Lab, tmp_path: Path) -> None:
    store = template.folder / "store"
    code, out, _ = run("publish", tmp_path / "set", "videos/flow", "videos/boxes", "--portable", "--store", store)
    assert code == 0 and "8 artifacts" in out
    assert "numcodecs.pcodec" in codecs(store) and codecs(tmp_path / "set") <= STANDARD_CODECS
    assert same_flow(store, tmp_path / "set")
    assert run("verify", "--store", tmp_path / "set")[0] == 0
    subprocess.run(["sha256sum", "--quiet", "-c", "SHA256SUMS"], cwd=tmp_path / "set", check=True)
    card = (tmp_path / "set" / "README.md").read_text(encoding="utf-8")
    assert "pcodec" not in card and "`flow`, `boxes`: readable by any Zarr 3 implementation" in card


@pytest.mark.parametrize("options", [[], ["--portable"]])
def test_card_example_reads_a_file_without_this_package(
    run: Run, template: Lab, tmp_path: Path, options: list[str]
) -> None:
    assert run("publish", tmp_path / "set", "videos/flow", *options, "--store", template.folder / "store")[0] == 0
    card = (tmp_path / "set" / "README.md").read_text(encoding="utf-8")
    assert ("| `zarr`, `pcodec` |" in card) == (not options)
    (code,) = re.findall(r"```python\n(import zarr.*?)```", card, flags=re.DOTALL)
    show = "print(values.shape, values.dtype.kind, abs(values).max() > 0)"
    command = [sys.executable, "-W", "ignore", "-c", code + show]
    output = subprocess.run(command, cwd=tmp_path / "set", check=True, capture_output=True, text=True).stdout
    assert output == "(13, 2, 72, 96) f True\n"


def test_hdf5_is_published_as_it_is_or_portable(run: Run, template: Lab, tmp_path: Path) -> None:
    store, mine = template.folder / "store", Store(tmp_path / "hdf5", "hdf5", create=True)
    library = features.open(store, project="all")
    copy_named(library, ["videos/flow"], mine, lambda _: None)
    for kind, key in [(stored.kind, stored.key) for stored in mine.artifacts()]:
        as_hdf5(mine, kind, key)
    assert run("publish", tmp_path / "plain", "videos/flow", "--store", mine.path)[0] == 0
    card = (tmp_path / "plain" / "README.md").read_text(encoding="utf-8")
    assert "| `h5py` |" in card and "import h5py" in card and "Zarr 3" not in card
    assert run("publish", tmp_path / "set", "videos/flow", "--portable", "--store", mine.path)[0] == 0
    assert same_flow(store, tmp_path / "set") and codecs(tmp_path / "set") <= STANDARD_CODECS


def as_hdf5(store: Store, kind: str, key: str) -> None:
    """Replace an artifact with its HDF5 equivalent."""
    from features.store.formats.hdf5 import Hdf5Writer

    path = store.find(kind, key)
    assert path is not None
    with store.open(kind, key) as artifact, path.with_name(f"{key}.{kind}.h5").open("x+b", buffering=0) as file:
        writer = Hdf5Writer(file)
        for name in artifact.names:
            array = artifact.raw(name)
            writer.add(array.spec)
            for start in range(0, len(array), array.spec.chunk_rows):
                writer.write(name, start, array[start : start + array.spec.chunk_rows])
        writer.close(artifact.meta)
    path.unlink()


def test_remote_target_gets_portable_files(run: Run, template: Lab, tmp_path: Path) -> None:
    store = template.folder / "store"
    with running_hub() as hub:
        assert run("publish", "hf://datasets/ann/walkers", "videos/flow", "--portable", "--store", store)[0] == 0
    for name, content in hub.repositories["ann/walkers"].items():
        (tmp_path / name).parent.mkdir(parents=True, exist_ok=True)
        (tmp_path / name).write_bytes(content)
    subprocess.run(["sha256sum", "--quiet", "-c", "SHA256SUMS"], cwd=tmp_path, check=True)
    assert codecs(tmp_path) <= STANDARD_CODECS and same_flow(store, tmp_path)


@pytest.mark.parametrize(
    ("place", "before", "after"),
    [("set", [], ["--portable"]), ("memory://", [], ["--portable"]), ("memory://", ["--portable"], [])],
)
def test_set_keeps_its_original_format(
    run: Run, template: Lab, tmp_path: Path, place: str, before: list[str], after: list[str]
) -> None:
    url = f"{place}{tmp_path.name}" if "://" in place else str(tmp_path / place)
    words = ["videos/flow", "--store", template.folder / "store"]
    assert run("publish", url, *words, *before)[0] == 0
    code, _, errors = run("publish", url, *words, *after)
    assert code == 2 and "in another format; pass --portable only if you did before" in errors
    assert run("publish", url, *words, *before)[0] == 0


def test_a_damaged_artifact_is_not_made_portable(run: Run, template: Lab, tmp_path: Path) -> None:
    shutil.copytree(template.folder / "store", tmp_path / "store")
    path = next((tmp_path / "store").glob("objects/*/*.flow.*"))
    content = bytearray(path.read_bytes())
    content[len(content) // 3] ^= 1
    path.write_bytes(content)
    code, out, _ = run("publish", tmp_path / "set", "videos/flow", "--portable", "--store", tmp_path / "store")
    assert code == 1 and str(path) in out and not (tmp_path / "set" / "README.md").exists()
