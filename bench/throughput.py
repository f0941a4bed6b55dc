"""The host's time and memory in whole extraction jobs: `python -m bench.throughput [--only CASE...]`.

No GPU runs. Real extraction jobs with four threads call a mock, which replays the outputs of RAFT-small or YOLOX-nano.
Linux only. `wall` needs an idle machine, so each case records the load.

wall ms         elapsed time per frame
wall idle       the fraction of the job's elapsed time during which a user's own function, which sleeps, had no work
peak MB         resident memory of the job and its decoders, without a network or a CUDA context
job / decoding  CPU time of a job with one thread and a free network, relative to PyAV's decoding; the median of five

Needs external data (docs/development/testing.md). Writes bench/results/throughput.json.
"""

import argparse
import json
import os
import tempfile
from concurrent.futures import ThreadPoolExecutor, wait
from contextlib import suppress
from itertools import islice
from pathlib import Path
from typing import Any

import av
import psutil

from bench.commands import PROJECT, python_cpu_seconds
from bench.support.machine import RESULTS, _processor, restart_with_huge_pages, save, shared
from bench.support.scale_chain import FEATURES, record
from features.video.decoder import stop_idle_decoders

SOURCES = {
    "480p.mp4": ("shanghaitech_clip", "01_0014.mp4"),
    "240p.mp4": ("ucf_crime", "videos", "arrest01.mp4"),
    "ped2.mkv": ("ucsdped2", "clips", "Test004.mkv"),
}
FULL_HD_FRAMES = 64
FLOW = {"flow": {"preset": "raft-small", "size": 480}}
PEOPLE = {name: FEATURES[name] for name in ("boxes", "poses")}


def jobs(video: str, chosen: dict[str, Any], segment: int) -> tuple[str, dict[str, Any]]:
    return "jobs", {"video": video, "chosen": chosen, "segment": segment}


# Case -> a function of `throughput_cases`, and its arguments.
CASES = {
    "own-clips-480p": ("own_clips", {"video": "480p.mp4", "copies": 8, "seconds": 0.1, "options": {"resize": 224}}),
    "join-480p": jobs("480p.mp4", FLOW, segment=128),
    "memory-1080p": jobs("1080p-x3.mp4", PEOPLE, segment=48),
    "memory-1080p-x10": jobs("1080p-x30.mp4", PEOPLE, segment=240),
    **{f"vadclip-{size}": ("vadclip", {"video": f"{size}.mp4"}) for size in ("240p", "240p-x10", "480p", "1080p")},
    "jpeg-240p": ("jpeg_windows", {"video": "ped2.mkv"}),
    "lad-1080p": ("lad_input", {"video": "1080p.mp4"}),
}


def transcode(source: Path, path: Path, width: int, height: int, frames: int) -> None:
    """Encode up to `frames` frames of a video as H.264 of this size."""
    with av.open(str(source)) as original, av.open(str(path), "w") as container:
        stream = container.add_stream("libx264", 25, options={"preset": "veryfast", "bf": "0", "g": "50"})
        stream.cctx.width, stream.cctx.height = width, height
        stream.cctx.bit_rate = width * height * 2
        for frame in islice(original.decode(video=0), frames):
            pixels = frame.to_ndarray(width=width, height=height, format="rgb24")
            container.mux(stream.encode(av.VideoFrame.from_ndarray(pixels, format="rgb24")))
        container.mux(stream.encode())


def repeat_video(path: Path, times: int) -> None:
    """Write a video that repeats the packets of another, beside it."""
    with av.open(str(path)) as source, av.open(str(path.with_stem(f"{path.stem}-x{times}")), "w") as target:
        original = source.streams.video[0]
        stream = target.add_stream_from_template(original)
        for turn in range(times):
            source.seek(0)
            for packet in (each for each in source.demux(original) if each.size):
                packet.pts += turn * original.duration
                packet.dts += turn * original.duration
                packet.stream = stream
                target.mux(packet)


def write_inputs(sources: dict[str, Path], folder: Path) -> None:
    """Write the cases' videos, and the outputs that the mock replays."""
    for name, source in sources.items():
        (folder / name).write_bytes(source.read_bytes())
    record(folder / "480p.mp4", folder)
    transcode(folder / "480p.mp4", folder / "1080p.mp4", 1920, 1080, FULL_HD_FRAMES)
    stop_idle_decoders()
    for name, times in (("240p.mp4", 10), ("1080p.mp4", 3), ("1080p.mp4", 30)):
        repeat_video(folder / name, times)


def run_case(case: str, folder: Path) -> dict[str, float]:
    """Run a case in a new process, and sample its memory."""
    function, arguments = CASES[case]
    command = ("-m", "bench.support.throughput_cases", function, json.dumps(arguments))
    variables = {"PYTHONPATH": str(PROJECT), "OMP_NUM_THREADS": "1"}
    peak = 0
    with ThreadPoolExecutor(1) as thread:
        running = thread.submit(python_cpu_seconds, folder, None, *command, **variables)
        while wait([running], 0.2).not_done:
            with suppress(psutil.NoSuchProcess):
                peak = max(peak, sum(each.memory_info().rss for each in psutil.Process().children(recursive=True)))
        running.result()
    return json.loads((folder / "result.json").read_text()) | {"peak MB": peak / 1e6}


def save_case(case: str, result: dict[str, Any]) -> None:
    """Replace one case in the result file."""
    file = RESULTS / "throughput.json"
    results = (json.loads(file.read_text())["results"] if file.exists() else {}) | {case: result}
    ordered = {name: results[name] for name in CASES if name in results}
    save("throughput", {"measured_with": "a mock GPU", "results": ordered})


def main() -> None:
    """Measure, print and save."""
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument(
        "--only", nargs="+", choices=CASES, help="run only these, and keep the saved results of the others"
    )
    args = parser.parse_args()
    sources = {name: shared("data", *parts) for name, parts in SOURCES.items()}
    restart_with_huge_pages()
    with tempfile.TemporaryDirectory() as name:
        folder = Path(name)
        write_inputs(sources, folder)
        for case in args.only or CASES:
            rows = {label: round(value, 3) for label, value in run_case(case, folder).items()}
            for label, value in rows.items():
                print(f"{case:18} {label:24} {value:9.2f}", flush=True)
            # Cases may run on different machines.
            save_case(case, {**rows, "processor": _processor(), "load": round(os.getloadavg()[0], 1)})


if __name__ == "__main__":
    main()
