"""A user's rule runs exactly when the features that it reads have changed."""

import json
import os
import shutil
from pathlib import Path

import pytest

import features
from tests.support.own_rules import RULES, Project, count_rules, jobs_of

pytestmark = [pytest.mark.integration, pytest.mark.slow]

FAST = {"flow": {"backend": "dis", "quality": "ultrafast"}}
MTIME = ("--rerun-triggers", "mtime")  # as in the profiles that users have copied


@pytest.fixture(params=["copy", "module"])
def project(request: pytest.FixtureRequest, tmp_path: Path) -> Project:
    return two_videos(Project(tmp_path, request.param))


def two_videos(project: Project) -> Project:
    project.add("a", seed=1)
    project.add("b", seed=2)
    return project


def run_as_announced(project: Project, *words: str) -> list[str]:
    """Run the workflow, and assert that a dry run has listed the same jobs."""
    listed = project.dry_run(*words)
    jobs = project.run(*words)
    assert count_rules(jobs) == listed
    return jobs


def test_a_job_runs_again_exactly_when_its_key_changes(project: Project) -> None:
    assert run_as_announced(project, "table", *MTIME) == jobs_of("a", "b")
    assert "features: stored flow of 2 videos (" in project.output
    first = project.read("out/table.txt")

    project.add("c", seed=3)
    assert run_as_announced(project, "table", *MTIME) == jobs_of("c")
    os.utime(project.video("a"), (1e9, 1e9))  # its key is unknown until it is indexed again
    assert project.run("table", *MTIME) == []
    project.video("c").unlink()
    assert project.run("table") == ["table"]

    default = project.config["features"]
    project.config["features"] = FAST
    assert project.run("table", *MTIME) == jobs_of("a", "b")
    assert project.read("out/table.txt") != first
    project.config["features"] = default
    assert run_as_announced(project, "table", *MTIME) == jobs_of("a", "b")
    assert project.read("out/table.txt") == first
    with features.open(project.folder / "store", project.folder).read("videos", "a", "flow") as by_name:
        assert first.startswith(by_name.key)


def test_a_rule_on_the_whole_feature_is_never_stale(project: Project) -> None:
    def listed() -> dict[str, str]:
        paths = json.loads(project.read("whole.json"))["artifacts"]["flow"]
        return {video: features.Artifact(path).key for video, path in paths.items()}

    target = "vad_flow" if "module vad" in project.read("Snakefile") else "flow"
    project.run(target)
    assert not (project.folder / "work" / "features").exists(), "no rule has asked for a file"
    assert project.run("whole", *MTIME) == ["whole"]
    first = listed()

    default = project.config["features"]
    project.config["features"] = FAST
    project.run(target)
    assert project.run("whole", *MTIME) == ["whole"]
    assert listed().keys() == first.keys() == {"a", "b"}
    assert listed() != first

    project.config["features"] = default
    project.video("b").unlink()
    assert run_as_announced(project, "whole", *MTIME) == ["whole"]
    assert listed() == {"a": first["a"]}
    assert project.run("whole") == []


def test_a_failed_video_fails_only_its_own_jobs(project: Project) -> None:
    project.video("0").write_bytes(b"no video")
    assert project.run("table", "whole", status=1) == [*jobs_of("a", "b")[:-1], "whole"]
    assert "rule speed cannot run, since 0 has no flow: " in project.output
    assert project.run("out/speed/a.txt", "--force") == ["speed a"]

    project.video("b").write_bytes(b"damaged")
    assert project.run("table", status=1) == []
    assert sorted(file.name for file in project.folder.glob("out/speed/*")) == ["a.txt"]
    assert project.run("table", status=1) == [], "it fails until it is repaired"


