"""Which runs bypass Snakemake. The videos are mocks that have only a header."""

import shutil
import sys
from pathlib import Path

import pytest

from features.config.schema import read_config
from features.errors import ConfigError
from features.pipeline.commands.direct import conditions, workflow_files
from features.pipeline.estimates import footage
from features.pipeline.planning.inspection import inspect_run
from features.pipeline.state.plan import new_plan_folder
from features.pipeline.state.receipts import Receipt, write_receipt_to
from features.video.header import VideoHeader

pytestmark = [
    pytest.mark.direct,
    pytest.mark.skipif(sys.platform != "linux", reason="other systems always use Snakemake"),
]

IDEA = """
def embed(clips):
    return clips.mean((1, 2, 3))

class OnGpu:
    reads = ("motion",)

    def score(self, video, device):
        pass
"""
FRAMES = 100


@pytest.fixture
def open_run(tmp_path, monkeypatch):
    """A function that opens a first run on some short videos."""
    monkeypatch.chdir(tmp_path)
    monkeypatch.setattr(footage, "read_header", lambda path: VideoHeader(FRAMES, 240, 320, 25.0, "h264"))
    Path("idea.py").write_text(IDEA)
    Path("videos").mkdir()

    def open_run(videos=1, **changes):
        for number in range(videos):
            Path(f"videos/{number}.mp4").write_bytes(bytes(100))
        keys = {"root": "videos", "device": "cpu", "features": {"motion": "dis"}, "models": ["unusual"]}
        return inspect_run(read_config(keys | changes))

    return open_run


def record_speed(run, feature, seconds):
    """Let an earlier run have needed this long for one video."""
    recipe = run.stages.feature(feature).digest
    receipt = Receipt(feature, "earlier", frames=FRAMES, seconds=seconds, recipe=recipe, device="cpu")
    write_receipt_to(new_plan_folder(run.config.work), receipt)


@pytest.mark.parametrize(
    ("videos", "seconds", "cores", "expected"),
    [
        (1, 55, 1, True),
        (1, 65, 1, False),
        (2, 28, 1, True),
        (2, 32, 1, False),
        (1, 55, 4, True),  # each job waits for the one before
        (2, 3, 2, True),  # the second video takes less than the start of the jobs
        (2, 10, 2, False),
    ],
)
def test_long_and_parallel_extractions_need_snakemake(open_run, videos, seconds, cores, expected):
    run = open_run(videos)
    record_speed(run, "motion", seconds)
    assert conditions.can_run_directly(run, cores) == expected


def test_the_seconds_of_all_features_count(open_run):
    run = open_run(features={"motion": "dis", "boxes": "motion"})
    record_speed(run, "motion", 35)
    assert conditions.can_run_directly(run, 1)
    record_speed(run, "boxes", 35)
    assert not conditions.can_run_directly(run, 1)


def test_a_long_run_is_not_planned_twice(open_run, monkeypatch):
    run = open_run()
    record_speed(run, "motion", 600)
    monkeypatch.setattr(conditions, "draft_from_forecast", lambda *_: pytest.fail("drafted a plan"))
    assert not conditions.can_run_directly(run, 1)


def test_an_error_of_planning_is_left_to_the_workflow(open_run, monkeypatch):
    def fail(*_):
        raise ConfigError("the name is taken")

    monkeypatch.setattr(conditions, "draft_from_forecast", fail)
    assert not conditions.can_run_directly(open_run(), 1)


def test_a_function_of_the_users_must_have_been_timed(open_run):
    run = open_run(features={"motion": "dis", "clips": {"backend": "idea.py:embed", "length": 4}})
    assert not conditions.can_run_directly(run, 1)
    record_speed(run, "clips", 1)
    assert conditions.can_run_directly(run, 1)


@pytest.mark.parametrize(
    ("changes", "uses_gpu"),
    [
        ({}, False),
        ({"models": ["idea.py:OnGpu"]}, True),
        ({"features": {"flow": {"preset": "raft-small", "weights": "random"}}, "models": []}, True),
    ],
    ids=["neither", "model", "feature"],
)
def test_a_job_with_a_gpu_needs_snakemake(open_run, monkeypatch, changes, uses_gpu):
    monkeypatch.setattr(conditions, "SHORT_SECONDS", 1e6)
    assert conditions.can_run_directly(open_run(device="cpu", **changes), 1)
    assert conditions.can_run_directly(open_run(device="cuda", **changes), 1) != uses_gpu


def test_profiles_plugins_and_other_systems_need_snakemake(open_run, monkeypatch):
    run = open_run()
    for profile in ("slurm", "none"):
        with monkeypatch.context() as patch:
            patch.setenv("SNAKEMAKE_PROFILE", profile)
            assert not conditions.can_run_directly(run, 1)
    with monkeypatch.context() as patch:
        patch.setattr(conditions, "plugin_packages", lambda: {"tests"})
        assert not conditions.can_run_directly(run, 1)
    with monkeypatch.context() as patch:
        patch.setattr(sys, "platform", "darwin")
        assert not conditions.can_run_directly(run, 1)
    assert conditions.can_run_directly(run, 1)


@pytest.mark.parametrize(
    ("file", "added"),
    [
        ("Snakefile", b"# caf\xe9\n"),
        ("rules/report.smk", b"\n"),
        ("scripts/extract.py", b"print(snakemake.wildcards)\n"),
        ("profiles/default/config.yaml", b"retries: 2\n"),
    ],
)
def test_an_edited_workflow_needs_snakemake(open_run, monkeypatch, project, file, added):
    shutil.copy(project / "Snakefile", ".")
    for folder in ("rules", "scripts", "profiles"):
        shutil.copytree(project / folder, folder)
    Path("scripts/mine.py").write_text("print('no rule runs this')")
    Path("rules/.#flow.smk").symlink_to("an editor's lock")
    monkeypatch.setattr(workflow_files, "workflow_folder", Path.cwd)
    run = open_run()
    assert conditions.can_run_directly(run, 1)

    Path(file).write_bytes(Path(file).read_bytes() + added)
    assert not conditions.can_run_directly(run, 1)
