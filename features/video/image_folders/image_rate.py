"""The frame rate of image folders, which a user states in a file `image-fps.txt`.

The file applies to the images in its folder and in all folders below. The nearest one along the real path counts. As in
a video file, the rate is a part of the source: it enters the digest, the signature and the index.
"""

import os
import re
from collections.abc import Iterable, Iterator
from contextlib import contextmanager, suppress
from contextvars import ContextVar
from fractions import Fraction
from pathlib import Path
from typing import NamedTuple

from features.errors import SourceError, Transient
from features.utils.files.atomic import atomic_write
from features.utils.readers.safe_read import error_text, reading
from features.utils.readers.text_files import decode_text
from features.video.header import IMAGE_FOLDER_CODEC, VideoHeader
from features.video.image_folders.real_folders import RealFolders

RATE_FILE = "image-fps.txt"
MIN_FPS, MAX_FPS = Fraction(1, 1000), 1000
MAX_DENOMINATOR = 100_000  # turns 29.97002997 into 30000/1001. Digests depend on it
MAX_FILE_BYTES = 1 << 16
# The start of a file that `inherit_rate` wrote. The path of a folder follows.
REDIRECT = b"same as the folder "
# `score`, `learned` and `watch` use a model as it was trained, with speeds at the earlier rate.
RETRAIN_ADVICE = "then repeat the run that trained your model"
ADVICE = "write only the images per second into it, such as 10, 29.97 or 30000/1001"

UNIT = r"(?:(?:image[-_ ])?fps|hz|(?:frame[-_ ]?)?rate|(?:frames?|images?)(?:/| per )s(?:ec(?:ond)?)?)"
NUMBER = r"\d+ ?/ ?\d+|(?:\d+[.,]?\d*|[.,]\d+)(?:e[-+]?\d\d?)?"
STATEMENT = re.compile(rf"(?:{UNIT} ?[:=]? ?)?[\"']?\+?(?P<number>{NUMBER}) ?{UNIT}?[\"']?[,;]*")
MAX_STATEMENT_LENGTH = 80


class StatedRate(NamedTuple):
    """A number of images per second, and the file that states it."""

    fps: Fraction
    file: Path

    @property
    def time_base(self) -> tuple[int, int]:
        """The seconds per image, as (numerator, denominator)."""
        return self.fps.denominator, self.fps.numerator


# What a search ends with: a rate, the reason why it is unknown, or None if there is no file.
Outcome = StatedRate | SourceError | None


class RateFinder:
    """Finds the rates of many folders. It looks into each folder once, so it does not see later changes.

    image_folders  real path -> outcome, for the folders that were passed to `find_in_listed`
    """

    def __init__(self) -> None:
        self.real_folders = RealFolders()
        self.image_folders: dict[str, Outcome] = {}
        self._rate_files: dict[Path, Outcome | Path] = {}

    def find(self, folder: Path) -> StatedRate | None:
        """Return the rate of a folder's images, or None if no file states it.

        Raises SourceError if the nearest file is invalid, and Transient if reading it or looking for it fails.
        """
        return _unwrap(self._search(Path(self.real_folders[f"{folder}/"])))

    def find_in_listed(self, real_folder: str, names: Iterable[str]) -> StatedRate | None:
        """Like `find`, for a real path. The `names` of its entries save a file call."""
        folder = Path(real_folder)
        if RATE_FILE not in map(str.lower, names):  # the file system decides whether case matters
            self._rate_files.setdefault(folder, None)
        outcome = self._search(folder)
        self.image_folders[str(folder)] = outcome
        return _unwrap(outcome)

    def _search(self, start: Path, is_redirected: bool = False) -> Outcome:
        for folder in (start, *start.parents):
            if folder not in self._rate_files:
                self._rate_files[folder] = _read_rate_file(folder / RATE_FILE)
            found = self._rate_files[folder]
            if isinstance(found, Path):
                if is_redirected:
                    return SourceError(f"{folder / RATE_FILE} names a folder; {ADVICE}")
                return self._search(found, is_redirected=True)
            if found is not None:
                return found
        return None


_shared_finder: ContextVar[RateFinder | None] = ContextVar("rate_finder", default=None)


