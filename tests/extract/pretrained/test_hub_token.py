"""Catalog downloads send the Hub's token to its endpoint alone, and wait for its rate limit."""

import hashlib

import pytest

from features.cli import main
from features.extract.pretrained import downloads
from features.extract.pretrained.catalog import CatalogEntry
from features.store.sharing import retry
from tests.support.web_server import serving

CONTENT, TOKEN, PATH = bytes(range(256)) * 100, "hf_secret", "/lab/net/resolve/main/net.pt"


@pytest.fixture
def servers(monkeypatch, tmp_path):
    """The user's mirror, and another server that plays the Hub and the publisher."""
    (file := tmp_path / "site" / PATH[1:]).parent.mkdir(parents=True)
    file.write_bytes(CONTENT)
    with serving(tmp_path / "site") as mirror, serving(tmp_path / "site") as other:
        digest = hashlib.sha256(CONTENT).hexdigest()
        entry = CatalogEntry(url=f"{other.address}/publisher", mirrors=(f"{other.address}/hub{PATH}",), sha256=digest)
        monkeypatch.setattr(downloads, "HUB", f"{other.address}/hub/")
        monkeypatch.setattr(downloads, "load_catalog", lambda: {"raft-small.pth": entry})
        monkeypatch.setattr("huggingface_hub.constants.HF_HUB_DISABLE_IMPLICIT_TOKEN", False)
        monkeypatch.setenv("HF_ENDPOINT", mirror.address)
        monkeypatch.setenv("HF_TOKEN", TOKEN)
        monkeypatch.chdir(tmp_path)
        yield mirror, other


def get():
    return main(["weights", "get", "raft-small.pth"])


def tokens(server):
    return [headers.get("Authorization") for headers in server.sent]


def test_the_token_does_not_follow_a_redirect(servers):
    mirror, other = servers
    mirror.fails, mirror.headers = {"": 302}, {"Location": other.address + PATH}
    assert get() == 0
    assert (tokens(mirror), tokens(other)) == ([f"Bearer {TOKEN}"], [None])


@pytest.mark.parametrize("endpoint", [None, "mirror.example", "http://"])
def test_a_mirrors_token_reaches_neither_the_hub_nor_the_publisher(servers, capsys, monkeypatch, endpoint):
    monkeypatch.setenv("HF_ENDPOINT", endpoint or servers[0].address)
    servers[0].fails = {"": 404}
    assert get() == 2
    assert tokens(servers[1]) == [None, None] and TOKEN not in capsys.readouterr().err


def test_an_expired_token_does_not_block_a_public_file(servers):
    mirror, _ = servers
    mirror.fails, mirror.times = {"": 401}, 1
    assert get() == 0 and tokens(mirror) == [f"Bearer {TOKEN}", None]


@pytest.mark.parametrize(
    ("header", "seconds"),
    [('"resolvers";r=0;t=100', 100), ('"day";r=9;t=900, "api"; t=7; r=0', 7), ('"api";r=5;t=100', 1), ("?", 1)],
)
def test_an_exhausted_rate_limit_is_waited_for(servers, monkeypatch, header, seconds):
    mirror, waits = servers[0], []
    mirror.fails, mirror.times, mirror.headers = {"": 429}, 1, {"ratelimit": header}
    monkeypatch.setattr(retry, "INITIAL_BACKOFF", 1)
    monkeypatch.setattr(downloads, "wait_before_retry", lambda _, seconds: waits.append(seconds))
    assert get() == 0 and waits == [seconds]
