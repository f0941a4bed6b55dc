"""The `frames` feature: its recipe, and writing and reading stored frames."""

import pickle

import numpy as np
import pytest
from hypothesis import given
from hypothesis import strategies as st

from features.errors import ConfigError
from features.extract.feature import Machine
from features.extract.frames.recipe import FramesRecipe
from features.extract.frames.stored import StoredFrames, decode_jpeg, encode_jpeg
from features.recipe import Context
from features.store.arrays.excerpt import ArtifactExcerpt
from features.store.arrays.unpacked import UnpackedArtifact
from features.store.formats.ranges import LocalRanges
from features.store.store import Store
from tests.extract.conformance import ArrayVideo, texture

CONTEXT = Context("folder", (), {})


def stored(folder, choice, pixels):
    """Extract a video and return its frames artifact."""
    recipe = FramesRecipe.resolve(choice, CONTEXT)
    store = Store(folder, create=True)
    with store.create("frames", "0" * 64, recipe=recipe, inputs={"source": "1" * 64}) as out:
        recipe.load(Machine()).extract(ArrayVideo(pixels), out, lambda done: None)
    return store.open("frames", "0" * 64)


@pytest.fixture
def pixels():
    return np.stack([texture(48, 64, seed) for seed in range(7)])


@pytest.mark.parametrize(
    ("choice", "expected"),
    [
        ("native", {}),
        ("lossless", {"codec": "lossless"}),
        ("jpeg", {"codec": "jpeg", "quality": 95}),
        ({"codec": "jpeg", "quality": 80}, {"codec": "jpeg", "quality": 80}),
        ({"every": 3}, {"policy": "every", "every": 3}),
        ({"fps": 5}, {"policy": "fps", "fps": 5.0}),
        ({"preset": "lossless", "max_side": 640}, {"codec": "lossless", "max_side": 640}),
    ],
)
def test_config_entry_overrides_only_the_given_options(choice, expected):
    assert FramesRecipe.resolve(choice) == FramesRecipe(**expected)


@pytest.mark.parametrize(
    ("choice", "message"),
    [
        ("lossles", r"no preset 'lossles' \(did you mean 'lossless'\?\)"),
        ({"max_sid": 3}, r"no parameter 'max_sid' \(did you mean 'max_side'\?\)"),
        ({"max_side": 4}, "frames: max_side: .*greater than or equal to 16; found 4"),
        ({"codec": "lossless", "quality": 90}, "frames: 'quality' and codec 'jpeg' must be used together"),
        ({"policy": "fps"}, "'fps' and policy 'fps' must be used together"),
        ({"policy": "native", "every": 2}, "'every' and policy 'every' must be used together"),
    ],
)
def test_invalid_entry_is_rejected(choice, message):
    with pytest.raises(ConfigError, match=message):
        FramesRecipe.resolve(choice)


def test_downstream_features_depend_on_pixels_not_on_storage():
    video, lossless, jpeg_frames = (FramesRecipe.resolve(name) for name in ("native", "lossless", "jpeg"))
    assert lossless.pixels().digest == video.pixels().digest == video.digest
    assert jpeg_frames.pixels() == jpeg_frames
    assert (lossless.needed, jpeg_frames.needed) == ((), ("frames",))


@given(st.integers(1, 9), st.sampled_from([None, 64, 640]), st.sampled_from(["none", "lossless", "jpeg"]))
def test_pixels_is_idempotent(every, max_side, codec):
    entry = {"max_side": max_side, "codec": codec} | ({"every": every} if every > 1 else {})
    recipe = FramesRecipe.resolve(entry)
    assert recipe.pixels().pixels() == recipe.pixels()
    assert recipe.pixels().sampling == recipe.sampling


@pytest.mark.parametrize(("choice", "kept"), [("native", False), ("lossless", True), ("jpeg", True)])
def test_without_a_codec_nothing_is_stored(choice, kept):
    recipe = FramesRecipe.resolve(choice)
    assert recipe.stored == kept
    assert (recipe.estimated_bytes(10, 100, 100) > 0) == kept


@pytest.mark.parametrize("rows", [1, 3, 7, 100])
def test_lossless_frames_round_trip(tmp_path, pixels, rows):
    with stored(tmp_path, "lossless", pixels) as artifact:
        assert np.array_equal(np.concatenate(list(StoredFrames(artifact).blocks(rows))), pixels)


