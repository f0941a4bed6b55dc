"""Rules declare their jobs' requirements; the logic is in the package."""

import re
import subprocess
import sys
import textwrap
from pathlib import Path

import pytest

from features.cluster.resources import Resources
from features.pipeline.workflow import Workflow
from features.registry import find, names
from tests.support.paths import PROJECT
from tests.support.plans import plan_in

pytestmark = pytest.mark.integration


def test_every_feature_is_a_target_by_its_name(project: Path, tmp_path: Path) -> None:
    command = [sys.executable, "-m", "snakemake", "--list-rules", "--snakefile", str(project / "Snakefile")]
    config = ["--config", f"store={tmp_path / 'store'}", f"work={tmp_path / 'work'}"]
    result = subprocess.run([*command, *config], cwd=project, capture_output=True, text=True, check=True)
    rules = {line.split()[0] for line in result.stdout.splitlines()}
    assert all(re.fullmatch(r"\w+ \(.{20,}\)", line) for line in result.stdout.splitlines()), "each has a description"
    descriptions = dict(line.split(" ", 1) for line in result.stdout.splitlines())
    assert len(set(descriptions.values())) == len(rules), "no two rules share a description"
    assert descriptions["flow"] == "(Target: the optical flow of every video.)"
    assert descriptions["motion"] == f"(Target: {find('feature', 'motion').__doc__.splitlines()[0]})"
    assert {name for kind in names("feature") for name in (kind, f"{kind}_batch")} <= rules


@pytest.mark.parametrize("path", sorted((PROJECT / "rules").glob("*.smk")), ids=lambda path: path.stem)
def test_every_script_rule_declares_its_requirements(path: Path) -> None:
    for rule in re.split(r"\n *rule\b", path.read_text(encoding="utf-8"))[1:]:
        if "script:" in rule:
            for word in ("log:", "benchmark:", "threads:", "mem_mb=", "gpu=", "runtime=", "message:", "conda:"):
                assert word in rule, f"{path.name}: a rule lacks {word}"


def rules_of_the_loop(name: str) -> str:
    """Write out the two rules that the loop in `features.smk` would give a feature."""
    loop = (PROJECT / "rules/features.smk").read_text(encoding="utf-8")
    text = textwrap.dedent(loop[loop.index("    rule:") : loop.index("    # Snakemake takes only")])
    text = text.replace("rule:\n    name:\n        name\n", f"rule {name}:\n")
    text = text.replace('rule:\n    name:\n        f"{name}_batch"\n', f"rule {name}_batch:\n")
    text = re.sub(r'f("\{name\}.*")', lambda string: string[1].format(name=name), text)
    text = text.replace("(memory, ", "(PIPELINE.features[name], ")
    return re.sub(r"\bname\b", f'"{name}"', text)


def directives(rules: str) -> list[str]:
    """Return the lines of rules, without docstrings, comments and blank lines, and with one kind of quote."""
    lines = rules.replace("'", '"').splitlines()
    return [line for line in lines if line.strip() and not line.lstrip().startswith(("#", '"""'))]


@pytest.mark.parametrize("stage", ["frames", "flow", "boxes", "poses tracks", "cubes", "clips"])
def test_literal_rules_equal_those_of_the_loop(stage: str) -> None:
    features = stage.split()
    literal = (PROJECT / f"rules/{features[0]}.smk").read_text(encoding="utf-8")
    assert directives(literal) == directives("".join(map(rules_of_the_loop, features)))


def test_scripts_hold_no_logic(project: Path) -> None:
    for script in (project / "scripts").glob("*.py"):
        assert len(script.read_text(encoding="utf-8").splitlines()) <= 10, script.name


def test_unconfigured_target_is_reported_once(tmp_path: Path, capsys: pytest.CaptureFixture[str]) -> None:
    inputs = Workflow(plan_in(tmp_path), Resources("cpu", 1, 1, 0)).all("clips")
    assert inputs(None) == inputs(None) == []
    assert capsys.readouterr().err.count("nothing to do for clips: it is not listed under 'features'") == 1
