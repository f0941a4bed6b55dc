"""Mutated files, one after the other, in a process of their own: `python -m tests.fuzz.trials FIRST AFTER`.

Each trial has its number as seed. What came of it is a line of JSON; a process that is silent for long has hung.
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

from features.utils.timeout import ProcessTimeout

SILENCE, START = 60.0, 300.0
MOST_SECONDS, MOST_MEMORY = 10, 2 << 30
# Share of files that are replaced by a pipe, or by a link to a device.
ENDLESS = 0.02
PROJECT = Path(__file__).parents[2]


@dataclass(frozen=True)
class Trial:
    """What a reader made of a mutated file.

    outcome  `read`, `refused`, `trace`, `hang` or `crash`
    said     the message, or the trace
    seconds  of processor time
    memory   bytes at most
    """

    number: int
    reader: str
    outcome: str
    said: str = ""
    seconds: float = 0.0
    memory: int = 0


def trials(first: int, after: int) -> Iterator[Trial]:
    """The trials of some seeds; a process that hangs or dies is replaced."""
    while first < after:
        command = [sys.executable, "-m", "tests.fuzz.trials", str(first), str(after)]
        with subprocess.Popen(
            command, cwd=PROJECT, stdout=subprocess.PIPE, stderr=subprocess.DEVNULL, bufsize=0
        ) as process:
            begun = ""
            while line := _line(process, SILENCE if begun else START):
                found = json.loads(line)
                if "outcome" in found:
                    first = found["number"] + 1
                    yield Trial(**found)
                else:
                    begun = found["begun"]
            hung = process.poll() is None and first < after
            process.kill()
        if first < after:
            yield Trial(first, begun, "hang" if hung else "crash", f"status {process.returncode}")
            first += 1


def _line(process: "subprocess.Popen[bytes]", seconds: float) -> bytes:
    assert process.stdout
    patience = ProcessTimeout(process.pid, seconds)
    while not select.select([process.stdout], [], [], patience.left)[0]:
        if not patience.left:
            return b""
    return process.stdout.readline()


def main(first: int, after: int) -> None:
    """Do the trials."""
    from tests.fuzz.readers import readers

    logging.disable()
    warnings.simplefilter("ignore")
    answers = sys.stdout
    sys.stdout = sys.stderr
    known = readers()
    samples: dict[str, dict[Path, bytes]] = {}
    with tempfile.TemporaryDirectory() as folder:
        for number in range(first, after):
            name = sorted(known)[number % len(known)]
            root = Path(folder) / name / "root"
            if name not in samples:
                samples[name] = _sample(known[name], root)
            print(json.dumps({"begun": name}), file=answers, flush=True)
            print(json.dumps(asdict(_trial(number, name, known[name], root, samples[name]))), file=answers, flush=True)


def _sample(reader: Any, root: Path) -> dict[Path, bytes]:
    """The files of a valid sample, which can be read."""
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
        outcome, said = "read", ""
    except FeaturesError as error:
        outcome, said = "refused", str(error)
    except Exception:
        outcome, said = "trace", traceback.format_exc()
    seconds, memory = time.process_time() - start, _peak()
    path.unlink()
    path.write_bytes(sample[path])
    return Trial(number, name, outcome, said, seconds, memory)


def _peak() -> int:
    """Most bytes in memory since the last look."""
    status = Path("/proc/self/status").read_text()
    return 1024 * int(status.split("VmHWM:")[1].split()[0])


if __name__ == "__main__":
    resource.setrlimit(resource.RLIMIT_CORE, (0, 0))
    resource.setrlimit(resource.RLIMIT_DATA, (2 * MOST_MEMORY, 2 * MOST_MEMORY))
    main(int(sys.argv[1]), int(sys.argv[2]))
