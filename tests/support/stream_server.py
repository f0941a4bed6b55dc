"""Serves a video as a live stream on loopback."""

import socket
import threading
import time
from contextlib import suppress


def serve(data: bytes, times: int, silent: float = 0.0) -> str:
    """The address of a camera that sends this so many times. Before it closes a connection, it is silent."""
    server = socket.create_server(("127.0.0.1", 0))

    def send(connection: socket.socket) -> None:
        with connection, suppress(OSError):  # nobody listens any more
            connection.sendall(data)
            time.sleep(silent)

    def accept() -> None:
        with server:
            for _ in range(times):
                threading.Thread(target=send, args=(server.accept()[0],), daemon=True).start()

    threading.Thread(target=accept, daemon=True).start()
    return f"tcp://127.0.0.1:{server.getsockname()[1]}"
