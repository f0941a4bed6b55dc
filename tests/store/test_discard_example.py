"""The example that replaces wrong artifacts also finds everything that was computed from them."""

import json
import math

from examples import discard_artifacts
from features.store.store import Store
from tests.support.sample_store import Dis


def test_a_wrong_artifact_is_discarded_with_its_dependants(tmp_path, monkeypatch):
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
    results = [{"key": wrong, "largest": {"flow": math.inf}}, {"key": sound, "largest": {"flow": 0.0}}]
    (tmp_path / "results.json").write_text(json.dumps(results))
    monkeypatch.setattr("sys.argv", ["discard", str(store.path), str(tmp_path / "results.json")])
    discard_artifacts.main()
    assert [stored.key for stored in store.artifacts()] == [sound]
