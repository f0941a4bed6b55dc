"""Reading job IDs from the output of SLURM's commands."""

import os
import re
import subprocess

# A job, a task of an array, or a component of a heterogeneous job.
JOB_ID = re.compile(r"\d+([_+.]\S+)?")
# The line that `sbatch` prints with --parsable, or without it if a site's wrapper drops the option.
_SUBMITTED = re.compile(r"(?:Submitted batch job )?(\d+)(?:(?:; ?| on cluster )(\S+))?")
_COLOUR = re.compile(r"\x1b\[[\d;]*m")


def find_submitted_job(output: str) -> str:
    """Find `ID` or `ID;cluster` in the output of `sbatch`, which may have a site's banner; "" if it is not there.

    Unless exactly one line has the form of an ID, the queue decides: a job with a wrong ID would be retried.
    """
    text = _COLOUR.sub("", output)
    matches = filter(None, (_SUBMITTED.fullmatch(line.strip()) for line in text.splitlines()))
    lines = {match[1]: ";".join(filter(None, match.groups())) for match in matches}
    if len(lines) == 1:
        return lines.popitem()[1]
    numbers = lines or {number: number for number in re.findall(r"\b\d+\b", text)}
    for cluster in ("", "all"):
        if queued := numbers.keys() & (list_own_jobs(cluster) or {}):
            return numbers[max(queued, key=int)]
    return lines.popitem()[1] if lines else ""


def list_own_jobs(cluster: str = "") -> dict[str, list[str]] | None:
    """Return ID -> [name, comment] of the user's current and recent jobs; None if the controller does not answer."""
    where = [f"--clusters={cluster}"] if cluster else []
    queue = output_lines(
        "squeue", f"--user={os.getuid()}", *where, "--all", "--states=all", "--noheader", "--format=%F|%j|%k"
    )
    return None if queue is None else {job: fields for job, *fields in queue}


def output_lines(*command: str) -> list[list[str]] | None:
    """Return the fields of each job's line: [] for an unknown job or no accounting, None if SLURM is unreachable."""
    # Variables such as SQUEUE_PARTITION filter the output, so a running job would look purged.
    environment = {name: value for name, value in os.environ.items() if not name.startswith(("SQUEUE_", "SACCT_"))}
    try:
        done = subprocess.run(command, capture_output=True, text=True, timeout=60, check=False, env=environment)
    except FileNotFoundError:
        return []
    except OSError, subprocess.TimeoutExpired:
        return None
    if done.returncode and not any(
        word in done.stderr for word in ("Invalid job id", "accounting storage is disabled")
    ):
        return None
    rows = (line.strip().split("|", 2) for line in _COLOUR.sub("", done.stdout).splitlines() if "|" in line)
    return [row for row in rows if JOB_ID.fullmatch(row[0])]
