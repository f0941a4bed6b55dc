"""Any error while reading an untrusted file becomes one short line."""

import os
from pathlib import Path

import pytest

from features.errors import LONGEST, ConfigError, DatasetError, FeaturesError, SourceError, Transient
from features.forensics.video_names import read_listed_videos
from features.utils.readers.safe_read import reading


def test_a_long_message_keeps_its_beginning_and_its_end() -> None:
    message = str(FeaturesError(f"a.json: person {'9' * 100_000}\nis no number; get it again"))
    assert message.startswith("a.json: person 999") and message.endswith("is no number; get it again")
    assert len(message) <= LONGEST and "\n" not in message


@pytest.mark.parametrize(
    ("error", "raises", "raised", "message"),
    [
        (
            KeyError("x"),
            SourceError,
            SourceError,
            r"a is not a valid list, or is damaged \(KeyError: 'x'\); download or copy it again",
        ),
        (
            RecursionError("deep"),
            DatasetError,
            DatasetError,
            r"a is not a valid list, or is damaged \(RecursionError: deep\)",
        ),
        (PermissionError(13, "Permission denied"), SourceError, Transient, "a: Permission denied; check the file"),
        (PermissionError(13, "Permission denied"), DatasetError, DatasetError, "a: Permission denied"),
        (MemoryError(), SourceError, Transient, "a: it needs more memory than is available"),
        (SourceError("b is empty"), ConfigError, ConfigError, "b is empty"),
        (Transient("b is away"), SourceError, Transient, "b is away"),
    ],
)
def test_every_error_becomes_a_line_that_names_the_file(
    error: Exception, raises: type[FeaturesError], raised: type[FeaturesError], message: str
) -> None:
    with pytest.raises(raised, match=f"^{message}") as caught, reading(Path("a"), "list", raises):
        raise error
    assert type(caught.value) is raised


def test_shell_pipe_is_read() -> None:
    out, into = os.pipe()
    os.write(into, b"a/1.npy 30\n")
    os.close(into)
    assert [video.name for video in read_listed_videos(Path(f"/dev/fd/{out}"))] == ["a/1.npy"]
    os.close(out)
