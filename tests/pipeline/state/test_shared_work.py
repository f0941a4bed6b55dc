"""A work folder shared by a group: one user's files never block another user."""

import multiprocessing
import os
import shutil
import tempfile
from collections.abc import Iterator
from pathlib import Path

import pytest
from filelock import SoftFileLease  # noqa: F401  (other users may not read the packages that a test would still import)

from features.config.schema import read_config
from features.extract.pretrained.downloads import _record_digest
from features.pipeline.estimates.measurements import measured_rates
from features.pipeline.state.plan import new_plan_folder, write_plan
from features.pipeline.state.receipts import Receipt, write_receipt
from features.store.layout import CHECKSUM_FILE
from features.utils.files.atomic import write_text
from tests.support.plans import plan_in

ANN, BOB, GROUP = 4001, 4002, 4000
CONFIG = read_config({})


@pytest.fixture
def work() -> Iterator[Path]:
    """A folder that ANN shares with her group. Unlike pytest's folders, other users can reach it."""
    folder = Path(tempfile.mkdtemp(prefix="features-work-"))
    folder.chmod(0o755)
    (folder / "work").mkdir()
    os.chown(folder / "work", ANN, GROUP)
    (folder / "work").chmod(0o2770)
    yield folder / "work"
    shutil.rmtree(folder)


def use(work: Path, user: int) -> None:
    """Write the files that a run writes to the work folder."""
    plan = plan_in(new_plan_folder(work), CONFIG)
    write_plan(plan, [], {})
    write_receipt(plan, Receipt("flow", "b", frames=100 * (user - GROUP), seconds=1.0))
    write_text(work / "report.html", f"{user}")
    write_text(work / "weights" / "a", "the same")
    _record_digest(work / "weights" / "a", work / "weights" / "a")


@pytest.mark.skipif(os.getuid() != 0, reason="only root can become other users")
@pytest.mark.parametrize("umask", [0o022, 0o077])
def test_two_users_work_in_one_folder(work: Path, umask: int) -> None:
    def as_user(user: int) -> None:
        os.setgroups([GROUP])
        os.setgid(GROUP)
        os.setuid(user)
        os.umask(umask)
        use(work, user)
        assert measured_rates(work).of("flow", "") == (100 if user == ANN else 150)
        assert (work / "weights" / CHECKSUM_FILE).read_text().endswith("  a\n")

    for user in (ANN, BOB):
        process = multiprocessing.get_context("fork").Process(target=as_user, args=(user,))
        process.start()
        process.join()
        assert process.exitcode == 0
    assert (work / "report.html").read_text() == f"{BOB}"
