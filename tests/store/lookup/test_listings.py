"""The latest run of a project decides a dataset's videos and labels, for all of its configs."""

import json
from dataclasses import replace
from pathlib import Path

import pytest

import features
from features.errors import NotStored, StoreError
from features.exchange.search import searchable_videos
from features.exchange.view.lookup import find_by_name, stored_labels
from features.store.manifest import manifest_name, new_manifest
from features.store.runs.identity import RunName
from features.store.runs.times import record_run_time
from features.store.store import Store
from features.utils.run_lengths import encode_runs
from tests.store.engine.mocks import key_of

BEFORE = {"train/a": "a", "train/b": "b", "test/c": "c", "test/d": "d"}
AFTER = {"train/a": "a", "test/b": "b", "test/x": "c"}
LABELS, EDITED = [0, 0, 1, 1, 0, 0], [0, 0, 0, 0, 1, 1]


@pytest.fixture(autouse=True)
def project(tmp_path, monkeypatch):
    monkeypatch.chdir(tmp_path)


def run(kind, videos, labels=LABELS, every=1, **changes):
    """Write the manifest of the config `KIND.yaml`, which has that feature."""
    store, ticks = Store(Path("store"), create=True), range(0, 6, every)
    sources = {video: key_of(content) for video, content in videos.items()}
    keys = {kind: {key_of(content): key_of(kind + content) for content in videos.values()}}
    row = ["", len(ticks), 48, 64, [1, 25], encode_runs(ticks), encode_runs(labels[::every])]
    facts = json.dumps({video: [video.partition("/")[0], *row] for video in videos})
    manifest = new_manifest(Path.cwd(), {"v": sources}, {"v": keys}, {}, f"{kind}.yaml", "/data/v")
    manifest = replace(manifest, facts={"v": facts}, **{"asked": {"dataset": "folder"}, "data_digest": "v"} | changes)
    store.write_manifest(manifest.name, manifest)
    return features.open("store", project="all")


@pytest.mark.parametrize("place", ["/data/v", ""], ids=["folder", "benchmark"])
def test_older_config_supplies_features_but_no_names_or_labels(place):
    run("things", BEFORE, place=place)
    library = run("flow", AFTER, EDITED, place=place)
    assert library.videos("v") == list(library.dataset("v")) == list(library.dataset("v", ["things"])) == list(AFTER)
    assert searchable_videos(library) == [("v", video) for video in AFTER]
    assert (find_by_name(library, "b"), find_by_name(library, "d")) == (("v", "test/b"), None)
    moved = library.dataset("v", ["things"])["test/b"]
    assert (moved.split, moved.labels.tolist()) == ("test", EDITED)
    assert library.key("v", "test/x", "things") == key_of("thingsc")
    with pytest.raises(NotStored, match=r"no video 'test/d' in v: .* things.yaml ran; .*--config-file"):
        library.read("v", "test/d", "things")
    older = features.open("store", config="things.yaml")
    assert older.videos("v") == list(BEFORE) and older.dataset("v")["test/d"].labels.tolist() == LABELS
    assert [list(root.datasets["v"]) for root in library.roots_of("v")] == [list(AFTER), list(BEFORE)]


def test_new_content_never_gets_the_features_of_the_old():
    run("boxes", {"test/a": "a"})
    library = run("flow", {"test/a": "other"})
    assert library.source("v", "test/a") == key_of("other")
    with pytest.raises(NotStored, match=r"no boxes of v/test/a: the videos of 'v' have changed .* run it again"):
        library.read("v", "test/a", "boxes")


def test_run_with_nothing_to_do_counts():
    run("boxes", BEFORE)
    run("flow", AFTER, EDITED)
    record_run_time(Path("store"), manifest_name(RunName("boxes.yaml"), "v"))
    library = features.open("store")
    assert library.videos("v") == list(BEFORE) and stored_labels(library, "v", "train/a", 6).tolist() == LABELS


@pytest.mark.parametrize(
    "other",
    [{"partial": True}, {"owner": ""}, {"project": "other"}, {"data_digest": "small"}],
)
def test_a_run_that_looked_elsewhere_removes_nothing(other):
    run("boxes", BEFORE)
    library = run("flow", {"train/a": "a"}, **other)
    assert library.videos("v") == list(library.dataset("v", ["boxes"])) == list(BEFORE)
    with pytest.raises(StoreError, match="the list of videos of 'v' differs"):
        library.dataset("v")


@pytest.mark.parametrize(
    ("older", "later", "is_proven"),
    [
        ({}, {}, True),
        ({}, {"place": "/v"}, False),
        ({"place": ""}, {}, False),
        ({"asked": {"dataset": {"split": "split.csv"}}}, {}, False),
        ({"asked": {"dataset": {"split": "one/split.csv", "holdout": 0.5}}}, {}, True),
        ({}, {"asked": {"dataset": {"holdout": 0.5}}}, False),
    ],
)
@pytest.mark.parametrize("digest", ["", "v"])
def test_manifest_without_a_digest_keeps_its_list_unless_it_proves_equal_data(older, later, is_proven, digest):
    run("boxes", BEFORE, data_digest="", **older)
    library = run("flow", AFTER, data_digest=digest, **older | later)
    assert list(library.dataset("v", ["boxes"])) == list(AFTER if is_proven else BEFORE)


def test_the_last_of_three_runs_decides():
    run("boxes", BEFORE)
    run("motion", {"train/a": "a"})
    assert list(run("flow", AFTER).dataset("v", ["boxes"])) == list(AFTER)


@pytest.mark.parametrize("every", [1, 2])
def test_older_config_supplies_the_videos_that_it_has_with_one_warning(every, caplog):
    run("boxes", BEFORE)
    current = AFTER | {"test/e": "e", "test/f": "f"}
    library = run("flow", current, every=every)
    assert library.videos("v") == list(library.dataset("v", ["flow"])) == list(current)
    assert stored_labels(library, "v", "test/x", 6).tolist() == LABELS and not caplog.messages
    for kinds in (["boxes"], ["flow", "boxes"] if every == 1 else ["boxes"]):
        assert list(library.dataset("v", kinds)) == list(AFTER)
    (warning,) = caplog.messages
    assert warning.startswith("leaving out 2 new videos and 1 removed video: ") and "boxes.yaml" in warning


def test_validation_videos_stay_unless_they_were_moved():
    run("boxes", BEFORE | {"validation/e": "e", "validation/f": "f"})
    library = run("flow", BEFORE | {"test/f": "f"})
    assert library.videos("v") == list(library.dataset("v", ["boxes"])) == [*BEFORE, "test/f", "validation/e"]


def test_new_labels_are_sampled_for_an_older_config():
    run("boxes", BEFORE, every=2)
    library = run("flow", AFTER, EDITED)
    assert library.dataset("v", ["boxes"])["test/x"].labels.tolist() == EDITED[::2]
    with pytest.raises(StoreError, match="the frame sampling of 'v' differs"):
        library.dataset("v")


def test_older_config_must_run_again_for_frames_that_the_latest_run_skips():
    run("boxes", BEFORE)
    assert run("flow", AFTER, every=2).dataset("v", ["boxes"])["test/x"].labels.tolist() == LABELS
    with pytest.raises(StoreError, match=r"the labels of 'v' have changed since the config boxes.yaml ran; run"):
        run("flow", AFTER, EDITED, every=2).dataset("v", ["boxes"])
