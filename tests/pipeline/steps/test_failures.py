"""An unusable video does not stop the others."""

import json
from pathlib import Path

import pytest

from features.cli import main
from features.errors import DatasetError, NoSpace, SourceError, Transient
from features.pipeline.planning.planner import make_plan
from features.pipeline.planning.run_loader import open_run
from features.pipeline.state.plan import Plan
from features.pipeline.state.receipts import read_receipts
from features.pipeline.steps.extraction.video import Extraction
from tests.support.lab import Lab, a_narrow_network, computed, planned, write_video
from tests.video.numbered import cut_bytes

pytestmark = pytest.mark.integration


def broken(lab: Lab) -> Path:
    path = lab.videos / "test" / "broken.mp4"
    path.write_bytes(b"this is no video")
    return path


@pytest.fixture(scope="module")
def run_with_a_broken_video(tmp_path_factory: pytest.TempPathFactory) -> tuple[Lab, Plan]:
    lab = Lab(tmp_path_factory.mktemp("broken")).film()
    broken(lab)
    with pytest.MonkeyPatch.context() as patch, a_narrow_network():
        patch.chdir(lab.folder)
        return lab, lab.run()


@pytest.fixture
def ran(run_with_a_broken_video: tuple[Lab, Plan], monkeypatch: pytest.MonkeyPatch) -> Lab:
    """A lab after a run with one undecodable video. Tests may plan in it but must not modify it."""
    monkeypatch.chdir(run_with_a_broken_video[0].folder)
    return run_with_a_broken_video[0]


def test_undecodable_video_is_recorded_and_the_others_continue(run_with_a_broken_video: tuple[Lab, Plan]) -> None:
    plan = run_with_a_broken_video[1]
    assert computed(plan)["cubes"] == ["test/fußgänger", "test/läufer", "train/walk 0", "train/walk 1"]
    index = [receipt for receipt in read_receipts(plan.folder) if receipt.rule == "index"]
    assert [name for receipt in index for name in receipt.failed] == ["test/broken"]


def test_recorded_failure_is_not_retried(ran: Lab) -> None:
    assert planned(ran.plan()) == {}


def test_the_summary_ends_with_the_failures_and_their_reasons(ran: Lab) -> None:
    summary = (ran.folder / "work" / "summary.txt").read_text(encoding="utf-8")
    assert "1 failure (set retry=failed" in summary
    assert "test/broken" in summary


@pytest.mark.parametrize("error", [SourceError, Transient])
def test_a_retry_is_advised_only_for_a_remembered_failure(lab: Lab, monkeypatch: pytest.MonkeyPatch, error) -> None:
    cut = lab.videos / "test" / "cut.mkv"
    write_video(cut, frames=30)
    cut_bytes(cut, cut, 0.7)
    write = Extraction.write

    def fail_one(self, video, *arguments):
        if video.id == "test/läufer":
            raise error("it failed")
        return write(self, video, *arguments)

    monkeypatch.setattr(Extraction, "write", fail_one)
    lab.run(features={"flow": "dis"}, models=[])
    for name in ("summary.txt", "report.html"):
        text = (lab.folder / "work" / name).read_text(encoding="utf-8")
        assert "only partly usable" in text and "it failed" in text
        assert ("retry=failed" in text) == (error is SourceError)


def test_damaged_videos_are_all_named_but_have_not_failed(lab: Lab) -> None:
    for number in range(7):
        cut = lab.videos / "test" / f"cut{number}.mkv"
        write_video(cut, frames=30 + number)
        cut_bytes(cut, cut, 0.7)
    lab.run(features={"flow": "dis"}, models=[], report="table")

    summary = (lab.folder / "work" / "summary.txt").read_text(encoding="utf-8")
    assert [summary.count(f"test/cut{number} is damaged: only partly usable") for number in range(7)] == [1] * 7
    assert "Nothing failed." in summary and "2 more damaged videos" in summary


def test_a_video_that_cannot_be_decoded_is_listed_as_failed(ran: Lab, capsys: pytest.CaptureFixture[str]) -> None:
    capsys.readouterr()
    assert main(["ls", "videos", "--store", str(ran.folder / "store"), "--json"]) == 0
    listed = {row["video"]: set(row["features"].values()) for row in json.loads(capsys.readouterr().out)}
    assert listed["test/broken"] == {"failed"} and listed["test/läufer"] == {"there"}


def test_failure_is_retried_on_request(finished: Lab) -> None:
    run = open_run(finished.config())
    store, key = run.store, run.keys["flow"][0]
    store.find("flow", key).unlink()
    store.fail("flow", key, "the GPU fell over", name=run.videos[0].id)
    assert "flow" not in planned(finished.plan())
    assert planned(finished.plan(retry="failed"))["flow"] == 1


def test_an_undecodable_video_is_read_again_on_request(ran: Lab) -> None:
    assert planned(ran.plan(retry="failed"))["index"] == 1


def test_dry_run_with_retry_keeps_the_failure_records(ran: Lab) -> None:
    ran.plan(retry="failed")
    assert planned(ran.plan()) == {}


def test_repaired_video_is_computed_as_new_content(lab: Lab) -> None:
    path = broken(lab)
    lab.run()
    write_video(path, seed=4)
    assert computed(lab.run())["cubes"] == ["test/broken"]


def test_label_length_mismatch_stops_the_run_before_extraction(lab: Lab) -> None:
    (lab.videos / "labels" / "test").mkdir(parents=True)
    (lab.videos / "labels" / "test" / "läufer.csv").write_text("\n".join("01" * 20))
    with pytest.raises(DatasetError, match=r"läufer.*14.*40|läufer.*40.*14"):
        lab.run()
    assert not list((lab.folder / "store" / "objects").glob("*/*"))


def test_plan_that_exceeds_the_disk_space_is_rejected(finished: Lab, monkeypatch: pytest.MonkeyPatch) -> None:
    usage = type("Usage", (), {"total": 10, "used": 9, "free": 1})
    monkeypatch.setattr("shutil.disk_usage", lambda path: usage)
    flow = next((finished.folder / "store" / "objects").glob("*/*.flow.zarr.zip"))
    flow.unlink()
    with pytest.raises(NoSpace, match="add force=true to --config"):
        make_plan(finished.config(), 2)
    assert planned(finished.plan(force=True)) == {"flow": 1}
