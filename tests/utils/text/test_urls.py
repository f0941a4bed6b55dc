"""Credentials never survive `redact`, and URLs without any stay as they are."""

import pytest

from features.errors import LONGEST, SourceError
from features.utils.text.urls import redact

REDACTED = {
    "rtsp://admin:SECRET@camera/live": "rtsp://***@camera/live",
    "rtsp://admin:SE@CRET@camera:554/live": "rtsp://***@camera:554/live",
    "rtsp://admin:SE/CRET@camera/live": "rtsp://***@camera/live",
    "rtsp://admin:123/SECRET@camera/live": "rtsp://***@camera/live",
    "rtsp://admin:SE#CRET@camera/live": "rtsp://***@camera/live",
    "rtsp://admin:SE?CRET@camera/live": "rtsp://***@camera/live",
    "rtsp://admin:S@E/C#R?E'T\"@camera/live": "rtsp://***@camera/live",
    "rtsp://admin:SE CR ET@camera/live": "rtsp://***@camera/live",
    "rtsp://me@example.org:SECRET@[::1]:554/live": "rtsp://***@[::1]:554/live",
    "https://SECRET@example.org/store": "https://***@example.org/store",
    "simplecache::s3://KEY:SE/CRET@bucket/store": "simplecache::s3://***@bucket/store",
    "http://proxy/rtsp://admin:SECRET@camera": "http://proxy/rtsp://***@camera",
    "https://host/a?X-Amz-Credential=SE%2F&X-Amz-Signature=CRET": "https://host/a?X-Amz-Credential=***&X-Amz-Signature=***",
    "https://host/a?SECRET": "https://host/a?***",
    "https://host/a?SECRET==": "https://host/a?***",
    "https://host/a#access_token=SECRET": "https://host/a#access_token=***",
    "https://host:8443/a?t=SE@CRET": "https://***",
    "http://camera/video.cgi?loginuse=admin&loginpas=SE&CRET": "http://camera/video.cgi?loginuse=***",
    "rtsp://camera/user=admin&password=SE/CRET&channel=1": "rtsp://camera/user=***&channel=1",
    "rtsp://camera/user=admin_password=SE_CRET_channel=1_stream=0.sdp": "rtsp://camera/user=***_channel=1_stream=0.sdp",
    "rtsp://camera/live;pwd=SECRET": "rtsp://camera/live;pwd=***",
}


@pytest.mark.parametrize(("url", "expected"), REDACTED.items())
@pytest.mark.parametrize("text", ["{}", "{}: timed out", "failed (url='{0}'); also {0}, again"])
def test_credentials_are_removed(url: str, expected: str, text: str) -> None:
    assert redact(text.format(url)) == text.format(expected)
    assert redact(text.format(expected)) == text.format(expected)


@pytest.mark.parametrize(
    "text",
    [
        "hf://datasets/ann/ped2@main/format",
        "http://127.0.0.1:8000/store cannot be reached; ask ann@example.org",
        "rtsp://camera:554: no answer; ask ann@example.org",
        "http://[::1]:8000/video@2x.mp4",
        "rtsp://camera/cam/realmonitor?channel=1&subtype=0",
        "https://example.org/page#section",
        "videos/user=ann/a@b.mp4?",
    ],
)
def test_text_without_credentials_is_unchanged(text: str) -> None:
    assert redact(text) == text


def test_an_error_is_redacted_before_it_is_shortened() -> None:
    error = SourceError(f"rtsp://admin:{'SECRET' * LONGEST}@camera/live: timed out")
    assert str(error) == "rtsp://***@camera/live: timed out"
