"""The short caveats that accompany a result in every output. Their words are stored in evaluations."""

import re
from collections.abc import Iterable, Sequence

RESULTS_ROLE = "results"  # an evaluation has caveats if its key has an input with this role

TRAINED_ON_TEST_LABELS = "trained on test labels"
TRAINED_ON_TEST_VIDEOS = "trained on test videos"
SEEN_IN_TRAINING = "training saw the test videos and their labels"  # as the validation videos of `fit`
SNAPSHOT_FROM_TEST_LABELS = "snapshot chosen on test labels"
OPTIONS_FROM_TEST_LABELS = "best of a grid, chosen on test labels"
ON_VALIDATION_VIDEOS = "scored on validation videos"
USES_TEST_LABELS = "uses test labels"
TRAINING_FRAMES_AS_NORMAL = "training frames counted as normal"
NOT_AS_PUBLISHED = "videos or labels differ from the published benchmark"


def saw_test_labels(caveats: Iterable[str]) -> bool:
    """Return whether a result depends on the test labels, and so cannot be compared with others.

    Copies of some test videos in the training split count, since that split says which of them are normal.
    The best model of a grid stays in the ranking, since the second best would only take its place.
    """
    leaks = TRAINED_ON_TEST_LABELS, SNAPSHOT_FROM_TEST_LABELS, USES_TEST_LABELS, f"{TRAINED_ON_TEST_VIDEOS} ("
    return any(caveat.replace("validation", "test").startswith(leaks) for caveat in caveats)


def validation_videos(caveats: Iterable[str]) -> str:
    """Return the name of the validation videos that a result is from, or "" if it is from test videos.

    >>> validation_videos(["scored on validation videos (20 % held out, seed 0)"])
    'validation videos (20 % held out, seed 0)'
    """
    return next((each.removeprefix("scored on ") for each in caveats if each.startswith(ON_VALIDATION_VIDEOS)), "")


def part_of_split(used: int, expected: int, split: str) -> list[str]:
    """Return the caveat on a result that lacks videos of the `test` or `training` split."""
    return [f"{used:,} of {expected:,} {split} videos"] if used < expected else []


def is_part_of_split(caveat: str) -> bool:
    """Return whether this is a caveat of `part_of_split`."""
    return bool(re.fullmatch(r"[\d,]+ of [\d,]+ \w+ videos", caveat))


def is_part_of_training(caveat: str) -> bool:
    """Return whether this is the caveat of `part_of_split` on the training videos."""
    return re.fullmatch(r"[\d,]+ of [\d,]+ training videos", caveat) is not None


def part_of_frames(sampled: int, total: int) -> list[str]:
    """Return the caveat on a result for which the videos' frames were sampled."""
    return [f"{sampled:,} of {total:,} frames sampled"] if sampled < total else []


def is_part_of_frames(caveat: str) -> bool:
    """Return whether this is the caveat of `part_of_frames`."""
    return caveat.endswith(" frames sampled")


def untrained_weights(features: Sequence[str]) -> list[str]:
    """Return the caveat on features from random weights, if there are any."""
    return [f"untrained weights ({', '.join(features)})"] if features else []


def shortened_schedule(lengths: Sequence[str]) -> list[str]:
    """Return the caveat on a training that is shorter than the published one, given as `2 of 30 epochs`."""
    return [f"shortened schedule ({', '.join(lengths)})"] if lengths else []


def ground_truth(features: Sequence[str]) -> list[str]:
    """Return the caveats on features that are a synthetic dataset's ground truth."""
    return [f"ground-truth {name}" for name in features]
