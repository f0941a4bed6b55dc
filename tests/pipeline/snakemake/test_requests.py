"""A dry run shows what jobs request, and a run says what it has stored."""

import re

import pytest

from tests.support.lab import Lab
from tests.support.workflow import snakemake

pytestmark = pytest.mark.integration

FLOW = {"features": {"flow": "dis"}, "models": []}
OVERRIDES = ("--cores", "3", "--set-threads", "flow_batch=3", "--set-resources", "flow_batch:mem_mb=777")


def test_a_dry_run_shows_each_request_after_the_overrides(lab: Lab) -> None:
    result = snakemake(lab, "-n", *OVERRIDES, asked=FLOW)
    messages = re.findall(r"^Job \d+: (\w+):.*?(?: \[(.*)\])?$", result.stdout + result.stderr, re.MULTILINE)
    assert {rule for rule, _ in messages} == {"index", "survey", "flow", "evaluate", "report"}
    assert all(re.fullmatch(r"0 GPUs, \d cores?, \d+ MB, \d+ min", request) for _, request in messages)
    assert dict(messages)["flow"] == "0 GPUs, 3 cores, 777 MB, 10 min"
    assert re.search(r"size +GPUs +cores +memory +time limit\nflow .* 0 +3 +777 MB +10 min\n", result.stdout)


@pytest.mark.slow
def test_a_run_without_models_names_what_it_stored_and_no_test_videos(lab: Lab) -> None:
    unsplit = {**FLOW, "root": lab.videos / "train", "report": "table"}
    target = snakemake(lab, "flow", "--cores", "1", asked=unsplit)
    store = re.escape(str(lab.folder / "store"))
    assert re.search(rf"^features: stored flow of 2 videos \(.+B\) in {store}$", target.stderr, re.MULTILINE)

    whole = snakemake(lab, "--cores", "1", asked=unsplit)
    assert whole.returncode == 0, whole.stderr
    assert "for testing" not in target.stderr + whole.stdout + whole.stderr
