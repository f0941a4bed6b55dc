"""Every caveat is declared fair or unfair, which decides whether its result is ranked."""

import pytest

from features.evaluate import caveats
from features.models.fusion import STANDARDISED_CAVEAT


@pytest.mark.parametrize("part", ["", " (1 of 4)", " (1,200 of 4,000)"])
def test_fit_may_see_validation_labels_but_no_test_labels(part):
    assert caveats.saw_test_labels(["training saw the test videos and their labels" + part])
    assert not caveats.saw_test_labels(["training saw the validation videos and their labels" + part])
    assert caveats.saw_test_labels(["trained on validation labels" + part])


def test_every_caveat_is_declared():
    constants = [
        value
        for name, value in vars(caveats).items()
        if isinstance(value, str) and not name.startswith("_") and name != "RESULTS_ROLE"
    ]
    composed = [
        *(caveats.part_of_split(2, 1036, split)[0] for split in ("test", "training", "validation")),
        *caveats.part_of_frames(1, 2),
        *caveats.untrained_weights(["flow", "clips"]),
        *caveats.shortened_schedule(["2 of 30 epochs"]),
        *caveats.ground_truth(["poses"]),
    ]
    declared = {caveat: caveats.is_fair(caveat) for caveat in (*constants, *composed, STANDARDISED_CAVEAT)}
    assert {caveat: fair for caveat, fair in declared.items() if not fair} == {
        "trained on test labels": False,
        "training saw the test videos and their labels": False,
        "its script gets the test labels, and may choose by them": False,
        "snapshot chosen on test labels": False,
        "uses test labels": False,
        "folds not isolated, so it may have seen test labels": False,
        "its list counts other clips, so the videos' order may be wrong": False,
    }


def test_a_new_caveat_needs_a_decision():
    with pytest.raises(ValueError, match="'tuned by hand' is not declared; add it to FAIR or UNFAIR"):
        caveats.require_declared([caveats.USES_TEST_LABELS, "tuned by hand"])