def test_any_name_is_a_wildcard_value(tmp_path: Path) -> None:
    spawned = """
rule spawned:
    input: rules.vad_flow.input
    output: "spawned/{video}.txt"
    run: Path(output[0]).write_bytes(Path(input[0]).read_bytes())

rule spawn:
    input: expand("spawned/{video}.txt", video=PIPELINE.videos)
"""
    project = Project(tmp_path, "module", RULES + spawned)
    project.add("test/deep/läufer 1", seed=1)
    project.add("test/{video},<a> $(id)'%41", seed=2)
    encoded = "test/%7Bvideo%7D%2C%3Ca%3E %24(id)%27%2541"
    assert project.run("table", "spawn") == jobs_of("test/deep/läufer 1", encoded)
    assert json.loads(project.read(f"spawned/{encoded}.txt"))["key"] in project.read(f"out/speed/{encoded}.txt")

    project.run("out/speed/test/deep/laufer 1.txt", "-n", status=1)
    assert "videos has no video 'test/deep/laufer 1'" in project.output


def test_variants_and_two_features_keep_their_positions(tmp_path: Path) -> None:
    rules = """
rule inputs:
    input: PIPELINE.file("flow-fast"), rules.vad_motion.input, other=PIPELINE.file("flow", "b")
    output: "inputs/{video}.txt"
    shell: "cat {input[0]} {input[1]} {input.other} > {output}"

rule variants:
    input: rules.vad_flow.input
    output: "variants/{video}.txt"
    shell: "cat {input} > {output}"
"""
    project = two_videos(Project(tmp_path, "copy", rules))
    flows = ["dis", {**FAST["flow"], "label": "fast"}]
    project.config["features"] = {"flow": flows, "motion": "dis"}
    project.config["batch"] = 1
    project.run("inputs/a.txt", "variants/a.txt")

    library = features.open(tmp_path / "store", tmp_path)
    for file, expected in {
        "inputs/a.txt": [("a", "flow-fast"), ("a", "motion"), ("b", "flow")],
        "variants/a.txt": [("a", "flow"), ("a", "flow-fast")],
    }.items():
        keys = [json.loads(line)["key"] for line in project.read(file).splitlines()]
        assert keys == [library.read("videos", *each).key for each in expected]


def test_neither_the_place_of_an_artifact_nor_a_damaged_pointer_matters(tmp_path: Path) -> None:
    project = two_videos(Project(tmp_path, "module"))
    assert project.run("table", "--until", "speed") == ["speed a", "speed b"]
    project.run("table")

    shutil.move(tmp_path / "store", tmp_path / "lab")
    reused = project.snapshot("lab")
    project.config["store"] = ["store", "lab"]
    (tmp_path / "store").mkdir()
    assert project.run("table") == []
    pointer = tmp_path / "work/features/vad_flow/a.pointer"
    assert Path(features.read(pointer).address).is_relative_to(tmp_path / "lab")

    pointer.write_text("written by a script")
    assert project.run("table") == []
    assert features.read(pointer).key in project.read("out/speed/a.txt")
    pointer.unlink()
    assert run_as_announced(project, "table") == []
    assert project.snapshot("lab") == reused

    for artifact in tmp_path.glob("lab/objects/*/*"):  # as by `gc`; the flow then gets the same keys again
        artifact.unlink()
    assert run_as_announced(project, "table") == []
    assert "stored flow of 2 videos" in project.output


def test_a_test_video_changes_the_scores_but_not_the_model(tmp_path: Path) -> None:
    steps = ("train", "score", "evaluate")
    rules = "".join(
        f'rule after_{step}:\n    input: rules.vad_{step}.input\n    output: touch("{step}.txt")\n'
        f'    shell: "echo {step} >> jobs.log"\n'
        for step in steps
    )
    project = Project(tmp_path, "module", rules)
    project.config |= {"features": {"motion": "dis"}, "models": "unusual"}
    project.add("train/a", seed=1)
    project.add("test/b", seed=2)
    targets = [f"{step}.txt" for step in steps]

    assert project.run(*targets) == sorted(steps)
    assert "1 model, the scores of 1 model, 1 evaluation in " in project.output
    assert project.run(*targets) == []
    project.add("test/c", seed=3)
    assert project.run(*targets) == ["evaluate", "score"]


def test_a_rule_in_a_copy_need_not_read_any_feature(tmp_path: Path) -> None:
    rules = 'rule names:\n    output: "names.txt"\n    run: Path(output[0]).write_text(" ".join(PIPELINE.videos))\n'
    project = two_videos(Project(tmp_path, "copy", rules))
    project.run("names")
    assert project.read("names.txt") == "a b"
    assert not (tmp_path / "store").exists()
