"""`bench.gpu`, at tiny sizes on a CPU. What only a GPU has is mocked."""

import json
import math
import os
import subprocess
import sys
import time
from argparse import Namespace
from contextlib import closing

import numpy as np
import pytest

from bench.gpu import __main__ as command
from bench.gpu.groups import GROUPS, select_groups
from bench.gpu.inputs import Footage, footage
from bench.gpu.monitor import Monitor, Sample
from bench.gpu.settings import TINY, Settings
from bench.gpu.targets import at_least, format_targets, list_targets
from bench.gpu.turns import GroupProcess, split_into_waves

pytestmark = pytest.mark.integration

# The other groups differ from these only in a size, or in the options of a network.
DISTINCT_GROUPS = ("raft-small-480p", "i3d", "flow", "clips-ten", "boxes", "poses", "train", "memory", "cold")


def run_benchmark(project, output, *arguments, **variables):
    line = [sys.executable, "-m", "bench.gpu", "--device", "cpu", "--output", output, *arguments]
    done = subprocess.run(line, cwd=project, env=os.environ | variables, capture_output=True, text=True, check=False)
    assert output.exists(), done.stderr
    return done, json.loads(output.read_text(encoding="utf-8"))


def test_ours_and_the_peers_do_the_same_work(project, tmp_path):
    # Tracing takes half of the time. The compiled peer's own code still runs.
    done, result = run_benchmark(project, tmp_path / "gpu.json", *DISTINCT_GROUPS, TORCH_COMPILE_DISABLE="1")
    assert done.returncode == 0, done.stderr
    assert (result["weights"], result["sizes"], result["card"]) == ("untrained", "tiny", None)
    groups = result["groups"]

    networks = [*groups["raft-small-480p"].items(), *groups["i3d"].items()]
    assert {name.split()[-1] for name, _ in networks} >= {"float32", "documented", "autocast", "compiled"}
    for name, row in networks:
        assert row["ms"] > 0 and row["relative_error"] < 1e-3 and row.get("same_bits", "ours" not in name), name

    assert groups["flow"]["plain"]["mean_error"] < 1 / 128  # half of a stored step
    assert groups["clips-ten-crops"]["plain"]["relative_error"] < 1e-4
    for stage in ("boxes", "poses"):
        ours = groups[stage].pop("ours")
        assert ours["rows_of_first_video"] == TINY.people * ours["frames"]
        assert ours["cpu_ms_per_frame"] > 0 and ours["bytes_per_frame"] > 0
        assert all(row["mean_error"] < 0.1 for row in groups[stage].values())

    for name in select_groups(["train"]):
        assert groups[name]["ours float32"]["ms"] > 0 and groups[name]["plain"]["ms"] > 0
    assert all(row["runs"] for row in groups["memory-cap"].values())

    unmeasured = [row["measure"] for row in result["targets"] if row["value"] is None]
    assert unmeasured == ["flow: the GPU is busy", "clips-ten-crops: the GPU is busy"]
    assert all(row["measure"] in done.stdout for row in result["targets"])


def test_a_failed_case_leaves_the_others(tmp_path, monkeypatch):
    from bench.gpu import worker

    def fail():
        raise MemoryError(f"no room for {tmp_path}/video\nand further advice")

    cases = {"early": fail, "late": lambda: fail, "sound": lambda: lambda: {"ms": 2.0}}
    monkeypatch.setattr(worker, "list_cases", lambda name, settings: cases)
    sent = []
    connection = Namespace(send=sent.append, recv=lambda: None, poll=lambda seconds: None)
    worker.run_group("flow", Settings("cpu", tmp_path), connection)

    error = {"error": "MemoryError: no room for /video"}
    assert sent == [worker.READY, ("early", error), ("late", error), ("sound", {"ms": 2.0}), worker.DONE]


def test_a_group_that_dies_is_recorded(tmp_path, monkeypatch):
    monkeypatch.setattr("bench.gpu.turns.run_group", divmod)  # it rejects three arguments
    group = GroupProcess("flow", Settings("cuda:0", tmp_path))
    assert group.receive(60) is None
    group.take_turn()
    assert group.rows == {"all": {"error": "the process ended with status 1"}}


def test_a_failure_gives_an_exit_status_after_the_table(monkeypatch, capsys):
    monkeypatch.setattr(command, "run", lambda *_: {"flow": {"ours": {"error": "MemoryError"}, "plain": {}}})
    monkeypatch.setattr(sys, "argv", ["gpu", "--device", "cpu"])
    with pytest.raises(SystemExit, match=r"^failed: flow: ours$"):
        command.main()
    printed = capsys.readouterr().out
    assert "flow: ours / plain" in printed
    assert "not measured" not in printed  # a CPU gets no verdicts


