"""An audit detects each injected fault and passes valid scores."""

import re
from collections.abc import Callable
from pathlib import Path

import numpy as np
import pytest
from hypothesis import given, settings
from hypothesis import strategies as st

from features.errors import DatasetError
from features.evaluate.baselines.oracles import perfect_video_label
from features.evaluate.metrics.alarm_level import AlarmMetrics
from features.evaluate.protocols import PROTOCOLS, gaussian_smooth, minmax_normalise
from features.forensics.audit import PUBLISHED_RESULTS, AlarmOptions, Audit, audit
from features.forensics.audit_checks import check_boundaries, measure_boundaries
from features.forensics.audit_page import alarm_columns, published_rows, undefined_reasons
from features.forensics.score_layout import SCORE_LAYOUTS, ScoreLayout, infer_layout, infer_row_layout
from tests.evaluate.truths import shanghaitech, synthetic_test_set

pytestmark = pytest.mark.integration

Scores = dict[str, np.ndarray]


@pytest.fixture(scope="module")
def labels() -> Scores:
    return synthetic_test_set()


@pytest.fixture(scope="module")
def real_labels(shared: Path) -> Scores:
    """The test videos of ShanghaiTech's weak split."""
    return shanghaitech()


@pytest.fixture(scope="module")
def sound(labels: Scores) -> Scores:
    return valid_scores(labels)


@pytest.fixture(scope="module")
def real_sound(real_labels: Scores) -> Scores:
    return valid_scores(real_labels)


def valid_scores(labels: Scores) -> Scores:
    """Return frame scores from a detector that separates videos well and frames moderately."""
    random = np.random.default_rng(0)
    scores = {}
    for video, row in labels.items():
        walk = random.normal(0, 0.3) + np.cumsum(random.normal(0, 0.02, len(row)))
        scores[video] = 1 / (1 + np.exp(-(walk + 1.5 * row.any() + 0.8 * row - 2)))
    return scores


@pytest.fixture(scope="module")
def passed(labels: Scores, sound: Scores) -> Audit:
    """The audit of those scores, with default options."""
    return audit(sound, labels)


def clips(scores: Scores, count: Callable[[int], int]) -> Scores:
    """Return one score per clip, taken from its first frame."""
    return {video: row[np.minimum(16 * np.arange(count(len(row))), len(row) - 1)] for video, row in scores.items()}


def state(found: Audit, name: str) -> str:
    return next(check.state for check in found.checks if check.name == name)


def message(found: Audit, name: str) -> str:
    return next(check.says for check in found.checks if check.name == name)


@pytest.mark.shared
def test_valid_scores_pass_every_check(real_labels: Scores, real_sound: Scores) -> None:
    result = audit(real_sound, real_labels, name="sound", dataset="shanghaitech-weak")
    assert result.passed and {check.state for check in result.checks} == {"pass"}
    assert (result.videos, result.abnormal_videos, result.frames, result.abnormal_frames) == (199, 44, 141_870, 7_962)
    assert result.figure("perfect video label", "micro_auc") == pytest.approx(0.9645, abs=5e-5)
    assert result.figure("minus video length", "auc_abnormal") == pytest.approx(0.6150, abs=5e-5)


@pytest.mark.shared
def test_perfect_video_label_fails_temporal_localisation(real_labels: Scores) -> None:
    result = audit({video: perfect_video_label(row) for video, row in real_labels.items()}, real_labels)
    assert (state(result, "ties"), state(result, "change within videos")) == ("fail", "fail")
    assert state(result, "found within videos") == "fail"
    assert "AUC on abnormal videos 50.00, middle of the video alone gives 77.66" in message(
        result, "found within videos"
    )


@pytest.mark.shared
def test_scores_that_are_the_videos_length_fail(real_labels: Scores) -> None:
    random = np.random.default_rng(1)
    result = audit({video: random.random(len(row)) - len(row) for video, row in real_labels.items()}, real_labels)
    assert state(result, "more than video length") == "fail"
    assert message(result, "more than video length").endswith("minus video length alone gives 92.14")


@pytest.mark.slow
@pytest.mark.parametrize(
    "smooth",
    [
        pytest.param(PROTOCOLS["lbrspr-published"].apply, id="mean of 10 frames"),
        pytest.param(
            lambda scores: in_one_row(scores, lambda row: gaussian_smooth(row, 12)), id="Gaussian of 12 frames"
        ),
        pytest.param(
            lambda scores: in_one_row(scores, lambda row: np.convolve(row, np.ones(48) / 48, "same")), id="three clips"
        ),
    ],
)
def test_smoothing_across_video_boundaries_is_detected(
    labels: Scores, sound: Scores, smooth: Callable[[Scores], Scores]
) -> None:
    assert state(audit(smooth(sound), labels), "borders between videos") == "fail"


