"""Shared trees, and a project folder for each test."""

import json
import re
from pathlib import Path

import pytest

from features.config.files.yaml_loader import parse_key_values
from features.config.schema import load_config
from features.installation import find_config_file
from tests.papers.downloads import dataset_of, deliver
from tests.papers.trees import write_tree
from tests.support.commands import commands


@pytest.fixture(scope="session")
def data(tmp_path_factory):
    """The folder of the trees that no test changes."""
    return tmp_path_factory.mktemp("data")


@pytest.fixture(autouse=True)
def _in_empty_folder(tmp_path, monkeypatch):
    monkeypatch.chdir(tmp_path)


@pytest.fixture
def configured(data):
    """A function that loads a shipped config for a tiny tree."""

    def load(name, tree, folder=data, **changes):
        return load_config(find_config_file(name), **parse_key_values(write_tree(folder, tree)) | changes)

    return load


@pytest.fixture
def follow_error(capsys):
    """A function that adds the files that a plan's error lists, checks that they suffice, and returns their names."""

    def follow(config, *settings):
        command = "plan", "--json", "--config-file", config, "--config", "store=store", *settings
        errors = commands(capsys)(*command)[2]
        listed = re.findall(r"^- (.+?) \(", errors, re.MULTILINE)
        for source in listed:
            deliver(source, dataset_of(config, *settings).name, Path(re.search(r"these files in (.+?),", errors)[1]))
        status, out, errors = commands(capsys)(*command)
        assert status == 0, errors
        plan = json.loads(out)
        assert not plan["skipped_models"] and all(row["videos"] > 1 for row in plan["features"])
        assert not any("will stop a run" in note for note in plan["notes"])
        return listed

    return follow
