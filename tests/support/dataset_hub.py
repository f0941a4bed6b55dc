"""A stand-in for the Hugging Face hub on loopback: the endpoints that its client uses for data sets."""

import base64
import hashlib
import json
import re
import threading
from collections.abc import Callable, Iterator
from contextlib import contextmanager
from http.server import BaseHTTPRequestHandler, ThreadingHTTPServer
from typing import Any, ClassVar
from urllib.parse import unquote

import pytest
import yaml

from features.exchange.publish.licences import HUB_LICENCES

# What the hub takes in the header of a card; from its documentation and its messages.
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


def objections(card: str) -> list[str]:
    """What the hub says of the header of a card."""
    header = yaml.safe_load(card.split("---\n")[1])
    wrong = [
        f'"{name}" with value "{value}" is not allowed' for name, value in header.items() if not RULES[name](value)
    ]
    nameless = header.get("license") == "other" and "license_name" not in header
    return wrong + ['"license_name" is missing'] * nameless


class Hub(BaseHTTPRequestHandler):
    """Repositories with their files, and what was sent.

    repositories  name -> path -> content
    private       name -> whether only its owner sees it
    blobs         sha256 -> content of the large files that were uploaded
    commits       the paths of each commit
    refused       so many commits are refused from now on
    """

    repositories: ClassVar[dict[str, dict[str, bytes]]]
    private: ClassVar[dict[str, bool]]
    blobs: ClassVar[dict[str, bytes]]
    uploads: ClassVar[list[str]]
    commits: ClassVar[list[list[str]]]
    refused: ClassVar[int]

    def log_message(self, *_: object) -> None: ...

    def do_GET(self) -> None:
        place = unquote(self.path.partition("?")[0]).removeprefix("/api").removeprefix("/datasets/")
        name, files = self._files(place)
        rest = place[len(name) + 1 :]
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
        place, body = self.path.partition("?")[0], self._body()
        name, _ = self._files(place.removeprefix("/api").removeprefix("/datasets/").replace(".git/", "/"))
        if place == "/api/repos/create":
            asked = json.loads(body)
            made = f"{asked['organization']}/{asked['name']}"
            self.repositories[made], self.private[made] = {}, asked["visibility"] == "private"
            self._json({"url": f"http://{self.headers['Host']}/datasets/{made}"})
        elif place == "/api/validate-yaml":
            errors = [{"message": text} for text in objections(json.loads(body)["content"])]
            self._json({"errors": errors, "warnings": []}, 400 if errors else 200)
        elif "/preupload/" in place:
            files = json.loads(body)["files"]
            modes = {file["path"]: "lfs" if file["path"].endswith(".zip") else "regular" for file in files}
            self._json({"files": [{"path": p, "uploadMode": m, "shouldIgnore": False} for p, m in modes.items()]})
        elif place.endswith("/info/lfs/objects/batch"):
            self._json({"objects": [self._wanted(each) for each in json.loads(body)["objects"]]})
        else:
            self._commit(name, [json.loads(line) for line in body.splitlines()])

    def _files(self, place: str) -> tuple[str, dict[str, bytes] | None]:
        name = "/".join(place.split("/")[:2])
        return name, self.repositories.get(name)

    def _wanted(self, blob: dict[str, Any]) -> dict[str, Any]:
        """An upload link for what is not there."""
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
        """What lies directly in a folder."""
        begin, found = f"{folder}/" if folder else "", dict[str, dict[str, Any]]()
        for path, content in files.items():
            if path.startswith(begin):
                head, _, below = path[len(begin) :].partition("/")
                kind = {"type": "directory"} if below else {"type": "file"}
                oid = hashlib.sha1(content, usedforsecurity=False).hexdigest()
                found[head] = {**kind, "path": begin + head, "size": len(content), "oid": oid}
        self._json([*found.values()], 200 if found or not folder else 404, "EntryNotFound")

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
    """The hub's client speaks with the stand-in while the context lasts."""
    empty: dict[str, Any] = {"repositories": {}, "private": {}, "blobs": {}, "uploads": [], "commits": [], "refused": 0}
    hub = type("Running", (Hub,), empty)
    with served(hub):
        yield hub


@contextmanager
def served(handler: type[BaseHTTPRequestHandler]) -> Iterator[str]:
    """The address of a server that the hub's client takes for the hub while the context lasts."""
    client = pytest.importorskip("huggingface_hub.constants", reason="the hub's client is not installed")
    with ThreadingHTTPServer(("127.0.0.1", 0), handler) as server, pytest.MonkeyPatch.context() as patch:
        threading.Thread(target=server.serve_forever, args=[0.02], daemon=True).start()
        address = f"http://127.0.0.1:{server.server_port}"
        patch.setattr(client, "ENDPOINT", address)
        patch.setattr(client, "HUGGINGFACE_CO_URL_TEMPLATE", address + "/{repo_id}/resolve/{revision}/{filename}")
        patch.setattr(client, "HF_HUB_DISABLE_XET", True)  # its storage has a protocol of its own
        patch.setenv("HF_TOKEN", "hf_of_nobody")
        patch.setenv("HF_ENDPOINT", address)
        yield address
        server.shutdown()
