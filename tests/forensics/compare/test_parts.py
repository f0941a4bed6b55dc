"""The building blocks of comparisons: crops, time alignment, values, clip counts and uncertainty."""

from pathlib import Path

import numpy as np
import pytest
from hypothesis import given, settings
from hypothesis import strategies as st

from features.errors import ConfigError
from features.extract.clips.preprocessing.view import CROP_COUNTS
from features.extract.clips.presets import PRESETS
from features.extract.clips.segments import l2_normalise
from features.forensics.clip_files import read_frame_counts
from features.forensics.compare.crops import (
    CROP_ORDERS,
    detect_crop_order,
    explain_permutation,
    match_crops,
    mirror_pairs,
)
from features.forensics.compare.finding import format_number
from features.forensics.compare.jackknife import jackknife, jackknife_mean
from features.forensics.compare.timing import (
    are_same_videos,
    candidate_maps,
    estimate_alignment,
    lexicographic_map,
    retime_map,
    shift_map,
)
from features.forensics.compare.vectors import (
    centre_rows,
    channel_halves,
    correlate_channels,
    cosine_similarity,
    find_matching_half,
    has_unit_norm,
    measure_agreement,
    self_similarity,
    unit_norm_blocks,
)
from features.forensics.match_files import ClipCountRule, best_rules, clip_count_warnings, preset_clip_rules
from tests.forensics.synthetic import features, synthetic_video

Array = np.ndarray


def noise(seed: int, *shape: int) -> Array:
    """Return ReLU-like noise: non-negative values, some of them exactly 0."""
    return np.random.default_rng(seed).normal(0.3, 1, shape).clip(0).astype(np.float32)


class TestCrops:
    def test_orders_are_the_supported_ten_crop_orders(self) -> None:
        assert set(CROP_ORDERS) == {name for name, count in CROP_COUNTS.items() if count == 10}
        assert all(sorted(order) == sorted(CROP_ORDERS["gowtham"]) for order in CROP_ORDERS.values())

    def test_mirror_pairs(self) -> None:
        assert mirror_pairs(CROP_ORDERS["torchvision"]) == [(0, 6), (1, 5), (2, 8), (3, 7), (4, 9)]
        assert mirror_pairs(CROP_ORDERS["gowtham"]) == [(0, 6), (1, 5), (2, 7), (3, 9), (4, 8)]

    @pytest.mark.parametrize("order", CROP_ORDERS)
    def test_order_is_detected_from_mirror_pairs(self, order: str) -> None:
        parts = {name: noise(seed, 20, 64) for seed, name in enumerate(("tl", "tr", "bl", "br", "c"))}
        shown = [name.translate(str.maketrans("lr", "rl"))[:-1] if "-" in name else name for name in CROP_ORDERS[order]]
        ten = np.stack([parts[name] for name in shown], axis=1)
        result = detect_crop_order(ten + 0.3 * noise(9, *ten.shape))
        assert (result.name, result.share) == (order, 1.0)

    def test_crops_of_noise_have_no_order(self) -> None:
        assert detect_crop_order(noise(0, 20, 10, 64)).name == ""

    @given(st.permutations(range(10)))
    @settings(max_examples=20)
    def test_any_permutation_is_found(self, places: list[int]) -> None:
        ten = noise(1, 8, 10, 128)
        result = match_crops(ten, ten[:, places] + 0.1 * noise(2, 8, 10, 128))
        assert result.places == tuple(places)
        assert result.moved == (places != list(range(10)))

    def test_permutation_between_known_orders_is_named(self) -> None:
        assert explain_permutation((0, 1, 4, 2, 3, 5, 6, 9, 7, 8)) == "reordered from torchvision's order to gowtham's"
        assert explain_permutation((5, 6, 7, 8, 9, 0, 1, 2, 3, 4)) == "the frames are mirrored"
        assert explain_permutation((1, 0, 2, 3, 4, 5, 6, 7, 8, 9)) == ""


