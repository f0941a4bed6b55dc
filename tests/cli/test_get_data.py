"""Errors say where a dataset's files are published, and `--get-data` adds them safely. All servers are on loopback."""

import hashlib
import io
import json
import shutil
import stat
import subprocess
import sys
import tarfile
import zipfile
from concurrent.futures import ThreadPoolExecutor
from dataclasses import replace
from pathlib import Path
from types import SimpleNamespace

import pytest
import requests

from features.datasets.benchmarks import avenue, shanghaitech, ubnormal, ucf_crime, ucsd
from features.datasets.sources import DataSource
from features.errors import DatasetError, NoSpace
from features.pipeline.commands.get_data.fetch import add_source
from features.registry import BUILTIN
from features.store.sharing import retry
from tests.datasets import layouts, posed_layouts
from tests.support.commands import commands
from tests.support.lab import write_video
from tests.support.web_server import serving

ROOT, TOP = Path("data/ucsd"), "UCSD_Anomaly_Dataset.v1p2"
OWN = DataSource("own.archive", "", ("videos",), folder="top")


@pytest.fixture(autouse=True)
def web(tmp_path, monkeypatch):
    def get(url, original=requests.get, **options):
        assert url.startswith(web.address), "a test must not contact a publisher"
        return original(url, **options)

    monkeypatch.chdir(tmp_path)
    monkeypatch.setattr(requests, "get", get)
    monkeypatch.setattr(retry, "INITIAL_BACKOFF", 0.001)
    Path("site").mkdir()
    with serving(tmp_path / "site") as web:
        yield web


@pytest.fixture
def publish(web, monkeypatch):
    """Serve the folder `made`, or some text, in place of a declared file."""

    def publish(module, name, text=None):
        source = getattr(module, name)
        file = Path("site", source.name)
        if text is None:
            Path(shutil.make_archive("packed", "zip" if file.suffix == ".zip" else "gztar", "made")).rename(file)
            shutil.rmtree("made")
        else:
            file.write_text(text)
        facts = {"sha256": hashlib.sha256(file.read_bytes()).hexdigest(), "size": file.stat().st_size}
        monkeypatch.setattr(module, name, replace(source, url=f"{web.address}/{file.name}", **facts))
        return file

    return publish


@pytest.fixture
def archive(publish):
    for part, clips in (("ped1", 36), ("ped2", 12)):
        layouts.ucsd(base := Path("made", TOP, f"UCSD{part}"), {1: 3}, {1: 3})
        layouts.intervals(base / "Test" / f"UCSD{part}.m", ["2:3"] * clips)
    layouts.bmp_masks(base / "Test/Test001_gt", [0, 1, 1], (240, 360))
    return publish(ucsd, "ARCHIVE")


@pytest.fixture
def plan(capsys):
    def plan(*words, dataset="ucsd", features="{flow: dis}"):
        return commands(capsys)("plan", "--json", "--config", f"dataset={dataset}", f"features={features}", *words)

    return plan


def videos(result):
    assert result[0] == 0, result[2]
    return json.loads(result[1])["features"][0]["videos"]


def entries(folder=ROOT):
    return sorted(path.name for path in folder.glob("*") if path.suffix != ".lock")


@pytest.mark.parametrize("root", ["", "absent", "site"])
@pytest.mark.parametrize("name", sorted(BUILTIN["dataset"].keys() - {"folder", "plaza"}))
def test_every_benchmark_says_where_its_files_are_and_where_they_go(plan, name, root):
    status, _, errors = plan(*[f"root={root}"] * bool(root), dataset=name)
    assert status == 2 and f"these files in {root or f'data/{name}'}" in errors
    assert errors.count("://") == errors.count("(unverified)") > 0 and entries(Path()) == ["site"]


def test_a_config_is_sent_to_what_it_reads(plan):
    poses, raw = plan(dataset="shanghaitech", features="{poses: import}")[2], plan(dataset="shanghaitech")[2]
    assert "STG-NF" in poses and "--get-data" in poses and "svip-lab" not in poses
    assert "svip-lab" in raw and "--get-data" not in raw and "STG-NF" not in raw


