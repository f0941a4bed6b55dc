"""The `clips` feature: embeddings and their frame ranges, written to the store."""

import threading

import numpy as np
import pytest

from features.errors import ConfigError, SourceError
from features.extract.clips.preprocessing import batches
from features.extract.clips.recipe import ClipsRecipe
from features.extract.clips.table import read_clips
from features.extract.feature import Machine
from features.extract.prefetch import prefetch
from features.recipe import Weights
from tests.extract.clips.mock_video import MockVideo
from tests.extract.clips.tiny import VIEW, Tiny

RAW = {"mean": (0, 0, 0), "std": (1, 1, 1)}
TINY = {"backend": "tiny", "weights": "random", **VIEW, **RAW}
LEVELS = {"mean": 0, "std": 1, "bound": 20}


def numbered_frames(frames: int, height: int = 20, width: int = 30) -> np.ndarray:
    """Return uint8 (frames, height, width, 3): frame i has the value i, plus 40 in its left half."""
    pixels = np.zeros((frames, height, width, 3), np.uint8)
    pixels += np.arange(frames, dtype=np.uint8)[:, None, None, None]
    pixels[:, :, : width // 2] += 40
    return pixels


class TestFrameRanges:
    def test_each_clip_has_features_and_a_frame_range(self, extract):
        clips = read_clips(extract(MockVideo(numbered_frames(10)), TINY))
        assert (clips.features.shape, clips.features.dtype) == ((2, 1, 9), np.float32)
        assert (clips.start.tolist(), clips.stop.tolist(), clips.valid.tolist()) == ([0, 4], [4, 8], [4, 4])
        np.testing.assert_allclose(clips.features[:, 0, 3], [41.5, 45.5])
        np.testing.assert_allclose(clips.features[:, 0, 6], [20, 24])

    def test_repeated_last_frame_is_used_but_not_counted_as_valid(self, extract):
        clips = read_clips(extract(MockVideo(numbered_frames(6)), TINY | {"tail": "repeat"}))
        assert (clips.stop.tolist(), clips.valid.tolist()) == ([4, 6], [4, 2])
        np.testing.assert_allclose(clips.features[1, 0, 3], 40 + np.mean([4, 5, 5, 5]))

    def test_overlapping_clips_use_their_own_frames(self, extract):
        clips = read_clips(extract(MockVideo(numbered_frames(9)), TINY | {"stride": 1}))
        assert clips.start.tolist() == [0, 1, 2, 3, 4, 5]
        np.testing.assert_allclose(clips.features[:, 0, 3], 41.5 + np.arange(6))

    @pytest.mark.parametrize("shown", [(0,), (2,), (0, 3)])
    def test_frame_subset_keeps_the_clip_range(self, extract, monkeypatch, shown):
        shapes = []
        monkeypatch.setattr(Tiny, "seen", lambda self, clips: shapes.append(clips.shape))
        clips = read_clips(extract(MockVideo(numbered_frames(10)), TINY | {"shown": shown, "tail": "repeat"}))
        assert list(zip(clips.start, clips.stop, strict=True)) == [(0, 4), (4, 8), (8, 10)]
        frames = np.minimum(np.array([[0], [4], [8]]) + shown, 9)
        np.testing.assert_allclose(clips.features[:, 0, 3], 40 + frames.mean(axis=1))
        assert {shape[2] for shape in shapes} == {len(shown)}

    @pytest.mark.parametrize("shown", [(4,), (1, 0), (0, 0), (0, 1, 2, 3), ()])
    def test_invalid_frame_subset_is_rejected(self, extract, shown):
        with pytest.raises(ConfigError, match="shown"):
            extract(MockVideo(numbered_frames(10)), TINY | {"shown": shown})

    def test_resampling_uses_timestamps_and_keeps_input_frame_numbers(self, extract):
        seconds = np.concatenate([np.arange(8) / 8, 1 + np.arange(8) / 4])  # 8 frames a second, then 4
        clips = read_clips(
            extract(MockVideo(numbered_frames(16), seconds), TINY | {"fps": 4, "length": 2, "stride": 2})
        )
        assert list(zip(clips.start, clips.stop, strict=True)) == [
            (0, 3),
            (4, 7),
            (8, 10),
            (10, 12),
            (12, 14),
            (14, 16),
        ]
        np.testing.assert_allclose(clips.features[:, 0, 6], 20 + np.array([0, 4, 8, 10, 12, 14]))

    def test_each_step_has_its_own_frame_range(self, extract):
        entry = TINY | {"length": None, "stride": None, "tail": "whole", "pooling": "steps"}
        clips = read_clips(extract(MockVideo(numbered_frames(9)), entry))
        assert list(zip(clips.start, clips.stop, strict=True)) == [(0, 4), (2, 6), (4, 8), (6, 9)]
        np.testing.assert_allclose(clips.features[:, 0, 6], [20, 22, 24, 26])

    @pytest.mark.parametrize(
        ("frames", "tail", "last"),
        [(9, "repeat", [(8, 9, 1)]), (11, "repeat", [(8, 11, 3), (10, 11, 1)]), (8, "repeat-extra", [(7, 8, 1)])],
    )
    def test_steps_that_start_in_the_padding_are_dropped(self, extract, frames, tail, last):
        entry = TINY | {"length": 8, "stride": 8, "tail": tail, "pooling": "steps"}
        clips = read_clips(extract(MockVideo(numbered_frames(frames)), entry))
        assert list(zip(clips.start, clips.stop, clips.valid, strict=True)) == [(0, 4, 4), (2, 6, 4), (4, 8, 4), *last]
        np.testing.assert_allclose(clips.features[:, 0, 6], 20 + clips.start)

    @pytest.mark.parametrize(
        ("frames", "tail", "message"),
        [
            (3, "drop", r"film.mp4: 3 frames are too few for a clip of 4 \(tail rule 'drop'\); exclude the video"),
            (4, "one-more", "4 frames are too few"),
        ],
    )
    def test_video_shorter_than_a_clip_is_rejected(self, extract, frames, tail, message):
        with pytest.raises(SourceError, match=message):
            extract(MockVideo(numbered_frames(frames)), TINY | {"tail": tail})

    def test_non_finite_features_fail_the_video_and_report_the_frame(self, extract, monkeypatch):
        embed = Tiny.embed
        monkeypatch.setattr(Tiny, "embed", lambda *args: np.where(embed(*args) > 44, np.nan, embed(*args)))
        with pytest.raises(
            SourceError, match=r"film.mp4: features from frame \d+ on contain values that are not finite"
        ):
            extract(MockVideo(numbered_frames(10)), TINY)

    def test_video_too_long_for_one_clip_is_rejected(self, extract):
        video = MockVideo(np.zeros((2001, 2, 2, 3), np.uint8))
        with pytest.raises(SourceError, match="2001 frames are too many for one clip"):
            extract(video, TINY | {"length": None, "stride": None, "tail": "whole"})


class TestPreprocessing:
    def test_channels_are_normalised(self, extract):
        video = MockVideo(np.full((4, 20, 20, 3), (10, 20, 30), np.uint8))
        normalisation = {"mean": (10, 0, 0), "std": (1, 2, 10)}
        np.testing.assert_allclose(read_clips(extract(video, TINY | normalisation)).features[0, 0, :3], [0, 10, 3])

    def test_bgr_option_reverses_the_channels(self, extract):
        video = MockVideo(np.full((4, 20, 20, 3), (10, 20, 30), np.uint8))
        clips = read_clips(extract(video, TINY | {"colour": "bgr"}))
        np.testing.assert_allclose(clips.features[0, 0, :3], [30, 20, 10])

    def test_features_follow_the_crop_order(self, extract):
        pixels = np.zeros((4, 20, 30, 3), np.uint8)
        pixels[:, :10, :15] = 100  # the top left quarter
        clips = read_clips(extract(MockVideo(pixels), TINY | {"crops": "torchvision", "side": 16}))
        assert clips.features.shape == (1, 10, 9)
        covered = np.array([10 * 15, 10 * 1, 6 * 15, 6 * 1, 8 * 8]) / 16**2
        np.testing.assert_allclose(clips.features[0, :5, 0], 100 * covered, rtol=1e-5)
        # Mirroring swaps the left and right crops, and keeps their means.
        np.testing.assert_allclose(clips.features[0][[6, 5, 8, 7], 0], clips.features[0, :4, 0], atol=1e-4)

    def test_image_smaller_than_the_crop_is_rejected(self, extract):
        with pytest.raises(SourceError, match="a crop of 24 x 24 does not fit an image of 30 x 20; choose a resize"):
            extract(MockVideo(numbered_frames(4)), TINY | {"crops": "centre", "side": 24})


class TestFlow:
    flow = np.arange(7)[:, None, None, None] * np.ones((1, 2, 20, 30)) * np.array([1, -1])[:, None, None]

    def levels(self, vectors):
        return np.rint(255 * (np.clip(vectors, -20, 20) + 20) / 40)

    def see(self, extract, changes=(), **flow):
        entry = TINY | {"stream": "flow", "flow": LEVELS | flow} | dict(changes)
        return read_clips(extract(MockVideo(numbered_frames(8)), entry, flow=self.flow))

    def test_clip_uses_the_flow_from_each_of_its_frames(self, extract):
        clips = self.see(extract)
        rows = np.array([[0, 1, 2, 3], [4, 5, 6, 6]])  # the last frame has no flow and reuses the previous row
        expected = np.stack([self.levels(rows).mean(axis=1), self.levels(-rows).mean(axis=1)], axis=1)
        np.testing.assert_allclose(clips.features[:, 0, :2], expected, rtol=1e-6)

    def test_xx_components_reproduce_the_reference_bug(self, extract):
        clips = self.see(extract, components="xx")
        np.testing.assert_allclose(clips.features[..., 1], clips.features[..., 0])

    def test_resized_vectors_scale_with_the_image(self, extract):
        larger = {"resize": {"rule": "exact", "size": (40, 90)}}
        clips = self.see(extract, larger, at="resized")
        np.testing.assert_allclose(clips.features[0, 0, 4], self.levels(np.zeros(1))[0])
        np.testing.assert_allclose(clips.features[0, 0, 0], self.levels(3 * np.arange(4)).mean())
        np.testing.assert_allclose(clips.features[0, 0, 1], self.levels(-2 * np.arange(4)).mean())

    @pytest.mark.parametrize(("at", "scale"), [("source", [1, 1]), ("resized", [3, 2])])
    def test_flow_has_its_own_size_padding_bound_and_normalisation(self, extract, monkeypatch, at, scale):
        inputs = []
        monkeypatch.setattr(Tiny, "seen", lambda self, clips: inputs.append(clips.copy()))
        self.see(extract, at=at, resize={"rule": "exact", "size": (40, 90)}, multiple=16, bound=7, mean=100, std=4)

        vectors = np.clip(np.multiply([3, -3], scale), -7, 7)
        assert inputs[0].shape[1:] == (2, 4, 48, 96)
        np.testing.assert_allclose(inputs[0][0, :, 3, 0, 0], (np.rint(255 * (vectors + 7) / 14) - 100) / 4)

    def test_vectors_of_the_source_keep_their_length(self, extract):
        larger = {"resize": {"rule": "exact", "size": (40, 90)}}
        clips = self.see(extract, larger, at="source")
        np.testing.assert_allclose(clips.features[0, 0, 0], self.levels(np.arange(4)).mean())

    @pytest.mark.parametrize("at", ["source", "resized"])
    def test_mirroring_negates_horizontal_flow(self, extract, at):
        clips = self.see(extract, {"crops": "torchvision", "side": 20}, at=at)
        plain, mirrored = clips.features[0, 0, :2], clips.features[0, 5, :2]
        np.testing.assert_allclose(mirrored, [255 - plain[0], plain[1]], atol=0.5)

    def test_streams_are_concatenated(self, extract):
        entry = TINY | {"stream": "both", "flow": LEVELS}
        both = read_clips(extract(MockVideo(numbered_frames(8)), entry, flow=self.flow)).features[:]
        rgb = read_clips(extract(MockVideo(numbered_frames(8)), TINY)).features[:]
        assert np.array_equal(both, np.concatenate([rgb, self.see(extract).features[:]], axis=2))

    def test_a_single_frame_has_no_flow(self, extract):
        entry = TINY | {"stream": "flow", "flow": LEVELS, "length": 1, "stride": 1}
        with pytest.raises(SourceError, match="a single frame has no flow"):
            extract(MockVideo(numbered_frames(1)), entry, flow=self.flow[:0])


class TestBatches:
    @pytest.mark.parametrize("batch", [1, 3, 7, 64])
    @pytest.mark.parametrize("changes", [{"stride": 3}, {"crops": "gowtham", "side": 16}, {"tail": "repeat-extra"}])
    def test_batch_size_does_not_affect_features(self, extract, batch, changes):
        noise = MockVideo(np.random.default_rng(0).integers(0, 256, (23, 20, 30, 3), np.uint8))
        one, other = (read_clips(extract(noise, TINY | changes, batch=size)) for size in (4, batch))
        assert np.array_equal(one.features[:], other.features[:]) and np.array_equal(one.start, other.start)

    def test_clips_of_different_lengths_do_not_share_a_batch(self, extract):
        long = {"length": None, "stride": None, "tail": "long", "pooling": "steps"}
        video = MockVideo(np.zeros((1700, 2, 4, 3), np.uint8))
        clips = read_clips(extract(video, TINY | long))
        assert clips.start.tolist()[:2] == [1, 3] and clips.stop[-1] == 1699

    def test_frames_per_batch_do_not_depend_on_clip_length(self, extract, monkeypatch):
        shapes = []
        monkeypatch.setattr(Tiny, "seen", lambda self, clips: shapes.append(clips.shape))
        extract(MockVideo(numbered_frames(129)), TINY | {"length": 32, "stride": 32}, batch=8)
        extract(MockVideo(numbered_frames(128)), TINY | {"length": 64, "stride": 64}, batch=4)
        assert [(shape[0], shape[2]) for shape in shapes] == [(2, 32), (2, 32), (1, 64), (1, 64)]

    def test_shorter_clips_give_larger_batches(self, extract, monkeypatch):
        shapes = []
        monkeypatch.setattr(Tiny, "seen", lambda self, clips: shapes.append(clips.shape))
        extract(MockVideo(numbered_frames(64)), TINY | {"length": 1, "stride": 1}, batch=4)
        assert [shape[0] for shape in shapes] == [32, 32]

    def test_frame_buffer_is_bounded(self, extract, monkeypatch):
        held = []
        forget = batches.FrameBuffer.forget

        def watched(frames, before):
            forget(frames, before)
            held.append(len(frames._streams["rgb"]._pictures))

        monkeypatch.setattr(batches.FrameBuffer, "forget", watched)
        extract(MockVideo(np.zeros((400, 8, 8, 3), np.uint8)), TINY | {"stride": 2}, batch=1)
        assert max(held) <= 6 + 16  # two clips, and a block

    def test_unused_frames_are_not_preprocessed(self, extract, monkeypatch):
        prepared = []
        resized = "features.extract.clips.preprocessing.streams.resize_image"
        monkeypatch.setattr(resized, lambda frame, how: prepared.append(int(frame[0, 0, 0]) - 40) or frame)
        extract(MockVideo(numbered_frames(23)), TINY | {"stride": 10})
        assert prepared == [0, 1, 2, 3, 10, 11, 12, 13]

    def test_progress_reaches_the_last_used_frame(self, extract):
        reported = []
        extract(MockVideo(numbered_frames(40)), TINY, progress=reported.append, batch=1)
        assert reported == sorted(reported) and reported[-1] == 40


class TestPrefetch:
    def test_items_come_in_order_from_another_thread(self):
        source = ((number, threading.get_ident()) for number in range(5))
        items = list(prefetch(source))
        assert [number for number, _ in items] == list(range(5))
        assert {thread for _, thread in items}.isdisjoint({threading.get_ident()})

    def test_next_item_is_produced_in_advance(self):
        started = threading.Event()

        def items():
            yield 1
            started.set()
            yield 2

        iterator = prefetch(items())
        assert next(iterator) == 1
        assert started.wait(5)
        iterator.close()

    def test_errors_propagate(self):
        def items():
            yield 1
            raise SourceError("the video ends")

        iterator = prefetch(items())
        next(iterator)
        with pytest.raises(SourceError, match="the video ends"):
            next(iterator)

    def test_closing_early_closes_the_source(self):
        closed = threading.Event()

        def items():
            try:
                yield from range(10)
            finally:
                closed.set()

        iterator = prefetch(items())
        next(iterator)
        iterator.close()
        assert closed.is_set()


class TestStatistics:
    def test_value_statistics_and_clip_rule_are_recorded(self, extract):
        artifact = extract(MockVideo(numbered_frames(12)), TINY)
        statistics, values = artifact.meta["statistics"], np.float64(read_clips(artifact).features[:])
        assert statistics["clips"] == 3
        assert statistics["values"]["mean"] == pytest.approx(values.mean())
        assert statistics["values"]["std"] == pytest.approx(values.std())
        assert (statistics["values"]["min"], statistics["values"]["max"]) == (values.min(), values.max())
        norms = np.linalg.norm(values, axis=2)
        assert [statistics["norms"][name] for name in ("min", "mean", "max")] == pytest.approx(
            [norms.min(), norms.mean(), norms.max()]
        )
        assert statistics["crop_means"] == pytest.approx([values.mean()])
        assert statistics["clip_rule"] == {"length": 4, "stride": 4, "tail": "drop"}

    def test_zero_fraction_is_over_all_values(self, extract):
        pixels = np.zeros((8, 20, 30, 3), np.uint8)
        pixels[4:, :, 15:] = 9
        statistics = extract(MockVideo(pixels), TINY).meta["statistics"]
        assert statistics["values"]["zeros"] == pytest.approx((9 + 3) / 18)

    def test_each_crop_has_its_mean(self, extract):
        artifact = extract(MockVideo(numbered_frames(8)), TINY | {"crops": "centre-corners", "side": 16})
        means = read_clips(artifact).features[:].mean(axis=(0, 2))
        assert artifact.meta["statistics"]["crop_means"] == pytest.approx(means.tolist(), rel=1e-6)

    def test_random_weights_are_marked_and_logged(self, extract, context, caplog):
        assert extract(MockVideo(numbered_frames(8)), TINY).untrained
        assert "the network has random weights, so its features are meaningless" in caplog.text
        recipe = ClipsRecipe.resolve(TINY, context)
        trained = recipe.source.model_copy(update={"weights": Weights(name="net.pt", sha256="0" * 64)})
        assert "untrained" not in trained.load(Machine()).remarks() and recipe.untrained


class TestRecipe:
    def test_flow_is_read_only_for_the_flow_stream(self, context):
        assert ClipsRecipe.resolve(TINY, context).reads == ()
        assert ClipsRecipe.resolve(TINY | {"stream": "both", "flow": {}}, context).reads == ("flow",)

    def test_estimated_bytes_follow_the_clip_count(self, extract, context):
        recipe = ClipsRecipe.resolve(TINY, context)
        assert recipe.estimated_bytes(400, 20, 30) == 100 * (4 * 9 + 24)

    @pytest.mark.parametrize("role", ["weights", "flow_weights"])
    def test_weights_are_found_in_the_folders_of_the_config(self, context, tmp_path, role):
        (tmp_path / "net.pt").write_bytes(b"numbers")
        stream = {"stream": "rgb"} if role == "weights" else {"stream": "flow", "flow": {}}
        recipe = ClipsRecipe.resolve({**TINY, **stream, "weights": None, role: "net.pt"}, context)
        assert getattr(recipe.source, role).name == "net.pt"

    @pytest.mark.parametrize(
        ("changes", "message"),
        [
            ({"lenght": 16}, r"clips backend 'tiny' has no parameter 'lenght' \(did you mean 'length'\?\)"),
            ({"view": {}}, "has no parameter 'view'"),
            ({"stride": None}, "tail 'drop' needs 'length' and 'stride'"),
            ({"tail": "whole"}, "tail 'whole' does not take 'length' and 'stride'"),
            ({"side": 224}, "crops 'whole' do not take the option 'side'"),
            ({"crops": "centre"}, "crops 'centre' need the option 'side'"),
            ({"stream": "flow"}, "stream 'flow' needs 'flow'"),
            ({"flow": {}}, "stream 'rgb' does not take 'flow'"),
            ({"std": (1, 0, 1)}, "std: expected numbers above 0"),
            ({"resize": {"rule": "shorter"}}, "resize: rule 'shorter' takes one number as size"),
            ({"weights": "a.pt", "flow_weights": "a.pt"}, "'flow_weights' is set, but the flow stream is not used"),
            (
                {"stream": "both", "flow": {}, "weights": "a.pt"},
                "needs 'flow_weights'; set it to a file name; or, for an untrained",
            ),
            ({"flow_weights": "a.pt"}, "'weights: random' applies to all its networks; remove 'flow_weights'"),
            (
                {"weights": None},
                "clips backend 'tiny' needs 'weights'; set it to a file name; or, for an untrained network, set wei",
            ),
            ({"stream": "flow", "flow": {}, "fps": 5}, r"5 fps skips frames; set frames: \{fps: 5\}"),
        ],
    )
    def test_invalid_entry_is_rejected(self, context, tmp_path, changes, message):
        (tmp_path / "a.pt").write_bytes(b"numbers")
        with pytest.raises(ConfigError, match=message):
            ClipsRecipe.resolve(TINY | changes, context)
