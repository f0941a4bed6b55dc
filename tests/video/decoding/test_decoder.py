"""A decoder that crashes, hangs or exhausts memory fails only its own video."""

import gc
import os
import signal
import subprocess
import sys
import warnings
from itertools import islice
from pathlib import Path

import psutil
import pytest

from features.errors import FeaturesError, SourceError
from features.video.decoder import GIB, DecoderLimits, borrow_decoder, stop_idle_decoders
from features.video.reading import make_index, read_blocks
from features.video.sampling import Sampling
from tests.video.numbered import numbers_of, write_video

pytestmark = pytest.mark.integration


@pytest.fixture(autouse=True)
def no_decoders_left():
    """Start and end each test without decoder processes."""
    stop_idle_decoders()
    yield
    stop_idle_decoders()
    assert decoders() == []


def decoders() -> list[psutil.Process]:
    """Return the decoder processes among our children; other tests may have left other children."""
    return [child for child in psutil.Process().children() if "import main; main(*map(int" in command_of(child)]


def command_of(child: psutil.Process) -> str:
    try:
        return " ".join(child.cmdline())
    except psutil.Error:
        return ""


@pytest.mark.parametrize(
    "name, silence, reason",
    [
        ("crash.mp4", 60.0, r"the decoder died \(SIGSEGV\)"),
        ("hang.mp4", 2.0, "the decoder produced no frame for 2 s; it was killed"),
        ("eat.mp4", 60.0, "needs more memory than is allowed"),
    ],
)
def test_video_fails_with_the_reason_and_the_batch_continues(
    tmp_path: Path, name: str, silence: float, reason: str
) -> None:
    limits = DecoderLimits(silence, GIB, "tests.video.faulty")
    before, bad, after = (write_video(tmp_path / each, 5) for each in ("before.mp4", name, "after.mp4"))
    assert make_index(before, limits).frames == 5
    with pytest.raises(SourceError, match=rf"{name}: .*{reason}"):
        make_index(bad, limits)
    assert make_index(after, limits).frames == 5


def test_library_output_does_not_corrupt_the_protocol(tmp_path: Path) -> None:
    assert make_index(write_video(tmp_path / "babble.mp4", 5), DecoderLimits(worker="tests.video.faulty")).frames == 5


def test_one_process_serves_many_videos(tmp_path: Path) -> None:
    videos = [write_video(tmp_path / f"{number}.mp4", 5) for number in range(4)]
    used = set()
    for video in videos:
        index = make_index(video)
        list(read_blocks(video, index, Sampling(), 2))
        used |= {child.pid for child in decoders()}
    assert len(used) == 1


@pytest.mark.parametrize("signal_, reason", [(signal.SIGKILL, "SIGKILL"), (signal.SIGSTOP, "no frame for 2 s")])
def test_decoder_lost_mid_video_is_replaced(tmp_path: Path, signal_: signal.Signals, reason: str) -> None:
    video = write_video(tmp_path / "a.mp4", 300)
    limits = DecoderLimits(silence=2.0)
    index = make_index(video, limits)
    blocks = read_blocks(video, index, Sampling(), 4, limits=limits)
    next(blocks)
    os.kill(decoders()[0].pid, signal_)
    with pytest.raises(SourceError, match=reason):
        list(blocks)
    assert numbers_of(read_blocks(video, index, Sampling(), 64, limits=limits)) == list(range(300))


def test_closing_a_reader_mid_video_stops_its_process(tmp_path: Path) -> None:
    video = write_video(tmp_path / "a.mp4", 300)
    blocks = read_blocks(video, make_index(video), Sampling(), 4)
    next(blocks)
    blocks.close()
    assert decoders() == []


def test_garbage_collected_reader_stops_its_process(tmp_path: Path) -> None:
    """A failed test leaves such reference cycles, which Python finalises later and in any order."""
    video = write_video(tmp_path / "a.mp4", 300)
    cycle: list[object] = [read_blocks(video, make_index(video), Sampling(), 4)]
    cycle.append(cycle)
    next(cycle[0])
    del cycle
    with warnings.catch_warnings(record=True, action="always") as caught:
        gc.collect()
    assert decoders() == [] and [str(each.message) for each in caught] == []


def test_exhausted_reader_releases_its_process_for_reuse(tmp_path: Path) -> None:
    video = write_video(tmp_path / "a.mp4", 20)
    index = make_index(video)
    (process,) = decoders()
    blocks = read_blocks(video, index, Sampling(), 8)
    assert numbers_of(islice(blocks, 3)) == list(range(20))
    blocks.close()
    assert numbers_of(read_blocks(video, index, Sampling(), 8)) == list(range(20))
    assert decoders() == [process]


def test_a_decoder_does_not_outlive_its_parent(tmp_path: Path) -> None:
    video = write_video(tmp_path / "a.mp4", 300)
    code = (
        "import os, sys, psutil; from pathlib import Path\n"
        "from features.video.reading import make_index, read_blocks; from features.video.sampling import Sampling\n"
        "path = Path(sys.argv[1]); blocks = read_blocks(path, make_index(path), Sampling(), 4); next(blocks)\n"
        "print(psutil.Process().children()[0].pid, flush=True); os.kill(os.getpid(), 9)"
    )
    result = subprocess.run([sys.executable, "-c", code, str(video)], capture_output=True, text=True, check=False)
    with pytest.raises(psutil.NoSuchProcess):
        psutil.Process(int(result.stdout)).wait(60)
        psutil.Process(int(result.stdout))


def test_processes_are_not_shared_with_a_fork(tmp_path: Path) -> None:
    video = write_video(tmp_path / "a.mp4", 20)
    index = make_index(video)
    (mine,) = decoders()
    if (fork := os.fork()) == 0:
        good = numbers_of(read_blocks(video, index, Sampling(), 8)) == list(range(20))
        stop_idle_decoders()
        os._exit(0 if good else 1)
    assert os.waitstatus_to_exitcode(os.waitpid(fork, 0)[1]) == 0
    assert numbers_of(read_blocks(video, index, Sampling(), 8)) == list(range(20))
    assert decoders() == [mine]


def test_worker_startup_failure_is_not_a_source_error() -> None:
    with (
        pytest.raises(FeaturesError, match=r"cannot start the decoder process .*No module named 'absent'") as failure,
        borrow_decoder(DecoderLimits(worker="absent")),
    ):
        pass
    assert not isinstance(failure.value, SourceError)


def test_decoder_process_imports_no_heavy_packages() -> None:
    heavy = ("torch", "pydantic", "zarr")
    code = f"import sys, features.video.decoding.worker; print([name for name in {heavy} if name in sys.modules])"
    result = subprocess.run([sys.executable, "-c", code], capture_output=True, text=True, check=True)
    assert result.stdout.strip() == "[]"
