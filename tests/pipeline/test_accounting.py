"""Every video is used, or has failed with its reason; what happens to it in the middle of a run changes no figure."""

import os
import shutil
from collections.abc import Callable
from pathlib import Path

import pytest

from features.errors import FeaturesError, SourceError, StoreError, Transient
from features.extract import feature
from features.extract.feature import VideoInput
from features.extract.flow.dis import DisBackend
from features.pipeline.receipts import Receipt, write_receipt
from features.pipeline.steps import evaluate
from features.store.verify import verify_artifact
from features.video import scan
from tests.support.image_folders import image_folder
from tests.support.lab import Lab, computed, do, order, write_video

FLOW = {"features": {"flow": "dis"}, "models": []}


def receipts_of(lab: Lab, before: dict[str, Callable[[], object]], **changes: object) -> dict[str, list[Receipt]]:
    """Run all jobs; call `before[rule]` when the first job of that rule begins. The receipts, by rule."""
    plan = lab.plan(**changes)
    done: dict[str, list[Receipt]] = {}
    for rule in order(plan):
        for batch in plan.batches.get(rule, ()):
            if rule in before:
                before.pop(rule)()
            done.setdefault(rule, []).append(do(plan, rule, batch.id))
            write_receipt(plan, done[rule][-1])
    return done


def all_failed(receipts: list[Receipt]) -> dict[str, str]:
    return {video: reason for receipt in receipts for video, reason in receipt.failed.items()}


def kept(lab: Lab, kind: str) -> list[Path]:
    return sorted((lab.folder / "store" / "objects").glob(f"*/*.{kind}.*"))


@pytest.mark.parametrize("step", ["train", "evaluate", "flow"])
def test_a_change_of_rights_or_a_hard_link_in_the_middle_of_a_run_leaves_no_video_out(lab: Lab, step: str) -> None:
    def touch() -> None:
        (lab.videos / "test" / "läufer.mp4").chmod(0o640)
        os.link(lab.videos / "train" / "walk 0.mp4", lab.folder / "backup.mp4")

    done = receipts_of(lab, {step: touch})
    assert {rule: all_failed(receipts) for rule, receipts in done.items()} == {rule: {} for rule in done}
    names = [name for receipt in done["flow"] for name in receipt.computed]
    assert len(names) == 4
    assert computed(lab.run()) == {}


def test_nodes_that_give_a_file_system_other_device_numbers_know_the_same_videos(
    lab: Lab, monkeypatch: pytest.MonkeyPatch
) -> None:
    """As NFS does: path, size, times and inode agree, the device number is each client's own."""
    honest = os.stat

    def elsewhere(path: object, **options: object) -> os.stat_result:
        found = honest(path, **options)  # type: ignore[arg-type]
        return os.stat_result(
            [*found[:2], found.st_dev + 7, *found[3:]],
            {"st_mtime_ns": found.st_mtime_ns, "st_ctime_ns": found.st_ctime_ns},
        )

    done = receipts_of(lab, {"flow": lambda: monkeypatch.setattr(os, "stat", elsewhere)}, **FLOW)
    assert sum(len(receipt.computed) for receipt in done["flow"]) == 4


def test_what_index_found_reaches_later_jobs_without_the_scan_cache(lab: Lab) -> None:
    """A network file system may show the cache that another node wrote a minute late."""
    done = receipts_of(lab, {"flow": lambda: shutil.rmtree(lab.folder / "store" / "sources")}, **FLOW)
    assert sum(len(receipt.computed) for receipt in done["flow"]) == 4


