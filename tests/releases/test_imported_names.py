"""A name that a module only imported up to 0.12.0 can still be imported from there. Later imports are not promised."""

import json
import shutil
import subprocess
import sys

import pytest

from tests.releases import signatures
from tests.releases.samples import releases_since
from tests.support.releases import unpack_release

RECORD = "import json, signatures; print(json.dumps(signatures.imported_names()))"


@pytest.mark.integration
@pytest.mark.parametrize("commit", sorted({*releases_since(0, 8)} - {*releases_since(0, 13)}))
def test_imported_names_resolve(commit, tmp_path):
    shutil.copy(signatures.__file__, unpack_release(commit, tmp_path))
    recorded = json.loads(subprocess.check_output([sys.executable, "-c", RECORD], cwd=tmp_path))

    broken = list(signatures.broken_names(recorded))
    assert not broken, "\n".join(["add these to NAMES in features/_compat/aliases.py:", *broken])


def test_a_release_records_what_a_module_defines_or_lists_but_not_its_imports(tmp_path, monkeypatch):
    (file := tmp_path / "offering.py").write_text(
        "from features.utils._text import join_choices, join_first\n__all__ = ['join_first']\nLIMIT = 1\n"
    )
    monkeypatch.syspath_prepend(tmp_path)
    monkeypatch.setattr(signatures, "public_modules", lambda: {"offering": file})
    assert signatures.public_names()["offering"].keys() == {"LIMIT", "join_first"}
