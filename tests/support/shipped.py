"""The configs as Git has them. Users edit `config.yaml` and add configs of their own, which must fail no test."""

import atexit
import shutil
import subprocess
import tempfile
from functools import cache
from pathlib import Path

from tests.support.paths import PROJECT


def _git(*words: str) -> str:
    """Return the output of Git; "" outside a repository."""
    if not shutil.which("git"):
        return ""
    return subprocess.run(["git", *words], cwd=PROJECT, capture_output=True, text=True, check=False).stdout


@cache
def demo_config() -> Path:
    """Return `config.yaml` without unstaged edits. To test a change of the demo, `git add` it."""
    file, staged = PROJECT / "config.yaml", _git("show", ":./config.yaml")
    if staged in ("", file.read_text(encoding="utf-8")):
        return file
    folder = Path(tempfile.mkdtemp())
    atexit.register(shutil.rmtree, folder, ignore_errors=True)
    (folder / "config").symlink_to(PROJECT / "config")  # for its schema
    (folder / file.name).write_text(staged, encoding="utf-8")
    return folder / file.name


def shipped_configs() -> list[Path]:
    """Return the configs in `config/` that Git tracks."""
    tracked = [PROJECT / name for name in _git("ls-files", "config/*.yaml").splitlines()]
    return tracked or sorted(PROJECT.glob("config/*.yaml"))
