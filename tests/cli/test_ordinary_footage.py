"""Commands on footage as people have it: from slow cameras, with times in its names, or in TIFF stacks."""

from pathlib import Path

import av
import cv2
import numpy as np
import pytest
from PIL import Image

import features
from features.datasets.discovery.sidecars import contains_masks
from features.datasets.discovery.videos import find_videos
from features.errors import SourceError
from features.video.decoding.probe import index_images
from features.video.live import stream
from features.video.sampling import Sampling
from tests.support.typed_commands import typed as typed

pytestmark = pytest.mark.integration

SPEED = 30  # pixels per second


def encode(name, frames, fps, codec="libx264"):
    path = Path(name).absolute()
    path.parent.mkdir(exist_ok=True)
    with av.open(str(path), "w") as file:
        video = file.add_stream(codec, rate=fps, width=192, height=128)
        for frame in frames:
            file.mux(video.encode(av.VideoFrame.from_ndarray(frame, "gray")))
        file.mux(video.encode())


def walk(camera_fps, saved_fps):
    """Return four seconds of a steady walk in a noisy image, with the repeats that FFmpeg's `fps` filter adds."""
    rng = np.random.default_rng(0)
    ground = cv2.resize(rng.integers(20, 235, (16, 24), np.uint8), (192, 128))
    frames = []
    for number in range(4 * camera_fps):
        image = ground.copy()
        left = number * SPEED // camera_fps
        image[30:90, left : left + 40] = ground[:60, -40:]
        image += rng.integers(0, 8, image.shape, np.uint8)
        frames += [image] * (round((number + 1) * saved_fps / camera_fps) - len(frames))
    return frames


@pytest.mark.parametrize("camera_fps, saved_fps, tolerance", [(5, 30, 0.1), (6, 25, 0.25)])
def test_a_slow_camera_has_its_true_speed(typed, camera_fps, saved_fps, tolerance):
    encode("site/slow.mp4", walk(camera_fps, saved_fps), saved_fps)
    encode("site/steady.mp4", walk(10, 10), 10)
    typed("run site --config report=table")
    motion = features.open("store").read("site", "slow", "motion")["motion"][:, 0]
    speeds = [128 * np.median(row[row > 0]) for row in motion[3:-1]]  # no image precedes or follows the others
    np.testing.assert_allclose(speeds, SPEED, rtol=tolerance)


def test_colons_in_the_names_of_videos_and_folders(typed):
    encode("08:00/08:15:00.mp4", walk(5, 5), 5)
    typed("run 08:00 --config flow=dis")
    typed("view 08:00/08:15:00.mp4")
    (clip,) = Path().glob("*08:15:00*.mp4")
    with av.open(str(clip.absolute())) as file:
        assert file.streams.video[0].frames == 20


def test_colons_in_the_names_of_streams_and_masks(tmp_path, monkeypatch):
    monkeypatch.chdir(tmp_path)
    monkeypatch.setattr(stream, "WAIT_SECONDS", 0.3)
    encode("08:15.mkv", np.zeros((6, 128, 192), np.uint8), 5)
    assert contains_masks(Path("08:15.mkv"))
    assert len(list(stream.live_frames("08:15.mkv", Sampling()))) == 6


@pytest.mark.parametrize(("sides", "is_stack"), [([16], False), ([16, 8], False), ([16, 16, 16], True)])
def test_a_tiff_stack_fails_but_a_thumbnail_does_not(tmp_path, sides, is_stack):
    first, *others = [Image.new("L", (side, side)) for side in sides]
    first.save(tmp_path / "0.tif")
    first.save(tmp_path / "1.tif", save_all=True, append_images=others)
    if is_stack:
        with pytest.raises(SourceError, match=r"1\.tif has several pages"):
            index_images(tmp_path, "digest", lambda: None)
    else:
        assert index_images(tmp_path, "digest", lambda: None).frames == 2


@pytest.mark.parametrize("pages", [1, 3])
def test_a_tiff_stack_beside_videos_is_noted(tmp_path, pages):
    first, *others = [Image.new("L", (16, 16), page) for page in range(pages)]
    first.save(tmp_path / "loose.tif", save_all=True, append_images=others)
    (tmp_path / "a.mp4").touch()
    notes = []
    assert find_videos(tmp_path, notes) == [(tmp_path / "a.mp4", False)]
    assert ("loose.tif" in "".join(notes)) == (pages > 1)
