"""An import tells its own rules from those of the workflow around it."""

from types import SimpleNamespace

import pytest
from snakemake.settings.types import DAGSettings, ResourceSettings
from snakemake.sourcecache import LocalSourceFile

from features.pipeline.snakemake.embedding import Import


@pytest.mark.parametrize(
    ("source", "rules"),
    [
        ("/vad/workflow/../Snakefile", "/vad/rules/{}.smk"),
        ("git+file:///vad/Snakefile@lab/v1", "git+file:///vad/rules/{}.smk@lab/v1"),
        ("https://git.invalid/files/Snakefile/raw?ref=v1", "https://git.invalid/files/rules%2F{}.smk/raw?ref=v1"),
    ],
)
def test_foreign_rules_and_the_report_may_be_forced(source, rules):
    files = {"vad_all": source, "vad_train": rules.format("train"), "vad_report": rules.format("report")}
    files["train"] = LocalSourceFile("/vad/examples/rules/train.smk")
    listed = [SimpleNamespace(name=name, snakefile=file) for name, file in files.items()]

    def is_rejected(name):
        run = SimpleNamespace(rules=listed, default_target="train", dag_settings=DAGSettings(forcerun={name}))
        return Import(run, None, source, {}).forces_artifacts(dry=False)

    assert [*filter(is_rejected, [*files, "speeds.csv"])] == ["vad_all", "vad_train"]


def test_resources_are_read_under_the_imports_names():
    partitions = {"vad_flow_batch": "gpu", "other_flow_batch": "long", "train_model": "mine"}
    settings = ResourceSettings(overwrite_resources={rule: {"slurm_partition": p} for rule, p in partitions.items()})
    imported = Import(
        SimpleNamespace(resource_settings=settings), SimpleNamespace(modify_rulename="vad_{}".format), "", {}
    )
    assert imported.resource_settings().overwrite_resources == {"flow_batch": {"slurm_partition": "gpu"}}
