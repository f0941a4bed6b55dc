"""Polygons that would ignore nothing."""

import pytest

from features.errors import ConfigError
from features.video.regions.ignored import parse_region
from features.video.regions.stored import stored_mask, to_stored_region


@pytest.mark.parametrize("text, message", [
    ("0,0 1,0 1,0.8 0,0.8", "fractions of the frame; write it in percent: '0%,0% 100%,0% 100%,80% 0%,80%'"),
    ("0.1%,0.2% 0.9%,0.2% 0.5%,0.7%", "write it in percent: '10%,20% 90%,20% 50%,70%'"),
    ("0,0 1.01,0 1.01,1 0,1", "encloses no area"),
    ("0,0 50,50 100,100", "encloses no area"),
    ("10%,10% 50%,10% 90%,10%", "encloses no area"),
    ("0,60 50%,50% 160,60", "encloses no area"),
    ("0,0 0,0 0,0", "encloses no area"),
])  # fmt: skip
def test_they_are_rejected(text, message):
    with pytest.raises(ConfigError, match=message):
        to_stored_region(text, lambda: (120, 160))
    with pytest.raises(ConfigError, match=message):
        parse_region(text)(120, 160)


@pytest.mark.parametrize("text", ["10,10 13,10 13,13 10,13", "0,0 50,50 50,0 0,50", "50%,50% 51%,50% 51%,51%"])
def test_small_and_crossed_polygons_are_accepted(text):
    assert stored_mask((to_stored_region(text, lambda: (120, 160)),), 120, 160).any()


def test_one_that_a_model_has_stored_is_reported(caplog):
    assert stored_mask(("0%,0% 0.62%,0% 0.62%,0.67% 0%,0.67%",), 120, 160).sum() <= 2
    assert "too small to ignore anything; pass --ignore again" in caplog.text
