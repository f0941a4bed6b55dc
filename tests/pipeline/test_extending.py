"""The examples in docs/development/plugins.md run when registered and configured as described there."""

import re
import tomllib
from collections.abc import Iterator
from pathlib import Path

import pytest
import yaml

from features import registry
from features.errors import DatasetError
from features.registry import find
from tests.support.lab import Lab, computed, write_video
from tests.support.pages import page_text
from tests.support.plugin_backends import install

LIST = """path,split,frames,first,last
walk 1.mp4,train,14,,
walk 2.mp4,train,14,,
run.mp4,test,14,0,13
walk 3.mp4,test,14,,
"""


def block(project: Path, language: str) -> str:
    """Return the page's only code block in a language."""
    (code,) = re.findall(rf"```{language}\n(.*?)```", (project / "docs/development/plugins.md").read_text(), re.DOTALL)
    return str(code)


@pytest.fixture
def examples(project: Path, tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> Iterator[None]:
    """Install a package with the page's entry points."""
    groups = tomllib.loads(block(project, "toml"))["project"]["entry-points"]
    monkeypatch.syspath_prepend(install(tmp_path / "installed", groups))
    registry._plugin_entries.cache_clear()
    yield
    registry._plugin_entries.cache_clear()


@pytest.fixture
def listed(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> Lab:
    """Three videos of a person walking and one of a person running."""
    monkeypatch.chdir(tmp_path)
    lab = Lab(tmp_path)
    for seed, name in enumerate(("walk 1", "walk 2", "walk 3", "run")):
        write_video(lab.videos / f"{name}.mp4", speed=4 if name == "run" else 1, seed=seed)
    (lab.videos / "videos.csv").write_text(LIST)
    return lab


@pytest.mark.usefixtures("examples")
def test_plugin_dataset_backend_feature_and_model_run_end_to_end(project: Path, listed: Lab) -> None:
    config = yaml.safe_load(block(project, "yaml"))
    plan = listed.run(**config)
    assert {"flow", "speed", "train", "score", "evaluate"} <= set(computed(plan))
    (auc,) = re.findall(r"usual has a micro AUC of ([\d.]+) %", page_text(listed))
    assert float(auc) > 90


@pytest.mark.usefixtures("examples")
def test_video_list_with_wrong_columns_is_rejected(listed: Lab) -> None:
    (listed.videos / "videos.csv").write_text("video,label\na.mp4,1\n")
    with pytest.raises(DatasetError, match=r"videos\.csv: expected columns path,split,frames,first,last"):
        find("dataset", "listed")(listed.videos, listed.folder).videos()
