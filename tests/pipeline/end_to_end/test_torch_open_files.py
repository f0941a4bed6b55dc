"""The datasets run for any number of epochs under the usual limits on open files: 256 on macOS, 1,024 on Linux."""

import gc
import resource
import subprocess
import sys
from functools import partial
from pathlib import Path

import numpy as np
import psutil
import pytest

from features.extract.clips.table import ClipRows, ClipsWriter
from features.extract.flow.backend import flow_array_spec
from features.models.base import Features
from features.store.arrays.unpacked import UnpackedArtifact
from features.store.artifact import Artifact, open_writer
from features.store.layout import SUFFIXES
from tests.support.paths import PROJECT

VIDEOS, FRAMES, EPOCHS = 270, 4, 2


def write_video(folder, video, file_format):
    """Write flow and clips in which every value is the video's number."""
    for kind in ("flow", "clips"):
        with (folder / f"{video}.{kind}{SUFFIXES[file_format]}").open("w+b") as file:
            out = open_writer(file, file_format, f"{video:064}", kind, {})
            if kind == "flow":
                out.add(flow_array_spec(2, 3, 64))
                out.append("flow", np.full((FRAMES, 2, 2, 3), video, np.float32))
            else:
                starts = np.array([0, 2])
                clips = ClipRows(np.full((2, 1, 5), video, np.float32), starts, starts + 2, np.full(2, 2))
                ClipsWriter(out, 1, 5).add(clips)
            out.close()


def open_artifact(folder, file_format, video, kind):
    return Artifact(folder / f"{video}.{kind}{SUFFIXES[file_format]}")


def read_epochs(folder, file_format):
    """Check every item of both datasets, packed and unpacked, and return the largest number of open files."""
    from features.torch import Bags, Windows

    gc.disable()  # no file may wait for a garbage collection
    openers = [partial(open_artifact, folder, file_format, video) for video in range(VIDEOS)]
    videos = [Features(str(video), FRAMES, 2, 3, "train", opener) for video, opener in enumerate(openers)]
    most = 0
    for unpacked in (None, folder / "plain"):
        windows = Windows(videos, ["flow", "clips"], length=FRAMES, unpacked=unpacked)
        bags = Bags(videos, "clips", None, unpacked=unpacked)
        for video in [*range(VIDEOS)] * EPOCHS:
            window = windows[video]
            for values in (window["flow"], window["clips"]["features"], bags[video]["features"]):
                assert values.unique().tolist() == [video]
            most = max(most, psutil.Process().num_fds())
    return most


@pytest.mark.integration
@pytest.mark.parametrize(("limit", "file_format"), [(256, "hdf5"), (1024, "zarr")])
def test_the_datasets_take_a_quarter_of_the_limit(tmp_path, limit, file_format):
    for video in range(VIDEOS):
        write_video(tmp_path, video, file_format)
    command = [sys.executable, "-m", __name__, str(limit), tmp_path, file_format]
    result = subprocess.run(command, cwd=PROJECT, capture_output=True, text=True)
    assert result.returncode == 0, result.stderr
    assert limit // 4 <= int(result.stdout) <= limit // 4 + 16


@pytest.mark.parametrize("index", [slice(1, 3), slice(-1, None), slice(3, 1), slice(None, None, 2), 1, [2, 0], ...])
def test_an_unpacked_array_holds_no_file_and_survives_its_copy(tmp_path, index):
    write_video(tmp_path, 7, "zarr")
    expected = np.full((FRAMES, 2, 2, 3), 7, np.float32)[index]
    with UnpackedArtifact(tmp_path / "7.flow.zarr.zip", tmp_path / "plain") as artifact:
        flow = artifact["flow"]
        before = psutil.Process().num_fds()
        assert np.array_equal(flow[index], expected)
        assert np.array_equal(artifact.raw("flow")[index], 64 * expected)
        assert psutil.Process().num_fds() == before

        for copy in (tmp_path / "plain").rglob("*.npy"):
            copy.unlink()
        assert np.array_equal(flow[index], expected)


if __name__ == "__main__":
    resource.setrlimit(resource.RLIMIT_NOFILE, (int(sys.argv[1]), resource.getrlimit(resource.RLIMIT_NOFILE)[1]))
    print(read_epochs(Path(sys.argv[2]), sys.argv[3]))
