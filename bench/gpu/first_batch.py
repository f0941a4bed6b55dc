"""A new process that computes a job's first batch, and prints the time. It imports little that a job does not."""

import pickle
import sys
import time
from pathlib import Path

from features.utils.startup import program_imports

with program_imports():
    from bench.gpu.job import StandingJob


class FirstBatchDone(Exception):
    pass


def stop(frames: int) -> None:
    if frames:
        print(f"\n{time.time()}", flush=True)
        raise FirstBatchDone


def main() -> None:
    config, feature, cores, video = pickle.loads(Path(sys.argv[1]).read_bytes())
    job = StandingJob(config, feature, cores)
    try:
        job.write(video, job.work.store, stop)
    except FirstBatchDone:
        return


if __name__ == "__main__":
    main()
