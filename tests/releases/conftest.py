"""What earlier versions left, in a folder of its own: `tests/golden/releases/VERSION`, see `tests.releases.keep`."""

import json
import shutil
from collections.abc import Iterator
from pathlib import Path

import pytest

from features.store.manifest import project_id
from tests.support.commands import Run, commands
from tests.support.lab import a_narrow_network

RELEASES = Path(__file__).parents[1] / "golden" / "releases"


def kept(part: str) -> list[pytest.param]:
    """This part of the sample of each version that has one."""
    found = sorted(RELEASES.glob(f"*/{part}"))
    return [
        pytest.param(path, id=" ".join({path.relative_to(RELEASES).parts[0]: None, path.stem: None})) for path in found
    ]


def put(sample: Path, folder: Path) -> Path:
    """Copy a sample, and name the folder in it as if it had been written there."""
    shutil.copytree(sample, folder, dirs_exist_ok=True)
    roots = sorted((folder / "store" / "roots").glob("*.json"))
    former = json.loads(roots[0].read_bytes())
    moved = {former["path"]: str(folder), former["project"]: project_id(folder)}
    for file in [*roots, *folder.glob("work/*/config.yaml")]:
        text = file.read_text(encoding="utf-8")
        for there, here in moved.items():
            text = text.replace(there, here)
        file.write_text(text, encoding="utf-8")
        file.rename(file.with_name(file.name.replace(former["project"], project_id(folder))))
    return folder


@pytest.fixture(autouse=True)
def _narrow() -> Iterator[None]:
    with a_narrow_network():
        yield


@pytest.fixture
def features(capsys: pytest.CaptureFixture[str]) -> Run:
    """Run a command in this process."""
    return commands(capsys)