@pytest.mark.parametrize("rows", [1, 3, 7, 100])
def test_jpeg_frames_match_the_codec_round_trip(tmp_path, pixels, rows):
    expected = np.stack([decode_jpeg(encode_jpeg(frame, 90)) for frame in pixels])
    with stored(tmp_path, {"codec": "jpeg", "quality": 90}, pixels) as artifact:
        assert np.array_equal(np.concatenate(list(StoredFrames(artifact).blocks(rows))), expected)
    assert 0 < np.abs(expected.astype(int) - pixels).mean() < 3


def test_jpeg_preserves_channel_order():
    red = np.broadcast_to(np.uint8([200, 30, 10]), (16, 16, 3))
    assert np.abs(decode_jpeg(encode_jpeg(red, 95)).astype(int) - red).max() < 6


@pytest.mark.parametrize("codec", ["lossless", "jpeg"])
def test_frames_can_be_indexed(tmp_path, pixels, codec):
    with stored(tmp_path, codec, pixels) as artifact:
        frames = StoredFrames(artifact)
        everything = next(frames.blocks(7))
        assert len(frames) == 7
        assert np.array_equal(frames[5], everything[5])
        assert np.array_equal(frames[-1], everything[6])
        with pytest.raises(IndexError):
            frames[7]


@pytest.mark.parametrize("codec", ["lossless", "jpeg"])
def test_every_codec_has_the_array_frames(tmp_path, pixels, codec):
    expected = np.stack([decode_jpeg(encode_jpeg(frame, 95)) for frame in pixels]) if codec == "jpeg" else pixels
    with stored(tmp_path, codec, pixels) as artifact:
        frames = artifact["frames"]
        assert (frames.shape, frames.dtype, frames.dims) == (pixels.shape, np.uint8, ("frame", "y", "x", "channel"))
        for index in np.s_[:, 3, -1, 2:2, 5:99, ::-2, [6, 0, 0], [], (..., 1), np.s_[1:4, ::4, 9:20]]:
            np.testing.assert_array_equal(frames[index], expected[index], strict=True)
        with pytest.raises(IndexError):
            frames[7]


def test_jpeg_frames_are_decoded_by_every_kind_of_artifact(tmp_path, pixels):
    with (
        stored(tmp_path / "store", "jpeg", pixels) as artifact,
        ArtifactExcerpt(artifact.address, range(2, 5)) as excerpt,
        UnpackedArtifact(artifact.address, tmp_path / "cache") as unpacked,
    ):
        expected = StoredFrames(artifact).rows(0, 7)
        assert artifact.names == ("frame_numbers", "seconds", "data", "offsets")
        assert np.array_equal(excerpt["frames"], expected[2:5])
        assert np.array_equal(unpacked["frames"], expected)
        copy, frames = pickle.loads(pickle.dumps((artifact, artifact["frames"])))
        with copy:
            assert np.array_equal(frames, expected)


def test_frame_numbers_and_timestamps_are_stored(tmp_path, pixels):
    class EveryOther(ArrayVideo):
        def __post_init__(self):
            super().__post_init__()
            self.numbers = self.numbers[::2]

        def blocks(self, rows):
            yield self.pixels[::2]

    recipe = FramesRecipe.resolve({"every": 2, "codec": "lossless"})
    store = Store(tmp_path, create=True)
    with store.create("frames", "0" * 64, recipe=recipe, inputs={"source": "1" * 64}) as out:
        recipe.load(Machine()).extract(EveryOther(pixels), out, lambda done: None)
    with store.open("frames", "0" * 64) as artifact:
        assert artifact["frame_numbers"][:].tolist() == [0, 2, 4, 6]
        np.testing.assert_allclose(artifact["seconds"][:], [0, 0.08, 0.16, 0.24])


def test_a_window_of_jpeg_frames_reads_little_more_than_their_files(tmp_path, monkeypatch):
    pixels, read, sizes = np.stack([texture(240, 320, 0)] * 40), LocalRanges.read, []
    with stored(tmp_path / "small", "jpeg", pixels) as artifact:
        frames, offsets, digest = StoredFrames(artifact), artifact["offsets"][:], artifact.meta["digest"]
        monkeypatch.setattr(LocalRanges, "read", lambda file, a, b: sizes.append(b - a) or read(file, a, b))
        frames.rows(17, 22)
    assert 0 < sum(sizes) <= 3.5 * (offsets[22] - offsets[17])
    monkeypatch.setattr("features.extract.frames.recipe._jpeg_chunk_bytes", lambda *_: 2**20)
    with stored(tmp_path / "as released", "jpeg", pixels) as released:
        assert released.meta["digest"] == digest
