"""`features find`: text search in a folder of videos."""

import json
from pathlib import Path

import numpy as np
import pytest

import features as package
from features import installation
from features.config import defaults
from features.config.trained.loading import load_trained_stages
from features.errors import MissingWeights
from features.exchange.search import search
from features.pipeline.commands import launcher
from tests.support.commands import Run, commands
from tests.support.hub_folders import saved
from tests.support.in_process import in_this_process
from tests.support.lab import write_video

pytestmark = pytest.mark.integration


@pytest.fixture
def features(tmp_path: Path, capsys: pytest.CaptureFixture[str], monkeypatch: pytest.MonkeyPatch) -> Run:
    """Run commands in a folder with two videos of three and two seconds."""
    monkeypatch.chdir(tmp_path)
    monkeypatch.setattr(installation, "SHARED_WEIGHTS_DIR", Path("nowhere"))
    monkeypatch.setattr(launcher, "run_workflow", in_this_process)
    write_video(tmp_path / "lobby" / "a.mp4", frames=75)
    write_video(tmp_path / "lobby" / "b.mp4", frames=50, seed=1)
    return commands(capsys)


def test_missing_weights_give_one_download_command(features: Run) -> None:
    status, _, errors = features("run", "lobby", "--search")
    assert status == 2
    assert (
        "(167 MB and 816 MB); run features weights get --everywhere "
        "hf-hub:facebook/detr-resnet-50 hf-hub:google/siglip-base-patch16-224"
    ) in errors


def test_search_without_an_index_says_what_to_run(features: Run) -> None:
    features("run", "lobby", "--cores", 1)
    for names in ((), ("lobby",)):
        status, _, errors = features("find", "a dog", *names)
        assert status == 2 and "run `features run VIDEOS --search`" in errors


def test_search_ranks_and_shows_events(features: Run, tmp_path: Path) -> None:
    for small, name in zip(("yolos", "siglip"), defaults.SEARCH_MODELS, strict=True):
        (tmp_path / "weights" / name).parent.mkdir(parents=True)
        saved(tmp_path, small).rename(tmp_path / "weights" / name)
    status, _, errors = features("run", "lobby", "--search", "--cores", 1)
    assert status == 0, errors

    status, output, errors = features("find", "a person riding", "lobby", "--html", "found.html")
    assert status == 0, errors
    assert "lobby/" in output and "some matches may be wrong; open found.html" in output
    assert (tmp_path / "found.html").read_text(encoding="utf-8").count("data:image/jpeg") == output.count("lobby/")

    result = json.loads(features("find", "a person riding", "lobby/b", "--json")[1])
    assert {event["video"] for event in result["moments"]} == {"b"}
    assert result["moments"][0]["value"] >= result["usual"] and result["moments"][0]["kind"] == "person"
    assert result["moments"][0]["source_frame"] == round(25 * result["moments"][0]["seconds"])

    library = package.open(tmp_path / "store")
    assert "things" not in load_trained_stages(library, "lobby").features  # a new video is scored without it
    (tmp_path / "weights").rename(tmp_path / "elsewhere")
    with pytest.raises(MissingWeights, match="run features weights get hf-hub:google/siglip-base-patch16-224"):
        search(library, "a red car")
    everything = search(library, "a red car", weights=[tmp_path / "elsewhere"])
    values = [event.value for event in everything.moments]
    assert values == sorted(values, reverse=True)
    with library.read("lobby", everything.moments[0].video, "things") as detections:
        assert detections["picture"][0].tobytes().startswith(b"\xff\xd8")
        np.testing.assert_allclose(np.linalg.norm(detections["look"][:].astype(float), axis=1), 1, atol=1e-3)
        seconds = library.dataset("lobby")[everything.moments[0].video].seconds
        seen = seconds[np.unique(detections.table("things").frame_numbers())]
        np.testing.assert_allclose(seen, np.arange(len(seen)), atol=0.05)  # one frame a second
