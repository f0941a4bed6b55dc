"""The package's own exceptions.

```text
FeaturesError
├── ConfigError                 invalid config or command line
│   └── ConfigErrors            several config errors, one per line
├── DatasetError                a dataset folder lacks the expected files
├── SourceError                 a video is unusable; the failure is recorded and the run continues
│   └── Transient               a temporary failure unrelated to the video's content; it is retried
├── WeightsError                a weight file is missing, damaged, or for a different network
│   └── MissingWeights          a weight file is in none of the searched folders
│       └── WeightsUnavailable  weight files are missing and were not downloaded
├── PackageMissing              a required optional package is not installed
├── UserCodeError               your own function, model or plug-in failed
├── Unwritable                  a file cannot be written
└── StoreError                  a store operation failed
    ├── NotStored               the artifact does not exist
    ├── Damaged                 an artifact differs from what was committed
    ├── Newer                   a file requires a newer version of this package
    ├── Unreachable             a remote store cannot be reached or rejects the request
    └── NoSpace                 not enough disk space
```

A message is one line that states what is wrong, where, and what to do. Only lists of errors or files span several.
"""

import re
from typing import Self

from features.utils.text.urls import redact

# Maximum message length in characters. Messages can quote file contents of any length.
LONGEST = 480
# The words that introduce a list of valid choices or a command to paste, which does not count towards that length.
_BEFORE_CHOICES = re.compile(r"; available: |\bone of:? | differs between the (?:projects|configs) |: (?=ffmpeg -)")
# Every config has a recipe for frames, but by default they are decoded again whenever they are needed.
FRAMES_NOT_STORED = "frames are not stored; set frames: lossless or frames: jpeg under 'features' in the config"


class FeaturesError(Exception):
    """Base class of errors that the user can act on.

    The message is one line, with credentials in URLs redacted. A very long message is shortened in the middle, which
    keeps the problem at its start and the remedy at its end. A list of valid choices is never cut.
    """

    _stated_problem = ""

    @classmethod
    def _with_remedy(cls, problem: str, remedy: str) -> Self:
        """Create an error whose `_problem` a caller can quote with a remedy of its own."""
        error = cls(f"{problem}; {remedy}")
        error._stated_problem = problem
        return error

    @property
    def _problem(self) -> str:
        """The message without the remedy that `_with_remedy` was given. For other errors, all of it."""
        return str(FeaturesError(self._stated_problem) if self._stated_problem else self)

    def __str__(self) -> str:
        text = " ".join(redact(super().__str__()).split())
        introduction = _BEFORE_CHOICES.search(text)
        if introduction is None:
            return _shorten(text)

        choices = text[introduction.end() :].split(", ")
        return _shorten(text[: introduction.end()]) + ", ".join(map(_shorten, choices))


def _shorten(text: str) -> str:
    half = LONGEST // 2 - 3
    return text if len(text) <= LONGEST else f"{text[:half]} ... {text[-half:]}"


class ConfigError(FeaturesError):
    """The config or the command line is invalid."""


class ConfigErrors(ConfigError):
    """Several errors in one config. `args` holds them, and the message lists one per line."""

    def __str__(self) -> str:
        return "\n".join([f"the config has {len(self.args)} errors:", *(f"  - {error}" for error in self.args)])

    @staticmethod
    def of(errors: list[FeaturesError]) -> FeaturesError:
        """Combine errors into one exception, dropping duplicates.

        Args:
            errors: One or more errors. Nested `ConfigErrors` are flattened.

        Returns:
            The error itself if there is only one, otherwise a `ConfigErrors`.
        """
        flat = [each for error in errors for each in (error.args if isinstance(error, ConfigErrors) else [error])]
        distinct = list({str(error): error for error in flat}.values())
        return distinct[0] if len(distinct) == 1 else ConfigErrors(*distinct)


class DatasetError(FeaturesError):
    """A dataset folder lacks the expected files."""


class SourceError(FeaturesError):
    """A video is unusable. The failure is recorded, and the run continues with the other videos."""


class Transient(SourceError):
    """A video failed for a temporary reason unrelated to its content. It is retried, and not recorded."""


class WeightsError(FeaturesError):
    """A weight file is missing, damaged, or for a different network."""


class MissingWeights(WeightsError):
    """A weight file is in none of the searched folders.

    Attributes:
        name: The name that was searched for.
    """

    def __init__(self, message: str, name: str) -> None:
        super().__init__(message)
        self.name = name


class WeightsUnavailable(MissingWeights):
    """Weight files are missing and were not downloaded. The message lists them and is never shortened."""

    def __init__(self, message: str, name: str = "") -> None:
        super().__init__(message, name)

    def __str__(self) -> str:
        return Exception.__str__(self)


class PackageMissing(FeaturesError):
    """A required optional package is not installed."""


class UserCodeError(FeaturesError):
    """Your own function, model or plug-in raised an exception, which is the `__cause__`, or returned invalid values."""


class Unwritable(FeaturesError, OSError):
    """A file cannot be written, e.g. because the disk is full or permission is denied."""


class StoreError(FeaturesError):
    """A store operation failed."""


class NotStored(StoreError, FileNotFoundError):
    """The artifact does not exist."""


class Damaged(StoreError):
    """An artifact differs from what was committed.

    Attributes:
        kind: The artifact's kind. Pass it with `key` to `Store.discard`.
        key: The artifact's key.
    """

    kind = ""
    key = ""


class Newer(StoreError):
    """A file requires a newer version of this package. It is not damaged."""


class Unreachable(StoreError):
    """A remote store cannot be reached or rejects the request.

    Attributes:
        refused: True if the server answered with a refusal, so retrying will not help.
    """

    def __init__(self, message: str, refused: bool = False) -> None:
        super().__init__(message)
        self.refused = refused


class NoSpace(StoreError):
    """The disk is full, or would be."""
