"""The documentation of match and diff, against the code."""

import re

import pytest

from features.forensics.compare.clips import TOLERANCE
from features.forensics.compare.crops import CROP_ORDERS
from features.forensics.diff import COMPARERS_BY_KIND
from features.forensics.match import (
    MAX_MATCH_ERROR,
    MIN_MATCH_CENTRED_COSINE,
    MIN_MATCH_COSINE,
)


@pytest.fixture
def text(project) -> str:
    return (project / "docs/guides/match.md").read_text(encoding="utf-8")


def test_every_kind_and_crop_order_is_documented(text: str) -> None:
    assert all(f"| `{kind}` | " in text for kind in COMPARERS_BY_KIND if kind != "clips")
    assert all(f"`{order}`" in text for order in CROP_ORDERS)


def test_documented_thresholds_match_the_code(text: str) -> None:
    flat = " ".join(text.split())
    assert f"by more than {TOLERANCE:.0e} of the largest".replace("e-04", "e-4") in flat
    assert f"at a cosine of {MIN_MATCH_COSINE} and a centred cosine of {MIN_MATCH_CENTRED_COSINE}." in flat
    assert f"relative L2 error of at most {MAX_MATCH_ERROR}." in flat


def test_the_example_runs(text: str) -> None:
    (code,) = re.findall(r"```python\n(.*?)```", text, flags=re.DOTALL)
    *lines, last, comment = code.strip().splitlines()
    scope: dict[str, object] = {}
    exec("\n".join(lines), scope)
    assert repr(eval(last, scope)) == comment.removeprefix("# ")
