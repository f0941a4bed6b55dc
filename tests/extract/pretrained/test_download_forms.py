"""Each form of download in the catalogue, against a loopback server with the publisher's layout."""

import hashlib
import io
import json
import re
import tarfile
import threading
import zipfile
from collections.abc import Callable, Iterator
from http.server import BaseHTTPRequestHandler, ThreadingHTTPServer
from pathlib import Path, PurePath
from urllib.parse import urlsplit

import pytest
import requests

from features.cli import main
from features.errors import MissingWeights, WeightsError
from features.extract.pretrained import downloads
from features.extract.pretrained.catalog import CatalogEntry, load_catalog
from features.extract.pretrained.integrity import git_blob_id
from features.extract.pretrained.weights import find_weights
from features.store.sharing import retry

CONTENT = bytes(range(256)) * 8
SHA256 = hashlib.sha256(CONTENT).hexdigest()
BLOB = hashlib.sha1(b"blob 2048\0" + CONTENT, usedforsecurity=False).hexdigest()
RTMPOSE = "rtmpose-s_simcc-body7_pt-body7_420e-256x192-acd4a1ef_20230504.onnx"
ARCHIVED = [name for name, entry in load_catalog().items() if entry.member == "end2end.onnx"]
YOLOV3 = "yolov3_d53_mstrain-608_273e_coco-139f5633.pth"


class Web:
    """Files by `/HOST/PATH?QUERY`. Each is served after a redirect, as GitHub and the hub do."""

    def __init__(self, address: str, files: dict[str, bytes], patch: Callable[[str, CatalogEntry], None]) -> None:
        self.address, self.files, self._patch = address, files, patch

    def entry(self, name: str, **changes: object) -> CatalogEntry:
        """Point a real catalogue entry at this server. It keeps its form, and expects CONTENT."""
        real = load_catalog()[name]
        urls = [url if downloads.DRIVE_LINK.match(url) else self.local(url) for url in (real.url, *real.mirrors)]
        digests = {"sha256": SHA256[: len(real.sha256)], "git_blob": BLOB if real.git_blob else "", "size": "2 kB"}
        entry = real.model_copy(update={"url": urls[0], "mirrors": tuple(urls[1:]), **digests, **changes})
        self._patch(name, entry)
        return entry

    def local(self, url: str) -> str:
        return url.replace("https:/", self.address)

    def put(self, url: str, content: bytes) -> None:
        self.files[url.removeprefix(self.address)] = content


@pytest.fixture
def web(monkeypatch: pytest.MonkeyPatch) -> Iterator[Web]:
    files: dict[str, bytes] = {}

    class Handler(BaseHTTPRequestHandler):
        def log_message(self, *_: object) -> None: ...

        def do_GET(self) -> None:
            redirected = self.path.startswith("/cdn")
            content = files.get(self.path.removeprefix("/cdn"))
            self.send_response(404 if content is None else 200 if redirected else 302)
            self.send_header("Location", f"/cdn{self.path}")
            self.send_header("Content-Length", str(len(content or b"") if redirected else 0))
            self.end_headers()
            self.wfile.write((content or b"") if redirected else b"")

    with ThreadingHTTPServer(("127.0.0.1", 0), Handler) as server:
        threading.Thread(target=server.serve_forever, args=[0.01], daemon=True).start()
        site = Web(
            f"http://127.0.0.1:{server.server_port}", files, lambda *pair: monkeypatch.setitem(load_catalog(), *pair)
        )  # type: ignore[arg-type]
        monkeypatch.setattr(downloads, "DRIVE_DOWNLOAD", site.local(downloads.DRIVE_DOWNLOAD))
        monkeypatch.setattr(retry, "INITIAL_BACKOFF", 0.001)
        yield site
        server.shutdown()