def rate_finder() -> RateFinder:
    """Return the finder of the enclosing `remembering_rates`, or else a new one."""
    return _shared_finder.get() or RateFinder()


@contextmanager
def remembering_rates() -> Iterator[None]:
    """Let all searches in a block share one finder, so that they agree and repeat no file call."""
    token = _shared_finder.set(rate_finder())
    try:
        yield
    finally:
        _shared_finder.reset(token)


def stated_rate(folder: Path) -> StatedRate | None:
    """Return the rate of one folder's images; see `RateFinder.find`."""
    return rate_finder().find(folder)


def with_stated_rate(header: VideoHeader, source: Path) -> VideoHeader:
    """Put the stated rate, if there is one, into the header of an image folder."""
    rate = stated_rate(source) if header.codec == IMAGE_FOLDER_CODEC else None
    return header._replace(fps=float(rate.fps)) if rate else header


def rate_tag(rate: StatedRate | None) -> bytes:
    """Return what a rate adds to the hashes of a folder. Neither its spelling nor its file matters."""
    return b"rate %d/%d\0" % rate.fps.as_integer_ratio() if rate else b""


def inherit_rate(source: Path, target: Path) -> None:
    """Give `target`, a folder of our own, the rate of the real folder `source`. Raises OSError if it is not writable.

    A copy of the file would go stale, and could not cancel a file above `target`. So this one names `source`.
    """
    finder = rate_finder()
    with suppress(SourceError):  # each video reports it
        if finder.find(source) == finder.find(target):
            return

    real_target = target.resolve()
    if _read_rate_file(real_target / RATE_FILE) != source:
        with atomic_write(real_target / RATE_FILE) as temporary:
            temporary.write_bytes(REDIRECT + os.fsencode(source))
    finder._rate_files[real_target] = source


def parse_rate(text: str) -> Fraction:
    """Parse one rate, which may have a unit and comments. Raises ValueError with the reason.

    >>> [str(parse_rate(text)) for text in ("10.0", "12,5 fps", "FPS = 30000/1001  # NTSC")]
    ['10', '25/2', '30000/1001']
    """
    statement = " ".join(re.sub(r"#.*", "", text).lower().split())
    match = STATEMENT.fullmatch(statement) if len(statement) <= MAX_STATEMENT_LENGTH else None
    if match is None:
        raise ValueError("does not hold exactly one rate")

    number = match["number"].replace(" ", "")
    if number == "1,000":  # any other thousands would be out of range
        raise ValueError(f"states {number}, which may be 1 or 1000")
    with suppress(ZeroDivisionError):
        fps = Fraction(number.replace(",", "."))
        if MIN_FPS <= fps <= MAX_FPS:
            return fps.limit_denominator(MAX_DENOMINATOR)
    raise ValueError(f"states {number}, which is not a rate from {float(MIN_FPS)} to {MAX_FPS}")


def _read_rate_file(file: Path) -> Outcome | Path:
    """Return what one file states: a rate, or the folder in which the search continues."""
    try:
        file.lstat()  # a broken link is a file that cannot be read
    except FileNotFoundError, NotADirectoryError:
        return None
    except OSError as error:
        return Transient(f"cannot look for {file} ({error_text(error)}); check its folder's permissions and its disk")

    try:
        return _read(file)
    except SourceError as error:
        return error


def _read(file: Path) -> StatedRate | Path:
    with reading(file, "text file", advice=ADVICE), file.open("rb") as stream:
        content = stream.read(MAX_FILE_BYTES + 1)
        if len(content) > MAX_FILE_BYTES:
            raise ValueError("it is too long")
        if content.startswith(REDIRECT + b"/") and b"\0" not in content:
            return Path(os.fsdecode(content.removeprefix(REDIRECT)))
        text = decode_text(content, file)

    try:
        return StatedRate(parse_rate(text), file)
    except ValueError as error:
        raise SourceError(f"{file} {error}; {ADVICE}") from None


def _unwrap(outcome: Outcome) -> StatedRate | None:
    if isinstance(outcome, SourceError):
        raise outcome.with_traceback(None)  # many folders may share it
    return outcome
