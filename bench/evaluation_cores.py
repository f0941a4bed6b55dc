"""The evaluation's baselines on flow, on two cores and on one: `python -m bench.evaluation_cores`.

Four synthetic videos of 856x480 have DIS flow and motion boxes. Each time is the lowest of seven alternating rounds.
Needs Linux and two idle cores. Writes bench/results/evaluation_cores.json.
"""

import os
import tempfile
import time
from contextlib import chdir
from pathlib import Path

from bench.support.machine import save
from features.evaluate.baselines.flow import BOX_FLOW, MEAN_FLOW
from features.extract.runtime.devices import set_num_threads
from features.pipeline.jobs.part_store import PartStore
from features.pipeline.planning.run_loader import open_run
from features.pipeline.state.run import Run
from features.pipeline.steps.evaluation.baseline_systems import BaselineSystems
from features.store.parts import PART_KIND
from tests.support.lab import Lab, write_video

CONFIG = {"features": {"flow": "dis", "boxes": "motion"}, "models": [], "report": "table"}
VIDEOS = 4
FRAMES = 80
ROUNDS = 7


def elapsed_seconds(run: Run, cores: list[int]) -> float:
    """Time the baselines on these cores, with one thread for each, after deleting their stored results."""
    for stored in list(run.store.artifacts()):
        if stored.kind == PART_KIND:
            stored.path.unlink()

    os.sched_setaffinity(0, cores)
    rows = {video.id: row for row, video in enumerate(run.videos)}
    start = time.perf_counter()
    BaselineSystems(run, rows, PartStore(run.store), len(cores)).build([MEAN_FLOW, BOX_FLOW])
    return time.perf_counter() - start


def main() -> None:
    """Measure, print and save."""
    cores = sorted(os.sched_getaffinity(0))[:2]
    with tempfile.TemporaryDirectory() as folder, chdir(folder):
        lab = Lab(Path(folder))
        for number in range(VIDEOS):
            write_video(lab.videos / f"test/{number}.mp4", FRAMES, seed=number, size=(856, 480))
        lab.run(**CONFIG)

        run = open_run(lab.config(**CONFIG))
        set_num_threads(1)
        rounds = [[elapsed_seconds(run, cores[:count]) for count in (1, 2)] for _ in range(ROUNDS)]

    one, two = map(min, zip(*rounds, strict=True))
    result = {"frames": VIDEOS * FRAMES, "one_core_seconds": round(one, 3), "two_cores_seconds": round(two, 3)}
    print(f"{result}: two cores / one = {two / one:.2f}; saved {save('evaluation_cores', result)}")


if __name__ == "__main__":
    main()
