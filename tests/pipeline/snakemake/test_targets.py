"""A target needs only the weights, disk space and resources of its own jobs."""

import re
from pathlib import Path

import pytest

import features
from features.errors import NoSpace, WeightsUnavailable
from features.pipeline.dry_run.reasons import find_reasons
from features.pipeline.estimates import sizes
from features.pipeline.planning.planner import draft_plan
from features.pipeline.snakemake.selection import RuleNames, select_scope
from features.pipeline.state.scope import WHOLE_PLAN
from tests.support.lab import write_video
from tests.support.paths import PROJECT
from tests.support.workflow import snakemake

NAMES = RuleNames({"flow": ["flow"], "boxes": ["boxes"]}, {"flow_batch": "flow", "report": "report"})
OWN_RAFT = {"backend": "raft", "model": "small", "weights": "own.pth", "iterations": 1}
WITHOUT_WEIGHTS = {"features": {"boxes": "motion", "motion": "dis", "flow": OWN_RAFT}, "models": []}


@pytest.mark.parametrize(
    ("requested", "until", "omit", "rules"),
    [
        ("flow", "", "", "flow"),
        ("flow boxes", "", "", "boxes flow"),
        ("cubes", "", "", "boxes cubes flow"),
        ("train", "", "", "boxes cubes flow train"),
        ("report", "boxes", "", "boxes"),
        ("report", "flow_batch", "", "flow"),
        ("report", "", "flow", "boxes"),
        ("cubes", "", "flow_batch", "boxes"),
        ("report", "", "report", "boxes cubes evaluate flow score train"),
        ("report", "", "", None),
        ("report", "flow foreign", "foreign", None),
    ],
)
def test_the_scope_follows_the_edges_of_the_plan(lab, requested, until, omit, rules):
    draft = draft_plan(lab.config(), 1)
    scope = select_scope(draft.plan, draft.run, requested.split(), NAMES, until.split(), omit.split())
    if rules is None:
        assert scope == WHOLE_PLAN
    else:
        assert set(scope.rules) == {"index", "survey", *rules.split()}
        assert scope.has_model("lbrspr") == ("train" in rules)


def plan_target(lab, target, **config):
    return lab.plan_target(target, **WITHOUT_WEIGHTS | config)


def run_target(lab, target, **config):
    lab.run_target(target, **WITHOUT_WEIGHTS | config)


def stored_kinds():
    return {path.name.split(".")[1] for path in Path("store/objects").glob("*/*")}


@pytest.mark.integration
def test_the_survey_counts_only_the_space_of_the_target(lab, monkeypatch):
    monkeypatch.setattr(sizes, "free_bytes", lambda folder: 40_000)
    config = {"features": {"boxes": "motion", "flow": "dis"}}
    run_target(lab, "boxes", **config)
    with pytest.raises(NoSpace):
        run_target(lab, "flow", **config)
    assert stored_kinds() == {"boxes"}


@pytest.mark.integration
def test_weights_that_a_target_has_skipped_do_not_count_as_used(lab):
    run_target(lab, "boxes")
    write_video(Path("others/test/new.mp4"), seed=20)
    with pytest.raises(WeightsUnavailable, match=r"own\.pth"):
        plan_target(lab, "flow", root="others")


@pytest.mark.integration
def test_weights_may_come_later_but_their_loss_does_not_orphan_results(lab):
    import torch

    from features.extract.flow.raft_network import Raft

    run_target(lab, "boxes", limit=1)
    torch.save(Raft("small").model.state_dict(), "own.pth")
    reasons = find_reasons(draft_plan(lab.config(**WITHOUT_WEIGHTS, limit=1), 1, "config.yaml").run)
    assert [reason.causes for reason in reasons if reason.name == "flow"] == [["own.pth is now available"]]
    run_target(lab, "flow", limit=1)

    Path("own.pth").unlink()
    with pytest.raises(WeightsUnavailable, match=r"Every target needs own\.pth"):
        plan_target(lab, "motion", limit=1)


@pytest.mark.integration
def test_snakemake_runs_only_the_targets_that_have_their_weights(lab):
    rejected = snakemake(lab, "boxes", "flow", "--cores", "1", asked=WITHOUT_WEIGHTS)
    assert rejected.returncode == 1 and "own.pth" in rejected.stderr and not Path("store").exists()

    done = snakemake(lab, "boxes", "motion", "--cores", "1", asked=WITHOUT_WEIGHTS)
    assert done.returncode == 0, done.stderr
    (opening,) = re.findall("features: computing (.*)", done.stderr)
    assert set(re.findall(r"(\w+) \(", opening)) == stored_kinds() == {"boxes", "motion"}
    assert len(features.open("store").videos("videos")) == 4