def zip_of(files: dict[str, bytes]) -> bytes:
    buffer = io.BytesIO()
    with zipfile.ZipFile(buffer, "w", zipfile.ZIP_DEFLATED) as archive:
        for name, content in files.items():
            archive.writestr(name, content)
    return buffer.getvalue()


def sdk_archive(folder: str) -> bytes:
    """Return a zip archive in the layout of an MMDeploy export."""
    return zip_of({f"{folder}deploy.json": b"{}", f"{folder}end2end.onnx": CONTENT, f"{folder}pipeline.json": b"{}"})


@pytest.mark.parametrize(
    "name",
    ["yolox_s.onnx", "raft_small_C_T_V2-01064c6d.pth", "rgb_imagenet.pt", "i3d_rgb.pt", "s3d-d76dad2f.pth", YOLOV3],
)
def test_a_plain_file_is_downloaded_and_verified(web: Web, tmp_path: Path, name: str) -> None:
    web.put(web.entry(name).url, CONTENT)
    path = downloads.download_catalog_file(name, tmp_path)
    assert path.read_bytes() == CONTENT and downloads.verify_weights(path).status == "verified"


@pytest.mark.parametrize("name", ARCHIVED)
@pytest.mark.parametrize("folder", ["20230831/rtmpose_onnx/{}/", ""])
def test_a_member_is_found_by_the_end_of_its_path(web: Web, tmp_path: Path, name: str, folder: str) -> None:
    web.put(web.entry(name).url, sdk_archive(folder.format(PurePath(name).stem)))
    assert downloads.download_catalog_file(name, tmp_path).read_bytes() == CONTENT


def test_one_of_several_checkpoints_is_taken_from_a_zip_or_tar(web: Web, tmp_path: Path) -> None:
    url = web.entry("raft-sintel.pth").url
    web.put(url, zip_of({"models/raft-things.pth": b"other", "models/raft-sintel.pth": CONTENT}))
    assert downloads.download_catalog_file("raft-sintel.pth", tmp_path / "zip").read_bytes() == CONTENT
    with tarfile.open(tmp_path / "models.tgz", "w:gz") as tar:
        tar.add(tmp_path / "zip" / "raft-sintel.pth", "./models/raft-sintel.pth")
    web.put(url, (tmp_path / "models.tgz").read_bytes())
    assert downloads.download_catalog_file("raft-sintel.pth", tmp_path / "tar").read_bytes() == CONTENT


def test_an_ambiguous_member_is_rejected(web: Web, tmp_path: Path) -> None:
    web.put(web.entry(RTMPOSE).url, zip_of({"a/end2end.onnx": CONTENT, "b/end2end.onnx": b"other"}))
    with pytest.raises(WeightsError, match="2 of its 2 entries have that name"):
        downloads.download_catalog_file(RTMPOSE, tmp_path)


@pytest.mark.parametrize(
    ("name", "file_id"),
    [
        ("FlowNet2_checkpoint.pth.tar", "1LLYdnObBYzs7rDYYUCGscuC2nwO7y85I"),
        ("fast_421_res152_256x192.pth", "1kfyedqyn8exjbbNmYq8XGd2EooQjPtF9"),
    ],
)
def test_google_drive_link_uses_the_direct_download_url(web: Web, tmp_path: Path, name: str, file_id: str) -> None:
    web.entry(name)
    url = f"{web.address}/drive.usercontent.google.com/download?id={file_id}&export=download&confirm=t"
    web.put(url, b"<!DOCTYPE html><title>Quota exceeded</title>")
    with pytest.raises(WeightsError, match="it is a web page"):
        downloads.download_catalog_file(name, tmp_path)
    web.put(url, CONTENT)
    assert downloads.verify_weights(downloads.download_catalog_file(name, tmp_path)).status == "unknown"


