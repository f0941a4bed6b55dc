"""Serves a video as a live stream on loopback."""

import socket
import threading
import time
from contextlib import suppress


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
