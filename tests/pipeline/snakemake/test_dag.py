"""The job graph as Snakemake users inspect it, and a run in which one model fails."""

import json
import re
from pathlib import Path

import pytest

import features
from features.pipeline.planning.job_dependencies import Dependencies
from features.pipeline.planning.planner import draft_plan
from features.pipeline.snakemake.job_labels import _for_mermaid, job_label
from features.pipeline.state.plan import Plan
from features.pipeline.state.receipts import failed_models, write_receipt
from features.pipeline.steps.reporting.partial_report import only_models_failed, record_failures, write_partial_report
from tests.support.lab import Lab, do, order, write_video
from tests.support.workflow import snakemake

CHAIN = {
    "features": {"flow": "dis", "motion": "dis", "boxes": "motion", "cubes": "lbrspr"},
    "models": ["unusual", {"name": "lbrspr", "epochs": 1, "batch": 8}],
}
TRAIN, TEST = {"train/walk 0", "train/walk 1"}, {"test/fußgänger", "test/läufer"}
MODEL = """
class {}:
    reads = ["motion"]
    def fit(self, videos{}): ...
    def score(self, video): ...
"""


def awaited_videos(plan: Plan, rule: str) -> set[str]:
    """Return the videos whose features a rule's first job waits for, in a plan with `batch: 1`."""
    jobs = Dependencies(plan).of(rule, plan.batches[rule][0])
    return {plan.batch(*job).name for job in jobs if job[0] in plan.stages.features}


def inputs_by_label(plan: Plan) -> dict[str, set[str]]:
    graph = Dependencies(plan)
    return {
        job_label(plan, rule, batch.id): {job_label(plan, *job) for job in graph.of(rule, batch)}
        for rule, batches in plan.batches.items()
        for batch in batches
    }


@pytest.mark.integration
def test_each_job_waits_for_its_own_inputs_only(lab: Lab) -> None:
    plan = draft_plan(lab.config(**CHAIN), cores=1).plan
    inputs = inputs_by_label(plan)
    assert inputs["flow dis, 4 videos"] == inputs["motion dis, 4 videos"] == {"survey"}
    assert inputs["train unusual"] == {"motion dis, 4 videos"}
    assert inputs["train lbrspr"] == {"cubes, 4 videos"}
    assert inputs["score unusual"] == {"motion dis, 4 videos", "train unusual"}
    assert inputs["score lbrspr"] == {"cubes, 4 videos", "train lbrspr"}
    assert [job_label(plan, *job) for job in Dependencies(plan).final] == ["evaluate"]


def test_training_does_not_wait_for_test_videos(lab: Lab) -> None:
    plan = draft_plan(lab.config(**CHAIN, batch=1), cores=1).plan
    assert (awaited_videos(plan, "train"), awaited_videos(plan, "score")) == (TRAIN, TEST)
    final = {job_label(plan, *job) for job in Dependencies(plan).final}
    assert final == {"evaluate", "cubes, 1 video"}, "no model reads the cubes of training videos, so the report waits"


@pytest.mark.parametrize(
    ("rule", "config", "videos"),
    [
        ("train", {"root": "videos/test", "models": ["unusual"]}, {"fußgänger", "läufer"}),
        ("evaluate", {}, TRAIN | TEST),
        ("evaluate", {"features": {"flow": "dis"}}, TEST),
        ("evaluate", {"features": {"flow": "dis"}, "protocols": ["lbrspr-merge"]}, TRAIN | TEST),
    ],
    ids=["no training split", "a trained baseline", "untrained baselines", "a protocol that adds training videos"],
)
def test_a_step_waits_for_the_videos_that_it_reads(lab: Lab, rule: str, config: dict, videos: set[str]) -> None:
    config = {"features": {"motion": "dis"}, "models": [], "batch": 1} | config
    assert awaited_videos(draft_plan(lab.config(**config), cores=1).plan, rule) == videos


