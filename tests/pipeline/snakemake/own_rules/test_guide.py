"""The guide's rule and script run as they are written."""

import re

import numpy as np
import pytest

import features
from tests.support.own_rules import Project
from tests.support.paths import PROJECT

pytestmark = pytest.mark.integration


@pytest.mark.parametrize("form", ["copy", pytest.param("module", marks=pytest.mark.slow)])
def test_the_example_with_named_inputs(form, tmp_path):
    section = (PROJECT / "docs/guides/snakemake.md").read_text(encoding="utf-8").partition("## Your own rules")[2]
    rules, script = re.findall(r"```text\n(.*?)```", section, re.DOTALL)[:2]
    project = Project(tmp_path, form, rules.replace("rules.", "rules.vad_"))
    (project.folder / "speed.py").write_text(script)
    project.config["features"] = {"flow": "dis", "boxes": "motion"}
    project.add("a", seed=1)
    project.run("speeds")

    library = features.open(project.folder / "store", project.folder)
    with library.read("videos", "a", "flow") as flow, library.read("videos", "a", "boxes") as boxes:
        expected = [np.hypot(*flow["flow"][:].swapaxes(0, 1)).mean(), len(boxes["boxes"])]
    np.testing.assert_allclose(np.loadtxt(project.folder / "speed/a.txt"), expected, rtol=1e-5)