@pytest.mark.parametrize(
    "change",
    [
        pytest.param(lambda row: row, id="as they are"),
        pytest.param(lambda row: gaussian_smooth(row, 12), id="Gaussian inside each video"),
        pytest.param(lambda row: np.convolve(row, np.ones(48) / 48, "same"), id="zeros beyond each video's ends"),
        pytest.param(lambda row: row - row[0], id="each video begins at 0"),
        pytest.param(lambda row: np.random.default_rng(len(row)).random(len(row)), id="noise"),
    ],
)
def test_smoothing_within_videos_passes(
    labels: Scores, sound: Scores, change: Callable[[np.ndarray], np.ndarray]
) -> None:
    assert (
        check_boundaries({video: change(row) for video, row in sound.items()}, list(sound), list(labels)).state
        == "pass"
    )


def test_similar_neighbours_are_not_mistaken_for_smoothing() -> None:
    """Videos of one camera are adjacent and score similarly, but the boundaries between them are sharp."""
    random = np.random.default_rng(0)
    cameras = [camera + random.normal(0, 0.05) for camera in range(8) for _ in range(12)]
    seen = measure_boundaries([camera + np.cumsum(random.normal(0, 0.001, 200)) for camera in cameras])
    assert seen is not None and seen.chance <= 0.01 and not seen.crossed


def test_boundary_check_needs_enough_videos(labels: Scores, sound: Scores) -> None:
    few = dict(list(labels.items())[:4])
    assert state(audit(sound, few), "borders between videos") == "note"


def in_one_row(scores: Scores, change: Callable[[np.ndarray], np.ndarray]) -> Scores:
    ends = np.cumsum([len(row) for row in scores.values()])
    return dict(zip(scores, np.split(change(np.concatenate(list(scores.values()))), ends[:-1]), strict=True))


def test_per_video_normalisation_is_noted(labels: Scores, sound: Scores) -> None:
    result = audit({video: minmax_normalise(row) for video, row in sound.items()}, labels)
    assert state(result, "range of videos") == "note" and "normalised to 0..1" in message(result, "range of videos")


@pytest.mark.shared
def test_missing_videos_are_named(real_labels: Scores, real_sound: Scores) -> None:
    result = audit({**dict(list(real_sound.items())[3:]), "other": np.zeros(5)}, real_labels)
    assert not result.passed and result.videos == 196
    assert message(result, "every video") == (
        f"3 of 199 have no scores ({', '.join(list(real_labels)[:3])}); no ground truth for 1 scored video (other)"
    )


@pytest.mark.shared
def test_non_finite_scores_are_excluded_and_fail(real_labels: Scores, real_sound: Scores) -> None:
    first = next(iter(real_sound))
    broken = {**real_sound, first: np.where(np.arange(len(real_sound[first])) < 10, np.nan, real_sound[first])}
    result = audit(broken, real_labels)
    assert result.frames == 141_870 - 10
    assert message(result, "numbers") == f"excluded 10 missing, NaN or infinite scores in {first}"


