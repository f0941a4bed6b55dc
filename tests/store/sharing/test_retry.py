"""Published stores on realistic web servers: no directory listings, transient errors, HTML error pages."""

import errno
import io
import socket
import time
from collections.abc import Iterator
from email.utils import formatdate
from pathlib import Path
from typing import Any

import numpy as np
import pytest

import features
from features.cli import main
from features.errors import NoSpace, NotStored, StoreError, Unreachable
from features.store.formats import ranges
from features.store.sharing import retry
from features.store.sharing.retry import retry_after
from tests.store.engine.mocks import FORMATS, key_of, published, rows_of
from tests.support.web_server import Web, serving

pytest.importorskip("aiohttp", reason="needs fsspec[http]")


@pytest.fixture
def web(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> Iterator[Web]:
    monkeypatch.setattr(retry, "INITIAL_BACKOFF", 0.001)
    with serving(published(tmp_path / "set")) as web:
        yield web


def read(web: Web, video: str = "a") -> np.ndarray:
    with features.open(web.address).read("ped2", video, "flow") as flow:
        return flow["flow"][1:2]


@pytest.mark.integration
@pytest.mark.parametrize("form", FORMATS)
@pytest.mark.parametrize(
    "behaviour",
    [{}, {"absent": 403}, {"fails": {"/$": "page"}}, {"fails": {"/$": 500}}, {"lists": True}, {"heads": False},
     {"lengths": False}, {"ranges": False}, {"heads": False, "lengths": False, "ranges": False, "absent": 403}],
)  # fmt: skip
def test_published_store_is_pulled_from_any_server(
    tmp_path: Path, form: str, behaviour: dict[str, Any], capsys: pytest.CaptureFixture[str]
) -> None:
    with serving(published(tmp_path / "set", form)) as web:
        for name, value in behaviour.items():
            setattr(web, name, value)
        np.testing.assert_array_equal(read(web), rows_of(key_of("a"))[1:2] / np.float32(64))
        assert features.open(web.address).locate(key_of("b")[:8]) == ("flow", key_of("b"))
        assert main(["pull", web.address, "ped2/a", "ped2/b", "--store", str(tmp_path / "mine")]) == 0
        assert "2 artifacts copied" in capsys.readouterr().out
        with pytest.raises(NotStored):
            read(web, "c")
    assert main(["verify", "--store", str(tmp_path / "mine")]) == 0


def test_commands_suggest_pull_for_a_url(capsys: pytest.CaptureFixture[str]) -> None:
    assert main(["ls", "--store", "https://a.example/set"]) == 2
    assert (
        "https://a.example/set is not a local folder; copy the features you need with: features pull https"
        in capsys.readouterr().err
    )


def test_bucket_without_list_permission_is_read(web: Web, monkeypatch: pytest.MonkeyPatch) -> None:
    s3fs = pytest.importorskip("s3fs", reason="needs s3fs")
    for name, value in {"ENDPOINT_URL": web.address, "ACCESS_KEY_ID": "a", "SECRET_ACCESS_KEY": "b"}.items():
        monkeypatch.setenv(f"AWS_{name}", value)
    s3fs.S3FileSystem.clear_instance_cache()
    web.address, web.absent, web.folder = "s3://set", 403, web.folder.parent
    assert read(web).any()
    with pytest.raises(NotStored):
        read(web, "c")
    with pytest.raises(Unreachable, match=r"s3://other/format denied access \(.*\); check the URL and credentials"):
        features.open("s3://other")
    web.absent = 404
    with pytest.raises(StoreError, match="no feature store at s3://other"):
        features.open("s3://other")


def test_server_without_listings_or_checksums_is_reported(web: Web) -> None:
    (web.folder / "SHA256SUMS").unlink()
    for web.absent in (404, 403):
        with pytest.raises(
            StoreError, match="does not list its folders, so names cannot be looked up; enable directory"
        ):
            features.open(web.address)
    web.absent, web.fails = 404, {"SHA256SUMS": 503}
    with pytest.raises(Unreachable, match="SHA256SUMS is busy"):
        features.open(web.address)
    web.lists, web.fails = True, {}
    assert read(web).any()


def test_missing_file_is_reported_and_the_others_are_pulled(
    web: Web, tmp_path: Path, capsys: pytest.CaptureFixture[str]
) -> None:
    next(web.folder.glob(f"objects/*/{key_of('a')}*")).unlink()
    assert main(["pull", web.address, "ped2", "--store", str(tmp_path / "mine")]) == 1
    out = capsys.readouterr().out
    assert "1 artifact copied" in out and f"not copied: no flow {key_of('a')[:12]} in {web.address}" in out


@pytest.mark.integration
@pytest.mark.parametrize(
    ("lists", "part"),
    [(False, "/format"), (False, "/roots/.*json"), (False, "/objects/.*zip"), (True, "/objects/.*zip")],
)
@pytest.mark.parametrize(
    ("how", "message"),
    [
        (401, "requires a login (401 Unauthorized); check your credentials"),
        (403, "denied access (403 Forbidden); check the URL and credentials, or contact its owner"),
        (408, "is busy (408 Request Timeout); wait a few minutes"),
        (429, "is busy (429 Too Many Requests); wait a few minutes"),
        (500, "returned a server error (500 Internal Server Error); wait a few minutes or contact its owner"),
        (502, "returned a server error (502 Bad Gateway)"),
        (503, "is busy (503 Service Unavailable)"),
        (504, "returned a server error (504 Gateway Timeout)"),
        ("cut", "sent an incomplete response (the connection closed early)"),
        ("drop", "sent an incomplete response (the connection closed early)"),
        ("page", "is a web page, not a store file; check the URL, or open it in a browser"),
    ],
)
def test_server_errors_are_not_treated_as_absence(
    web: Web, lists: bool, part: str, how: int | str, message: str
) -> None:
    web.lists, web.fails = lists, {part: how}
    with pytest.raises(Unreachable) as caught:
        read(web)
    assert message in str(caught.value) and str(caught.value).startswith(web.address)


@pytest.mark.parametrize("status", [404, 410])
def test_not_found_and_gone_mean_absent(web: Web, status: int) -> None:
    web.lists, web.fails = True, {"/objects/.*zip": status}
    with pytest.raises(NotStored):
        read(web)


def test_unresponsive_server_times_out(web: Web, monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr(retry, "TIMEOUT", 0.2)
    retry.open_filesystem(web.address)[0].clear_instance_cache()
    web.fails = {"format": "silent"}
    with pytest.raises(Unreachable, match="timed out"):
        read(web)
    retry.open_filesystem(web.address)[0].clear_instance_cache()


@pytest.mark.parametrize("behaviour", ["ranges", "lengths"])
def test_a_whole_file_is_fetched_once(web: Web, behaviour: str) -> None:
    content = np.random.default_rng(0).bytes(1_000_000)
    (web.folder / "large").write_bytes(content)
    setattr(web, behaviour, False)
    file = ranges.RemoteRanges(f"{web.address}/large")
    requests_before = len(web.asked)
    for start in (900_000, 0, 500_000):
        assert file.read(start, start + 1000) == content[start : start + 1000]
    assert len(web.asked) - requests_before == (1 if behaviour == "ranges" else 0)
    file.close()


def test_full_local_disk_is_not_blamed_on_the_server(web: Web, monkeypatch: pytest.MonkeyPatch) -> None:
    class Full(io.BytesIO):
        name = "/tmp/copy"

        def write(self, _: object) -> int:
            raise OSError(errno.ENOSPC, "no space")

    monkeypatch.setattr(ranges, "NamedTemporaryFile", Full)
    web.lengths = False
    with pytest.raises(NoSpace, match="disk full"):
        read(web)


def test_refused_connection_fails_without_retrying(monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr(retry, "wait_before_retry", None)
    with socket.socket() as not_listening:
        not_listening.bind(("127.0.0.1", 0))
        with pytest.raises(Unreachable, match=r"cannot be reached \(.*\); check the URL, credentials and network"):
            features.open(f"http://127.0.0.1:{not_listening.getsockname()[1]}/store")


@pytest.mark.parametrize("how", [408, 429, 500, 502, 503, 504, "cut", "drop"])
def test_transient_errors_are_retried(web: Web, how: int | str) -> None:
    web.times, web.fails = 3, {"format": how}
    assert read(web).any()


@pytest.mark.parametrize("form", ["number", "date"])
def test_retry_after_is_honoured(web: Web, form: str, monkeypatch: pytest.MonkeyPatch) -> None:
    pauses: list[float] = []
    monkeypatch.setattr(retry, "wait_before_retry", lambda address, seconds: pauses.append(seconds))
    header = "60" if form == "number" else formatdate(time.time() + 60, usegmt=True)
    web.times, web.fails, web.headers = 1, {"format": 429}, {"Retry-After": header}
    read(web)
    assert pauses == [pytest.approx(60, abs=0 if form == "number" else 20)]


def test_retry_after_of_hours_fails_immediately(web: Web) -> None:
    web.fails, web.headers = {"format": 503}, {"Retry-After": "7200"}
    with pytest.raises(Unreachable, match=r"is busy \(503 .*\); wait 2 hours, then rerun the command"):
        read(web)
    assert len(web.asked) == 1


@pytest.mark.parametrize("text", ["", "soon", "-5", "1e9", "Thu, 01 Jan 1970 00:00:00 GMT", "Thu, 99 Foo 2030"])
def test_invalid_retry_after_is_ignored(text: str) -> None:
    assert retry_after({"Retry-After": text}) == 0
