"""File systems that reject `chmod`."""

import errno
import os
import subprocess
import sys
from pathlib import Path

import pytest

from features.store.leases import acquire_lease
from features.utils.files.atomic import file_lock, write_text
from features.utils.files.optional_modes import rejects_chmod
from tests.datasets import layouts

# Loaded by every Python process of a run. Only the system's temporary folder is not on the share.
SHARE = """
import errno, os
def refuse(path, *args, chmod=os.chmod, share=os.getcwd(), **options):
    if isinstance(path, int) or os.path.realpath(path).startswith(share):
        raise OSError(errno.ENOTSUP, "Operation not supported")
    chmod(path, *args, **options)
os.chmod = os.fchmod = refuse
"""


@pytest.mark.parametrize("code", [errno.EPERM, errno.ENOTSUP, errno.ENOSYS], ids=errno.errorcode.get)
def test_files_locks_and_leases_work(tmp_path, monkeypatch, code):
    def refuse(*args, **options):
        raise OSError(code, os.strerror(code))

    tmp_path.chmod(0o775)  # new entries inherit the permissions of such a folder
    assert not rejects_chmod(tmp_path)
    monkeypatch.setattr(os, "chmod", refuse)
    monkeypatch.setattr(os, "fchmod", refuse)
    assert rejects_chmod(tmp_path) and not list(tmp_path.iterdir())
    with file_lock(tmp_path / "a"):
        write_text(tmp_path / "new" / "a", "text")
        assert not (tmp_path / ".a.lease").exists()  # processes that find the lock file would ignore a lease
    assert (tmp_path / "new" / "a").read_text() == "text"
    with acquire_lease(tmp_path, "key") as first, acquire_lease(tmp_path, "key") as second:
        assert (first, second) == (True, False)


@pytest.mark.integration
def test_a_run_finishes(tmp_path, scheduler):
    layouts.images(tmp_path / "videos" / "a", 3, ".png")
    layouts.files(tmp_path, "site/sitecustomize.py")
    (tmp_path / "site" / "sitecustomize.py").write_text(SHARE)
    (tmp_path / "job.yaml").write_text("{dataset: folder, root: videos, features: {}, models: []}")
    command = [Path(sys.executable).with_name("features"), "run", "--config-file", "job.yaml", "--cores", "1"]
    environment = {**os.environ, "PYTHONPATH": str(tmp_path / "site"), "XDG_CACHE_HOME": str(tmp_path / "cache")}
    result = subprocess.run(command, cwd=tmp_path, env=environment, capture_output=True, text=True, check=False)
    assert result.returncode == 0, result.stderr
    assert (tmp_path / "work" / "report.html").exists()