@pytest.mark.parametrize(("parameter", "videos"), [("", set()), (", validation", {"val/normal/a"})])
def test_only_a_training_that_takes_validation_videos_waits_for_them(lab: Lab, parameter: str, videos: set) -> None:
    write_video(lab.videos / "val/normal/a.mp4", seed=20)
    Path("idea.py").write_text(MODEL.format("Model", parameter) + MODEL.format("Other", ", validation"))
    config = lab.config(features={"motion": "dis"}, models=["idea.py:Model", "idea.py:Other"], batch=1)
    plan = draft_plan(config, cores=1).plan
    assert (awaited_videos(plan, "train"), awaited_videos(plan, "score")) == (TRAIN | videos, TEST)


def test_a_batch_requests_the_memory_of_its_largest_video(lab: Lab) -> None:
    write_video(lab.videos / "test/large.mp4", frames=2, size=(320, 240))

    def requests(batch: int) -> list[int]:
        plan = draft_plan(lab.config(features={"flow": "raft"}, models=[], batch=batch), cores=1).plan
        return [each.extra_memory for each in plan.batches["flow"]]

    *small, large = sorted(requests(batch=1))
    assert requests(batch=5) == [large] and large > max(small)


@pytest.mark.integration
def test_forceall_shows_the_whole_graph_after_a_run_and_writes_nothing(finished: Lab) -> None:
    def files() -> dict[Path, int]:
        # Not the scan cache: any lookup confirms the entries of files that had just been written when they were read.
        folders = (finished.folder / "store" / "objects", finished.folder / "store" / "roots", finished.folder / "work")
        return {path: path.stat().st_mtime_ns for folder in folders for path in folder.rglob("*")}

    before = files()
    result = snakemake(finished, "--dag", "--forceall", "--cores", "1", device="cuda")
    assert result.returncode == 0, result.stderr
    labels = set(re.findall(r'label = "([^"]*)"', result.stdout))
    assert {"flow dis, 4 videos", "cubes, 4 videos", "train lbrspr", "score lbrspr", "report"} <= labels
    assert files() == before


def graph_nodes(lab, *words, **asked):
    """Return the labels of the solid nodes, and those of the dashed ones."""
    result = snakemake(lab, "--dag", "--cores", "1", *words, asked=asked)
    assert result.returncode == 0, result.stderr
    styles = ("rounded", "rounded,dashed")
    return [set(re.findall(f'label = "([^"]*)".*style="{style}"', result.stdout)) for style in styles]


@pytest.mark.integration
def test_stored_work_is_dashed(finished):
    solid, dashed = graph_nodes(finished)
    assert not solid and {"flow dis, 4 videos", "cubes, 4 videos", "train lbrspr", "evaluate", "all"} <= dashed
    write_video(finished.videos / "test" / "new.mp4", seed=9)
    solid, dashed = graph_nodes(finished, "flow")
    assert solid == {"index, 1 video", "survey", "flow dis, 1 video", "flow"}
    assert dashed == {"index, 4 videos", "flow dis, 4 videos"}


@pytest.mark.parametrize(
    ("target", "kept"),
    [
        ("flow", {"boxes gradient"}),  # it is stored, and the new cubes read it
        ("score", {"boxes gradient", "cubes", "train lbrspr"}),
    ],
)
@pytest.mark.integration
def test_omit_from_takes_a_target(finished, target, kept):
    changed = {"flow": "dis", "boxes": {"preset": "motion", "motion": {"threshold": 30}}, "cubes": "lbrspr"}
    solid, _ = graph_nodes(finished, "--omit-from", target, features=changed)
    assert {label.partition(",")[0] for label in solid} == {"survey", *kept}


@pytest.mark.slow
@pytest.mark.parametrize(
    ("flag", "command"),
    [("--summary", "features ls"), ("--delete-all-output", "features gc"), ("--list-untracked", "delete nothing")],
)
@pytest.mark.integration
def test_flags_on_output_files_point_to_the_store(finished, flag, command):
    assert command in snakemake(finished, flag, "--cores", "1").stderr


