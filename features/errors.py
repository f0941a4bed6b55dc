"""All errors that this package raises.

FeaturesError
├── ConfigError        the config or a command line is wrong
│   └── ConfigErrors    several such errors, one per line
├── DatasetError       the folder of a data set does not have the expected files
├── SourceError        a video cannot be used; this is recorded, and other videos go on
│   └── Transient       a video could not be used this time, but its bytes are not to blame; it is tried again
├── WeightsError       a weights file is missing, damaged, or of another network
│   └── MissingWeights a weights file is in none of the folders
│       └── WeightsUnavailable  several files are missing; the message lists them, on several lines
├── PackageMissing     an optional package is needed and not installed
├── Unwritable         a file cannot be written
└── StoreError         the store cannot do what was asked
    ├── NotStored      there is no such artifact
    ├── Damaged        an artifact is not what was committed
    ├── Newer          a file takes a newer version of this program
    ├── Unreachable    a server does not give what it may have
    └── NoSpace        the disk is full, or would be

Each message is one line: what is wrong, where, and what to do next.
"""

from features.utils.urls import redact

# The longest message, in characters. Messages can quote files, which may hold texts of any length.
LONGEST = 480


class FeaturesError(Exception):
    """An error that a user can do something about. It is shown as one line.

    If the message is very long, its middle is left out: it begins with what is wrong, and ends with what to do.
    """

    def __str__(self) -> str:
        text = " ".join(redact(super().__str__()).split())
        half = LONGEST // 2 - 3
        return text if len(text) <= LONGEST else f"{text[:half]} ... {text[-half:]}"


class ConfigError(FeaturesError):
    """The config or a command line is wrong."""


class ConfigErrors(ConfigError):
    """Several errors of one config. The message lists them, one per line."""

    def __str__(self) -> str:
        return "\n".join([f"the config has {len(self.args)} errors:", *(f"  - {error}" for error in self.args)])

    @staticmethod
    def of(errors: "list[FeaturesError]") -> FeaturesError:
        """One exception for these errors: the error itself if there is only one."""
        flat = [each for error in errors for each in (error.args if isinstance(error, ConfigErrors) else [error])]
        distinct = list({str(error): error for error in flat}.values())
        return distinct[0] if len(distinct) == 1 else ConfigErrors(*distinct)


class DatasetError(FeaturesError):
    """The folder of a data set does not have the expected files."""


class SourceError(FeaturesError):
    """A video cannot be used. This is recorded, and other videos go on."""


class Transient(SourceError):
    """A video could not be used this time, but its bytes are not to blame. It is tried again, not recorded."""


class WeightsError(FeaturesError):
    """A weights file is missing, damaged, or of another network."""


class MissingWeights(WeightsError):
    """A weights file is in none of the folders. `name` is what it was looked for as."""

    def __init__(self, message: str, name: str) -> None:
        super().__init__(message)
        self.name = name


class WeightsUnavailable(MissingWeights):
    """Weights are missing and were not downloaded. The message is a list, so it keeps its lines and its length."""

    def __init__(self, message: str, name: str = "") -> None:
        super().__init__(message, name)

    def __str__(self) -> str:
        return Exception.__str__(self)


class PackageMissing(FeaturesError):
    """An optional package is needed and not installed."""


class Unwritable(FeaturesError, OSError):
    """A file cannot be written: the disk is full, or somebody else's."""


class StoreError(FeaturesError):
    """The store cannot do what was asked."""


class NotStored(StoreError, FileNotFoundError):
    """There is no such artifact."""


class Damaged(StoreError):
    """An artifact is not what was committed. Pass its `kind` and `key` to `Store.discard`."""

    kind = ""
    key = ""


class Newer(StoreError):
    """A file takes a newer version of this program. It is not damaged."""


class Unreachable(StoreError):
    """A server does not give what it may have. `refused` is True if it answered, and will say the same next time."""

    def __init__(self, message: str, refused: bool = False) -> None:
        super().__init__(message)
        self.refused = refused


class NoSpace(StoreError):
    """The disk is full, or would be."""