def test_a_video_whose_artifact_is_lost_stops_the_step_and_is_named(lab: Lab, monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr("features.pipeline.artifact_wait.MAX_LATENCY_SECONDS", 0)
    with pytest.raises(StoreError, match=r"(walk|läufer|fußgänger).* has no cubes.*run snakemake again"):
        receipts_of(lab, {"train": lambda: [path.unlink() for path in kept(lab, "cubes")]})


def test_an_artifact_that_a_network_file_system_shows_late_is_waited_for(
    lab: Lab, monkeypatch: pytest.MonkeyPatch
) -> None:
    hidden = lab.folder / "hidden"

    def hide() -> None:
        path = kept(lab, "cubes")[0]
        path.rename(hidden)
        monkeypatch.setattr(
            "features.pipeline.artifact_wait.sleep", lambda seconds: hidden.exists() and hidden.rename(path)
        )

    done = receipts_of(lab, {"train": hide})
    assert all_failed(done["train"]) == all_failed(done["evaluate"]) == {}


@pytest.mark.slow
def test_the_summary_counts_the_videos_of_each_step(lab: Lab) -> None:
    (lab.videos / "test" / "broken.mp4").write_bytes(b"this is no video")
    lab.run()
    lines = (lab.folder / "work" / "summary.txt").read_text(encoding="utf-8").splitlines()
    counted = {line.split()[0]: line.split()[1:4] for line in lines if " of " in line}
    assert counted["flow"] == ["4", "of", "5"]
    assert counted["evaluate"] == ["2", "of", "3"]


def test_a_run_in_which_no_video_can_be_used_fails(lab: Lab) -> None:
    for path in lab.videos.rglob("*.mp4"):
        path.write_bytes(b"version https://git-lfs.github.com/spec/v1\n")
    with pytest.raises(SourceError, match="none of 4 videos can be used: "):
        lab.run()


# A key is a proof


def test_frames_that_change_while_flow_is_computed_are_filed_under_no_key(
    lab: Lab, monkeypatch: pytest.MonkeyPatch
) -> None:
    clip = lab.videos / "test" / "clip"
    image_folder(clip, seed=1)
    whole = DisBackend.extract

    def disturbed(extractor: DisBackend, video: VideoInput, *words: object) -> None:
        if video.path == clip:
            image_folder(clip, seed=2)
        whole(extractor, video, *words)  # type: ignore[arg-type]

    monkeypatch.setattr(DisBackend, "extract", disturbed)
    done = receipts_of(lab, {}, **FLOW)
    assert "changed while it was being read" in all_failed(done["flow"])["test/clip"]
    assert len(kept(lab, "flow")) == 4 and not list((lab.folder / "store" / "failed").glob("*/*"))
    monkeypatch.setattr(DisBackend, "extract", whole)
    assert computed(lab.run(**FLOW)) == {"index": ["test/clip"], "flow": ["test/clip"], "evaluate": ["folder"]}


# Transient failures are not verdicts


@pytest.mark.parametrize("times", [1, 2])
def test_a_decoder_that_dies_is_tried_again_and_never_remembered(
    lab: Lab, monkeypatch: pytest.MonkeyPatch, times: int
) -> None:
    whole, left = feature.read_blocks, [times]

    def dying(path: Path, *words: object, **options: object) -> object:
        if path.stem == "läufer" and left[0]:
            left[0] -= 1
            raise Transient(f"{path}: the decoder died (SIGKILL)")
        return whole(path, *words, **options)  # type: ignore[arg-type]

    monkeypatch.setattr(feature, "read_blocks", dying)
    done = receipts_of(lab, {}, **FLOW)
    assert list(all_failed(done["flow"])) == ([] if times == 1 else ["test/läufer"])
    assert sum(len(receipt.computed) for receipt in done["flow"]) == (4 if times == 1 else 3)
    again = computed(lab.run(**FLOW))
    assert again.get("flow", []) == ([] if times == 1 else ["test/läufer"])


def test_a_video_that_kills_its_decoder_is_read_again_in_the_next_run(
    lab: Lab, monkeypatch: pytest.MonkeyPatch
) -> None:
    honest = scan.make_index

    def dying(path: Path, limits: object) -> object:
        if path.stem == "läufer":
            raise Transient(f"{path}: the decoder died (SIGKILL)")
        return honest(path, limits)  # type: ignore[arg-type]

    monkeypatch.setattr(scan, "make_index", dying)
    done = receipts_of(lab, {}, **FLOW)
    assert "SIGKILL" in all_failed(done["index"])["test/läufer"]
    assert "SIGKILL" in all_failed(done["evaluate"])["test/läufer"]
    monkeypatch.setattr(scan, "make_index", honest)
    assert computed(lab.run(**FLOW))["flow"] == ["test/läufer"]


def test_a_defect_at_one_video_leaves_the_others_done_and_the_job_failed(
    lab: Lab, monkeypatch: pytest.MonkeyPatch, caplog: pytest.LogCaptureFixture
) -> None:
    whole = DisBackend.extract

    def defective(extractor: DisBackend, video: VideoInput, *words: object) -> None:
        if video.names == ("test/läufer",):
            raise ZeroDivisionError("a defect")
        whole(extractor, video, *words)  # type: ignore[arg-type]

    monkeypatch.setattr(DisBackend, "extract", defective)
    with pytest.raises(FeaturesError, match="test/läufer: failed, see the error above"):
        receipts_of(lab, {}, **FLOW, batch=10)
    assert len(kept(lab, "flow")) == 3
    assert "ZeroDivisionError" in caplog.text and "internal error" in caplog.text


def damage(path: Path) -> None:
    """Flip a bit in the middle of a file."""
    data = bytearray(path.read_bytes())
    data[len(data) // 2] ^= 4
    path.write_bytes(data)


@pytest.mark.parametrize("kind, found_by", [("flow", "cubes"), ("cubes", "train"), ("flow", "evaluate")])
def test_a_damaged_artifact_is_computed_anew_and_mentioned(lab: Lab, kind: str, found_by: str) -> None:
    shutil.rmtree(lab.videos / "train")  # nobody reads the cubes of training videos
    done = receipts_of(lab, {found_by: lambda: damage(kept(lab, kind)[0])})
    repaired = [name for receipts in done.values() for receipt in receipts for name in receipt.repaired]
    assert len(repaired) == 1 and repaired[0].startswith(f"{kind} of t")
    assert [finding for path in kept(lab, kind) for finding in verify_artifact(path)] == []
    assert len(list((lab.folder / "store" / "trash").rglob("*.zip"))) == 1
    assert all_failed([receipt for receipts in done.values() for receipt in receipts]) == {}


# Names, contents and labels


def label(lab: Lab, **abnormal: range) -> None:
    """Label the test videos of the lab."""
    (lab.videos / "labels" / "test").mkdir(parents=True, exist_ok=True)
    for name, frames in abnormal.items():
        (lab.videos / "labels" / "test" / f"{name}.csv").write_text("\n".join(str(int(n in frames)) for n in range(14)))


def test_videos_that_swap_their_names_are_evaluated_again(lab: Lab) -> None:
    label(lab, fußgänger=range(5), läufer=range(9, 14))
    lab.run(features={"flow": "dis", "boxes": "motion"}, models=[])
    one, other = lab.videos / "test" / "fußgänger.mp4", lab.videos / "test" / "läufer.mp4"
    one.rename(lab.folder / "aside.mp4")
    other.rename(one)
    (lab.folder / "aside.mp4").rename(other)
    assert "evaluate" in computed(lab.run(features={"flow": "dis", "boxes": "motion"}, models=[]))


def test_labels_that_change_while_they_are_evaluated_give_no_figure(lab: Lab, monkeypatch: pytest.MonkeyPatch) -> None:
    label(lab, läufer=range(5))
    honest = evaluate.evaluate

    def late(*words: object) -> object:
        label(lab, läufer=range(9))
        return honest(*words)  # type: ignore[arg-type]

    monkeypatch.setattr(evaluate, "evaluate", late)
    with pytest.raises(StoreError, match="the labels changed"):
        lab.run(**FLOW)
    assert kept(lab, "evaluation") == []


def test_a_video_that_is_away_for_a_moment_is_computed_in_the_next_run(lab: Lab) -> None:
    path, aside = lab.videos / "test" / "läufer.mp4", lab.folder / "aside.mp4"
    done = receipts_of(lab, {"flow": lambda: path.rename(aside)}, **FLOW)
    assert "no such file" in all_failed(done["flow"])["test/läufer"]
    aside.rename(path)
    assert computed(lab.run(**FLOW))["flow"] == ["test/läufer"]


@pytest.mark.slow
def test_a_model_that_is_gone_is_trained_again(lab: Lab) -> None:
    lab.run()
    kept(lab, "model")[0].unlink()
    assert list(computed(lab.run())) == ["train"]


def test_all_that_is_damaged_of_one_video_is_computed_anew(lab: Lab) -> None:
    def damage_both() -> None:
        for kind in ("flow", "boxes"):
            for path in kept(lab, kind):
                damage(path)

    done = receipts_of(lab, {"cubes": damage_both})
    assert sum(len(receipt.repaired) for receipt in done["cubes"]) == 8


def test_a_video_that_changed_and_whose_index_is_lost_stops_nobody_else(lab: Lab) -> None:
    lab.run(features={}, models=[])

    def lose() -> None:
        shutil.rmtree(lab.folder / "store" / "sources")
        write_video(lab.videos / "test" / "läufer.mp4", seed=9)

    done = receipts_of(lab, {"flow": lose}, **FLOW)
    assert list(all_failed(done["flow"])) == ["test/läufer"]
    assert sum(len(receipt.computed) for receipt in done["flow"]) == 3
