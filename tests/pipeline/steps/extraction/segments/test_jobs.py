"""Segments in a run: shared between jobs, resumed after an interruption, and cleaned up."""

import json
import os
import signal
import subprocess
from collections.abc import Iterator
from dataclasses import replace
from pathlib import Path
from typing import Any

import pytest

from examples.extending.farneback import FarnebackRecipe
from features.cli import main
from features.config.resolve import resolve
from features.errors import SourceError
from features.extract.flow.dis import DisBackend
from features.extract.frames.recipe import FramesRecipe
from features.pipeline.commands.launcher import rule_progress
from features.pipeline.planning import segment_jobs
from features.pipeline.state.plan import Plan
from features.pipeline.state.receipts import read_receipts, write_receipt
from features.pipeline.state.run import Run
from features.pipeline.steps.extraction import segments as extract_segments
from features.store.garbage.collection import collect_store
from features.store.layout import unknown_files
from features.store.library import Library
from features.store.store import Store
from tests.slurm.cluster import wait_for
from tests.support.lab import Lab, computed, do, write_video
from tests.support.segments import contents, lease_holder, segment_files
from tests.support.workflow import command_line, snakemake

pytestmark = pytest.mark.integration

FRAMES = 80
FLOW: dict[str, Any] = {"features": {"flow": {"backend": "dis", "quality": "ultrafast"}}, "models": []}


