"""A manifest of version 1 has most fields in its dataset's entry. They keep their meaning when it is read."""

import json
from pathlib import Path

import pytest

from features.store.manifest import parse_manifest, project_id
from features.store.retention.pins import holder_id

OWNER, READER = "/lab/ann", "/lab/bob"


def read_old_manifest(**fields):
    entry = {"videos": ["a"], "sources": "ab" * 32, "features": {}, **fields}
    head = {"version": 1, "project": project_id(Path(OWNER)), "owner": "ann", "path": OWNER, "time": 1.0}
    content = {**head, "config": "config.yaml", "place": "", "datasets": {"yard": entry}, "named": {}}
    return parse_manifest(json.dumps(content).encode(), "an old manifest")


@pytest.mark.parametrize(
    ("name", "value"),
    [
        ("pinned_by", READER),
        ("clock", "stated"),
        ("facts_digest", "1" * 64),
        ("config_digest", "2" * 64),
        ("data_digest", "3" * 64),
        ("folder", "yard"),
        ("partial", True),
        ("replaces", {"moved": 0.5}),
    ],
)
def test_a_field_of_the_dataset_becomes_one_of_the_manifest(name, value):
    assert getattr(read_old_manifest(**{name: value}), name) == value


@pytest.mark.parametrize(("fields", "holder"), [({}, OWNER), ({"pinned_by": READER}, READER)])
def test_a_pin_still_belongs_to_the_project_that_made_it(fields, holder):
    assert holder_id(read_old_manifest(**fields)) == project_id(Path(holder))