class TestTime:
    @pytest.mark.integration
    @given(st.integers(1, 60), st.integers(1, 60))
    @settings(max_examples=50)
    def test_every_row_of_a_candidate_map_is_a_mean_of_clips(self, clips: int, rows: int) -> None:
        for guess in candidate_maps(clips, rows):
            assert guess.weights.shape == (len(guess.rows), clips)
            np.testing.assert_allclose(guess.weights.sum(axis=1), 1)
            assert (np.diff(guess.rows) == 1).all() and guess.rows[-1] < rows

    def test_simplest_candidate_comes_first(self) -> None:
        assert [guess.shift for guess in candidate_maps(30, 30)][:3] == [0, -1, 1]
        assert next(candidate_maps(30, 32)).name == ""

    def test_candidate_map_weights(self) -> None:
        assert shift_map(10, 10, 2).weights.argmax(axis=1).reshape(-1).tolist() == [2, 3, 4, 5, 6, 7, 8, 9]
        np.testing.assert_allclose(retime_map(5, 6, 25 / 30, "").weights.toarray()[1], [0.2, 0.8, 0, 0, 0], atol=1e-9)
        # As text 0, 1, 10, 100 to 109, 11, 110, 111 come first: four frames of the first clip, twelve of the seventh.
        first = lexicographic_map(20, 20, 16, 320, 0).weights.toarray()[0]
        assert first[0] == pytest.approx(4 / 16) and first[6] == pytest.approx(12 / 16)

    @pytest.mark.parametrize("rows", [0, 3])
    def test_too_few_clips_cannot_be_aligned(self, rows: int) -> None:
        assert estimate_alignment(noise(0, rows, 1, 8), noise(1, rows, 1, 8)) is None

    def test_several_videos_give_more_evidence_than_one(self) -> None:
        assert not are_same_videos([0.4])
        assert are_same_videos([0.35, 0.23, 0.19, 0.47, 0.42, 0.6, 0.51])
        assert not are_same_videos([0.3, -0.1, 0.1, 0.0, 0.15])

    @given(st.integers(2, 30))
    @settings(max_examples=20)
    def test_self_similarity_is_centred_at_each_time_lag(self, count: int) -> None:
        similarity = self_similarity(noise(count, count, 16))
        for distance in range(count):
            assert np.diagonal(similarity, distance).mean() == pytest.approx(0, abs=1e-5)


class TestVectors:
    def test_centring_constant_features_gives_zeros(self) -> None:
        assert (centre_rows(np.full((5, 4), 3.3, np.float32)) == 0).all()

    def test_features_of_zeros_have_no_direction(self) -> None:
        assert cosine_similarity(np.zeros((2, 3)), np.ones((2, 3))).tolist() == [0, 0]

    @given(st.floats(0.01, 100), st.integers(0, 50))
    @settings(max_examples=20)
    def test_a_factor_is_found_and_changes_no_direction(self, factor: float, seed: int) -> None:
        one = noise(seed, 6, 2, 32)
        result = measure_agreement(one, factor * one)
        assert result.factor == pytest.approx(factor, rel=1e-4)
        assert result.cosine[1] == pytest.approx(1, abs=1e-5)
        assert result.centred == pytest.approx(1, abs=1e-3)

    def test_unit_rows_and_unit_blocks(self) -> None:
        values = noise(0, 12, 3, 16)
        assert not has_unit_norm(values) and has_unit_norm(l2_normalise(values))
        parts = [values[:5], values[5:]]
        divided = np.concatenate([part / np.linalg.norm(part, axis=(0, 2), keepdims=True) for part in parts])
        assert unit_norm_blocks(divided) == [0, 5]
        assert unit_norm_blocks(values) == [] and unit_norm_blocks(l2_normalise(values)) == []


