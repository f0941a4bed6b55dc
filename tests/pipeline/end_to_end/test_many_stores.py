"""A run that reads from several stores, and writes to the first."""

import shutil
from pathlib import Path

import pytest

from features.cli import main
from features.config.schema import read_config
from features.errors import ConfigError, StoreError
from tests.support.lab import Lab, computed, planned

pytestmark = pytest.mark.integration


@pytest.fixture
def mine(finished: Lab) -> Lab:
    """A lab whose previous store is treated as read-only."""
    shutil.move(finished.folder / "store", finished.folder / "lab")
    shutil.rmtree(finished.folder / "work")
    return finished


def stores(lab: Lab) -> list[Path]:
    return [lab.folder / "mine", lab.folder / "lab"]


def files(folder: Path) -> dict[Path, int]:
    return {path: path.stat().st_mtime_ns for path in folder.rglob("*")}


def artifacts(folder: Path) -> set[str]:
    return {path.name.split(".")[1] for path in (folder / "objects").glob("*/*")}


def test_a_store_that_holds_everything_is_enough_for_a_run(mine: Lab, capsys: pytest.CaptureFixture[str]) -> None:
    before = files(mine.folder / "lab")
    assert computed(mine.run(store=stores(mine))) == {}
    assert (mine.folder / "work" / "report.html").exists()
    assert files(mine.folder / "lab") == before
    assert artifacts(mine.folder / "mine") == set()
    capsys.readouterr()
    assert main(["ls", "videos", "--config", f"store=[{mine.folder}/mine, {mine.folder}/lab]"]) == 0
    assert capsys.readouterr().out.count("yes") == 12


def test_only_what_no_store_has_is_computed_and_goes_to_the_first(mine: Lab) -> None:
    next((mine.folder / "lab" / "objects").glob("*/*.flow.*")).unlink()
    before = files(mine.folder / "lab")
    assert planned(mine.run(store=stores(mine))) == {"flow": 1}
    assert artifacts(mine.folder / "mine") == {"flow"}
    assert files(mine.folder / "lab") == before
    assert planned(mine.plan(store=stores(mine))) == {}


def test_damaged_artifact_in_another_store_is_recomputed_into_the_first(mine: Lab) -> None:
    flow = next((mine.folder / "lab" / "objects").glob("*/*.flow.*"))
    flow.write_bytes(flow.read_bytes()[:-40])
    for scores in (mine.folder / "lab" / "objects").glob("*/*.cubes.*"):
        scores.unlink()  # so that the flow is read
    before = files(mine.folder / "lab")
    assert "cubes" in computed(mine.run(store=stores(mine)))
    assert (mine.folder / "mine" / "objects" / flow.parent.name / flow.name).exists()
    assert files(mine.folder / "lab") == before
    summary = (mine.folder / "work" / "summary.txt").read_text()
    assert "was damaged in the store and has been recomputed" in summary
    assert planned(mine.plan(store=stores(mine))) == {}


def test_damaged_scores_in_another_store_are_recomputed_by_the_next_run(mine: Lab) -> None:
    (scores,) = (mine.folder / "lab" / "objects").glob("*/*.scores.*")
    scores.write_bytes(scores.read_bytes()[:-40])
    with pytest.raises(StoreError, match="has been discarded; run snakemake again"):
        mine.run(store=stores(mine))
    assert computed(mine.run(store=stores(mine))) == {"score": ["lbrspr"]}
    assert artifacts(mine.folder / "mine") == {"scores"}


def test_missing_second_store_stops_planning(mine: Lab) -> None:
    with pytest.raises(StoreError, match=r"no feature store at .*nowhere"):
        mine.plan(store=[mine.folder / "mine", mine.folder / "nowhere"])


def test_config_without_a_store_is_rejected() -> None:
    with pytest.raises(ConfigError, match="config key 'store': expected one or more folders"):
        read_config({"store": []})
