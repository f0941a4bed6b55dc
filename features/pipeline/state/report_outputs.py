"""What the report job's files show and which it wrote, so that a later run can tell whether they are current."""

import hashlib
import json
import re
import stat
from collections.abc import Iterable
from contextlib import suppress
from dataclasses import asdict
from pathlib import Path

from features import __version__
from features.config.schema import Config
from features.pipeline.state.evaluation.key import report_digest
from features.pipeline.state.run import Run
from features.report.screen.layout import Screen
from features.store.digest import artifact_key
from features.utils.files.atomic import write_text

# In that folder: the start of the summary, which a command prints while the page is being made.
EARLY_RESULTS = "results.txt"


OUTPUT_LIST = ".outputs.json"  # in the work folder
EARLY_TABLE = "table.txt"  # in the progress folder: the start of the screen, before the page is made


def report_path(config: Config) -> Path:
    """Return the file that a run ends with: the page, or with `report: table` the summary."""
    return config.work / ("report.html" if config.report == "page" else "summary.txt")


def outputs_digest(run: Run) -> str:
    """Compute the digest of the results, and of the names, labels and notes that are shown with them."""
    files = [(video.id, video.path.name, video.camera) for video in run.videos]
    limit = [run.config.limit, sorted(run.left_out.counts.items())]
    # The notes on raw streams are left out. They follow from the videos, but get more exact once these are indexed.
    rates = [note for note in run.videos.rate_notes if note not in run.videos.stream_notes]
    # Another release may rank or word the same results differently.
    shown = json.dumps([__version__, run.named, run.called, files, run.dataset.notes(), limit, *rates])
    return artifact_key(report_digest(run), [run.metadata_digest, hashlib.sha256(shown.encode()).hexdigest()])


def record_outputs(work: Path, digest: str, files: Iterable[Path], screen: Screen) -> None:
    """Record the sizes of a report's files. Call it last, so that an interrupted report does not count as written."""
    sizes = {file.relative_to(work).as_posix(): file.stat().st_size for file in files}
    record = {"report": digest, "sizes": sizes, "screen": asdict(screen)}
    write_text(work / OUTPUT_LIST, json.dumps(record, indent=1))
    share_reports(work)


def share_reports(work: Path) -> None:
    """Let a work folder's group write its reports. Snakemake replaces no output that its user cannot write."""
    if work.stat().st_mode & (stat.S_IWGRP | stat.S_IWOTH) != stat.S_IWGRP:
        return
    for path in (work / "report.html", work / "summary.txt"):
        with suppress(OSError):  # it is absent or a colleague's, or the file system has no permissions
            path.chmod(stat.S_IMODE(path.stat().st_mode) | stat.S_IWGRP)


def read_screen(work: Path) -> Screen:
    """Return the screen of a report that is current, or has just been written."""
    return Screen(**json.loads((work / OUTPUT_LIST).read_bytes())["screen"])


def has_outputs(work: Path, digest: str) -> bool:
    """Return whether the last report had this digest, and none of its files is missing or has another size.

    A record that cannot be read counts as none, so the report is written again.
    """
    try:
        record = json.loads((work / OUTPUT_LIST).read_bytes())
        Screen(**record["screen"])  # a run without work prints it
        return (
            record["report"] == digest
            and all((work / name).stat().st_size == size for name, size in record["sizes"].items())
            # Its size varies, since a run without work updates its counts.
            and (work / "summary.txt").stat().st_size > 0
        )
    except OSError, ValueError, LookupError, TypeError, AttributeError:
        return False


def is_report_current(work: Path, digest: str, report: str = "page") -> bool:
    """Return whether the report has this digest, which is "" if unknown, and all its files are in place.

    `report` is the config's key. A current page comes with the table.
    """
    has_page = report != "page" or read_page_digest(work / "report.html") == digest
    return bool(digest) and has_page and has_outputs(work, digest)


def read_page_digest(page: Path) -> str:
    """Read the content digest from the head of a report; "" if there is no report."""
    try:
        with page.open(encoding="utf-8") as file:
            head = file.read(4096)
    except FileNotFoundError:
        return ""
    match = re.search(r'<meta name="features-shows" content="([0-9a-f]*)">', head)
    return match.group(1) if match else ""