def test_data_is_downloaded_once_with_consent_and_found_again(plan, archive, web):
    assert "add --get-data" in plan()[2] and not web.asked
    assert videos(plan("--get-data")) == videos(plan()) == videos(plan("--get-data")) == 2
    assert len(web.asked) == 1 and entries() == [TOP]


def test_neither_get_weights_nor_an_invalid_config_downloads(plan, archive, web, capsys):
    assert commands(capsys)("run", "--config-file", "unusual", "--get-weights")[0] == 2
    assert plan("--get-data", features="{flow: typo}")[0] == 2 and not web.asked


@pytest.mark.parametrize(("answer", "status"), [("y\n", 0), ("\n", 2)])
def test_a_terminal_asks(plan, archive, monkeypatch, answer, status):
    monkeypatch.setattr(sys, "stdin", SimpleNamespace(isatty=lambda: True, readline=lambda: answer))
    monkeypatch.setattr(sys.stderr, "isatty", lambda: True)
    result = plan()
    assert result[0] == status and "cite the paper" in result[2] and ROOT.exists() == (not status)


def test_an_interrupted_download_resumes(plan, archive, web, monkeypatch):
    monkeypatch.setattr("features.extract.pretrained.downloads.BLOCK_BYTES", 16)
    web.fails = {"": "cut"}
    assert "run the command again to resume" in plan("--get-data")[2]
    web.fails, received = {}, next(ROOT.glob(".*.part")).stat().st_size
    assert videos(plan("--get-data")) == 2 and received and web.sent[-1]["Range"] == f"bytes={received}-"


@pytest.mark.parametrize(("size", "message"), [(9, "SHA-256"), (900_000, "sends more"), (0, "is a web page")])
def test_another_file_is_discarded(plan, archive, web, size, message):
    archive.write_bytes(bytes(size))
    web.fails = {} if size else {"": "page"}
    status, _, errors = plan("--get-data")
    assert status == 2 and message in errors and entries() == []


def test_the_users_archive_is_checked_unpacked_and_kept(plan, archive, web):
    ROOT.mkdir(parents=True)
    (ROOT / archive.name).write_bytes(b"other")
    assert "SHA-256" in plan("--get-data")[2] and (ROOT / archive.name).read_bytes() == b"other"
    shutil.copy(archive, ROOT)
    assert "To unpack" in plan()[2] and videos(plan("--get-data")) == 2
    assert entries() == [archive.name, TOP] and not web.asked


def test_the_users_folder_is_left_alone(plan, archive, web):
    layouts.files(ROOT / TOP, "notes.txt")
    assert "is already there" in plan("--get-data")[2] and entries(ROOT / TOP) == ["notes.txt"] and not web.asked


def test_links_in_a_copied_dataset_are_not_written_through(plan, archive):
    Path("mine").mkdir()
    Path("mine/thesis").write_text("mine")
    ROOT.mkdir(parents=True)
    (ROOT / f".{archive.name}.part").symlink_to(Path("mine/thesis").absolute())
    (ROOT / f".{archive.name}.unpacking").symlink_to(Path("mine").absolute())
    assert videos(plan("--get-data")) == 2
    assert entries(Path("mine")) == ["thesis"] and Path("mine/thesis").read_text() == "mine"


def test_two_runs_download_once(archive, web):
    with ThreadPoolExecutor() as pool:
        list(pool.map(add_source, [ucsd.ARCHIVE] * 2, [ROOT] * 2))
    assert len(web.asked) == 1 and entries() == [TOP]


@pytest.mark.integration
def test_a_killed_unpacking_leaves_no_subset(plan, archive, web):
    program = f"""
import os, pathlib
from features.datasets.sources import DataSource
from features.pipeline.commands.get_data import archives; from features.pipeline.commands.get_data import fetch
archives.inherit_permissions = lambda path: path.match("UCSDped2/Train/*/002.tif") and os.kill(os.getpid(), 9)
fetch.add_source({ucsd.ARCHIVE!r}, pathlib.Path("{ROOT}"))
"""
    assert subprocess.run([sys.executable, "-c", program], check=False).returncode == -9
    assert "add --get-data" in plan()[2] and plan(f"root={ROOT}", dataset="folder")[0] == 2
    assert videos(plan("--get-data")) == 2 and entries() == [TOP] and len(web.asked) == 1


