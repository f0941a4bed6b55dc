"""A store that a group shares: whatever umask its users have, all of them can write everywhere in it."""

import multiprocessing
import os
import shutil
import stat
import tempfile
from collections.abc import Iterator
from pathlib import Path

import pytest

from features.store.commit import inherit_permissions
from features.store.manifest import Manifest
from features.store.store import Store
from features.video.scan_log import ScanLog
from tests.store.engine.mocks import holds, key_of, put

ANN, BOB, GROUP = 4001, 4002, 4000


@pytest.fixture
def folder() -> Iterator[Path]:
    """A folder that other users reach, unlike pytest's."""
    folder = Path(tempfile.mkdtemp(prefix="features-rights-"))
    folder.chmod(0o755)
    yield folder
    shutil.rmtree(folder)


@pytest.fixture(params=[0o022, 0o077])
def umask(request: pytest.FixtureRequest) -> Iterator[int]:
    before = os.umask(request.param)
    yield request.param
    os.umask(before)


def use(path: Path, number: int) -> None:
    """Do everything that a run does in a store."""
    store = Store(path, create=True)
    with store.lease("flow", key_of(number)) as ours:
        assert ours
        put(store, key_of(number))
    store.fail("boxes", key_of("failed"), f"said by {number}", name="a")
    store.write_root("same", Manifest("same", str(number), "/p", 1.0, {}, {}, {}))
    ScanLog(path / "sources").append({"signature": "00" * 16, "digest": "11" * 32, "settled": True, "time": number})


def rights(path: Path) -> int:
    return stat.S_IMODE(path.stat().st_mode)


def test_new_folders_have_the_rights_of_a_shared_store(folder: Path, umask: int) -> None:
    store = folder / "store"
    store.mkdir()
    store.chmod(0o2775)
    use(store, 1)
    assert {path: rights(path) for path in store.rglob("*") if path.is_dir() and rights(path) != 0o2775} == {}
    assert {path: rights(path) for path in store.rglob("*") if path.is_file() and not rights(path) & 0o040} == {}


def test_a_store_of_ones_own_keeps_the_users_umask(folder: Path, umask: int) -> None:
    use(folder / "store", 1)
    assert {rights(path) for path in folder.rglob("*") if path.is_dir()} == {0o777 & ~umask}


def test_a_folder_in_a_place_for_everybody_is_not_shared(folder: Path) -> None:
    folder.chmod(0o1777)
    (folder / "mine").mkdir(0o700)
    inherit_permissions(folder / "mine")
    assert rights(folder / "mine") == 0o700


@pytest.mark.skipif(os.getuid() != 0, reason="only root can become other users")
def test_a_second_user_writes_reads_and_replaces_what_the_first_one_made(folder: Path, umask: int) -> None:
    store = folder / "store"
    store.mkdir()
    os.chown(store, ANN, GROUP)
    store.chmod(0o2770)
    use(folder / "loads all modules", 0)
    as_user(ANN, store, 1)
    as_user(BOB, store, 2)
    as_user(ANN, store, 3)


def as_user(user: int, path: Path, number: int) -> None:
    """Use the store in a process of another user."""

    def work() -> None:
        os.setgroups([GROUP])
        os.setgid(user)
        os.setuid(user)
        use(path, number)
        assert all(holds(Store(path), key_of(earlier)) for earlier in range(1, number + 1))
        assert len(ScanLog(path / "sources").load().segments) == number

    process = multiprocessing.get_context("fork").Process(target=work)
    process.start()
    process.join()
    assert process.exitcode == 0