@pytest.mark.integration
@pytest.mark.slow
def test_a_run_holds_a_lease_that_names_its_manifest(finished):
    Path("idea.py").write_text(
        "import os\n"
        "class Leases:\n"
        "    reads = ('flow',)\n"
        "    def fit(self, videos):\n"
        "        print(os.listdir('store/leases'))\n"
        "        return {'count': len(videos)}\n"
        "    def score(self, state, video): ...\n"
    )
    result = snakemake(finished, "train", "--cores", "1", asked={"models": ["idea.py:Leases"]})
    assert f"'run.{features.open('store').roots[0].name}." in result.stderr
    assert not list(Path("store/leases").iterdir())


@pytest.mark.integration
def test_the_rule_graph_has_every_stage_after_a_run(finished: Lab) -> None:
    result = snakemake(finished, "--rulegraph")
    rules = set(re.findall(r'label = "([^"]*)"', result.stdout))
    assert {"index_batch", "flow_batch", "boxes_batch", "cubes_batch", "train_model", "score_model", "report"} <= rules
    assert "prepare" not in rules, "only a synthetic dataset renders its videos"


@pytest.mark.integration
def test_a_killed_training_leaves_the_other_scores_and_the_report(lab: Lab) -> None:
    plan = lab.plan(**CHAIN)
    failed = [("train", plan.batches["train"][1].id)]
    for rule in order(plan)[:-1]:
        assert not only_models_failed(plan, failed), "other jobs are unfinished"
        for batch in (batch for batch in plan.batches.get(rule, ()) if batch.name != "lbrspr"):
            write_receipt(plan, do(plan, rule, batch.id))
    assert only_models_failed(plan, failed)
    assert not only_models_failed(plan, []), "after Ctrl-C no job counts as failed"
    record_failures(plan, failed)
    write_partial_report(plan, threads=1)
    assert "was killed" in failed_models(plan.folder)["lbrspr"]
    assert "was killed" in (lab.folder / "work" / "report.html").read_text(encoding="utf-8")
    with features.open("store").read_named("videos/unusual", "scores") as scores:
        assert len(scores["scores"][:]) == 28
    assert [batch.name for batch in lab.plan(**CHAIN).batches["train"]] == ["lbrspr"], "the next run tries again"


@pytest.mark.slow
@pytest.mark.integration
def test_failed_model_exits_with_status_1_after_the_report(lab: Lab) -> None:
    for seed, video in enumerate(lab.videos.glob("test/*.mp4")):
        write_video(video, speed=0, seed=seed)  # no boxes, so LBR-SPR has nothing to train on
    features = {"motion": "dis", "boxes": "motion", "cubes": {"preset": "lbrspr", "with_flow": False}}
    config = {"features": features, "models": ["unusual", {"name": "lbrspr", "label": "broken"}]}
    result = snakemake(lab, "--cores", "1", asked=config)
    assert result.returncode == 1
    assert "features: model broken failed: " in result.stderr
    summary = (lab.folder / "work" / "summary.txt").read_text(encoding="utf-8")
    assert "broken" in summary and "Nothing failed" not in summary
    (receipt,) = lab.folder.glob("work/plans/*/receipts/evaluate/*.json")
    assert json.loads(receipt.read_bytes())["computed"]


@pytest.mark.slow
@pytest.mark.integration
def test_a_model_that_cannot_be_trained_stops_only_the_targets_that_need_it(lab: Lab) -> None:
    config = {"features": {"clips": "i3d"}, "models": ["arnet"]}
    whole, clips = (snakemake(lab, *target, "-n", asked=config) for target in ((), ("clips",)))
    assert whole.returncode == 1 and "features: model 'arnet' " in whole.stderr
    assert clips.returncode == 0 and "clips_batch" in clips.stdout + clips.stderr
    assert "features weights get rgb_imagenet.pt" in clips.stderr, "a dry run needs no weights, and names them"


def test_a_label_is_text_in_mermaid():
    assert _for_mermaid('train <b> "#1;" &lt; `x`') == '"train #60;b#62; #quot;#35;1;#quot; #38;lt; #96;x#96;"'
