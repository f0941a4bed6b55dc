"""Serves a video as a live stream on loopback."""

import io
import socket
import threading
import time
from collections.abc import Iterable
from contextlib import suppress

import av
import numpy as np


def serve(data: bytes, times: int, silent: float = 0.0) -> str:
    """Serve `data` to `times` connections and return the URL. Each stalls for `silent` seconds before closing."""
    server = socket.create_server(("127.0.0.1", 0))

    def send(connection: socket.socket) -> None:
        with connection, suppress(OSError):  # the client has disconnected
            connection.sendall(data)
            time.sleep(silent)

    def accept() -> None:
        with server:
            for _ in range(times):
                threading.Thread(target=send, args=(server.accept()[0],), daemon=True).start()

    threading.Thread(target=accept, daemon=True).start()
    return f"tcp://127.0.0.1:{server.getsockname()[1]}"


def numbered_stream(numbers: Iterable[int]) -> bytes:
    """Encode these frames of a 10 fps MPEG-TS stream. Frame n has the grey level 4 n, modulo 240."""
    file = io.BytesIO()
    with av.open(file, "w", format="mpegts") as container:
        video = container.add_stream("libx264", 10, {"qp": "0", "g": "10", "preset": "ultrafast"}, width=32, height=32)
        for number in numbers:
            frame = av.VideoFrame.from_ndarray(np.full((32, 32, 3), 4 * number % 240, np.uint8), "rgb24")
            frame.pts = number
            container.mux(video.encode(frame))
        container.mux(video.encode())
    return file.getvalue()
