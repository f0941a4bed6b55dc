"""A mock Hugging Face Hub on loopback, with the endpoints that the client uses for datasets."""

import base64
import hashlib
import json
import re
import threading
from collections.abc import Callable, Iterator
from contextlib import contextmanager
from http.server import BaseHTTPRequestHandler, ThreadingHTTPServer
from typing import Any, ClassVar
from urllib.parse import parse_qs, unquote

import pytest
import yaml

from features.exchange.publish.licences import HUB_LICENCES

# Values that the Hub accepts in a card's YAML header, according to its documentation and error messages.
SIZES = {"n<1K", "1K<n<10K", "10K<n<100K", "100K<n<1M", "1M<n<10M", "10M<n<100M", "100M<n<1B", "n>1T"}
RULES: dict[str, Callable[[Any], bool]] = {
    "license": lambda value: value in HUB_LICENCES or value == "other",
    "license_name": lambda value: bool(re.fullmatch(r"[a-z0-9.-]+", value)),
    "license_link": lambda value: value in ("LICENSE", "LICENSE.md") or value.startswith("https://"),
    "pretty_name": lambda value: isinstance(value, str),
    "tags": lambda value: all(isinstance(tag, str) for tag in value),
    "size_categories": lambda value: {*value} <= SIZES,
    "configs": lambda value: all(config.keys() == {"config_name", "data_files"} for config in value),
}


def card_errors(card: str) -> list[str]:
    """Return the Hub's validation errors for a card's YAML header."""
    header = yaml.safe_load(card.split("---\n")[1])
    errors = [
        f'"{name}" with value "{value}" is not allowed' for name, value in header.items() if not RULES[name](value)
    ]
    lacks_license_name = header.get("license") == "other" and "license_name" not in header
    return errors + ['"license_name" is missing'] * lacks_license_name


