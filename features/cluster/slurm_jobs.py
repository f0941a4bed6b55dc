"""What became of jobs of SLURM. As a program it says so of one job, in the words of Snakemake's `cluster-generic`."""

import os
import subprocess
import sys
from collections.abc import Iterator, Sequence
from dataclasses import dataclass

FAILED = frozenset(
    {"BOOT_FAIL", "CANCELLED", "DEADLINE", "FAILED", "NODE_FAIL", "OUT_OF_MEMORY", "PREEMPTED", "TIMEOUT"}
)


@dataclass(frozen=True)
class Status:
    """What SLURM says of a job.

    state   one of its states; "" if it has forgotten the job
    reason  why a job does not start
    """

    state: str
    reason: str = ""

    @property
    def word(self) -> str:
        """`running`, `success` or `failed`.

        A forgotten job counts as a success: Snakemake then looks for its files, and if they are missing it has failed.
        A state that is not known here counts as running, as all do that a job can leave again.
        """
        if self.state in FAILED:
            return "failed"
        return "success" if self.state in ("COMPLETED", "") else "running"


def statuses(jobs: Sequence[str], cluster: str = "") -> dict[str, Status]:
    """Job -> its status, for all jobs that SLURM answers for.

    The controller knows best, but it forgets jobs some minutes after their end (`MinJobAge`). Accounting never does,
    where there is any. It says that a job was preempted also while SLURM starts it again, so it is asked second.
    """
    where = [f"--clusters={cluster}"] if cluster else []
    listed = f"--jobs={','.join(jobs)}"
    queue = _lines("squeue", *where, "--states=all", "--array", "--noheader", "--format=%i|%T|%r", listed)
    if queue is None:
        return {}
    found = {job: Status(state, reason) for job, state, reason in queue}
    if not (gone := [job for job in jobs if job not in found]):
        return found
    listed = f"--jobs={','.join(gone)}"
    ended = _lines("sacct", *where, "--allocations", "--parsable2", "--noheader", "--format=JobID,State", listed)
    if ended is None:
        return found
    # Here a state may have more words: `CANCELLED by 1000`.
    return dict.fromkeys(gone, Status("")) | {job: Status(state.split()[0]) for job, state in ended} | found


def user_has_jobs() -> bool:
    """Whether the user has any pending or running job. False if the controller does not answer."""
    return bool(_lines("squeue", f"--user={os.getuid()}", "--noheader", "--format=%i|%T|%r"))


def _lines(*command: str) -> list[list[str]] | None:
    """The fields of what SLURM lists. [] also if it knows no such job, or has no accounting; None if it is away."""
    # Variables such as SQUEUE_PARTITION filter the output, so a running job would look forgotten.
    environment = {name: value for name, value in os.environ.items() if not name.startswith(("SQUEUE_", "SACCT_"))}
    try:
        done = subprocess.run(command, capture_output=True, text=True, timeout=60, check=False, env=environment)
    except FileNotFoundError:
        return []
    except (OSError, subprocess.TimeoutExpired):
        return None
    if done.returncode and not any(
        word in done.stderr for word in ("Invalid job id", "accounting storage is disabled")
    ):
        return None
    return [line.split("|", 2) for line in done.stdout.splitlines() if "|" in line]


def main(arguments: Sequence[str]) -> Iterator[str]:
    """Say of each job `running`, `success` or `failed`. It is called as `sbatch --parsable` says it: `15;cluster`."""
    for argument in arguments:
        job, _, cluster = argument.partition(";")
        yield statuses([job], cluster).get(job, Status("UNKNOWN")).word


if __name__ == "__main__":
    print(*main(sys.argv[1:]), sep="\n")
