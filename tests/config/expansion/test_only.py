"""What a user sets replaces the demo's defaults, and an entry of `only` that overrules it says so."""

import json
from pathlib import Path

import pytest
import yaml

import features
from features.config.schema import load_config
from tests.support.lab import Lab
from tests.support.typed_commands import typed as typed
from tests.support.typed_commands import write_videos
from tests.support.workflow import snakemake

FORCED = {"features": {"flow": "raft"}, "only": {"folder": {"features": {"flow": "dis"}}}}
NOTE = "only.folder.features replaces flow: raft with dis"


def edit_config(**keys):
    file = Path("config.yaml")
    file.write_text(yaml.safe_dump(yaml.safe_load(file.read_text()) | keys))
    return file


@pytest.mark.parametrize(
    ("dataset", "kind", "choice"),
    [("folder", "boxes", "yolo-nano"), ("plaza", "clips", "i3d"), ("plaza", "frames", {"fps": 5})],
)
def test_an_edit_of_the_shipped_config_takes_effect(typed, dataset, kind, choice):
    config = load_config(edit_config(dataset=dataset, features={kind: choice}))
    assert config.features[kind] == choice and "boxes" in config.features


def test_own_code_in_a_default_is_beside_its_config(tmp_path):
    (tmp_path / "my.yaml").write_text("only: {plaza: {default_features: {clips: 'idea.py:one'}}}")
    assert load_config(tmp_path / "my.yaml").features == {"clips": f"{tmp_path}/idea.py:one"}


@pytest.mark.integration
def test_the_arguments_of_compute_replace_and_remove_defaults(typed, caplog):
    write_videos("a")
    file = edit_config(dataset="folder", features={})
    Path("boxes.py").write_text("def find(frames):\n    return [[[1, 2, 20, 30, 0.9, 0]] for _ in frames]\n")
    with features.compute("a.mp4", config=file, boxes="boxes.py:find")["boxes"] as boxes:
        assert boxes.meta["recipe"]["parameters"]["detector"] is not None
    assert features.compute("a.mp4", config=file, boxes=None, flow="dis").keys() == {"flow"}
    features.compute("a.mp4", config=edit_config(only=FORCED["only"]), flow="raft")
    assert NOTE in caplog.text


@pytest.mark.integration
def test_commands_name_a_replaced_value_once(typed):
    write_videos("videos/a")
    file = edit_config(dataset="folder", root="videos", models=[], report="table", **FORCED)
    assert load_config(file).features == {"flow": "dis"}
    for line in ("plan", "run", "run", "run --config frames.fps=5", "plan videos --config-file config.yaml"):
        assert typed(line).count(NOTE) == 1, line
    assert "replaces" not in typed("plan --config flow=raft") + typed("plan --config 'features={flow: dis}'")


@pytest.mark.integration
def test_snakemake_names_a_replaced_value(tmp_path):
    overrides = {key: json.dumps(value) for key, value in FORCED.items()}
    result = snakemake(Lab(tmp_path).film(), "-n", asked={"models": [], "features": {}}, **overrides)
    assert result.returncode == 0 and result.stderr.count(NOTE) == 1


def test_a_duplicate_model_is_traced_to_its_entry(typed):
    assert "only.plaza.models adds a second model 'stgnf'" in typed("plan --config models=stgnf", 2)


def test_invalid_poses_are_not_also_called_missing(typed):
    screen = typed("plan . --config poses=rtmpos tracks=bytetrack", 2)
    assert "rtmpos" in screen and "needs 'poses'" not in screen
    screen = typed("plan . --config boxes=motion poses=rtmpose tracks=bytetrack", 2)
    assert "no boxes come from detector" in screen and "needs 'poses'" not in screen
