"""Stored metrics give the same evaluation as computed ones, and only for the same inputs."""

import os
from dataclasses import make_dataclass, replace

import numpy as np
import pytest

from features.evaluate import evaluation, result_cache
from features.evaluate.evaluation import System, evaluate
from features.evaluate.protocols import find_protocols

VIDEOS = [f"v{number}" for number in range(9)] + ["not unicode \udcff"]
RAW = find_protocols(["raw"])


def scores(seed):
    random = np.random.default_rng(seed)
    return {video: random.random(40) for video in VIDEOS}


def arguments(**changes):
    labels = {video: (np.arange(40) > 30 - row) * (row % 3 > 0) for row, video in enumerate(VIDEOS)}
    return {
        "systems": [
            System("a", "model", scores(0), "a note", caveats=("a caveat",)),
            System("b", "baseline", scores(1)),
        ],
        "labels": labels,
        "protocols": RAW,
        "classes": {video: ("normal", "fight", "fall")[row % 3] for row, video in enumerate(VIDEOS)},
        "cameras": {video: str(row % 2) for row, video in enumerate(VIDEOS)},
        "rank_by_ap": True,
    } | changes


@pytest.fixture
def measured(monkeypatch):
    """The calls that computed metrics."""
    calls, measure = [], evaluation._measure
    monkeypatch.setattr(evaluation, "_measure", lambda *given: calls.append(given) or measure(*given))
    return calls


def test_only_the_edited_model_is_evaluated_again(tmp_path, measured):
    first = evaluate(**arguments(), cache=tmp_path)
    assert first.rows[0].uncertainty.headline.leads["b"]
    assert evaluate(**arguments(), cache=tmp_path).to_json() == first.to_json()
    assert len(measured) == 2
    edited = arguments(systems=[System("a", "model", scores(2)), System("renamed", "model", scores(1), "other note")])
    reused = evaluate(**edited, cache=tmp_path)
    assert len(measured) == 3
    assert reused == evaluate(**edited)


CHANGES = {
    "labels": {"labels": arguments()["labels"] | {"v1": np.arange(40) < 5}},
    "order": {"labels": dict(reversed(arguments()["labels"].items()))},
    "classes": {"classes": arguments()["classes"] | {"v1": "fall"}},
    "no classes": {"classes": None},
    "cameras": {"cameras": arguments()["cameras"] | {"v1": "0"}},
    "video labels": {"video_labels": {"v0": True}},
    "only video labels": {"labels": {}, "video_labels": {video: row % 2 for row, video in enumerate(VIDEOS)}},
    "headline": {"rank_by_ap": False},
    "protocol": {"protocols": find_protocols(["hf2vad"])},
    "version": {"protocols": [replace(find_protocols(["per-video-minmax"])[0], name="raw", version=2)]},
    "swapped scores": {"systems": [System("a", "model", scores(0) | {"v0": scores(0)["v1"], "v1": scores(0)["v0"]})]},
}


@pytest.mark.integration
@pytest.mark.parametrize("change", CHANGES)
def test_a_changed_input_is_evaluated_again(tmp_path, measured, change):
    evaluate(**arguments(), cache=tmp_path)
    changed = evaluate(**arguments(**CHANGES[change]), cache=tmp_path)
    assert len(measured) == 2 + len(changed.rows)
    assert (
        changed == evaluate(**arguments(**CHANGES[change])) == evaluate(**arguments(**CHANGES[change]), cache=tmp_path)
    )


@pytest.mark.parametrize("name", ["_Settings", "_Truth", "VideoGroups"])
def test_a_new_field_joins_the_key(tmp_path, measured, monkeypatch, name):
    base = getattr(evaluation, name)
    for value in ("max", "mean", "max"):
        monkeypatch.setattr(evaluation, name, make_dataclass(name, [("new", str, value)], bases=(base,), frozen=True))
        evaluate(**arguments(), cache=tmp_path)
    assert len(measured) == 4


def test_an_argument_that_cannot_be_hashed_is_rejected(tmp_path):
    with pytest.raises(TypeError, match="a function cannot be part of a cache key"):
        result_cache.ResultCache(tmp_path, int).call(len, [lambda: 1])


DAMAGE = {
    "empty": lambda own, other: b"",
    "truncated": lambda own, other: own[:-20],
    "a digit": lambda own, other: own.replace(b'"value": 0.', b'"value": 1.', 1),
    "binary": lambda own, other: b"\x80\x04\xff" + own,
    "another entry": lambda own, other: other,
}


@pytest.mark.parametrize("damage", DAMAGE)
def test_a_damaged_entry_is_replaced(tmp_path, damage):
    expected = evaluate(**arguments(), cache=tmp_path)
    own, other = tmp_path.iterdir()
    intact = own.read_bytes()
    own.write_bytes(DAMAGE[damage](intact, other.read_bytes()))
    assert evaluate(**arguments(), cache=tmp_path) == expected
    assert own.read_bytes() == intact


def test_entries_of_another_version_are_not_read(tmp_path, measured, monkeypatch):
    evaluate(**arguments(), cache=tmp_path)
    monkeypatch.setattr(result_cache, "_source_digest", lambda: "another")
    evaluate(**arguments(), cache=tmp_path)
    assert len(measured) == 4


def test_only_old_unused_entries_are_deleted(tmp_path):
    evaluate(**arguments(), cache=tmp_path)
    (tmp_path / "notes.json").touch()
    for path in tmp_path.iterdir():
        os.utime(path, (0, 0))
    evaluate(**arguments(systems=arguments()["systems"][:1]), cache=tmp_path)
    assert sorted(len(path.stem) for path in tmp_path.iterdir()) == [len("notes"), 64]


def test_a_folder_that_cannot_be_written_costs_only_time(tmp_path):
    (tmp_path / "file").touch()
    assert evaluate(**arguments(), cache=tmp_path / "file" / "metrics") == evaluate(**arguments())
