"""Credentials reach only the server, never a message, traceback, log or file. All servers are on loopback."""

import socket
import traceback
from base64 import b64encode
from collections.abc import Iterator
from pathlib import Path
from typing import Any

import fsspec
import pytest

import features
from features.cli import main
from features.errors import ConfigError, SourceError, StoreError
from features.store.sharing import retry
from features.utils.text.credentials import expand_camera_url, expand_login
from features.video.live.stream import live_frames
from features.video.sampling import Sampling
from tests.store.engine.mocks import published
from tests.support.lab import write_video
from tests.support.web_server import Handler, Web, serving

PASSWORD = "SECRET@/#? SECRET"


@pytest.fixture
def web(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> Iterator[Web]:
    """A store and a video that need the login `ann` with `PASSWORD`."""
    answer = Handler._answer

    def answer_after_login(handler: Handler) -> None:
        if handler.headers.get("Authorization") == f"Basic {b64encode(f'ann:{PASSWORD}'.encode()).decode()}":
            answer(handler)
        else:
            handler._send(401, b"", {"WWW-Authenticate": 'Basic realm="camera"'})

    monkeypatch.setattr(Handler, "_answer", answer_after_login)
    monkeypatch.setattr(retry, "INITIAL_BACKOFF", 0.001)
    monkeypatch.setenv("PASSWORD", PASSWORD)
    write_video(published(tmp_path / "set") / "video.mp4", frames=4)
    with serving(tmp_path / "set") as web:
        yield web


def with_login(web: Web, password: str) -> str:
    return web.address.replace("://", f"://ann:{password}@")


@pytest.fixture
def closed_port() -> Iterator[int]:
    with socket.socket() as reserved:
        reserved.bind(("127.0.0.1", 0))
        yield reserved.getsockname()[1]


@pytest.mark.parametrize(
    "url",
    [
        "rtsp://admin:SECRET@127.0.0.1:{closed}/live",
        "rtsp://admin:SECRET/SECRET#@127.0.0.1:{closed}/live",
        "rtsp://127.0.0.1:{closed}/user=admin&password=SECRET&channel=1",
        "http://admin:SECRET@SECRET@127.0.0.1:{open}/video.mp4",
        "http://127.0.0.1:{open}/video.mp4?token=SECRET",
        "rtps://admin:SECRET@127.0.0.1:{closed}/live",
        "admin:SECRET@127.0.0.1:{closed}/live",
    ],
)
def test_a_camera_that_cannot_be_opened(
    web: Web, closed_port: int, url: str, capfd: pytest.CaptureFixture[str]
) -> None:
    source = url.format(closed=closed_port, open=web.address.rpartition(":")[2])
    with pytest.raises(SourceError, match=r"127\.0\.0\.1.*cannot be opened") as caught:
        next(live_frames(source, Sampling()))
    assert "SECRET" not in "".join([*traceback.format_exception(caught.value), *capfd.readouterr()])


def test_a_camera_takes_its_password_or_url_from_the_environment(web: Web, monkeypatch: pytest.MonkeyPatch) -> None:
    source = f"{with_login(web, '${PASSWORD}')}/video.mp4"
    monkeypatch.setenv("CAMERA_URL", expand_camera_url(source))
    assert len(list(live_frames(source, Sampling()))) == len(list(live_frames("${CAMERA_URL}", Sampling()))) == 4
    monkeypatch.delenv("PASSWORD")
    with pytest.raises(ConfigError, match="variable PASSWORD, which is not set"):
        next(live_frames(source, Sampling()))


@pytest.mark.parametrize("password", ["${PASSWORD}", "SECRET%40%2F%23%3F%20SECRET"])
def test_a_store_is_pulled_with_a_login(
    web: Web, tmp_path: Path, password: str, capsys: pytest.CaptureFixture[str]
) -> None:
    url = with_login(web, password)
    for options in ([], ["--json"]):
        assert main(["pull", url, "ped2/a", "ped2/b", "--store", str(tmp_path / "mine"), *options]) == 0
    printed = "".join(capsys.readouterr())
    assert "2 artifacts copied" in printed and "SECRET" not in printed + repr(features.open(url))
    assert not any(b"SECRET" in path.read_bytes() for path in (tmp_path / "mine").rglob("*") if path.is_file())


@pytest.mark.parametrize("failure", [403, 404, 500, "drop", "page"])
def test_a_store_that_fails(web: Web, failure: int | str, caplog: pytest.LogCaptureFixture) -> None:
    web.fails, url = {"format": failure}, with_login(web, "SECRET%40%2F%23%3F%20SECRET")
    with pytest.raises(StoreError, match=r"\*\*\*@127\.0\.0\.1") as caught:
        features.open(url)
    assert "SECRET" not in "".join(traceback.format_exception(caught.value)) + caplog.text


def test_a_long_wait_is_logged_without_the_login(
    monkeypatch: pytest.MonkeyPatch, caplog: pytest.LogCaptureFixture
) -> None:
    monkeypatch.setattr("time.sleep", lambda seconds: None)
    retry.wait_before_retry("https://ann:SECRET@store.example/format", 60)
    assert "https://***@store.example/format is busy" in caplog.text


def test_variables_in_file_names_are_not_expanded(monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setenv("TOKEN", "SECRET")
    for url in ("https://host/roots/${TOKEN}.json", "https://host/x://${TOKEN}@y"):
        assert expand_login(url) == url


@pytest.mark.parametrize("words", [["run"], ["score"], ["audit"], ["ls", "--store"], ["ls", "a", "b"], []])
def test_misplaced_url_argument_is_redacted(
    words: list[str], tmp_path: Path, monkeypatch: pytest.MonkeyPatch, capsys: pytest.CaptureFixture[str]
) -> None:
    monkeypatch.chdir(tmp_path)
    try:
        status: object = main([*words, "rtsp://admin:SECRET@127.0.0.1/live"])
    except SystemExit as error:
        status = error.code
    assert status == 2 and "SECRET" not in "".join(capsys.readouterr())


def test_a_public_bucket_without_a_login(monkeypatch: pytest.MonkeyPatch) -> None:
    class NoCredentialsError(Exception):
        """A mock of botocore's exception."""

    class Bucket:
        def cat_file(self, path: str) -> Any:
            raise NoCredentialsError("Unable to locate credentials")

    monkeypatch.setattr(fsspec.core, "url_to_fs", lambda url: (Bucket(), url))
    with pytest.raises(StoreError, match=r"s3://bucket/set/format: no AWS credentials .* FSSPEC_S3_ANON=true"):
        features.open("s3://bucket/set")