@pytest.mark.integration
def test_only_the_missing_labels_are_added(plan, publish, web):
    write_video(Path("own/testing_videos/01.avi"), frames=3)
    layouts.vol_label(Path("made/ground_truth_demo/testing_label_mask/1_label.mat"), [0, 1, 1])
    publish(avenue, "_MASKS")
    assert videos(plan("root=own", "--get-data", dataset="avenue")) == len(web.asked) == 1


def test_the_masks_of_ped1_are_a_third_partys_copy(plan, archive, publish):
    layouts.bmp_masks(Path("made/UCSD_Ped1/Test001_gt"), [0, 1, 1], (158, 238))
    publish(ucsd, "_PED1_MASKS")
    result = plan("--get-data", dataset="{name: ucsd, part: ped1, labels: masks}")
    assert videos(result) == 2 and "third party's copy" in result[2]


def test_poses_are_found_beside_the_videos(plan, publish):
    write_video(Path("own/shanghaitech/training/videos/01_001.avi"), frames=3)
    posed_layouts.tracked(Path("made/data/ShanghaiTech/pose/train"), {"01_001": [0, 1]})
    publish(shanghaitech, "STGNF_POSES")
    assert videos(plan("root=own", "--get-data", dataset="shanghaitech", features="{poses: import}")) == 1


def test_the_users_training_list_is_not_shadowed(plan, publish):
    for name in ("Abuse001", "Abuse028"):
        write_video(Path(f"own/Abuse/{name}_x264.mp4"), frames=3, seed=int(name[-2:]))
    Path("own/lists").mkdir()
    Path("own/lists/Anomaly_Train.txt").write_text("Abuse/Abuse001_x264.mp4\n")
    publish(ucf_crime, "_ANNOTATION", "Abuse028_x264.mp4 Abuse 1 2 -1 -1\n")
    assert videos(plan("root=own", "--get-data", dataset="ucf_crime")) == 2


def test_a_missing_training_list_is_named_if_a_model_needs_it(plan):
    write_video(Path("own/Abuse028_x264.mp4"), frames=3)
    Path("own/Temporal_Anomaly_Annotation.txt").write_text("Abuse028_x264.mp4 Abuse 1 2 -1 -1\n")
    assert videos(plan("root=own", dataset="ucf_crime")) == 1
    errors = plan("root=own", "models=arnet", dataset="ucf_crime", features="{clips: i3d}")[2]
    assert "To download Anomaly_Train.txt, add --get-data" in errors


@pytest.mark.parametrize("folder", [".", "UCF_Crimes/Anomaly_Detection_splits"])
def test_an_empty_training_list_is_kept_and_the_complete_one_added(plan, publish, folder):
    for seed, name in enumerate(("Abuse001", "Normal_Videos001", "Abuse028")):
        write_video(Path(f"own/{name}_x264.mp4"), frames=20, seed=seed)
    Path("own/Temporal_Anomaly_Annotation.txt").write_text("Abuse028_x264.mp4 Abuse 1 2 -1 -1\n")
    layouts.files(Path("own", folder), "Anomaly_Train.txt")
    publish(ucf_crime, "_TRAIN_LIST", "Abuse001_x264.mp4\nNormal_Videos001_x264.mp4\n")
    assert videos(plan("root=own", dataset="ucf_crime")) == 1
    words, config = ("root=own", "models=arnet"), {"dataset": "ucf_crime", "features": "{clips: i3d}"}
    errors = plan(*words, **config)[2]
    assert "their list is missing or empty" in errors and "another model" not in errors
    assert videos(plan(*words, "--get-data", **config)) == 3
    assert Path("own", folder, "Anomaly_Train.txt").read_text() == ""


