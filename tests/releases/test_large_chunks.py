"""Tables in the large chunks of a release are reused, and equal the tables that are written today."""

import numpy as np
import pytest

import features as package
from features.store.inspection.verify import verify_artifact
from features.store.store import Store
from tests.releases.keep import TABLE_STORES, TABLES_CONFIG
from tests.releases.samples import install_sample, release_samples
from tests.support.lab import Lab, computed

KINDS = {"boxes", "poses", "tracks", "objects"}


@pytest.fixture(params=release_samples("large_chunks"))
def lab(request, tmp_path, monkeypatch):
    monkeypatch.chdir(install_sample(request.param, tmp_path))
    return Lab(tmp_path)


def read_tables(store):
    """Map each table's key to the values of its arrays."""
    tables = {}
    for file in Store(store).artifacts():
        if file.kind in KINDS:
            assert not verify_artifact(file.path)
            with Store(store).open(file.kind, file.key) as table:
                tables[file.key] = {name: table[name][:] for name in table.names}
    assert len(tables) == 2 * len(KINDS)
    return tables


def test_both_formats_are_intact_and_equal(lab):
    np.testing.assert_equal(*map(read_tables, TABLE_STORES.values()))


@pytest.mark.integration
@pytest.mark.parametrize(("file_format", "store"), TABLE_STORES.items())
def test_a_run_reuses_them_and_a_new_store_gets_the_same_poses(lab, file_format, store):
    assert not KINDS & computed(lab.run(**TABLES_CONFIG, format=file_format, store=store)).keys()

    lab.run(**TABLES_CONFIG, format=file_format, store="new")
    assert read_tables("new").keys() == read_tables(store).keys()
    for kind in ("poses", "tracks"):
        with package.open("new").read("plaza", "test/1", kind) as new, Store(store).open(kind, new.key) as old:
            assert new.meta["digest"] == old.meta["digest"]
