"""Artifacts at fsspec URLs: over HTTP with range requests, and in memory."""

import gc
import pickle
import threading
from collections.abc import Iterator
from functools import partial
from http import HTTPStatus
from http.server import SimpleHTTPRequestHandler, ThreadingHTTPServer
from pathlib import Path
from typing import Any, ClassVar

import numpy as np
import pytest

from features.errors import Damaged
from features.store.arrays.specs import ArraySpec
from features.store.artifact import read_artifact
from features.store.formats.ranges import RemoteRanges
from tests.store.formats.format_samples import Write

fsspec = pytest.importorskip("fsspec")


class RangeHandler(SimpleHTTPRequestHandler):
    """A file server that supports range requests and records all requests."""

    requests: ClassVar[list[tuple[str, int]]] = []

    def do_HEAD(self) -> None:
        self._answer(body=False)

    def do_GET(self) -> None:
        self._answer(body=True)

    def _answer(self, body: bool) -> None:
        path = Path(self.translate_path(self.path))
        if not path.exists():
            self.send_error(HTTPStatus.NOT_FOUND)
            return
        data = path.read_bytes()
        size, byte_range = len(data), self.headers.get("Range", "")
        if byte_range:
            start, stop = byte_range.removeprefix("bytes=").split("-")
            data = data[int(start) : int(stop) + 1]
        self.requests.append((self.command, len(data) if body else 0))
        self.send_response(HTTPStatus.PARTIAL_CONTENT if byte_range else HTTPStatus.OK)
        self.send_header("Accept-Ranges", "bytes")
        self.send_header("Content-Length", str(len(data)))
        if byte_range:
            self.send_header("Content-Range", f"bytes {start}-{int(start) + len(data) - 1}/{size}")
        self.end_headers()
        if body:
            self.wfile.write(data)

    def log_message(self, *arguments: object) -> None:
        pass


@pytest.fixture
def server(tmp_path: Path) -> Iterator[str]:
    pytest.importorskip("aiohttp")
    RangeHandler.requests.clear()
    with ThreadingHTTPServer(("127.0.0.1", 0), partial(RangeHandler, directory=str(tmp_path))) as served:
        threading.Thread(target=served.serve_forever, args=[0.02], daemon=True).start()
        yield f"http://127.0.0.1:{served.server_port}"
        served.shutdown()


def test_artifact_is_read_over_http(sound: Path, flow: np.ndarray, server: str) -> None:
    with read_artifact(f"{server}/{sound.name}") as artifact:
        np.testing.assert_allclose(artifact["flow"][3:6], flow[3:6], atol=1 / 128)
        assert artifact.kind == "flow"


@pytest.mark.timeout(20)
def test_garbage_in_another_thread_does_not_block_a_read(sound, flow, server, monkeypatch):
    """Freeing an object of h5py waits for its global lock, which a read holds while it waits for the network."""
    h5p = pytest.importorskip("h5py").h5p
    spare = [h5p.create(h5p.FILE_ACCESS) for _ in range(100)]
    answer = RangeHandler._answer

    def answer_after_a_collection(handler, body):
        cycle = [spare.pop()]
        cycle.append(cycle)
        del cycle
        if gc.isenabled():
            gc.collect(1)
        answer(handler, body)

    monkeypatch.setattr(RangeHandler, "_answer", answer_after_a_collection)
    with read_artifact(f"{server}/{sound.name}") as artifact:
        np.testing.assert_allclose(artifact["flow"][:], flow, atol=1 / 128)
    assert gc.isenabled()


def test_a_zarr_group_reads_chunks_of_a_server(sound: Path, flow: np.ndarray, server: str) -> None:
    with read_artifact(f"{server}/{sound.name}") as artifact:
        np.testing.assert_allclose(artifact.zarr()["flow"][3:6], flow[3:6], atol=1 / 128)


@pytest.mark.parametrize("form", ["zarr"])
def test_http_needs_two_requests_to_open_and_one_per_window(write: Write, server: str) -> None:
    rows = np.random.default_rng(0).integers(0, 256, (40, 100, 100), np.uint8)
    path = write([(ArraySpec("noise", "uint8", (100, 100)), rows)])
    with read_artifact(f"{server}/{path.name}") as artifact:
        assert [command for command, _ in RangeHandler.requests] == ["HEAD", "GET"]
        np.testing.assert_array_equal(artifact["noise"][7:12], rows[7:12])
        assert len(RangeHandler.requests) == 3
        assert RangeHandler.requests[2][1] == pytest.approx(5 * 10_000, rel=0.02)


