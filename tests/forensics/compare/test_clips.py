"""Comparing two sets of clip features: each injected difference is identified."""

from collections.abc import Callable

import numpy as np
import pytest

from features.extract.clips.segments import SEGMENT_RULES, l2_normalise, segment_means
from features.forensics.compare.clips import MAX_COMPARED_CLIPS, compare_clips
from features.forensics.compare.finding import DiffResult
from tests.forensics.synthetic import FRAMES, clip_sets, features, synthetic_video

Array = np.ndarray
AS_TEXT = tuple(sorted(range(FRAMES), key=str))
FROM_ONE = tuple(int(name) - 1 for name in sorted(map(str, range(1, FRAMES + 1))))
AT_30_FPS = tuple(frame * 25 // 30 for frame in range(FRAMES * 30 // 25))


@pytest.fixture(scope="module")
def pixels() -> Array:
    return synthetic_video()


@pytest.fixture(scope="module")
def plain(pixels: Array) -> Array:
    """(20, 1, 256): one view of each clip."""
    return features(pixels)


@pytest.fixture(scope="module")
def ten(pixels: Array) -> Array:
    """(20, 10, 256): ten crops of each clip."""
    return features(pixels, crops="torchvision")


def findings_on(found: DiffResult, topic: str) -> str:
    """Return the findings on a topic, joined into one string."""
    return "; ".join(finding.said for finding in found.findings if finding.topic == topic)


def test_a_set_is_equal_to_itself(plain: Array) -> None:
    result = compare_clips(*clip_sets(plain, plain))
    assert result.equal
    assert result.verdict == "equal: all values are identical"


def test_rounding_errors_count_as_equal_and_are_reported(plain: Array) -> None:
    result = compare_clips(*clip_sets(plain, plain * np.float32(1 + 1e-6)))
    assert result.equal
    assert "max relative difference" in result.verdict


def test_nan_is_never_equal(plain: Array) -> None:
    holed = plain.copy()
    holed[3, 0, 7] = np.nan
    for one, other in ((plain, holed), (holed, plain), (holed, holed)):
        result = compare_clips(*clip_sets(one, other))
        assert not result.equal and findings_on(result, "values") == "some values are not finite; recompute them"


@pytest.mark.integration
@pytest.mark.parametrize(
    ("changes", "topic", "words"),
    [
        ({"mean": 114.75, "std": 57.375}, "verdict", "and clips, but different preprocessing: scaling"),
        ({"mean": 0.0, "std": 1.0}, "verdict", "b's input was not scaled, as with raw 0..255 pixels"),
        (
            {"eps": 1e-5},
            "verdict",
            "the same features up to a constant factor, possibly from a different BatchNorm epsilon",
        ),
        ({"mirrored": True}, "verdict", "same network and weights, but different frames or very different"),
        ({"checkpoint": 1}, "verdict", "unrelated channels: a different network, layer or checkpoint"),
        ({"checkpoint": 1}, "channels", "channels do not correspond"),
        ({"tail": "repeat-extra"}, "tail", "b has 1 extra clip at the end: a different tail rule"),
        ({"frames": tuple(range(32, FRAMES))}, "time", "b begins 2 clips later, about 32 frames of a"),
        ({"frames": AT_30_FPS}, "time", "clip duration ratio 0.833, as if re-timed from 25 to 30 frames per second"),
        ({"frames": AT_30_FPS}, "verdict", "the same apart from timing"),
        ({"frames": AS_TEXT}, "time", "b: its frames are in the order of names sorted as text"),
        ({"frames": FROM_ONE}, "time", "b: its frames are in the order of names sorted as text ("),
    ],
)
def test_each_difference_is_named(
    changes: dict[str, object], topic: str, words: str, pixels: Array, plain: Array
) -> None:
    result = compare_clips(*clip_sets(plain, features(pixels, **changes), frames=FRAMES))
    assert not result.equal
    assert words in findings_on(result, topic)


@pytest.mark.parametrize(
    ("crops", "mirrored", "words"),
    [
        ("gowtham", False, "b's crops are a's 0 1 4 2 3 5 6 9 7 8: reordered from torchvision's order to gowtham's"),
        ("centre-first", False, "reordered from torchvision's order to centre-first's"),
        ("torchvision", True, "b's crops are a's 5 6 7 8 9 0 1 2 3 4: the frames are mirrored"),
    ],
)
def test_reordered_crops_are_matched(crops: str, mirrored: bool, words: str, pixels: Array, ten: Array) -> None:
    result = compare_clips(*clip_sets(ten, features(pixels, crops=crops, mirrored=mirrored)))
    assert words in findings_on(result, "crops")
    assert result.verdict == "the values are equal, apart from the differences listed above"


def test_one_crop_is_found_among_ten(ten: Array) -> None:
    result = compare_clips(*clip_sets(ten, ten[:, 4:5]))
    assert findings_on(result, "crops") == "crops of a found in b: 4 at 0"
    assert result.verdict == "the values are equal, apart from the differences listed above"


@pytest.mark.parametrize("frames", [5, 8, 11])
def test_sub_clip_shift_is_reported_in_frames(frames: int, pixels: Array, plain: Array) -> None:
    result = compare_clips(*clip_sets(plain, features(pixels, frames=tuple(range(frames, FRAMES)))))
    assert "clips later, about" in findings_on(result, "time")
    assert float(result.figures["drift"]) * 16 == pytest.approx(frames, abs=2)  # type: ignore[arg-type]
    assert result.verdict == "the same apart from timing, as far as interpolated clips can show"


@pytest.mark.parametrize("rule", SEGMENT_RULES)
@pytest.mark.parametrize("divided", [True, False])
def test_normalised_segments_are_traced_to_their_clips(rule: str, divided: bool, plain: Array) -> None:
    means = segment_means(plain, SEGMENT_RULES[rule](len(plain), 32))
    result = compare_clips(*clip_sets(plain, l2_normalise(means) if divided else means))
    assert f"by the rule {rule} (1 by feature values" in findings_on(result, "time")
    assert ("b was divided by the L2 norm of each feature" in findings_on(result, "norm")) is divided
    assert result.verdict == (
        "the same features, but normalised differently"
        if divided
        else "the values are equal, apart from the differences listed above"
    )


def test_segments_may_be_the_first_set(plain: Array) -> None:
    means = segment_means(plain, SEGMENT_RULES["linspace"](len(plain), 32))
    assert "a: its rows are segments of the clips" in findings_on(compare_clips(*clip_sets(means, plain)), "time")


def test_batchwise_normalisation_is_distinguished_from_scaling(ten: Array) -> None:
    batches = [ten[:8], ten[8:16], ten[16:]]
    divided = np.concatenate([batch / np.linalg.norm(batch, axis=(0, 2), keepdims=True) for batch in batches])
    result = compare_clips(*clip_sets(ten, divided))
    assert findings_on(result, "norm") == (
        "b was divided by the L2 norm of whole batches of clips, which begin at clip 0, 8, 16"
    )


def test_differing_stream_of_a_concatenation_is_named(pixels: Array, plain: Array) -> None:
    """The flow's second component replaced by its first, as in the released extractor of AR-Net."""
    flow, twice = features(pixels[..., :2]), features(pixels[..., [0, 0]])
    result = compare_clips(*clip_sets(np.concatenate([plain, flow], 2), np.concatenate([plain, twice], 2)))
    assert "the first half of the channels agrees, the last does not" in findings_on(result, "halves")


def test_single_stream_is_found_in_a_concatenation(pixels: Array, plain: Array) -> None:
    streams = np.concatenate([plain, features(pixels[..., :2], checkpoint=3)], axis=2)
    result = compare_clips(*clip_sets(streams, plain))
    assert findings_on(result, "channels").startswith("b's channels are the first 256 of a's")
    assert result.verdict == "the values are equal, apart from the differences listed above"


def test_different_dimensions_are_compared_by_self_similarity(pixels: Array, plain: Array) -> None:
    other = features(pixels, checkpoint=5)[..., :200]
    result = compare_clips(*clip_sets(plain, other))
    assert "by self-similarity" in findings_on(result, "time")
    assert result.verdict == "probably the same video, different feature dimensions: the values cannot be compared"


def test_different_video_is_not_reported_as_the_same(plain: Array) -> None:
    result = compare_clips(*clip_sets(plain, features(synthetic_video(5))))
    assert "no evidence that both are from the same video" in findings_on(result, "time")
    assert result.verdict.startswith("same network and weights, but different frames")
    assert "time" not in result.figures


def test_too_few_clips_cannot_be_aligned(plain: Array) -> None:
    assert (
        findings_on(compare_clips(*clip_sets(plain[:3], 2 * plain[:3])), "time")
        == "too few clips to align them in time"
    )


def test_equality_covers_all_clips_of_long_videos() -> None:
    long = np.random.default_rng(0).random((MAX_COMPARED_CLIPS + 50, 1, 8), np.float32)
    other = long.copy()
    other[-1] += 1
    assert compare_clips(*clip_sets(long, long.copy())).equal
    assert not compare_clips(*clip_sets(long, other)).equal


class Counting:
    """A feature array that records the largest number of clips read at once."""

    def __init__(self, values: Array) -> None:
        self.values, self.most = values, 0

    @property
    def shape(self) -> tuple[int, ...]:
        return self.values.shape

    def __getitem__(self, index: slice) -> Array:
        rows = self.values[index]
        self.most = max(self.most, len(rows))
        return rows


@pytest.mark.parametrize("change", [lambda values: values, lambda values: values + 1])
def test_clips_in_memory_are_bounded(change: Callable[[Array], Array]) -> None:
    values = np.random.default_rng(0).random((3 * MAX_COMPARED_CLIPS, 1, 8), np.float32)
    one, other = (Counting(entry) for entry in (values, change(values)))
    compare_clips(*clip_sets(one, other))  # type: ignore[arg-type]
    assert max(one.most, other.most) <= MAX_COMPARED_CLIPS