@pytest.mark.parametrize(
    "first", [None, b"not an archive", sdk_archive("")[:-30], zip_of({"end2end.onnx": CONTENT[::-1]})], ids=range(4)
)
def test_a_mirror_replaces_a_source_that_fails(web: Web, tmp_path: Path, first: bytes | None) -> None:
    entry = web.entry(RTMPOSE)
    if first:
        web.put(entry.url, first)
    with pytest.raises(WeightsError, match=r"^.+\n.*huggingface\.co.*404"):
        downloads.download_catalog_file(RTMPOSE, tmp_path)
    web.put(entry.mirrors[0], sdk_archive("20230831/"))
    assert downloads.download_catalog_file(RTMPOSE, tmp_path).read_bytes() == CONTENT
    assert not list(tmp_path.glob(".*.part"))


def test_a_git_blob_id_is_checked(web: Web, tmp_path: Path) -> None:
    web.put(web.entry("i3d_rgb.pt").url, CONTENT[::-1])
    with pytest.raises(WeightsError, match="its git blob ID is"):
        downloads.download_catalog_file("i3d_rgb.pt", tmp_path)
    (tmp_path / "hello").write_text("hello\n")
    assert git_blob_id(tmp_path / "hello") == "ce013625030ba8dba906f756967f9e9ca394464a"


def test_mismatch_with_an_unconfirmed_digest_is_kept_as_unverified(web: Web, tmp_path: Path) -> None:
    web.put(web.entry(YOLOV3, sha256="139f5633").url, CONTENT)
    unverified = tmp_path / f"{YOLOV3}.unverified"
    with pytest.raises(WeightsError, match=f"remove the suffix .unverified from {re.escape(str(unverified))}$"):
        downloads.download_catalog_file(YOLOV3, tmp_path)
    assert not (tmp_path / YOLOV3).exists()
    path = unverified.rename(tmp_path / YOLOV3)
    web.files.clear()
    assert (
        downloads.download_catalog_file(YOLOV3, tmp_path) == path and downloads.verify_weights(path).status == "unknown"
    )
    path.write_bytes(CONTENT[::-1])
    assert downloads.verify_weights(path).status == "wrong"


def test_a_different_file_of_the_same_name_is_not_lost(web: Web, tmp_path: Path) -> None:
    web.put(web.entry("yolox_s.onnx").url, CONTENT)
    (tmp_path / "yolox_s.onnx").write_bytes(b"my own export")
    assert downloads.download_catalog_file("yolox_s.onnx", tmp_path).read_bytes() == CONTENT
    assert [path.read_bytes() for path in tmp_path.glob("*.previous")] == [b"my own export"]


def test_offline_command_lists_remaining_files_without_credentials(
    web: Web, tmp_path: Path, capsys: pytest.CaptureFixture[str]
) -> None:
    with ThreadingHTTPServer(("127.0.0.1", 0), BaseHTTPRequestHandler) as closed:
        url = f"http://user:secret@127.0.0.1:{closed.server_port}/a.onnx?token=secret"
    web.entry("yolox_s.onnx", url=url, mirrors=(url,))
    web.put(web.entry("rgb_imagenet.pt").url, CONTENT)
    assert main(["weights", "get", "yolox_s.onnx", "rgb_imagenet.pt", "--weights", str(tmp_path)]) == 2
    message = capsys.readouterr().err
    assert "cannot be reached (Connection refused)" in message and "secret" not in message
    assert f"\n  {tmp_path / 'yolox_s.onnx'}\n" in message and (tmp_path / "rgb_imagenet.pt").is_file()