class Hub(BaseHTTPRequestHandler):
    """A request handler that holds repositories and records uploads.

    repositories  name -> path -> content
    private       name -> whether the repository is private
    blobs         sha256 -> content of each uploaded LFS file
    commits       paths in each commit
    refused       number of upcoming commits to reject
    """

    repositories: ClassVar[dict[str, dict[str, bytes]]]
    private: ClassVar[dict[str, bool]]
    blobs: ClassVar[dict[str, bytes]]
    uploads: ClassVar[list[str]]
    commits: ClassVar[list[list[str]]]
    refused: ClassVar[int]

    def log_message(self, *_: object) -> None: ...

    def do_GET(self) -> None:
        path = unquote(self.path.partition("?")[0]).removeprefix("/api").removeprefix("/datasets/")
        name, files = self._files(path)
        rest = path[len(name) + 1 :]
        if files is None:
            self._json({"error": "not found"}, 404, "RepoNotFound")
        elif rest.startswith("resolve/main/"):
            self._content(files[rest.removeprefix("resolve/main/")])
        elif rest.startswith("tree/main"):
            self._tree(files, rest.removeprefix("tree/main").strip("/"))
        else:
            self._json({"id": name, "sha": "0" * 40, "private": self.private[name], "siblings": [], "tags": []})

    def do_PUT(self) -> None:
        oid = self.path.rpartition("/")[2]
        self.blobs[oid] = self._body()
        self.uploads.append(oid)
        self._json({})

    def do_POST(self) -> None:
        path, body = self.path.partition("?")[0], self._body()
        name, _ = self._files(path.removeprefix("/api").removeprefix("/datasets/").replace(".git/", "/"))
        if path == "/api/repos/create":
            request = json.loads(body)
            repo_id = f"{request['organization']}/{request['name']}"
            self.repositories[repo_id], self.private[repo_id] = {}, request["visibility"] == "private"
            self._json({"url": f"http://{self.headers['Host']}/datasets/{repo_id}"})
        elif path == "/api/validate-yaml":
            errors = [{"message": text} for text in card_errors(json.loads(body)["content"])]
            self._json({"errors": errors, "warnings": []}, 400 if errors else 200)
        elif "/paths-info/" in path:
            self._paths_info(self.repositories[name], parse_qs(body.decode())["paths"])
        elif "/preupload/" in path:
            files = json.loads(body)["files"]
            modes = {file["path"]: "lfs" if file["path"].endswith(".zip") else "regular" for file in files}
            self._json({"files": [{"path": p, "uploadMode": m, "shouldIgnore": False} for p, m in modes.items()]})
        elif path.endswith("/info/lfs/objects/batch"):
            self._json({"objects": [self._lfs_object(each) for each in json.loads(body)["objects"]]})
        else:
            self._commit(name, [json.loads(line) for line in body.splitlines()])

    def _files(self, path: str) -> tuple[str, dict[str, bytes] | None]:
        name = "/".join(path.split("/")[:2])
        return name, self.repositories.get(name)

    def _lfs_object(self, blob: dict[str, Any]) -> dict[str, Any]:
        """Return the LFS batch entry for a blob, with an upload link if the blob is missing."""
        link = {"href": f"http://{self.headers['Host']}/blobs/{blob['oid']}"}
        return blob if blob["oid"] in self.blobs else {**blob, "actions": {"upload": link}}

    def _commit(self, name: str, lines: list[dict[str, Any]]) -> None:
        if self.refused:
            type(self).refused -= 1
            return self._json({"error": "no room"}, 403)
        files = self.repositories[name]
        added = {line["value"]["path"]: line for line in lines if line["key"] != "header"}
        for path, line in added.items():
            value = line["value"]
            files[path] = self.blobs[value["oid"]] if line["key"] == "lfsFile" else base64.b64decode(value["content"])
        self.commits.append(list(added))
        url = f"http://{self.headers['Host']}/datasets/{name}/commit/{'1' * 40}"
        return self._json({"commitUrl": url, "commitOid": "1" * 40})

    def _tree(self, files: dict[str, bytes], folder: str) -> None:
        """Send the direct children of a folder."""
        prefix, entries = f"{folder}/" if folder else "", dict[str, dict[str, Any]]()
        for path, content in files.items():
            if path.startswith(prefix):
                head, _, below = path[len(prefix) :].partition("/")
                kind = {"type": "directory"} if below else {"type": "file"}
                oid = hashlib.sha1(content, usedforsecurity=False).hexdigest()
                entries[head] = {**kind, "path": prefix + head, "size": len(content), "oid": oid}
        if folder and not entries:
            return self._json({"error": "not found"}, 404, "EntryNotFound")
        return self._json([*entries.values()])

    def _paths_info(self, files: dict[str, bytes], paths: list[str]) -> None:
        """Describe those of the files that exist. The oldest supported client asks for this."""
        found = [path for path in paths if path in files]
        self._json([{"type": "file", "path": path, "size": len(files[path]), "oid": "0" * 40} for path in found])

    def _body(self) -> bytes:
        return self.rfile.read(int(self.headers.get("Content-Length", 0)))

    def _json(self, value: Any, status: int = 200, error: str = "") -> None:
        self._send(json.dumps(value).encode(), status, {"X-Error-Code": error} if error and status != 200 else {})

    def _content(self, content: bytes) -> None:
        first, last = self.headers.get("Range", f"bytes=0-{len(content)}").removeprefix("bytes=").split("-")
        self._send(content[int(first) : int(last) + 1], 206, {})

    def _send(self, content: bytes, status: int, headers: dict[str, str]) -> None:
        self.send_response(status)
        for name, value in {**headers, "Content-Length": str(len(content))}.items():
            self.send_header(name, value)
        self.end_headers()
        self.wfile.write(content)


@contextmanager
def running_hub() -> Iterator[type[Hub]]:
    """Point the Hub client at a mock hub for the duration of the context."""
    empty: dict[str, Any] = {"repositories": {}, "private": {}, "blobs": {}, "uploads": [], "commits": [], "refused": 0}
    hub = type("Running", (Hub,), empty)
    with served(hub):
        yield hub


@contextmanager
def served(handler: type[BaseHTTPRequestHandler]) -> Iterator[str]:
    """Serve `handler`, point the Hub client at it, and yield its URL."""
    client = pytest.importorskip("huggingface_hub.constants", reason="the hub's client is not installed")
    with ThreadingHTTPServer(("127.0.0.1", 0), handler) as server, pytest.MonkeyPatch.context() as patch:
        threading.Thread(target=server.serve_forever, args=[0.02], daemon=True).start()
        url = f"http://127.0.0.1:{server.server_port}"
        patch.setattr(client, "ENDPOINT", url)
        patch.setattr(client, "HUGGINGFACE_CO_URL_TEMPLATE", url + "/{repo_id}/resolve/{revision}/{filename}")
        patch.setattr(client, "HF_HUB_DISABLE_XET", True)  # Xet storage uses a separate protocol
        patch.setattr(client, "HF_HUB_ETAG_TIMEOUT", client.DEFAULT_ETAG_TIMEOUT)
        patch.setenv("HF_TOKEN", "hf_of_nobody")
        patch.setenv("HF_ENDPOINT", url)
        yield url
        server.shutdown()