class TestChannels:
    @pytest.mark.integration
    def test_network_is_recognised_by_its_channels_in_another_video(self) -> None:
        one, other = features(synthetic_video(1)), features(synthetic_video(2))
        assert (correlation := correlate_channels(one, other)) is not None and correlation.same
        assert (
            correlation := correlate_channels(one, features(synthetic_video(1), checkpoint=1))
        ) is not None and not correlation.same
        assert correlate_channels(one, other[..., :9]) is None

    @pytest.mark.integration
    def test_concatenated_streams(self) -> None:
        wide = np.concatenate([features(synthetic_video(1)), features(synthetic_video(1), checkpoint=1)], axis=2)
        assert find_matching_half(wide, features(synthetic_video(2), checkpoint=1)) == channel_halves(512)[1]
        assert find_matching_half(wide, features(synthetic_video(2), checkpoint=2)) is None


class TestCounts:
    def test_rules_are_those_of_the_presets(self) -> None:
        rules = preset_clip_rules()
        assert rules[ClipCountRule(16, 16, "repeat-extra")] == ["rtfm"]
        assert {name for names in rules.values() for name in names} <= set(PRESETS)

    @pytest.mark.parametrize(
        ("frames", "clips", "best"),
        [
            # Clip counts of real precomputed features; see the tail rules in `docs/features/clips.md`.
            ({"01_001": 764, "01_047": 1056}, (48, 67), "repeat-extra"),
            ({"Assault006": 8096, "Abuse": 100}, (506, 7), "repeat"),
            ({"a": 481, "b": 480}, (30, 29), "drop-last"),
            ({"v_GGSY1Qvo990": 355}, (5,), "one-more"),
        ],
    )
    def test_rule_is_inferred_from_the_counts(self, frames: dict[str, int], clips: tuple[int, ...], best: str) -> None:
        counts = {name: (count, created) for (name, count), created in zip(frames.items(), clips, strict=True)}
        assert [rule.tail for rule in best_rules(counts)] == [best]
        assert clip_count_warnings(counts) == {}

    def test_mismatching_videos_are_reported_with_both_counts(self) -> None:
        clips = {"a": (160, 10), "b": (325, 20), "x": (330, 20), "c": (330, 21), "d": (330, 24), "e": (900, 4)}
        remarks = clip_count_warnings(clips)
        assert remarks["c"] == (
            "21 clips, 20 expected for 330 frames (clips of 16 frames, tail 'drop'): a different tail rule, or "
            "one frame more or fewer was decoded"
        )
        assert remarks["d"].endswith("re-timed by a factor of 1.20, or a different video")
        assert set(remarks) == {"c", "d", "e"}

    def test_nothing_fits(self) -> None:
        assert best_rules({"a": (100, 77)}) == {}

    @pytest.mark.parametrize(("name", "text"), [("n.txt", "a 100\nb,1,133\n\n"), ("n.json", '{"a": 100, "b": 133}')])
    def test_frame_counts_are_read(self, name: str, text: str, tmp_path: Path) -> None:
        (tmp_path / name).write_text(text)
        assert read_frame_counts(tmp_path / name) == {"a": 100, "b": 133}

    @pytest.mark.parametrize(("name", "text"), [
        ("n.txt", "a many\n"), ("n.txt", "01_002\n"), ("n.txt", "a 100\na 101\n"), ("n.json", "[1, 2]"),
        ("n.json", "{"),
    ])  # fmt: skip
    def test_invalid_frame_lists_are_rejected(self, name: str, text: str, tmp_path: Path) -> None:
        (tmp_path / name).write_text(text)
        with pytest.raises(ConfigError, match="is not a valid list of frames"):
            read_frame_counts(tmp_path / name)


class TestUncertainty:
    def test_mean_is_significant_only_if_far_from_zero(self) -> None:
        values = np.random.default_rng(0).normal(0, 1, 200)
        assert not jackknife_mean(values - values.mean() + 0.05).clear
        assert jackknife_mean(values - values.mean() + 1).clear

    def test_too_few_samples_are_not_significant(self) -> None:
        assert not jackknife(5.0, np.array([5.0, 5.0])).clear


@pytest.mark.parametrize(
    ("value", "said"), [(0.91234, "0.9123"), (0.9999987, "0.9999987"), (1.0, "1"), (233.61, "233.6")]
)
def test_numbers_near_one_keep_enough_digits(value: float, said: str) -> None:
    assert format_number(value) == said