def test_check_reports_verified_wrong_or_unknown(web: Web, tmp_path: Path, capsys: pytest.CaptureFixture[str]) -> None:
    web.entry("yolox_s.onnx")
    files = {
        "onnx/yolox_s.onnx": (CONTENT, "verified"),
        "yolox_s.onnx": (CONTENT[::-1], "wrong"),
        "i3d_rgb.pt": (b"", "wrong"),
        "own/empty.pth": (b"", "wrong"),
        "FlowNet2_checkpoint.pth.tar": (b"<html><body>Sign in</body></html>", "wrong"),
        "FlowNet2-S_checkpoint.pth.tar": (CONTENT, "wrong"),  # truncated
        "own/net.pth": (CONTENT, "unknown"),
        "own/pointer.pth": (b"version https://git-lfs.github.com/spec/v1\n", "wrong"),
        "a/b/model.safetensors": (CONTENT, "verified"),
        "a/b/.cache/huggingface/download/model.safetensors.metadata": (f"{'0' * 40}\n{SHA256}\n0".encode(), None),
        "own/__init__.py": (b"", None),
    }
    for name, (content, _) in files.items():
        (tmp_path / name).parent.mkdir(parents=True, exist_ok=True)
        (tmp_path / name).write_bytes(content)
    (tmp_path / "own" / "loop").symlink_to(tmp_path)
    expected = {name: status for name, (_, status) in files.items() if status}
    command = ["weights", "check", "--weights", str(tmp_path)]
    assert main(command) == 1
    assert dict(line.split()[:2] for line in capsys.readouterr().out.splitlines()[1:]) == expected
    assert main([*command, "--json", "--details"]) == 1
    assert {name: result["status"] for name, result in json.loads(capsys.readouterr().out).items()} == expected
    assert main([*command, "--json"]) == 1
    problems = json.loads(capsys.readouterr().out)
    assert {name for name in problems if problems[name]} == {name for name in expected if expected[name] == "wrong"}


def test_mirrors_and_repository_files_are_pinned() -> None:
    for name, entry in load_catalog().items():
        assert entry.publisher, name
        assert not entry.mirrors or entry.full_digest or entry.git_blob, name
        assert {"main", "master"}.isdisjoint(urlsplit(entry.url).path.split("/")), name


CHAIN = ["raft_large_C_T_SKHT_V2-ff5fadd5.pth", "yolox_s.onnx", RTMPOSE, "rgb_imagenet.pt"]