@pytest.mark.parametrize("scenes", ["own", "own/UBnormal"])
@pytest.mark.parametrize("received", [1, 5])
def test_some_of_ubnormals_lists_do_not_pass_for_its_split(plan, web, monkeypatch, scenes, received):
    served = []
    for number, source in enumerate(ubnormal._LISTS):
        name = f"{source.name.partition('_')[0]}_scene_1_scenario_{number}"
        write_video(Path(scenes, f"Scene1/{name}.mp4"), frames=3, seed=number)
        Path("site", source.name).write_text(name)
        digest = hashlib.sha256(name.encode()).hexdigest()
        served.append(replace(source, url=f"{web.address}/{source.name}", sha256=digest))
    monkeypatch.setattr(ubnormal, "_LISTS", served)
    dataset, absent = "{name: ubnormal, labels: none}", Path("site", served[received].name)
    assert "UBnormal.zip" not in plan("root=own", dataset=dataset)[2]
    absent.rename("later")
    assert plan("root=own", "--get-data", dataset=dataset)[0] == 2
    assert f"has {received} of the six lists" in plan("root=own", dataset=dataset)[2]
    Path("later").rename(absent)
    assert videos(plan("root=own", "--get-data", dataset=dataset)) == 3


def write_archive(kind, names, links=()):
    """Write the archive of `OWN`. Its links lead to the working folder."""
    ROOT.mkdir(parents=True)
    with (zipfile.ZipFile if kind == "zip" else tarfile.open)(ROOT / OWN.name, "w") as file:
        for name in (*links, *names):
            if kind == "zip":
                member = zipfile.ZipInfo(name)
                member.external_attr = (stat.S_IFLNK if name in links else stat.S_IFREG | 0o4777) << 16
                file.writestr(member, str(Path.cwd()))
            else:
                member = tarfile.TarInfo(name)
                member.type, member.size = (tarfile.SYMTYPE, 0) if name in links else (tarfile.REGTYPE, 4)
                member.linkname, member.mode = str(Path.cwd()), 0o4777
                file.addfile(member, io.BytesIO(b"data"))
    return ROOT / OWN.name


@pytest.mark.parametrize("kind", ["zip", "tar"])
class TestArchives:
    @pytest.mark.parametrize("name", ["../escaped", "top/../../escaped", "{}/escaped", r"..\escaped", "top/a/escaped"])
    def test_an_invalid_path_rejects_the_archive(self, kind, name):
        write_archive(kind, ["top/a", name.format(Path.cwd())])
        with pytest.raises(DatasetError, match="cannot unpack"):
            add_source(OWN, ROOT)
        assert entries() == [OWN.name] and not list(Path().rglob("*escaped"))

    def test_only_plain_files_of_the_top_folder_are_written(self, kind, caplog):
        write_archive(kind, ["top/link/a", "notes.txt"], links=["top/link"])
        (ROOT / "notes.txt").write_text("mine")
        add_source(OWN, ROOT)
        assert not Path("a").exists() and not (ROOT / "top/link/a").stat().st_mode & 0o4111
        assert (ROOT / "notes.txt").read_text() == "mine" and "1 link" in caplog.text and "notes.txt" in caplog.text

    def test_an_archive_without_its_top_folder_gets_one(self, kind):
        write_archive(kind, ["train/a", "test/b"])
        add_source(OWN, ROOT)
        assert entries(ROOT / "top") == ["test", "train"]

    def test_a_truncated_archive_is_no_subset(self, kind):
        content = (path := write_archive(kind, ["top/a", "top/b"])).read_bytes()
        for size in (0, 40, content.index(b"top/b"), content.index(b"top/b") + 9):
            path.write_bytes(content[:size])
            with pytest.raises(DatasetError, match="cannot unpack"):
                add_source(OWN, ROOT)
            assert entries() == [OWN.name]

    def test_the_content_must_fit_on_the_disk(self, kind, monkeypatch):
        write_archive(kind, ["top/a"])
        monkeypatch.setattr(shutil, "disk_usage", lambda _: SimpleNamespace(free=3))
        with pytest.raises(NoSpace, match="are free"):
            add_source(OWN, ROOT)


def test_a_shared_folder_is_named(plan):
    write_video(Path("data/shanghaitech/training/videos/01_001.avi"), frames=3)
    assert videos(result := plan(dataset="shanghaitech-hr")) == 1 and "using data/shanghaitech," in result[2]
    assert "using" not in plan(dataset="shanghaitech")[2]
