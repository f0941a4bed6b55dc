"""Each release has a package version of its own, because pip upgrades only to a new one."""

import tomllib

import pytest

from tests.releases.keep import require_new_version


def test_only_an_unrecorded_version_can_be_recorded(project):
    version = tomllib.loads((project / "pyproject.toml").read_text())["project"]["version"]
    require_new_version(version)
    assert f"\nversion: {version}\n" in (project / "CITATION.cff").read_text()
    with pytest.raises(SystemExit, match="release 7da25143 has version"):
        require_new_version("0.1.0")
