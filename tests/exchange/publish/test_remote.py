"""Publishing directly to S3 and the Hub, and pulling from there. An incomplete set gets no card."""

import json
import subprocess
import sys
from collections.abc import Callable, Iterator
from pathlib import Path

import pytest
import yaml

import features
from features.cli import main
from features.store.sharing.remote import RemoteStore
from tests.support.commands import commands
from tests.support.dataset_hub import RULES, Hub, running_hub
from tests.support.lab import Lab
from tests.support.web_server import serving

pytestmark = pytest.mark.integration

HUB = "hf://datasets/ann/walkers"
SPDX = "https://spdx.org/licenses"
Publish = Callable[..., tuple[int, str, str]]


@pytest.fixture
def publish(template: Lab, capsys: pytest.CaptureFixture[str]) -> Publish:
    """A function that publishes the flow of four videos to a URL, with options."""
    return lambda *words: commands(capsys)("publish", *words, "videos/flow", "--store", template.folder / "store")


@pytest.fixture
def hub() -> Iterator[type[Hub]]:
    with running_hub() as hub:
        yield hub


@pytest.fixture
def bucket(monkeypatch: pytest.MonkeyPatch) -> Iterator[str]:
    """The URL of a bucket in moto's mock S3."""
    s3fs = pytest.importorskip("s3fs", reason="needs s3fs and moto[server]: pip install them to test S3")
    server = pytest.importorskip("moto.server", reason="needs moto[server]: pip install it to test S3")
    running = server.ThreadedMotoServer(ip_address="127.0.0.1", port=0, verbose=False)
    running.start()
    host, port = running.get_host_and_port()
    settings = {"ENDPOINT_URL": f"http://{host}:{port}", "ACCESS_KEY_ID": "a", "SECRET_ACCESS_KEY": "b"}
    for name, value in settings.items():
        monkeypatch.setenv(f"AWS_{name}", value)
    s3fs.S3FileSystem.clear_instance_cache()
    s3fs.S3FileSystem().mkdir("bucket")
    yield "s3://bucket"
    running.stop()


def pull_and_verify(url: str, folder: Path, monkeypatch: pytest.MonkeyPatch) -> bool:
    """Return whether the set can be pulled into an empty store and passes verification."""
    monkeypatch.chdir(folder)
    return main(["pull", url, "videos", "--store", "mine"]) == 0 == main(["verify", "--store", "mine"])