@pytest.mark.integration
def test_a_repeated_target_still_fails_for_the_videos_that_it_lacks(lab):
    config = {"features": {"boxes": "motion", "flow": "dis"}, "models": []}
    run = draft_plan(lab.run(**config).config, 1, "config.yaml").run
    key = run.keys["flow"][0]
    next(Path("store/objects").glob(f"*/*{key[2:]}*")).unlink()
    run.store.fail("flow", key, "it has no motion", name=run.videos[0].id)
    lab.run(**config)

    def failure(*words):
        done = snakemake(lab, *words, "--cores", "1", asked=config)
        lines = re.findall("features: (.* failed, all others are done; .*)", done.stderr)
        assert done.returncode == len(lines), done.stderr
        return "".join(lines)

    for words in ("flow", "--omit-from boxes"):
        assert re.match(f"1 video .*; {run.videos[0].id}: it has no motion", failure(*words.split()))
    assert not failure("boxes")

    # The user's own rule still runs, and then the hook reports the failure.
    Path("own.smk").write_text(f"""
include: {str(PROJECT / "Snakefile")!r}
rule mine:
    default_target: True
    input: rules.flow.input
    output: touch("mine.txt")
""")
    assert failure("--snakefile", "own.smk") and Path("mine.txt").exists()

    (lab.videos / "test" / "broken.mp4").write_bytes(b"no video")
    for _ in range(2):
        assert re.match("1 video .*; test/broken: ", failure("boxes"))

    # In a copy of the Snakefile, a stored target does not end the run before the next one is known.
    edited = (PROJECT / "Snakefile").read_text(encoding="utf-8").replace('include: "', f'include: "{PROJECT}/')
    Path("edited.smk").write_text(edited.replace("PIPELINE.report,", 'PIPELINE.all("boxes"), PIPELINE.all("flow"),'))
    next(Path("store/objects").glob("*/*.flow.*")).unlink()
    stored = len(list(Path("store/objects").glob("*/*.flow.*")))
    assert failure("--snakefile", "edited.smk")
    assert len(list(Path("store/objects").glob("*/*.flow.*"))) == stored + 1


@pytest.mark.integration
@pytest.mark.slow
@pytest.mark.parametrize(
    ("words", "rows"),
    [
        ("flow", {"flow", "flow-raft"}),
        ("flow-raft", {"flow-raft"}),
        ("--until boxes", {"boxes"}),
        ("--omit-from flow-raft", {"flow", "boxes"}),
    ],
)
def test_a_dry_run_names_only_the_features_and_weights_of_its_jobs(lab, words, rows):
    config = {"features": {"boxes": "motion", "flow": ["dis", OWN_RAFT]}, "models": []}
    done = snakemake(lab, *words.split(), "-n", asked=config)
    assert done.returncode == 0, done.stderr
    assert set(re.findall(r"^(\S+) +4 +0 +0 ", done.stdout, re.MULTILINE)) == rows
    assert set(re.findall(r"^(\S+)_batch +\d", done.stdout, re.MULTILINE)) == {"index", *rows}
    assert ("own.pth" in done.stderr) == ("flow-raft" in rows)


@pytest.mark.integration
@pytest.mark.slow
def test_the_rules_of_another_workflow_need_only_what_they_read(lab):
    Path("own.smk").write_text(f"""
module vad:
    snakefile: {str(PROJECT / "Snakefile")!r}
    config: {WITHOUT_WEIGHTS | {"root": "videos"}!r}
use rule * from vad exclude all

rule all:
    input: rules.boxes.input, rules.motion.input

rule speeds:
    input: rules.boxes.input, rules.flow.input
""")
    rejected = snakemake(lab, "speeds", "--snakefile", "own.smk", "--cores", "1")
    assert rejected.returncode == 1 and "own.pth" in rejected.stderr and "Job stats" not in rejected.stderr

    done = snakemake(lab, "all", "--snakefile", "own.smk", "--cores", "1")
    assert done.returncode == 0, done.stderr
    assert re.findall(r"features: computing (\w+) \(\w+\)\n", done.stderr) == ["boxes", "motion"]
    assert stored_kinds() == {"boxes", "motion"}
