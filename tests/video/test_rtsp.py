"""What is asked of an RTSP camera, as a mock on loopback sees it."""

import socketserver
import threading
from contextlib import contextmanager
from http.client import parse_headers

import pytest

from features.errors import SourceError
from features.video.sampling import Sampling
from features.video.stream import live_frames

DESCRIPTION = "v=0\r\ns=lobby\r\nm=video 0 RTP/AVP 96\r\na=rtpmap:96 H264/90000\r\na=control:video\r\n"


@contextmanager
def camera(refusals):
    """Serve one connection, with a status for each method in `refusals`. Yields the URL and the transports tried."""
    transports = []

    class Handler(socketserver.StreamRequestHandler):
        def handle(self):
            while request := self.rfile.readline():
                method = request.decode().split()[0]
                headers = parse_headers(self.rfile)
                if method == "SETUP":
                    transports.append(headers["Transport"].partition(";")[0])

                body = DESCRIPTION if method == "DESCRIBE" else ""
                status = refusals.get(method, "200 OK")
                reply = f"RTSP/1.0 {status}\r\nCSeq: {headers['CSeq']}\r\nContent-Length: {len(body)}\r\n\r\n{body}"
                self.wfile.write(reply.encode())

    with socketserver.TCPServer(("127.0.0.1", 0), Handler) as server:
        threading.Thread(target=server.handle_request, daemon=True).start()
        yield f"rtsp://admin:SECRET@127.0.0.1:{server.server_address[1]}/live", transports


def test_tcp_is_tried_before_udp():
    with camera({"SETUP": "461 Unsupported Transport"}) as (url, transports), pytest.raises(SourceError):
        next(live_frames(url, Sampling()))
    assert transports[:2] == ["RTP/AVP/TCP", "RTP/AVP/UDP"]


@pytest.mark.parametrize(
    ("status", "advice"), [("401 Unauthorized", "password was rejected"), ("404 Not Found", "check the path or URL")]
)
def test_a_wrong_password_and_a_wrong_path_get_their_own_advice(status, advice):
    with camera({"DESCRIBE": status}) as (url, _), pytest.raises(SourceError, match=advice) as raised:
        next(live_frames(url, Sampling()))
    assert "SECRET" not in str(raised.value)
