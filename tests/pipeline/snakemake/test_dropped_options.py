"""What Snakemake drops from its options gets a note, and nothing else does."""

import re
import sys

import pytest
from snakemake.settings.types import ResourceSettings

from features.cluster._rule_names import computed_by
from features.pipeline._snakemake.dropped_options import command_line_notes, target_setting_notes
from features.pipeline._snakemake.selection import RuleNames


@pytest.mark.parametrize(
    ("line", "dropped"),
    [
        ("--configfile a --configfiles=b", ["--configfile"]),
        ("-nCa=1 --config b=2", ["--config"]),
        ("--set-thr a=1 --res gpu=1 --set-threads b=2 --resources mem_mb=3", ["--resources", "--set-threads"]),
        ("-U flow --until boxes", ["--until"]),
        ("flow -c1 --configfile a b --config c=1 d=2 --set-resources a:runtime=1 b:runtime=2", []),
        ("--configfile a --configfile a b --profile one --profile two", []),
    ],
)
def test_a_repeated_list_is_named_in_any_spelling(monkeypatch, line, dropped):
    monkeypatch.setattr(sys, "argv", ["snakemake", *line.split()])
    assert sorted(re.findall(r"only the last (\S+);", "\n".join(command_line_notes()))) == dropped


def test_a_setting_for_a_target_names_the_rule_that_does_the_work():
    targets = {"vad_flow": ["flow"], "vad_train": ["train"]}
    names = RuleNames(targets, {"vad_flow_batch": "flow", "vad_train_model": "train"})
    resources = {rule: {"runtime": 7} for rule in ("train", "vad_train_model", "vad_flow")}
    settings = ResourceSettings(overwrite_resources=resources, overwrite_threads={"vad_train": 2})
    of_flow, of_train = target_setting_notes(settings, names)
    assert re.fullmatch("set-resources for vad_flow .* for vad_flow_batch", of_flow)
    assert re.fullmatch("set-threads for vad_train .* for vad_train_model", of_train)


def test_only_a_rule_with_jobs_stands_for_a_feature_or_step():
    rules = ("person_labels_batch", "flow-raft_batch", "train_model", "survey")
    assert [*map(computed_by, rules)] == ["person_labels", "flow-raft", "train", "survey"]
    assert not any(map(computed_by, ("flow", "train", "person_labels", "flow_plot", "train_batch")))