@pytest.fixture
def hosts(web: Web, tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> list[str]:
    """Send all requests to the loopback server, and list their hosts. The chain's files keep their real URLs."""
    asked, get = [], requests.get

    def get_locally(url: str, **options: object) -> requests.Response:
        asked.append(urlsplit(url).netloc)
        return get(web.local(url), **options)

    monkeypatch.setattr(requests, "get", get_locally)
    monkeypatch.setattr("features.installation.SHARED_WEIGHTS_DIR", tmp_path / "none")
    monkeypatch.delenv("HF_ENDPOINT", raising=False)
    monkeypatch.chdir(tmp_path)
    for name in CHAIN:
        web.entry(name, url=load_catalog()[name].url, mirrors=load_catalog()[name].mirrors)
    return asked


def serve_hub_copies(web: Web, host: str, content: bytes = CONTENT) -> None:
    for entry in (load_catalog()[name] for name in CHAIN):
        for url in (url for url in entry.mirrors if urlsplit(url).netloc == "huggingface.co"):
            served = zip_of({entry.member: content}) if entry.member else content
            web.put(web.local(url.replace("huggingface.co", host)), served)


def downloaded_chain() -> list[bytes]:
    assert main(["weights", "get", "--for", "chain"]) == 0
    return [Path("weights", name).read_bytes() for name in CHAIN]


def test_the_chain_downloads_from_the_hub_alone(web: Web, hosts: list[str]) -> None:
    serve_hub_copies(web, "huggingface.co")
    assert downloaded_chain() == [CONTENT] * 4
    assert hosts[0] == "download.pytorch.org"


def test_hf_endpoint_comes_first(web: Web, hosts: list[str], monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setenv("HF_ENDPOINT", "https://mirror.test/hub/")
    serve_hub_copies(web, "mirror.test/hub")
    assert downloaded_chain() == [CONTENT] * 4
    assert hosts == ["mirror.test"] * 4


@pytest.mark.parametrize("with_hub_copy", [False, True])
def test_hf_endpoint_is_advised_only_for_files_on_the_hub(web, hosts, capsys, with_hub_copy):
    assert main(["weights", "get", "vgg16-397923af.pth", *["yolox_s.onnx"] * with_hub_copy]) == 2
    errors = capsys.readouterr().err
    assert "could not download" in errors and ("HF_ENDPOINT" in errors) == with_hub_copy


def test_wrong_files_on_hf_endpoint_are_discarded(
    web: Web, hosts: list[str], monkeypatch: pytest.MonkeyPatch, capsys: pytest.CaptureFixture[str]
) -> None:
    monkeypatch.setenv("HF_ENDPOINT", "https://mirror.test")
    serve_hub_copies(web, "mirror.test", CONTENT[::-1])
    assert main(["weights", "get", "--for", "chain"]) == 2
    errors = capsys.readouterr().err
    assert "set HF_ENDPOINT" in errors and "chain-hub" in errors
    assert re.search(r"or end2end\.onnx in https://huggingface\.co/\S+ \(unverified mirror\)", errors)
    assert not list(Path("weights").glob("[!.]*"))
    serve_hub_copies(web, "huggingface.co")
    assert downloaded_chain() == [CONTENT] * 4


def test_failed_manual_downloads_are_replaced(web: Web, hosts: list[str], caplog: pytest.LogCaptureFixture) -> None:
    Path("weights").mkdir()
    for name, content in zip(CHAIN, [b"<!DOCTYPE html>", b"", sdk_archive(""), b"404: Not Found"], strict=True):
        Path("weights", name).write_bytes(content)
    serve_hub_copies(web, "huggingface.co")
    assert downloaded_chain() == [CONTENT] * 4
    assert caplog.text.count("counts as missing") == 4


def test_a_failed_download_hides_no_network_however_small(tmp_path: Path) -> None:
    for folder, content in (("first", b""), ("second", zip_of({"data.pkl": b"."}))):
        (tmp_path / folder).mkdir()
        (tmp_path / folder / "rgb_imagenet.pt").write_bytes(content)
    found = find_weights("rgb_imagenet.pt", [tmp_path / "first", tmp_path / "second"])
    assert found.path == tmp_path / "second" / "rgb_imagenet.pt"


@pytest.mark.parametrize(
    "content",
    [
        *(b"\n", b"<Error><Code>AccessDenied", b"\n<center>Blocked", b'<link rel="icon">', b"HTTP/1.1 302 Found\r\n"),
        *(b"403 Forbidden", b"Access denied\n", b"Too Many Requests", b'{\n  "message": "Not Found"}'),
    ],
)
def test_any_page_or_message_counts_as_missing(tmp_path: Path, hosts: list[str], content: bytes) -> None:
    (tmp_path / "yolox_s.onnx").write_bytes(content)
    with pytest.raises(MissingWeights):
        find_weights("yolox_s.onnx", [tmp_path])


def test_the_header_length_of_a_safetensors_file_is_not_a_tag(tmp_path: Path) -> None:
    (tmp_path / "own.safetensors").write_bytes(b"<a".ljust(8, b"\0") + b'{"weight":')
    assert downloads.verify_weights(tmp_path / "own.safetensors").status == "unknown"


@pytest.mark.parametrize("endpoint", ["mirror.test", "https://", "ftp://mirror.test"])
def test_an_invalid_hf_endpoint_gets_a_warning(
    web: Web, hosts: list[str], monkeypatch: pytest.MonkeyPatch, caplog: pytest.LogCaptureFixture, endpoint: str
) -> None:
    monkeypatch.setenv("HF_ENDPOINT", endpoint)
    serve_hub_copies(web, "huggingface.co")
    assert downloads.download_catalog_file("yolox_s.onnx", Path("weights")).read_bytes() == CONTENT
    assert hosts == ["github.com", "huggingface.co"] and "HF_ENDPOINT is ignored" in caplog.text
