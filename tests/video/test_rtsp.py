"""What is asked of an RTSP camera, as a mock on loopback sees it."""

import socketserver
import threading
from contextlib import contextmanager
from http.client import parse_headers
from unittest.mock import Mock

import av
import pytest

from features.errors import SourceError
from features.video.live.stream import live_frames
from features.video.sampling import Sampling

DESCRIPTION = "v=0\r\ns=lobby\r\nm=video 0 RTP/AVP 96\r\na=rtpmap:96 H264/90000\r\na=control:video\r\n"


@contextmanager
def camera(refusals):
    """Reply with the status that `refusals` has for a method. Yields the URL, and each connection's transports."""
    connections = []

    class Handler(socketserver.StreamRequestHandler):
        def handle(self):
            transports = []
            connections.append(transports)
            while request := self.rfile.readline():
                method = request.decode().split()[0]
                headers = parse_headers(self.rfile)
                if method == "SETUP":
                    transports.append(headers["Transport"].partition(";")[0])

                body = DESCRIPTION if method == "DESCRIBE" else ""
                status = refusals.get(method, "200 OK")
                if status is None:  # hang up
                    return
                reply = f"RTSP/1.0 {status}\r\nCSeq: {headers['CSeq']}\r\nContent-Length: {len(body)}\r\n\r\n{body}"
                self.wfile.write(reply.encode())

    with socketserver.TCPServer(("127.0.0.1", 0), Handler) as server:
        threading.Thread(target=server.serve_forever, args=(0.01,), daemon=True).start()
        try:
            yield f"rtsp://admin:SECRET@127.0.0.1:{server.server_address[1]}/live", connections
        finally:
            server.shutdown()


def test_tcp_is_tried_before_udp():
    with camera({"SETUP": "461 Unsupported Transport"}) as (url, connections), pytest.raises(SourceError):
        next(live_frames(url, Sampling()))
    assert connections[0][:2] == ["RTP/AVP/TCP", "RTP/AVP/UDP"]


@pytest.mark.parametrize(
    "reply", ["406 Not Acceptable", "403 Forbidden", "500 Error", "200 OK\r\nTransport: RTP/AVP;multicast", None]
)
def test_any_other_failure_of_tcp_is_followed_by_one_attempt_with_udp(reply):
    with camera({"SETUP": reply}) as (url, connections), pytest.raises(SourceError):
        next(live_frames(url, Sampling()))
    assert connections == [["RTP/AVP/TCP"], ["RTP/AVP/UDP"]]


def test_a_rejected_password_is_not_repeated():
    with camera({"DESCRIBE": "401 Unauthorized"}) as (url, connections), pytest.raises(SourceError):
        next(live_frames(url, Sampling()))
    assert len(connections) == 1


@pytest.mark.parametrize("error", [av.error.ExitError, av.error.TimeoutError])
def test_a_timeout_is_not_repeated(monkeypatch, error):
    opener = Mock(side_effect=error(1, "timed out"))
    monkeypatch.setattr("features.video.live.stream.open_container", opener)
    with camera({}) as (url, _), pytest.raises(SourceError):
        next(live_frames(url, Sampling()))
    assert opener.call_count == 1


@pytest.mark.parametrize(
    ("status", "advice"), [("401 Unauthorized", "password was rejected"), ("404 Not Found", "check the path or URL")]
)
def test_a_wrong_password_and_a_wrong_path_get_their_own_advice(status, advice):
    with camera({"DESCRIBE": status}) as (url, _), pytest.raises(SourceError, match=advice) as raised:
        next(live_frames(url, Sampling()))
    assert "SECRET" not in str(raised.value)
