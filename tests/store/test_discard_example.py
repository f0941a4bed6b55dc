"""The example that replaces wrong artifacts also finds everything that was computed from them."""

import json
import math
from dataclasses import replace

import pytest

from examples import discard_artifacts
from features.store.store import Store
from features.video.reading import make_index
from features.video.scan import open_scan_cache
from tests.support.sample_store import Dis, put
from tests.video.numbered import write_video


@pytest.mark.parametrize("options", [[], ["--tolerance", "0.3"]])
def test_a_wrong_artifact_is_discarded_with_its_dependants(options, tmp_path, monkeypatch):
    store = Store(tmp_path / "store", create=True)
    wrong, sound, model, scores = (digit * 64 for digit in "1234")
    for kind, key, inputs in [
        ("flow", wrong, {"source": "a" * 64}),
        ("flow", sound, {"source": "b" * 64}),
        ("model", model, {"flow": [sound, wrong]}),
        ("scores", scores, {"model": model, "flow": [sound]}),
        ("video_scores", "5" * 64, {"flow": sound, "context": "c" * 64}),
    ]:
        with store.create(kind, key, recipe=Dis(), inputs=inputs):
            pass
    results = [
        {"key": wrong, "largest": {"flow": math.inf}, "wrong": ["flow"]},
        {"key": sound, "largest": {"flow": 0.25}, "wrong": []},
    ]
    (tmp_path / "results.json").write_text(json.dumps(results))
    monkeypatch.setattr("sys.argv", ["discard", str(store.path), str(tmp_path / "results.json"), *options])
    discard_artifacts.main()
    assert [stored.key for stored in store.artifacts()] == [sound]


@pytest.mark.integration
def test_a_shortened_video_is_indexed_again_and_loses_its_results(tmp_path, monkeypatch):
    store = Store(tmp_path / "store", create=True)
    video = write_video(tmp_path / "a.mp4", 12)
    index = make_index(video)
    shortened = replace(index, frames=5, seconds=index.seconds[:5], seek=None, problem="Input/output error")
    open_scan_cache(store).add(video, shortened)
    wrong, sound, model = (digit * 64 for digit in "123")
    put(store, wrong, Dis(), index.digest)
    put(store, sound, Dis(), "b" * 64)
    with store.create("model", model, recipe=Dis(), inputs={"flow": [sound, wrong]}):
        pass

    monkeypatch.setattr("sys.argv", ["discard", str(store.path), "--videos", str(video)])
    discard_artifacts.main()
    assert [stored.key for stored in store.artifacts()] == [sound]
    assert open_scan_cache(store).index(video).frames == 12


def test_the_output_of_a_failed_verify_gets_one_line(tmp_path, monkeypatch, capsys):
    store = Store(tmp_path / "store", create=True)
    (tmp_path / "results.json").touch()
    monkeypatch.setattr("sys.argv", ["discard", str(store.path), str(tmp_path / "results.json")])
    with pytest.raises(SystemExit, match="2"):
        discard_artifacts.main()
    assert "has no results; repeat `features verify`" in capsys.readouterr().err
