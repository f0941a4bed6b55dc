"""Shared trees, and a project folder for each test."""

import pytest

from features.config.schema import load_config
from features.config.yaml_loader import parse_key_values
from features.installation import find_config_file
from tests.papers.trees import write_tree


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
