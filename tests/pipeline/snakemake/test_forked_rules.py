"""A run without Snakemake gives each job what its rule declares."""

import re
from pathlib import Path
from types import SimpleNamespace

import pytest

from features.cluster.resources import on_this_host
from features.config.resolve import resolve
from features.config.schema import read_config
from features.installation import workflow_folder
from features.pipeline.commands.direct import workflow_files
from features.pipeline.commands.direct.forked_job import script_object, script_of
from features.pipeline.workflow import Workflow
from tests.support.paths import PROJECT
from tests.support.plans import batch, plan_in

CORES = 6
FEATURES = {
    "frames": {"codec": "jpeg"},
    "flow": "dis",
    "motion": "dis",
    "boxes": "motion",
    "poses": "import",
    "tracks": "bytetrack",
    "cubes": "lbrspr",
    "clips": "import",
}
RULES = [
    rule
    for path in sorted((PROJECT / "rules").glob("*.smk"))
    for rule in re.split(r"\n *rule\b", path.read_text(encoding="utf-8"))[1:]
    if "script:" in rule
]


@pytest.fixture(scope="module")
def workflow() -> Workflow:
    """A plan with two batches of each feature, so that a job gets one core, a share of them or all."""
    config = read_config({"features": FEATURES, "device": "cpu"})
    stages = resolve(config, "plaza")
    batches = {name: [batch("job"), batch("other", group=1)] for name in ("index", *stages.features)}
    plan = plan_in(Path("plan"), config, frozen=stages.frozen(), batches=batches)
    return Workflow(plan, on_this_host("cpu", CORES))


def directive(rule: str, name: str, workflow: Workflow):
    """Evaluate the first line of a rule's directive for the batch `job`. The loop's rule is that of `motion`."""
    expression = re.search(rf"^ +{name}:\s+(?:#.*\s+)?(.+?),?$", rule, re.MULTILINE)[1]
    names = {"PIPELINE": workflow, "name": "motion", "report": lambda path, category: path}
    value = eval(expression, names)
    return value(SimpleNamespace(batch="job")) if callable(value) else value


def test_each_job_gets_the_threads_script_and_files_of_its_rule(workflow: Workflow) -> None:
    threads = {}
    for rule in RULES:
        log = Path(directive(rule, "log", workflow).format(batch="job"))
        name = log.parent.name
        forked = script_object(workflow, name, log.stem)
        assert forked.log == [log]
        assert forked.output == [Path(directive(rule, "output", workflow).format(batch="job"))]
        assert forked.threads == directive(rule, "threads", workflow), name
        assert script_of(workflow.plan, name).samefile(
            workflow_folder() / "rules" / directive(rule, "script", workflow)
        )
        threads[name] = forked.threads

    assert threads.keys() == {*workflow.plan.rules, "report"}
    assert {1, CORES} < set(threads.values())


def test_the_digest_is_that_of_the_rules_and_scripts() -> None:
    advice = "make the package `direct` agree with the edited workflow, then update the digest"
    assert workflow_files.workflow_digest() == workflow_files.WORKFLOW_DIGEST, advice
    assert {re.search(r"scripts/(\w+).py", rule)[1] for rule in RULES} == set(workflow_files._SCRIPTS)
