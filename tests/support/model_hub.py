"""A mock Hugging Face Hub on loopback, with the endpoints that the client uses for models."""

import hashlib
import json
from collections.abc import Iterator
from contextlib import contextmanager
from http.server import BaseHTTPRequestHandler
from pathlib import Path
from typing import ClassVar

from tests.support.dataset_hub import served

Files = dict[str, bytes]


class ModelHub(BaseHTTPRequestHandler):
    """A request handler that serves model repositories.

    commits  name -> commit -> path -> content; the last commit is `main`
    gated    names of gated models
    broken   number of responses to truncate
    down     whether every response is a 503
    """

    commits: ClassVar[dict[str, dict[str, Files]]]
    gated: ClassVar[set[str]]
    broken: ClassVar[int]
    down: ClassVar[bool] = False

    @classmethod
    def add(cls, name: str, folder: Path, **changed: bytes) -> str:
        """Add a commit with a folder's files, overridden by `changed`, and return its hash."""
        files = {path.name: path.read_bytes() for path in sorted(folder.iterdir()) if path.is_file()}
        files |= {name.replace("__", "."): content for name, content in changed.items()}
        commit = hashlib.sha1(b"".join(files.values()), usedforsecurity=False).hexdigest()
        cls.commits.setdefault(name, {})[commit] = files
        return commit

    def log_message(self, *_: object) -> None: ...

    def do_HEAD(self) -> None:
        self.do_GET()

    def do_GET(self) -> None:
        if self.down:
            return self._send(b"", 503)
        path = self.path.partition("?")[0].removeprefix("/api/models").strip("/")
        owner, model, endpoint, *rest = [*path.split("/"), "", ""]
        name = f"{owner}/{model}"
        history = self.commits.get(name)
        if history is None:
            return self._send(b"", 401, {"X-Error-Code": "RepoNotFound"})
        revision = rest[0] if rest and rest[0] else "main"
        commit = (
            [*history][-1] if revision == "main" else next((each for each in history if each.startswith(revision)), "")
        )
        if not commit:
            return self._send(b"", 404, {"X-Error-Code": "RevisionNotFound"})
        files = history[commit]
        if endpoint == "tree":
            entries = [
                {"type": "file", "path": path, "size": len(files[path]), "oid": _tag(files[path])} for path in files
            ]
            return self._send(json.dumps(entries).encode())
        if endpoint != "resolve":
            return self._send(json.dumps({"id": name, "sha": commit, "siblings": [], "tags": []}).encode())
        if name in self.gated:
            return self._send(b"", 403, {"X-Error-Code": "GatedRepo"})
        content = files[rest[1]]
        return self._send(content, 200, {"ETag": f'"{_tag(content)}"', "X-Repo-Commit": commit})

    def _send(self, content: bytes, status: int = 200, headers: dict[str, str] | None = None) -> None:
        self.send_response(status)
        for name, value in {**(headers or {}), "Content-Length": str(len(content))}.items():
            self.send_header(name, value)
        self.end_headers()
        if self.command != "HEAD":
            breaks = self.broken > 0 and len(content) > 10_000
            type(self).broken -= breaks
            self.wfile.write(content[: len(content) // 3] if breaks else content)


def _tag(content: bytes) -> str:
    return hashlib.sha1(content, usedforsecurity=False).hexdigest()


@contextmanager
def running_model_hub() -> Iterator[type[ModelHub]]:
    """Point the Hub client at a mock hub for the duration of the context."""
    hub = type("Running", (ModelHub,), {"commits": {}, "gated": set(), "broken": 0})
    with served(hub):
        yield hub