def test_memory_urls_work_and_pickle(sound: Path, flow: np.ndarray) -> None:
    url = f"memory://store/{sound.name}"
    fsspec.filesystem("memory").pipe_file(f"/store/{sound.name}", sound.read_bytes())
    with read_artifact(url) as artifact, pickle.loads(pickle.dumps(artifact)) as copy:
        np.testing.assert_array_equal(copy["flow"][5], artifact["flow"][5])


@pytest.mark.parametrize("form", ["zarr"])
def test_a_remote_window_costs_one_request(write: Write, monkeypatch: pytest.MonkeyPatch) -> None:
    rows = np.random.default_rng(0).integers(0, 256, (40, 100, 100), np.uint8)
    path = write([(ArraySpec("noise", "uint8", (100, 100)), rows)])
    memory = fsspec.filesystem("memory")
    memory.pipe_file(f"/counted/{path.name}", path.read_bytes())
    calls: list[tuple[str, Any]] = []
    real_info, real_cat = type(memory).info, type(memory).cat_file

    def info(self: Any, name: str, **more: Any) -> Any:
        calls.append(("info", None))
        return real_info(self, name, **more)

    def cat_file(self: Any, name: str, start: int, end: int, **more: Any) -> Any:
        calls.append(("range", end - start))
        return real_cat(self, name, start, end, **more)

    monkeypatch.setattr(type(memory), "info", info)
    monkeypatch.setattr(type(memory), "cat_file", cat_file)
    with read_artifact(f"memory://counted/{path.name}") as artifact:
        assert calls == [("info", None), ("range", 65_536)]
        np.testing.assert_array_equal(artifact["noise"][7:12], rows[7:12])
        assert len(calls) == 3
        assert calls[2][1] == pytest.approx(5 * 10_000, rel=0.02)


@pytest.mark.parametrize("form", ["zarr"])
def test_server_that_ignores_ranges_is_supported(
    sound: Path, flow: np.ndarray, monkeypatch: pytest.MonkeyPatch
) -> None:
    memory = fsspec.filesystem("memory")
    memory.pipe_file(f"/whole/{sound.name}", sound.read_bytes())
    monkeypatch.setattr(type(memory), "cat_file", lambda self, name, start, end: sound.read_bytes())
    with read_artifact(f"memory://whole/{sound.name}") as artifact:
        np.testing.assert_allclose(artifact["flow"][3:6], flow[3:6], atol=1 / 128)


def test_truncated_remote_file_is_damaged(sound: Path) -> None:
    fsspec.filesystem("memory").pipe_file(f"/cut/{sound.name}", sound.read_bytes()[:-100])
    with pytest.raises(Damaged, match="cut"):
        read_artifact(f"memory://cut/{sound.name}")


def test_missing_remote_file_raises_file_not_found(form: str, server: str) -> None:
    with pytest.raises(FileNotFoundError):
        read_artifact(f"{server}/absent{'.h5' if form == 'hdf5' else '.zarr.zip'}")


@pytest.mark.parametrize(
    ("reads", "requests"),
    [
        ([(0, 10), (10, 20), (20, 5000), (5000, 5010)], 2),  # sequential reads trigger read-ahead
        ([(0, 10), (10, 20), (10, 30), (100, 130)], 2),  # overlapping windows
        ([(90_000, 90_010), (10, 20), (80_000, 80_010)], 3),  # random reads fetch only the requested bytes
    ],
)
def test_sequential_remote_reads_take_few_requests(
    reads: list[tuple[int, int]], requests: int, monkeypatch: pytest.MonkeyPatch
) -> None:
    data = np.random.default_rng(0).bytes(100_000)
    system = fsspec.filesystem("memory")
    system.pipe_file("/ahead", data)
    calls = []
    real_cat = type(system).cat_file
    monkeypatch.setattr(
        type(system), "cat_file", lambda *args, **kwargs: calls.append(kwargs) or real_cat(*args, **kwargs)
    )
    ranges = RemoteRanges("memory://ahead")
    assert [ranges.read(*span) for span in reads] == [data[start:stop] for start, stop in reads]
    assert len(calls) == requests
