"""The manual's table of layouts claims exactly the repositories that have steps, and that the benchmark has run."""

import json
import re

import pytest

from features.exchange.trainers.clips.table import TRAINERS
from features.exchange.trainers.cubes.table import CUBE_TRAINERS
from features.exchange.trainers.poses.table import POSE_LAYOUTS

LAYOUTS = {**TRAINERS, **POSE_LAYOUTS, **CUBE_TRAINERS}
REPOSITORIES = [(name, repository) for name, layout in LAYOUTS.items() for repository in layout.repositories]


def test_each_layout_has_a_row_for_each_of_its_repositories(project):
    text = (project / "docs/reference/formats.md").read_text(encoding="utf-8")
    rows = re.findall(r"^\| `(\w+)` \| \[(.+?)\]\(https://github.com/(.+?)\) \| `(\w+)` \|", text, re.MULTILINE)
    assert sorted(rows) == sorted((name, each.name, each.source, each.commit[:7]) for name, each in REPOSITORIES)
    assert {name for name, *_ in rows} == set(LAYOUTS)


def test_commits_are_not_abbreviated():
    assert all(re.fullmatch("[0-9a-f]{40}", each.commit) for _, each in REPOSITORIES)


def test_the_recorded_benchmark_supports_the_tables_figures(project):
    results = json.loads((project / "bench/results/trainers.json").read_text())["drivers"].values()
    expected = {each.folder_name for _, each in REPOSITORIES}
    assert {result["repository"] for result in results} == expected
    for result in results:
        only_tests = "LaGoVAD" in result["repository"]
        assert "native" in result["auc"]
        assert result["auc"]["sampled"]["route"] == ("script" if only_tests else "repository")
        for auc in result["auc"].values():
            own = auc["table" if "CVPR2018" in result["repository"] else "own"]  # Sultani's code prints none
            ours = [auc["audit"], auc["table"]] if auc["route"] == "script" else [auc["table"]]
            assert own >= 99
            assert ours == pytest.approx([own] * len(ours), abs=0.8 if only_tests else 0.1)

    maps = [auc for result in results for auc in result["auc"].values() if "own_class_map" in auc]
    assert len(maps) >= 4
    assert all(0 < auc["own_class_map"] == pytest.approx(auc["table_class_map"], abs=0.1) for auc in maps)
