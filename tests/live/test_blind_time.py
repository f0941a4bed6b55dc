"""Gaps, dropped video and outages reach the status log and the last line, and bursts lose nothing."""

import json
from types import SimpleNamespace

import pytest

from features.live import watcher
from features.video.live import backlog, stream
from features.video.live.backlog import Backlog
from tests.support.commands import commands
from tests.support.lab import Lab
from tests.support.stream_server import numbered_stream, serve

pytestmark = pytest.mark.integration

CODE = """
class Bright:
    reads = ("frames",)

    def score(self, video):
        return video.open("frames")["frames"][:].mean((1, 2, 3)) > 158  # the last two seconds in six
"""


@pytest.fixture(scope="module")
def project(tmp_path_factory):
    lab = Lab(tmp_path_factory.mktemp("blind"))
    lab.videos.mkdir()
    (lab.videos / "a.ts").write_bytes(numbered_stream(range(5)))
    (lab.folder / "own.py").write_text(CODE)
    config = {"features": {"frames": {"fps": 10, "codec": "lossless"}}, "models": ["own.py:Bright"], "report": "table"}
    (lab.folder / "config.yaml").write_text(json.dumps(config | {"dataset": "folder", "root": "videos"}))
    with pytest.MonkeyPatch.context() as patch:
        patch.chdir(lab.folder)
        lab.run(**config)
    return lab


@pytest.fixture
def watch(project, monkeypatch, capsys):
    """A function that watches a camera until it is lost. It returns the alarms, the statuses and the last line."""

    def stop(_):
        raise KeyboardInterrupt

    def run(numbers, *options):
        url = serve(numbered_stream(numbers), 1)
        _, output, errors = commands(capsys)("watch", url, "--model", "config.yaml", "--threshold", 0.5, *options)
        lines = [json.loads(line) for line in output.splitlines()]
        alarms = [(line["from"], line["to"]) for line in lines if line.get("over")]
        statuses = [(line["status"], line["since"]) for line in lines if "status" in line]
        return alarms, statuses, next((line for line in errors.splitlines() if line.startswith("stopped")), errors)

    monkeypatch.chdir(project.folder)
    monkeypatch.setattr(stream, "time", SimpleNamespace(monotonic=lambda: 100.0, sleep=stop))
    monkeypatch.setattr(watcher, "time", SimpleNamespace(monotonic=lambda: 115.0))
    monkeypatch.setattr(backlog, "time", SimpleNamespace(monotonic=lambda: 100.0))
    return run


def test_a_burst_is_scored_in_full_and_the_outage_lasts_until_the_stop(watch):
    alarms, statuses, last = watch(range(200))
    assert alarms == [(4, 5.9), (10, 11.9), (16, 17.9)] and statuses == [("offline", 19.9)]
    assert "19.8 s scored" in last and last.endswith("alarms were OFF for 15.0 s (offline: 15.0 s)")


@pytest.mark.parametrize(("resume", "piece"), [(110, 2), (110, 30), (170, 0.7)])
def test_a_gap_is_reported_and_separates_alarms(watch, resume, piece):
    alarms, statuses, last = watch([*range(51), *range(resume, resume + 30)], "--piece", piece)
    assert alarms == [(4, 5), (resume / 10, (resume + 9) / 10)]
    assert statuses[:2] == [("gap", 5), ("ok", resume / 10)]
    assert "7.9 s scored" in last and f"(gap: {resume / 10 - 5:.1f} s, offline" in last


@pytest.mark.parametrize("piece", [0.7, 30])
@pytest.mark.parametrize(
    ("numbers", "expected"), [(range(40, 113), [(0, 1.9), (6, 7.2)]), (range(37, 63), [(0.3, 2.2)])]
)
def test_an_alarm_includes_the_first_and_last_frame_if_it_reaches_them(watch, numbers, expected, piece):
    assert watch(numbers, "--piece", piece)[0] == expected


def test_dropped_video_is_reported(watch, monkeypatch):
    put = Backlog.put

    def late_put(self, packet):
        """Let the reader take 50 packets, and none of the next 50 for a minute."""
        number = next(numbers)
        if number == 50:
            self._changed.acquire()
            self._changed.wait_for(lambda: not self._packets)
        backlog.time.monotonic = lambda: 160.0 if number >= 100 else 100.0
        put(self, packet)
        if number == 100:
            self._changed.release()
        return True

    numbers = iter(range(140))
    monkeypatch.setattr(Backlog, "put", late_put)
    alarms, statuses, last = watch(range(140))
    assert alarms == [(4, 4.8), (10.1, 11.9)] and statuses[:2] == [("dropped", 4.8), ("ok", 10)]
    assert "(dropped: 5.2 s, offline" in last
