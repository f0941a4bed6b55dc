"""Runs fuzz trials one by one in a subprocess: `python -m tests.fuzz.trials FIRST AFTER`.

A trial's number is its seed. Each result is one line of JSON. A process that stays silent for too long counts as hung.
"""

import json
import logging
import os
import random
import resource
import select
import subprocess
import sys
import tempfile
import time
import traceback
import warnings
from collections.abc import Iterator
from dataclasses import asdict, dataclass
from pathlib import Path
from typing import Any

from features.utils.process.timeout import ProcessTimeout

SILENCE, START = 60.0, 300.0
MAX_SECONDS, MAX_MEMORY = 10, 2 << 30
# Fraction of files that are replaced by a pipe or a symlink to a device.
ENDLESS = 0.02
PROJECT = Path(__file__).parents[2]


@dataclass(frozen=True)
class Trial:
    """The result of reading one mutated file.

    outcome  `read`, `refused`, `trace`, `hang` or `crash`
    said     error message or traceback
    seconds  CPU seconds
    memory   peak memory in bytes
    """

    number: int
    reader: str
    outcome: str
    said: str = ""
    seconds: float = 0.0
    memory: int = 0


def trials(first: int, after: int) -> Iterator[Trial]:
    """Yield the trials for a range of seeds, restarting the subprocess if it hangs or dies."""
    while first < after:
        command = [sys.executable, "-m", "tests.fuzz.trials", str(first), str(after)]
        with subprocess.Popen(
            command, cwd=PROJECT, stdout=subprocess.PIPE, stderr=subprocess.DEVNULL, bufsize=0
        ) as process:
            started = ""
            while line := _line(process, SILENCE if started else START):
                record = json.loads(line)
                if "outcome" in record:
                    first = record["number"] + 1
                    yield Trial(**record)
                else:
                    started = record["begun"]
            hung = process.poll() is None and first < after
            process.kill()
        if first < after:
            yield Trial(first, started, "hang" if hung else "crash", f"status {process.returncode}")
            first += 1


def _line(process: subprocess.Popen[bytes], seconds: float) -> bytes:
    assert process.stdout
    timeout = ProcessTimeout(process.pid, seconds)
    while not select.select([process.stdout], [], [], timeout.left)[0]:
        if not timeout.left:
            return b""
    return process.stdout.readline()


def main(first: int, after: int) -> None:
    """Run the trials."""
    from tests.fuzz.readers import readers

    logging.disable()
    warnings.simplefilter("ignore")
    results = sys.stdout
    sys.stdout = sys.stderr
    all_readers = readers()
    samples: dict[str, dict[Path, bytes]] = {}
    with tempfile.TemporaryDirectory() as folder:
        for number in range(first, after):
            name = sorted(all_readers)[number % len(all_readers)]
            root = Path(folder) / name / "root"
            if name not in samples:
                samples[name] = _sample(all_readers[name], root)
            print(json.dumps({"begun": name}), file=results, flush=True)
            print(
                json.dumps(asdict(_trial(number, name, all_readers[name], root, samples[name]))),
                file=results,
                flush=True,
            )


def _sample(reader: Any, root: Path) -> dict[Path, bytes]:
    """Write a valid sample, check that it can be read, and return its files."""
    root.mkdir(parents=True)
    reader.make(root)
    reader.read(root)
    files = [path for path in sorted(root.rglob("*")) if path.is_file() and not path.name.startswith(".")]
    return {path: content for path in files if (content := path.read_bytes()) and content != b"litter"}


def _trial(number: int, name: str, reader: Any, root: Path, sample: dict[Path, bytes]) -> Trial:
    from features.errors import FeaturesError
    from tests.fuzz.mutations import mutated

    rng = random.Random(number)
    path = rng.choice(list(sample))
    if rng.random() < ENDLESS:
        path.unlink()
        rng.choice((os.mkfifo, lambda link: link.symlink_to("/dev/zero")))(path)
    else:
        path.write_bytes(mutated(rng, sample[path]))
    start = time.process_time()
    Path("/proc/self/clear_refs").write_text("5")
    try:
        reader.read(root)
        outcome, message = "read", ""
    except FeaturesError as error:
        outcome, message = "refused", str(error)
    except Exception:
        outcome, message = "trace", traceback.format_exc()
    seconds, memory = time.process_time() - start, _peak()
    path.unlink()
    path.write_bytes(sample[path])
    return Trial(number, name, outcome, message, seconds, memory)


def _peak() -> int:
    """Return the peak resident bytes since the counter was last reset."""
    status = Path("/proc/self/status").read_text()
    return 1024 * int(status.split("VmHWM:")[1].split()[0])


if __name__ == "__main__":
    resource.setrlimit(resource.RLIMIT_CORE, (0, 0))
    resource.setrlimit(resource.RLIMIT_DATA, (2 * MAX_MEMORY, 2 * MAX_MEMORY))
    main(int(sys.argv[1]), int(sys.argv[2]))
