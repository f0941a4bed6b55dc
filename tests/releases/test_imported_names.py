"""A name of the package that a released module only imported can still be imported from there, and called as before."""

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
@pytest.mark.parametrize("commit", releases_since(0, 8))
def test_imported_names_resolve(commit, tmp_path):
    shutil.copy(signatures.__file__, unpack_release(commit, tmp_path))
    recorded = json.loads(subprocess.check_output([sys.executable, "-c", RECORD], cwd=tmp_path))

    broken = list(signatures.broken_names(recorded))
    assert not broken, "\n".join(["add these to NAMES in features/_compat/aliases.py:", *broken])