@pytest.mark.slow
@pytest.mark.parametrize(
    ("rule", "count", "frames", "told"),
    [
        ("drop", lambda n: n // 16, 140_704, "1,166 of 141,870 frames, "),
        ("repeat", lambda n: -(-n // 16), 143_680, "1,810 evaluated frames are past the end of their videos"),
        ("repeat-extra", lambda n: n // 16 + 1, 143_888, "2,018 evaluated frames are past the end of their videos"),
        ("drop-last", lambda n: (n - 1) // 16, 140_496, "1,374 of 141,870 frames, "),
    ],
)
@pytest.mark.shared
def test_clip_scores_use_the_tail_rule_that_fits_their_count(
    real_labels: Scores, real_sound: Scores, rule: str, count: Callable[[int], int], frames: int, told: str
) -> None:
    result = audit(clips(real_sound, count), real_labels)
    assert result.passed and result.frames == frames
    assert f"one score per 16-frame clip with tail rule '{rule}': {told}" in message(result, "every frame")


def test_videos_whose_score_count_fits_no_rule_are_named(labels: Scores, sound: Scores) -> None:
    first = next(iter(sound))
    result = audit({**sound, first: sound[first][:-5]}, labels)
    frames = len(labels[first])
    assert state(result, "every frame") == "fail"
    assert f"({first}: {frames - 5} scores, {frames} frames)" in message(result, "every frame")


@pytest.mark.shared
def test_scores_and_labels_must_share_a_video(real_labels: Scores) -> None:
    with pytest.raises(
        DatasetError, match=r"no video in the ground truth has scores: the labels are for 01_0015, .* and 194 more"
    ):
        audit({"x": np.zeros(3)}, real_labels)


def test_saturated_scores_fail_the_tie_check(labels: Scores, sound: Scores) -> None:
    result = audit({video: np.round(row) for video, row in sound.items()}, labels)
    assert state(result, "ties") == "fail" and "depending on tie-breaking, the AUC is" in message(result, "ties")


def test_synthetic_test_set_passes_and_its_shortcuts_fail(labels: Scores, passed: Audit) -> None:
    assert {check.state for check in passed.checks} == {"pass"}
    assert (passed.videos, passed.abnormal_videos, passed.frames) == (120, 30, sum(map(len, labels.values())))
    result = audit({video: perfect_video_label(row) for video, row in labels.items()}, labels)
    assert {state(result, name) for name in ("ties", "change within videos", "found within videos")} == {"fail"}
    result = audit({video: np.full(len(row), -float(len(row))) for video, row in labels.items()}, labels)
    assert state(result, "more than video length") == "fail"


def test_synthetic_test_set_with_a_missing_video_and_nan_scores_fails(labels: Scores, sound: Scores) -> None:
    first, second, *others = sound
    scores = {second: np.r_[np.nan, sound[second][1:]]} | {video: sound[video] for video in others}
    result = audit(scores, labels)
    assert (state(result, "every video"), state(result, "numbers")) == ("fail", "fail")
    assert first in message(result, "every video") and second in message(result, "numbers")


def test_an_audit_is_plain_json(passed: Audit) -> None:
    result = passed.to_json()
    assert result["passed"] and result["scorers"][0]["figures"]["micro_auc"]["value"] > 0.9


@settings(max_examples=60)
@given(st.dictionaries(st.text("abcdef", min_size=1), st.integers(40, 5000), min_size=1, max_size=8))
def test_inferred_layout_reproduces_the_score_counts(frames: dict[str, int]) -> None:
    for fit in SCORE_LAYOUTS:
        counts = {video: fit.count(video, count) for video, count in frames.items()}
        layout, off = infer_layout(counts, frames)
        assert not off and {video: layout.count(video, count) for video, count in frames.items()} == counts
        total = sum(counts.values())
        assert sum(infer_row_layout(total, frames).count(video, count) for video, count in frames.items()) == total


def test_deepmil_tail_exceptions_are_recognised() -> None:
    frames = {"test/Arson022_x264": 160, "test/Arson018_x264": 160, "Abuse028_x264": 165}
    for each in (16, 1):
        counts = dict(zip(frames, (10 * each, 9 * each, 10 * each), strict=True))
        fit, off = infer_layout(counts, frames)
        assert not off and "'drop-last' ('drop' in 11 videos, as in DeepMIL)" in fit.text
        assert infer_row_layout(29 * each, frames) == fit


@pytest.mark.parametrize("label", [0, 1])
def test_undefined_check_does_not_pass(label: int) -> None:
    random = np.random.default_rng(0)
    labels = {video: np.full(50, label) for video in "abcdefgh"}
    result = audit({video: random.random(50) for video in labels}, labels)
    assert not result.passed and state(result, "found within videos") == "fail"
    assert "undefined" in message(result, "found within videos")


def test_video_without_scores_is_not_reported_as_normalised(labels: Scores, sound: Scores) -> None:
    first, second = list(sound)[:2]
    result = audit({first: minmax_normalise(sound[first]), second: np.zeros(0)}, labels)
    assert state(result, "range of videos") == "pass"


@pytest.mark.shared
def test_flat_array_that_fits_no_rule_is_rejected_with_all_counts(real_labels: Scores) -> None:
    frames = {video: len(row) for video, row in real_labels.items()}
    with pytest.raises(
        DatasetError, match=r"142,912 values .* 141,870 frames; .* 'drop' 140,704, .*'repeat-extra' 143,888"
    ):
        infer_row_layout(142_912, frames)


def test_padded_frames_repeat_the_last_label() -> None:
    scores, labels = ScoreLayout("repeat", 1).meet(np.array([0.1, 0.9]), np.array([0] * 16 + [1]))
    assert labels.tolist() == [0] * 16 + [1] * 16 and scores.tolist() == [0.1] * 16 + [0.9] * 16


def test_the_docs_name_every_check(project: Path, passed: Audit) -> None:
    text = (project / "docs/guides/audit.md").read_text(encoding="utf-8")
    assert re.findall(r"^\| ([a-z ]+) \| ", text.split("## Checks")[1], re.MULTILINE)[1:] == [
        check.name for check in passed.checks
    ]


def audit_alarms(terms: AlarmOptions) -> tuple[Audit, AlarmMetrics]:
    """Audit 1 fps scores with an alarm 2 s after an anomaly starts, and one false alarm in a normal hour."""
    labels = {"a": np.repeat([0, 1, 0], [20, 10, 20]), "calm": np.zeros(3600, int)}
    scores = {video: np.linspace(0, 0.1, len(row)) for video, row in labels.items()}
    scores["a"][22:30], scores["calm"][100:110] = 0.8, 0.6
    result = audit(scores, labels, name="mine", terms=terms)
    return result, result.alarms.rows[0].figures


@pytest.mark.parametrize(
    ("terms", "false_alarms", "delay", "columns"),
    [
        (AlarmOptions(fps=1), 1, 2, ("false alarms per hour", "delay in seconds")),
        (AlarmOptions(fps=1, threshold=0.7), 0, 2, ("false alarms per hour", "delay in seconds")),
        (AlarmOptions(fps=1, threshold=0.9), 0, 10, ("false alarms per hour", "delay in seconds")),
        (AlarmOptions(threshold=0.5), 1 / 3.6, 2, ("false alarms per 1,000 frames", "delay in frames")),
    ],
    ids=["one an hour", "own threshold", "nothing found", "no clock"],
)
def test_alarm_delay_and_false_alarm_rate(
    terms: AlarmOptions, false_alarms: float, delay: float, columns: tuple[str, str]
) -> None:
    result, figures = audit_alarms(terms)
    assert alarm_columns(result)[1::2] == columns
    assert (figures.false_alarms.value, figures.delay.value) == (pytest.approx(false_alarms), pytest.approx(delay))


@pytest.mark.parametrize(
    ("terms", "says"),
    [
        (
            AlarmOptions(fps=1),
            "the lowest with 1 false alarm in 1 h 00 min of normal test videos (at most 1 per hour). It is chosen",
        ),
        (
            AlarmOptions(fps=1, threshold=0.5),
            "the system's own. The other scorers are allowed as many false alarms in 1 h 00 min of normal",
        ),
        (AlarmOptions(), "the lowest with 0 false alarms in 2 min 24 s of normal test videos"),
    ],
)
def test_the_audit_says_how_thresholds_were_chosen(terms: AlarmOptions, says: str) -> None:
    result, _ = audit_alarms(terms)
    assert result.alarms.rule.startswith(says)
    assert ("25 fps is assumed" in result.alarms.rule) == (terms.fps is None)


def test_baselines_get_the_false_alarm_budget_of_the_audited_system() -> None:
    result, figures = audit_alarms(AlarmOptions(fps=1, threshold=0.5))
    rates = [row.figures.false_alarms.value for row in result.alarms.rows]
    assert figures.false_alarms.value == 1 and all(rate is not None and rate <= 1 for rate in rates)


def test_published_results_are_shown_with_the_best_baseline(labels: Scores, sound: Scores) -> None:
    result = audit(sound, labels, published=PUBLISHED_RESULTS["shanghaitech-weak"])
    best = max(each.figures["micro_auc"].value or 0 for each in result.scorers[1:] if not each.bound)
    (whose, metric, reported, baseline, _), _ = published_rows(result)
    assert (whose, metric, reported) == ("AR-Net, ICME 2020", "Micro AUC", "91.24")
    assert baseline.startswith(f"{100 * best:.2f} ")


def test_scores_may_not_have_the_name_of_a_baseline(labels: Scores, sound: Scores) -> None:
    with pytest.raises(DatasetError, match="'video length' is the name of a baseline"):
        audit(sound, labels, name="video length")


@pytest.mark.parametrize(("scale", "ranges"), [(1, set()), (7, {"0..7"})])
def test_notes_on_undefined_metrics_are_about_the_audited_scores(labels, scale, ranges):
    result = audit({video: np.linspace(0, scale, len(row)) for video, row in labels.items()}, labels)
    assert set(re.findall(r"range over (\S+),", " ".join(undefined_reasons(result)))) == ranges
