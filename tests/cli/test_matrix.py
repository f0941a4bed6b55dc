"""`features matrix`: cross-dataset evaluation."""

import json
from pathlib import Path
from typing import Any

import pytest
import yaml

from features.pipeline.commands import launcher
from features.pipeline.commands.launcher import run_workflow
from tests.support.commands import Run, commands
from tests.support.in_process import in_this_process
from tests.support.lab import write_video

pytestmark = pytest.mark.integration

MODEL = {"features": {"flow": "dis", "boxes": "motion", "objects": {"look": "off"}}, "models": "attributes"}
FAILING_MODEL = """
class Idea:
    reads = ("boxes",)

    def fit(self, videos):
        raise ValueError("no luck")

    def score(self, state, video):
        return [0.0] * video.frames
"""


def config(name: str, labelled: bool = True, **changes: Any) -> str:
    """Write a config for a folder with one normal video and two optionally labelled test videos."""
    for number, part in enumerate(("train", "test", "test")):
        write_video(Path(name, part, f"{number}.mp4"), frames=30, speed=3 + 4 * number, seed=number)
    for number in (1, 2) if labelled else ():
        labels = Path(name, "labels", "test", f"{number}.txt")
        labels.parent.mkdir(parents=True, exist_ok=True)
        labels.write_text("0\n" * 10 + "1\n" * 10 + "0\n" * 10, encoding="utf-8")
    values = {"dataset": "folder", "root": name, "store": "store", "work": f"work/{name}", **MODEL, **changes}
    Path(f"{name}.yaml").write_text(yaml.safe_dump(values), encoding="utf-8")
    return f"{name}.yaml"


@pytest.fixture
def features(capsys: pytest.CaptureFixture[str], tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> Run:
    monkeypatch.chdir(tmp_path)
    monkeypatch.setattr(launcher, "run_workflow", in_this_process)
    return commands(capsys)


def test_two_datasets_are_cross_evaluated(features: Run) -> None:
    files = config("lobby"), config("yard")
    status, output, errors = features("matrix", *files, "--json")
    assert status == 0, errors
    result = json.loads(output)
    assert result["tested"] == ["lobby", "yard"]
    assert [(row["model"], row["learned"]) for row in result["rows"]] == [
        ("attributes", "lobby"),
        ("attributes", "yard"),
    ]
    assert all(value is not None for row in result["rows"] for value in row["values"])
    assert "yard: scoring with the models trained on lobby" in errors
    before = set(Path("store", "objects").glob("*/*"))
    status, output, _ = features("matrix", *files)
    assert status == 0
    assert set(Path("store", "objects").glob("*/*")) == before, "nothing is computed twice"
    assert "best baseline" in output


@pytest.mark.slow
@pytest.mark.direct
def test_a_model_that_fails_everywhere_is_named(features: Run, monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr(launcher, "run_workflow", run_workflow)
    Path("idea.py").write_text(FAILING_MODEL)
    files = (config(name, models=["attributes", "idea.py:Idea"], report="table") for name in ("lobby", "yard"))
    status, _, errors = features("matrix", *files, "--cores", "1")
    assert status == 1 and "no luck" in errors


@pytest.mark.slow
def test_dataset_without_labels_is_named(features: Run) -> None:
    status, output, errors = features("matrix", config("lobby"), config("yard", labelled=False), "--json")
    assert status == 1
    assert "no Micro AUC on yard for at least one model" in errors and "AUC on lobby" not in errors
    assert [(row["learned"], row["values"][1]) for row in json.loads(output)["rows"]] == [
        ("lobby", None),
        ("yard", None),
    ]


@pytest.mark.parametrize(
    ("changes", "message"),
    [
        ({"models": []}, "yard.yaml trains no model; add one under 'models'"),
        ({"store": "other"}, "yard.yaml writes to the store other"),
        ({"dataset": {"name": "folder", "as": "lobby"}}, "both name their dataset 'lobby'"),
    ],
)
def test_incompatible_configs_are_rejected(features: Run, changes: dict[str, Any], message: str) -> None:
    status, _, errors = features("matrix", config("lobby"), config("yard", **changes))
    assert status == 2
    assert message in errors
