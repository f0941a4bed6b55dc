"""`watch` raises no alarm from timestamps in bursts, reports them, and is alert again once they end."""

import json
import os
import shlex
import shutil
import subprocess
import threading
from fractions import Fraction
from pathlib import Path

import av
import pytest

from features.video.live import stream
from tests.support.raw_streams import write_stream
from tests.support.typed_commands import typed as typed
from tests.video.test_bursts import arrivals

pytestmark = pytest.mark.integration

WALK, RUN = 0.48, 2.4  # pixels per frame


def record(name, *parts):
    """Write a recording of a walker who runs for the last two seconds, stamped at these `arrivals`."""
    times = arrivals(*parts)
    write_stream("even.mkv", 25, [WALK] * (len(times) - 50) + [RUN] * 50, crf="12", bf="0")
    with av.open("even.mkv") as source, av.open(name, "w") as copy:
        video = copy.add_stream_from_template(source.streams.video[0])
        for packet, seconds in zip(source.demux(), times, strict=False):
            packet.stream = video
            packet.time_base = Fraction(1, 1000)
            packet.pts = packet.dts = round(seconds * 1000)
            copy.mux(packet)


def outcome(output):
    """Return the start of each alarm in whole seconds, and the statuses."""
    lines = [json.loads(line) for line in output.splitlines() if line.startswith("{")]
    alarms = [round(line["from"]) for line in lines if line.get("over")]
    return alarms, [line["status"] for line in lines if "status" in line]


def pipe_of(content):
    Path("pipe").unlink(missing_ok=True)
    os.mkfifo("pipe")
    threading.Thread(target=Path("pipe").write_bytes, args=[content], daemon=True).start()
    return "pipe"


def follow(output):
    """Run the last FFmpeg command of a message, and return what it pipes."""
    command = output[output.rindex("ffmpeg -", 0, output.find("\n{")) :].splitlines()[0].partition("|")[0]
    words = shlex.split(command.replace("SOURCE", "a.mkv"))
    return subprocess.run(words, check=True, capture_output=True, stdin=subprocess.DEVNULL).stdout


@pytest.mark.parametrize("frames", ["{fps: 10}", "{}"], ids=["10 fps", "every frame"])
def test_only_the_runner_raises_an_alarm(typed, monkeypatch, frames):
    monkeypatch.setattr(stream, "WAIT_SECONDS", 0.5)
    write_stream("v/train/a.mp4", 25, [WALK] * 500, crf="12")
    write_stream("v/test/b.mp4", 25, [WALK] * 25, crf="12")
    features = f"{{frames: {frames}, motion: dis}}"
    Path("c.yaml").write_text(f"{{root: v, features: {features}, models: [unusual], report: table}}")
    typed("run --config-file c.yaml --cores 1")
    watch = "watch --model c.yaml "

    record("a.mkv", (100, 1), (25, 25), (125, 1))
    assert outcome(typed(watch + "a.mkv")) == ([8], [])

    record("a.mkv", (100, 1), (150, 5), (200, 1))
    output = typed(watch + "a.mkv")
    assert outcome(output) == ([16], ["bursts", "ok"]) and "(bursts: " in output

    record("a.mkv", (200, 5), (50, 1))
    of_file = typed(watch + "a.mkv", status=2)
    of_pipe = typed(watch + pipe_of(Path("a.mkv").read_bytes()), status=2)
    assert outcome(of_file) == outcome(of_pipe) == ([], ["bursts"])

    if shutil.which("ffmpeg"):
        follow(of_file)
        assert outcome(typed(watch + "a-even.mkv")) == ([8], [])
        assert outcome(typed(watch + pipe_of(follow(of_pipe)))) == ([8], [])
