"""A loopback web server that serves a folder and can simulate failures."""

import re
import threading
import time
from collections.abc import Iterator
from contextlib import contextmanager
from dataclasses import dataclass, field
from functools import partial
from http import HTTPStatus
from http.server import SimpleHTTPRequestHandler, ThreadingHTTPServer
from pathlib import Path


@dataclass
class Web:
    """The server's settings and request log.

    lists    whether folders have index pages
    absent   status code for missing files
    heads    whether HEAD is supported
    lengths  whether responses have a Content-Length
    ranges   whether range requests are supported
    fails    path pattern -> status code or failure mode: `cut` truncates the response, `drop` closes the connection
             immediately, `silent` closes it after a delay, and `page` sends an HTML sign-in page
    times    number of requests that fail before the server recovers
    headers  headers sent with each failure
    asked    method and path of each request
    sent     headers of each GET request
    """

    folder: Path
    address: str = ""
    lists: bool = False
    absent: int = 404
    heads: bool = True
    lengths: bool = True
    ranges: bool = True
    fails: dict[str, int | str] = field(default_factory=dict)
    times: int = 1_000_000
    headers: dict[str, str] = field(default_factory=dict)
    asked: list[tuple[str, str]] = field(default_factory=list)
    sent: list = field(default_factory=list)

    def failure(self, path: str) -> int | str | None:
        """Return the failure mode for this request, or None."""
        failure = next((mode for pattern, mode in self.fails.items() if re.search(pattern, path)), None)
        if failure is None or self.times == 0:
            return None
        self.times -= 1
        return failure


class Handler(SimpleHTTPRequestHandler):
    protocol_version = "HTTP/1.1"
    disable_nagle_algorithm = True  # or each body waits 40 ms for the acknowledgement of its headers

    def __init__(self, web: Web, *more: object) -> None:
        self.web = web
        super().__init__(*more, directory=str(web.folder))  # type: ignore[arg-type]

    def log_message(self, *_: object) -> None: ...

    def do_HEAD(self) -> None:
        self.web.asked.append((self.command, self.path))
        if self.web.heads:
            self._answer()
        else:
            self._send(HTTPStatus.METHOD_NOT_ALLOWED, b"")

    def do_GET(self) -> None:
        self.web.sent.append(self.headers)
        self.web.asked.append((self.command, self.path))
        self._answer()

    def _answer(self) -> None:
        path, failure = Path(self.translate_path(self.path)), self.web.failure(self.path)
        if failure in ("silent", "drop"):
            time.sleep(failure == "silent")
            self.close_connection = True
        elif failure == "page":
            self._send(
                200, b'\n<!DOCTYPE html><a href="help.html">Sign in</a>', {"Content-Type": "text/html; charset=utf-8"}
            )
        elif isinstance(failure, int):
            self._send(failure, b"<html>sorry</html>", {"Content-Type": "text/html", **self.web.headers})
        elif path.is_dir() and self.web.lists:
            links = "".join(f'<a href="{each.name}{"/" * each.is_dir()}">x</a>' for each in path.iterdir())
            self._send(200, links.encode(), {"Content-Type": "text/html"})
        elif path.is_file():
            self._file(path.read_bytes(), cut=failure == "cut")
        else:
            # Mimic object storage, which may permit reading files but not listing them.
            code = "NoSuchKey" if self.web.absent == 404 else "AccessDenied"
            text = f"<Error><Code>{code}</Code><Message>{code}</Message></Error>"
            self._send(self.web.absent, text.encode(), {"Content-Type": "application/xml"})

    def _file(self, content: bytes, cut: bool) -> None:
        byte_range = re.fullmatch(r"bytes=(\d+)-(\d*)", self.headers.get("Range", "")) if self.web.ranges else None
        if byte_range is None:
            return self._send(200, content, cut=cut)
        first, last = int(byte_range[1]), int(byte_range[2] or len(content))
        part = content[first : last + 1]
        headers = {"Content-Range": f"bytes {first}-{first + len(part) - 1}/{len(content)}"}
        return self._send(206, part, headers, cut)

    def _send(self, status: int, content: bytes, headers: dict[str, str] | None = None, cut: bool = False) -> None:
        self.send_response(status)
        if self.web.lengths:
            self.send_header("Content-Length", str(len(content)))
        else:
            self.send_header("Transfer-Encoding", "chunked")
            content = b"%x\r\n%s\r\n0\r\n\r\n" % (len(content), content) if content else b"0\r\n\r\n"
        for name, value in (headers or {}).items():
            self.send_header(name, value)
        self.end_headers()
        if self.command == "GET":
            self.wfile.write(content[: len(content) // 2] if cut else content)
        self.close_connection = self.close_connection or cut


@contextmanager
def serving(folder: Path) -> Iterator[Web]:
    """Serve a folder. Set attributes of the yielded `Web` to simulate failures."""
    web = Web(folder)
    with ThreadingHTTPServer(("127.0.0.1", 0), partial(Handler, web)) as server:
        server.daemon_threads = True
        threading.Thread(target=server.serve_forever, args=[0.02], daemon=True).start()
        web.address = f"http://127.0.0.1:{server.server_port}"
        yield web
        server.shutdown()
