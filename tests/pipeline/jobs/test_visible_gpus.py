"""A cluster job sees the node's cards only if it has asked for one."""

import os

import pytest

from features.config.resolve import resolve
from features.config.schema import read_config
from features.pipeline.jobs.visible_gpus import set_visible_gpus
from features.pipeline.state.plan import Batch
from tests.support.plans import plan_in


@pytest.mark.parametrize("on_cluster", [True, False])
@pytest.mark.parametrize(
    ("device", "rule", "job", "resources", "has_card"),
    [
        ("cpu", "clips", "", {"gpu": 0}, False),
        ("cpu", "train", "arnet", {"gpu": 0}, False),
        ("cuda", "motion", "", {"gpu": 0}, False),
        ("cuda", "train", "unusual", {"gpu": 0}, False),
        ("cuda", "clips", "", {"gpu": 1}, True),
        # The user has requested a card for the rule.
        ("cpu", "motion", "", {"gpu": 1}, True),
        ("cuda", "motion", "", {"gpu": 0, "gres": "gpu:1"}, True),
        # The user has replaced the pipeline's request.
        ("cuda", "clips", "", {"gpu": 0, "gres": "shard:1"}, True),
        ("cuda", "train", "unusual+arnet", {"gpu": 0}, True),
        ("cuda", "train", "arnet", {"gpu": 0, "lsf_extra": "-gpu num=1"}, True),
    ],
)
def test_only_a_cpu_job_on_a_cluster_sees_no_card(
    device, rule, job, resources, has_card, on_cluster, tmp_path, monkeypatch
):
    monkeypatch.setenv("CUDA_VISIBLE_DEVICES", "1")
    features = {"motion": "dis", "clips": {"preset": "rtfm", "weights": "random"}}
    config = read_config({"device": device, "features": features, "models": ["unusual", "arnet"]})
    plan = plan_in(
        tmp_path,
        config,
        frozen=resolve(config, "plaza").frozen(),
        gpus={"clips": 2},
        batches={rule: [Batch(name, name, 0, 0, 0, 0.0, job=job if "+" in job else "") for name in job.split("+")]},
        on_cluster=on_cluster,
    )

    set_visible_gpus(plan, rule, job, resources)
    assert os.environ["CUDA_VISIBLE_DEVICES"] == ("1" if has_card or not on_cluster else "")
