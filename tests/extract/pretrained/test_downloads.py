"""Weights are downloaded completely, verified and only once, even from an unreliable server."""

import errno
import hashlib
import io
import os
import threading
import zipfile
from collections.abc import Iterator, Mapping
from concurrent.futures import ThreadPoolExecutor
from functools import partial
from http.server import BaseHTTPRequestHandler, ThreadingHTTPServer
from pathlib import Path
from types import MappingProxyType

import pytest

from features.errors import Unwritable, WeightsError
from features.extract.pretrained import downloads
from features.extract.pretrained.catalog import CatalogEntry
from features.extract.pretrained.downloads import download_catalog_file, weights_problem
from features.store.layout import CHECKSUM_FILE
from features.store.sharing import retry
from tests.support.full_disk import files_ending_at

CONTENT = bytes(range(256)) * 4000


class Server(BaseHTTPRequestHandler):
    """A handler that serves `CONTENT`; the path selects the failure mode."""

    asked: list[str]

    def log_message(self, *_: object) -> None: ...

    def do_GET(self) -> None:
        self.asked.append(self.headers.get("Range", ""))
        start = int(self.headers.get("Range", "bytes=0-")[6:-1])
        kind, content = self.path.strip("/"), CONTENT
        if kind == "gone":
            return self.send_error(404)
        if kind == "busy" and len(self.asked) < 4:
            return self.send_error((503, 429, 408)[len(self.asked) - 1])
        if kind == "later":
            return self._send(429, b"", headers={"Retry-After": "7200"})
        if kind == "page":
            return self._send(200, b"<html>sign in</html>", "text/html")
        if kind == "archive":
            file = io.BytesIO()
            with zipfile.ZipFile(file, "w") as archive:
                archive.writestr("inside/net.pt", CONTENT)
            content = file.getvalue()
        if kind == "other":
            content = CONTENT[::-1]
        if kind == "short":  # Content-Length announces only a third of the file
            return self._send(200, content, length=len(content) // 3)
        if start >= len(content):
            return self.send_error(416)
        if kind in ("ignores-ranges", "always-restarts"):
            start = 0
        breaks = kind in ("breaks", "ignores-ranges") and len(self.asked) < 3
        cuts = {"always-breaks": 100_000, "always-restarts": 200_000 if len(self.asked) % 2 else 100_000}
        self._send(206 if start else 200, content[start:], cut=len(content) // 3 if breaks else cuts.get(kind))
        return None

    def _send(
        self,
        status: int,
        content: bytes,
        kind: str = "application/octet-stream",
        cut: int | None = None,
        length: int | None = None,
        headers: Mapping[str, str] = MappingProxyType({}),
    ) -> None:
        self.send_response(status)
        for name, value in headers.items():
            self.send_header(name, value)
        self.send_header("Content-Length", str(length or len(content)))
        self.send_header("Content-Type", kind)
        self.end_headers()
        self.wfile.write(content[:cut])


@pytest.fixture
def server(monkeypatch: pytest.MonkeyPatch) -> Iterator[type[Server]]:
    handler = type("Handler", (Server,), {"asked": []})
    httpd = ThreadingHTTPServer(("127.0.0.1", 0), handler)
    threading.Thread(target=httpd.serve_forever, args=[0.02], daemon=True).start()
    monkeypatch.setattr(retry, "INITIAL_BACKOFF", 0.01)
    sha256 = hashlib.sha256(CONTENT).hexdigest()
    url = f"http://127.0.0.1:{httpd.server_port}"
    kinds = ("whole", "breaks", "ignores-ranges", "busy", "gone", "page", "other", "short", "later")
    kinds += ("always-breaks", "always-restarts")
    catalog = {f"{kind}.pt": CatalogEntry(url=f"{url}/{kind}", sha256=sha256[:8]) for kind in kinds}
    catalog["unpublished.pt"] = CatalogEntry(url=f"{url}/whole")
    catalog["archive.pt"] = CatalogEntry(url=f"{url}/archive", member="inside/net.pt", sha256=sha256)
    catalog["astray.pt"] = CatalogEntry(url=f"{url}/archive", member="outside/net.pt")
    monkeypatch.setattr(downloads, "load_catalog", lambda: catalog)
    yield handler
    httpd.shutdown()
    httpd.server_close()


def list_files(folder: Path) -> list[str]:
    """Return the file names in a folder, excluding lock files."""
    return sorted(path.name for path in folder.iterdir() if path.suffix != ".lock")


@pytest.mark.parametrize("name", ["whole.pt", "breaks.pt", "ignores-ranges.pt", "busy.pt", "archive.pt"])
def test_download_is_complete(server: type[Server], tmp_path: Path, name: str) -> None:
    progress: list[tuple[int, int]] = []
    path = download_catalog_file(name, tmp_path / "weights", lambda done, total: progress.append((done, total)))
    assert path.read_bytes() == CONTENT and list_files(path.parent) == [CHECKSUM_FILE, name]
    assert progress[-1][0] == progress[-1][1] and weights_problem(path) == ""


def test_interrupted_download_resumes(server: type[Server], tmp_path: Path) -> None:
    download_catalog_file("breaks.pt", tmp_path)
    third = len(CONTENT) // 3
    starts = [int(header[6:-1]) for header in server.asked[1:]]
    assert [start // third + (start % third > 0) for start in starts] == [1, 2]


def test_a_file_whose_write_failed_is_not_resumed(server: type[Server], tmp_path: Path) -> None:
    with pytest.raises(Unwritable, match="File too large"), files_ending_at(100_000):
        download_catalog_file("unpublished.pt", tmp_path)
    assert list_files(tmp_path) == []


@pytest.mark.parametrize("name", ["unpublished.pt", "breaks.pt"])
def test_a_write_that_is_reported_late_as_lost_leaves_no_hole(server: type[Server], tmp_path: Path, name: str) -> None:
    def lose_a_block(descriptor: int) -> None:
        os.pwrite(descriptor, bytes(4096), 65_536)
        raise OSError(errno.EDQUOT, os.strerror(errno.EDQUOT))

    with pytest.MonkeyPatch.context() as patch, pytest.raises(Unwritable, match="quota"):
        patch.setattr(os, "fsync", lose_a_block)
        download_catalog_file(name, tmp_path)
    assert download_catalog_file(name, tmp_path).read_bytes() == CONTENT


def test_advancing_download_does_not_give_up(server: type[Server], tmp_path: Path) -> None:
    assert download_catalog_file("always-breaks.pt", tmp_path).read_bytes() == CONTENT
    assert len(server.asked) > 2 * retry.MAX_ATTEMPTS


def test_download_that_never_gets_further_ends(server: type[Server], tmp_path: Path) -> None:
    with pytest.raises(WeightsError, match="failed 5 times"):
        download_catalog_file("always-restarts.pt", tmp_path)
    assert len(server.asked) == retry.MAX_ATTEMPTS


def test_concurrent_callers_share_one_download(server: type[Server], tmp_path: Path) -> None:
    with ThreadPoolExecutor(4) as pool:
        list(pool.map(partial(download_catalog_file, folder=tmp_path), ["whole.pt"] * 4))
    assert server.asked == [""]


@pytest.mark.parametrize(
    ("name", "message"),
    [
        ("gone.pt", r"the server rejected the request \(404\); download it manually"),
        ("later.pt", r"later is busy \(429 .*\); wait 2 hours, then run the command again"),
        ("page.pt", "is a web page, not a file; download it with a browser"),
        ("other.pt", r"other\.pt: its sha256 is .*, expected .*; the file from http.*/other was discarded"),
        ("short.pt", r"short\.pt: its sha256 is .*, expected .*; the file from http.*/short was discarded"),
        ("astray.pt", r"cannot find outside/net\.pt in the archive"),
        ("hole.pt", r"unknown weights 'hole\.pt' \(did you mean 'whole\.pt'\?\)"),
    ],
)
def test_bad_response_gives_a_one_line_error(server: type[Server], tmp_path: Path, name: str, message: str) -> None:
    with pytest.raises(WeightsError, match=message) as caught:
        download_catalog_file(name, tmp_path)
    assert "\n" not in str(caught.value) and list_files(tmp_path) == []


def test_file_without_a_known_digest_is_pinned_on_first_download(server: type[Server], tmp_path: Path) -> None:
    path = download_catalog_file("unpublished.pt", tmp_path)
    path.write_bytes(b"something else")
    assert weights_problem(path).startswith("its sha256 is ")
    assert download_catalog_file("unpublished.pt", tmp_path).read_bytes() == CONTENT


def test_gives_up_after_max_attempts(server: type[Server], tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr(downloads, "MAX_ATTEMPTS", 2)
    with pytest.raises(WeightsError, match=r"failed 2 times \(429 .*\); run the command again"):
        download_catalog_file("busy.pt", tmp_path)


@pytest.mark.integration
def test_file_in_a_python_package_is_downloaded_with_pip(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    """A local folder of wheels replaces the package index."""
    index = tmp_path / "index"
    index.mkdir()
    with zipfile.ZipFile(index / "nets-1.0-py3-none-any.whl", "w") as wheel:
        wheel.writestr("nets/net.pt", CONTENT)
        wheel.writestr("nets-1.0.dist-info/METADATA", "Metadata-Version: 2.1\nName: nets\nVersion: 1.0\n")
        wheel.writestr("nets-1.0.dist-info/WHEEL", "Wheel-Version: 1.0\nRoot-Is-Purelib: true\nTag: py3-none-any\n")
        wheel.writestr("nets-1.0.dist-info/RECORD", "")
    monkeypatch.setenv("PIP_NO_INDEX", "1")
    monkeypatch.setenv("PIP_FIND_LINKS", str(index))
    catalog = {name: CatalogEntry(package=name, member="nets/net.pt") for name in ("nets==1.0", "nets==2.0")}
    monkeypatch.setattr(downloads, "load_catalog", lambda: catalog)
    assert download_catalog_file("nets==1.0", tmp_path / "weights").read_bytes() == CONTENT
    with pytest.raises(WeightsError, match=r"pip cannot download nets==2\.0: .*No matching distribution"):
        download_catalog_file("nets==2.0", tmp_path / "weights")
