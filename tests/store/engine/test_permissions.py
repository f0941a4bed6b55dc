"""A store shared by a group is writable for all its members, whatever their umask."""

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
from features.video.scan_cache.scan_log import ScanLog
from tests.store.engine.mocks import holds, key_of, put

ANN, BOB, GROUP = 4001, 4002, 4000


@pytest.fixture
def folder() -> Iterator[Path]:
    """A folder that other users can reach, unlike pytest's."""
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
    store.write_manifest("same", Manifest("same", str(number), "/p", 1.0, {}, {}, {}))
    ScanLog(path / "sources").append({"signature": "00" * 16, "digest": "11" * 32, "settled": True, "time": number})


def mode_of(path: Path) -> int:
    return stat.S_IMODE(path.stat().st_mode)


def test_new_folders_inherit_the_permissions_of_a_shared_store(folder: Path, umask: int) -> None:
    store = folder / "store"
    store.mkdir()
    store.chmod(0o2775)
    use(store, 1)
    assert {path: mode_of(path) for path in store.rglob("*") if path.is_dir() and mode_of(path) != 0o2775} == {}
    assert {path: mode_of(path) for path in store.rglob("*") if path.is_file() and not mode_of(path) & 0o040} == {}


def test_private_store_keeps_the_users_umask(folder: Path, umask: int) -> None:
    use(folder / "store", 1)
    assert {mode_of(path) for path in folder.rglob("*") if path.is_dir()} == {0o777 & ~umask}


def test_folder_in_a_world_writable_directory_is_not_shared(folder: Path) -> None:
    folder.chmod(0o1777)
    (folder / "mine").mkdir(0o700)
    inherit_permissions(folder / "mine")
    assert mode_of(folder / "mine") == 0o700


@pytest.mark.skipif(os.getuid() != 0, reason="only root can become other users")
def test_second_user_can_write_read_and_replace_the_first_users_files(folder: Path, umask: int) -> None:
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