def test_the_hub_gets_one_commit_in_a_private_repository(
    publish: Publish, hub: type[Hub], tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    assert publish(HUB)[0] == 0
    (commit,) = hub.commits
    assert commit[-1] == "README.md" and sum(path.startswith("objects/") for path in commit) == 4
    assert hub.private == {"ann/walkers": True}
    assert b"pip install FOLDER 'huggingface-hub>=" in hub.repositories["ann/walkers"]["README.md"]
    assert features.open(HUB).read("videos", "test/läufer", "flow")["flow"][2:5].shape == (3, 2, 72, 96)
    assert main(["match", HUB]) == 0
    metadata = json.loads(hub.repositories["ann/walkers"]["croissant.json"])
    assert metadata["creator"]["name"] == "ann" and metadata["url"].endswith("/datasets/ann/walkers")
    assert metadata["distribution"][0]["contentUrl"].endswith("/datasets/ann/walkers/resolve/main/videos.csv")
    assert pull_and_verify(HUB, tmp_path, monkeypatch)


def test_rejected_commit_resumes_without_reuploading(publish: Publish, hub: type[Hub]) -> None:
    hub.refused = 1
    code, _, errors = publish(HUB)
    assert (
        (code, errors.count("\n")) == (2, 1) and "403 Forbidden" in errors and "rerun the command to resume" in errors
    )
    assert hub.repositories == {"ann/walkers": {}}
    assert publish(HUB)[0] == 0
    assert len(hub.uploads) == 4 and "README.md" in hub.repositories["ann/walkers"]


@pytest.mark.parametrize(
    ("licence", "known"),
    [
        ("", {}),
        ("CC-BY-4.0", {"license": "cc-by-4.0"}),
        ("CC BY 4.0", {"license": "cc-by-4.0"}),
        ("ODbL-1.0", {"license": "odbl"}),
        (
            "CC-BY-ND-3.0",
            {"license": "other", "license_name": "cc-by-nd-3.0", "license_link": f"{SPDX}/CC-BY-ND-3.0.html"},
        ),
        ("Research only, ask first!", {"license": "other", "license_name": "research-only-ask-first"}),
        (
            "https://a.example/terms",
            {"license": "other", "license_name": "custom", "license_link": "https://a.example/terms"},
        ),
        ("Nur für die Lehre", {"license": "other", "license_name": "nur-f-r-die-lehre"}),
    ],
)
def test_hub_accepts_every_licence(publish: Publish, hub: type[Hub], licence: str, known: dict[str, str]) -> None:
    code, _, errors = publish(HUB, "--licence", licence, "--title", "2024: yes")
    assert (code, errors) == (0, "")
    header = yaml.safe_load(hub.repositories["ann/walkers"]["README.md"].decode().split("---\n")[1])
    assert {name: value for name, value in header.items() if name.startswith("license")} == known
    assert header["pretty_name"] == "2024: yes" and header["size_categories"] == ["n<1K"]


def test_hub_validation_error_is_not_reported_as_network_error(
    publish: Publish, hub: type[Hub], monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setitem(RULES, "pretty_name", lambda name: len(name) < 4)
    code, _, errors = publish(HUB, "--title", "Walkers")
    assert (code, errors.count("\n")) == (2, 1)
    assert '"pretty_name" with value "Walkers" is not allowed' in errors and "fix this, then rerun" in errors
    assert "network" not in errors
    assert publish(HUB, "--title", "Us")[0] == 0 and len(hub.uploads) == 4


@pytest.mark.parametrize("address", ["hf://datasets/ann", "hf://ann/walkers"])
def test_non_dataset_hub_url_is_rejected(publish: Publish, address: str) -> None:
    pytest.importorskip("huggingface_hub", reason="the hub's client is not installed")
    assert f"{address} is not a Hugging Face dataset" in publish(address)[2]


def test_publish_to_and_pull_from_s3(
    publish: Publish, bucket: str, tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    assert publish(f"{bucket}/walkers")[0] == 0
    assert pull_and_verify(f"{bucket}/walkers", tmp_path, monkeypatch)
    assert "create the bucket first" in publish("s3://buket/walkers")[2]


def test_pull_from_server_without_directory_listings(
    publish: Callable[[str], tuple[int, str, str]], tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    pytest.importorskip("aiohttp", reason="needs fsspec[http]")
    assert publish(str(tmp_path / "set"))[0] == 0
    with serving(tmp_path / "set") as web:
        assert pull_and_verify(web.address, tmp_path, monkeypatch)
        assert main(["match", web.address]) == 0


def test_interrupted_publish_has_no_manifest_and_resumes(
    publish: Publish, tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    url, sent, put = f"memory://{tmp_path.name}", list[str](), RemoteStore.put

    def interrupting_put(store: RemoteStore, name: str, path: Path) -> None:
        sent.append(name)
        if len(sent) == 3:
            raise KeyboardInterrupt
        put(store, name, path)

    monkeypatch.setattr(RemoteStore, "put", interrupting_put)
    assert publish(url)[0] == 130
    assert RemoteStore(url).manifest_names() == []
    assert publish(url)[0] == 0
    assert len(sent) == 5 and len({*sent}) == 4
    assert pull_and_verify(url, tmp_path, monkeypatch)


def test_each_opening_sees_what_another_process_has_pushed(template: Lab, hub: type[Hub]) -> None:
    push = ["push", HUB, "--store", str(template.folder / "store")]
    assert main([*push[:2], "videos/test/läufer/flow", *push[2:]]) == 0
    assert features.open(HUB).videos("videos") == ["test/läufer"]
    subprocess.run([Path(sys.executable).with_name("features"), *push[:2], "videos/flow", *push[2:]], check=True)
    library = features.open(HUB)
    assert [library.read("videos", video, "flow")["flow"].ndim for video in library.videos("videos")] == [4] * 4