@pytest.mark.parametrize(("value", "verdict"), [(2.5, "met"), (1.5, "NOT MET"), (None, "not measured")])
def test_the_verdict_on_a_gpu(value, verdict):
    assert format_targets([at_least("flow", value, 2)], on_gpu=True).endswith(f"  {verdict}")


@pytest.mark.parametrize("arguments", ["--device cpu", "flow", "--no-compile", "--cores 3", ""])
def test_only_a_whole_run_on_a_gpu_replaces_the_recorded_results(arguments, monkeypatch):
    monkeypatch.setattr(sys, "argv", ["gpu", *arguments.split()])
    expected = None if arguments else command.RESULTS / "gpu.json"
    assert command.output_path(command.parse_arguments()) == expected


def test_targets_compare_the_right_cases():
    network = {
        "ours float32": {"ms": 12, "as_shipped": False},
        "ours tf32": {"ms": 4, "as_shipped": True},
        "ours float16": {"ms": 2, "as_shipped": False},
        "ours bfloat16": {"error": "RuntimeError"},
        "documented": {"ms": 10},
        "autocast": {"ms": 5},
        "compiled": {"ms": 7},
    }
    results = {
        "raft-large-480p": network,
        "raft-large-1080p": network | {"compiled": {"error": "RuntimeError"}},
        "flow": {"ours": {"frames_per_second": 300, "gpu_busy": 0.8}, "plain": {"frames_per_second": 100}},
        "train-stgnf": {"ours float32": {"ms": 2}, "ours tf32": {"ms": 1}, "plain": {"ms": 11}},
        "cold-start": {"flow": {"seconds": 21}},
    }
    found = [(row["value"], row["met"]) for row in list_targets(results)]
    networks = [(2.5, True), (2.5, False), (None, False), (2.5, False)]
    assert found == [*networks, (3, True), (0.8, False), (11, True), (5.5, False), (21, False)]


def test_waves_fit_the_card():
    assert split_into_waves(list(GROUPS), 16, 125, 150) == [list(GROUPS)]
    waves = split_into_waves(list(GROUPS), 16, 125, 8.5)
    assert sorted(name for wave in waves for name in wave) == sorted(GROUPS)
    assert all(len(wave) == 1 or sum(GROUPS[name].gpu_gb for name in wave) <= 8.5 for wave in waves)
    assert max(map(len, split_into_waves(list(GROUPS), 2, 125, math.inf))) == 3


def test_the_monitor_reads_the_driver_and_leaves_out_other_times(tmp_path, monkeypatch):
    mock = tmp_path / "nvidia-smi"
    mock.write_text("#!/bin/sh\necho '[N/A], [N/A]'\necho '87, 2000'\nexec sleep 60\n")
    mock.chmod(0o755)
    monkeypatch.setenv("PATH", str(tmp_path), prepend=os.pathsep)
    with closing(Monitor("GPU-1")) as monitor:
        deadline = time.monotonic() + 30
        while not monitor.samples and time.monotonic() < deadline:
            time.sleep(0.01)
    assert [sample[1:] for sample in monitor.samples] == [(0.87, 2000 * 2**20 / 1e9)]

    monitor.samples = [Sample(10.1, 0.0, 9), Sample(11, 0.5, 5), Sample(12, 1.0, 4), Sample(14, 0.1, 9)]
    assert monitor.usage(10, 13, others_gb=3) == {"gpu_busy": 0.75, "peak_process_gb": 2}


def test_a_plain_script_gets_every_frame_of_a_long_video(tmp_path):
    from bench.gpu.plain_scripts import FlowScript, decode

    settings = Settings("cpu", tmp_path)
    video = footage(settings, "480p", 70)
    frames = np.stack(list(decode(video.path, 0, 70)))
    script = FlowScript(settings, None, {})
    chunks = [script[chunk][0] for chunk in script.chunks(video)]
    np.testing.assert_array_equal(np.concatenate([chunk[:-1] for chunk in chunks]), frames[:-1])
    np.testing.assert_array_equal(np.concatenate([chunk[1:] for chunk in chunks]), frames[1:])


def test_a_timing_takes_whole_rounds_of_the_longest_video_that_fits():
    from bench.gpu.stages import choose_videos

    videos = [Footage(None, Namespace(frames=frames)) for frames in (33, 129, 513)]
    assert choose_videos(videos, 20, 4) == [videos[0]] * 4
    assert choose_videos(videos, 1000, 4) == [videos[1]] * 8
    assert choose_videos(videos, 1900, 4) == [videos[2]] * 4