@pytest.fixture
def lab(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> Lab:
    """A lab with one video, which has four segments unless the config sets their length."""
    monkeypatch.chdir(tmp_path)
    monkeypatch.setattr(segment_jobs, "SEGMENT_FRAMES", 20)
    write_video(tmp_path / "videos" / "test" / "long.mp4", frames=FRAMES)
    return Lab(tmp_path)


def run_jobs(plan: Plan, skip_last: int = 0) -> Plan:
    jobs = [(rule, batch.id) for rule in ("index", "survey", "flow") for batch in plan.batches.get(rule, ())]
    for job in jobs[: len(jobs) - skip_last]:
        write_receipt(plan, do(plan, *job))
    return plan


def whole(lab: Lab) -> dict[str, Any]:
    run_jobs(lab.plan(**FLOW, segment_frames=0, store=lab.folder / "whole", work=lab.folder / "whole-work"))
    return contents(Store(lab.folder / "whole"))


def frames_computed(plan: Plan) -> int:
    return sum(receipt.frames for receipt in read_receipts(plan.folder) if receipt.rule == "flow")


def fail_at(patch: pytest.MonkeyPatch, frame: int, error: BaseException) -> None:
    """Make flow raise an error in the segment that holds this frame."""
    rows = DisBackend.rows

    def failing(self: DisBackend, video: Any) -> Iterator[Any]:
        for block in rows(self, video):
            if video.segment.start <= frame < video.segment.stop:
                raise error
            yield block

    patch.setattr(DisBackend, "rows", failing)


def interrupted(lab: Lab) -> Store:
    with pytest.MonkeyPatch.context() as patch, pytest.raises(KeyboardInterrupt):
        fail_at(patch, 50, KeyboardInterrupt())
        run_jobs(lab.plan(**FLOW))
    return Store(lab.folder / "store")


def test_jobs_share_a_video_and_it_counts_once(lab: Lab) -> None:
    plan = run_jobs(lab.plan(**FLOW, segment_frames=20), skip_last=1)
    assert [batch.part for batch in plan.batches["flow"]] == [(0, 4), (1, 4), (2, 4), (3, 4), None]
    assert [(each.done, each.total) for each in rule_progress(plan) if each.rule == "flow"] == [(0.95, 1)]
    write_receipt(plan, joined := do(plan, "flow", plan.batches["flow"][-1].id))
    assert (joined.frames, frames_computed(plan), computed(plan)["flow"]) == (0, FRAMES, ["test/long"])
    assert contents(Store(lab.folder / "store")) == whole(lab)
    assert not list(lab.folder.glob("store/segments/*"))


def test_the_join_waits_for_a_segment_that_the_file_system_shows_late(
    lab: Lab, monkeypatch: pytest.MonkeyPatch
) -> None:
    plan = run_jobs(lab.plan(**FLOW, segment_frames=40), skip_last=1)
    file, _ = segment_files(lab.folder / "store")
    hidden = file.rename(lab.folder / "late")
    monkeypatch.setattr(extract_segments, "sleep", lambda seconds: hidden.rename(file))
    joined = do(plan, "flow", plan.batches["flow"][-1].id)
    assert (joined.computed, joined.frames) == (["test/long"], 0)


def test_a_video_shorter_than_two_segments_is_computed_whole(lab: Lab) -> None:
    plan = run_jobs(lab.plan(**FLOW, segment_frames=FRAMES // 2 + 1))
    assert len(plan.batches["flow"]) == 1 and frames_computed(plan) == FRAMES
    assert not (lab.folder / "store" / "segments").exists()


def test_tracks_and_plugins_that_declare_nothing_are_computed_whole(lab: Lab) -> None:
    stages = resolve(
        lab.config(features={"boxes": "motion", "tracks": {"backend": "bytetrack", "of": "boxes"}}, models=[]), "folder"
    )
    assert stages.feature("boxes").segmentable and not stages.feature("tracks").segmentable
    assert not FarnebackRecipe(frames=FramesRecipe()).segmentable


def test_two_way_tracks_are_the_same_if_their_boxes_come_in_segments(lab: Lab) -> None:
    features = {"boxes": "motion", "tracks": {"of": "boxes", "two_way": True}}
    ids = []
    for length in (0, 20):
        store = lab.folder / f"store-{length}"
        plan = lab.run(features=features, models=[], segment_frames=length, store=store, work=f"work-{length}")
        assert (len(plan.batches["boxes"]) > 1) == bool(length)
        with Library(Store(store)).read("videos", "test/long", "tracks") as tracks:
            ids.append(tracks["ids"][:].tolist())
    assert ids[0] == ids[1] and len(set(ids[0])) > 2


@pytest.mark.parametrize(("damaged", "frames"), [(False, 40), (True, 60)])
def test_an_interrupted_video_resumes_from_its_intact_segments(lab: Lab, damaged: bool, frames: int) -> None:
    store = interrupted(lab)
    file, _ = segment_files(store.path)
    assert not list(store.artifacts()) and not list(unknown_files(store.path))
    if damaged:
        half = file.stat().st_size // 2  # the first chunk alone may be overlap, which the join does not read
        file.write_bytes(bytes(half) + file.read_bytes()[half:])
    assert frames_computed(run_jobs(lab.plan(**FLOW))) == frames
    assert contents(store) == whole(lab)


@pytest.mark.parametrize(
    ("index", "features", "frames"), [("decode", {}, FRAMES), ("packets", {"boxes": "motion"}, 40)]
)
def test_segments_from_a_provisional_index_are_reused_only_if_it_is_confirmed(
    lab: Lab, index: str, features: dict[str, str], frames: int
) -> None:
    with pytest.MonkeyPatch.context() as patch, pytest.raises(KeyboardInterrupt):
        fail_at(patch, 50, KeyboardInterrupt())
        run_jobs(lab.plan(**FLOW, index="packets"))
    lab.run(features=features, models=[], index=index)
    assert frames_computed(run_jobs(lab.plan(**FLOW))) == frames


def test_a_video_that_fails_in_one_segment_fails_once_and_leaves_nothing(
    lab: Lab, monkeypatch: pytest.MonkeyPatch
) -> None:
    fail_at(monkeypatch, 30, SourceError("unusable"))
    plan = run_jobs(lab.plan(**FLOW, segment_frames=20))
    assert [each.failed for each in read_receipts(plan.folder) if each.failed] == [{"test/long": "unusable"}]
    assert not segment_files(lab.folder / "store") and "flow" not in lab.plan(**FLOW).batches


def test_an_unseekable_video_is_not_decoded_again_for_every_segment(lab: Lab, monkeypatch: pytest.MonkeyPatch) -> None:
    index = Run.index
    monkeypatch.setattr(Run, "index", lambda run, row: replace(index(run, row), seek=None))
    monkeypatch.setattr(segment_jobs.costs, "computing_seconds", lambda *arguments: 0.0)
    assert frames_computed(run_jobs(lab.plan(**FLOW))) == FRAMES
    assert not (lab.folder / "store" / "segments").exists()


def test_gc_deletes_only_abandoned_segments(lab: Lab, capsys: pytest.CaptureFixture[str]) -> None:
    store = interrupted(lab)
    size = sum(file.stat().st_size for file in segment_files(store.path))
    assert not collect_store(store).unused.segments
    capsys.readouterr()
    assert main(["gc", "--store", str(store.path), "--days", "0", "--delete", "--json"]) == 0
    assert json.loads(capsys.readouterr().out)["kinds"] == [{"kind": "segments", "artifacts": 1, "bytes": size}]
    assert not list(store.path.glob("segments/*"))
    interrupted(lab)
    run_jobs(lab.plan(**FLOW, segment_frames=0))  # stores the artifact, and leaves the segments
    assert len(collect_store(store).unused.segments) == 1


@pytest.mark.parametrize("segment_frames", [None, 20], ids=["one job", "parts"])
def test_gc_leaves_the_segments_of_a_running_job(
    lab: Lab, monkeypatch: pytest.MonkeyPatch, segment_frames: int | None
) -> None:
    rows = DisBackend.rows

    def collecting(self: DisBackend, video: Any) -> Iterator[Any]:
        assert main(["gc", "--store", "store", "--days", "0", "--delete"]) == 0
        return rows(self, video)

    monkeypatch.setattr(DisBackend, "rows", collecting)
    plan = run_jobs(lab.plan(**FLOW, segment_frames=segment_frames))
    assert frames_computed(plan) == FRAMES and computed(plan)["flow"] == ["test/long"]


def test_gc_spares_segments_that_a_job_takes_up_after_they_were_listed(lab: Lab) -> None:
    store = interrupted(lab)
    unused = collect_store(store, 0).unused
    (folder,) = unused.segments
    with store.lease("flow", folder.name):
        unused.delete()
    assert len(segment_files(store.path)) == 2


@pytest.mark.slow
def test_snakemake_resumes_after_a_job_is_killed(tmp_path: Path) -> None:
    lab, store = Lab(tmp_path), tmp_path / "store"
    write_video(lab.videos / "test" / "long.mp4", frames=300, size=(320, 240))
    asked = {"features": {"flow": "dis"}, "models": []}
    command = command_line(lab, "--cores", "1", "--retries", "0", "flow", asked=asked | {"segment_frames": 100})
    with subprocess.Popen(command, cwd=tmp_path, stderr=subprocess.DEVNULL) as run:
        wait_for(lambda: segment_files(store) and list(store.glob("segments/*/.*.tmp")), 200)
        (holder,) = {lease_holder(lease) for lease in store.glob("leases/[0-9a-f]*")}
        os.kill(holder, signal.SIGKILL)
    assert run.returncode == 1
    kept = len(segment_files(store))
    second = snakemake(lab, "--cores", "2", "flow", asked=asked | {"segment_frames": 100})
    assert second.returncode == 0, second.stderr
    last_plan = max((tmp_path / "work" / "plans").iterdir())
    assert 0 < kept == 3 - sum(each.frames for each in read_receipts(last_plan) if each.rule == "flow") // 100
    run_jobs(lab.plan(**asked, segment_frames=0, store=tmp_path / "whole"))
    assert contents(Store(store)) == contents(Store(tmp_path / "whole"))
    assert not list(store.glob("segments/*"))
