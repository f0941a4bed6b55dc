"""The package as users install it: from a wheel, in an environment and in folders outside the project."""

import os
import re
import shutil
import subprocess
import sys
import venv
import zipfile
from collections.abc import Callable
from pathlib import Path

import pytest

from features import installation
from features.installation import default_config, find_config_file, pipeline_install_command
from tests.support.commands import commands
from tests.support.lab import write_video

pytestmark = pytest.mark.integration

FILES = ("pyproject.toml", "setup.py", "README.md", "LICENSE", "NOTICE", "Snakefile", "config.yaml")
FOLDERS = ("features", "rules", "scripts", "envs", "profiles", "config", "requirements")
BUILD = "import sys; from setuptools import build_meta as b; to = sys.argv[1]; b.build_wheel(to); b.build_sdist(to)"
Bash = Callable[..., str]


@pytest.fixture(scope="module")
def built(project: Path, tmp_path_factory: pytest.TempPathFactory) -> Path:
    """A folder with the wheel and the source distribution."""
    folder = tmp_path_factory.mktemp("built")
    for name in FOLDERS:
        shutil.copytree(project / name, folder / "source" / name, ignore=shutil.ignore_patterns("__pycache__"))
    for name in FILES:
        shutil.copy(project / name, folder / "source")
    subprocess.run([sys.executable, "-c", BUILD, folder], cwd=folder / "source", check=True, capture_output=True)
    return folder


@pytest.fixture(scope="module")
def bash(built: Path, tmp_path_factory: pytest.TempPathFactory) -> Bash:
    """Run a shell command in a new environment with the wheel and this environment's other packages.

    The project folder is not importable there: this environment's paths are reused, but not its `.pth` files.
    """
    folder = tmp_path_factory.mktemp("environment")
    venv.create(folder, symlinks=True)
    (packages,) = folder.glob("lib/python*/site-packages")
    (packages / "others.pth").write_text("\n".join(path for path in sys.path if path.endswith("-packages")))
    environment = {name: value for name, value in os.environ.items() if not name.startswith(("PYTHON", "FEATURES"))}
    environment["PATH"] = f"{folder / 'bin'}{os.pathsep}{os.environ['PATH']}"

    def run(line: str, cwd: Path) -> str:
        done = subprocess.run(["bash", "-ec", line], cwd=cwd, env=environment, capture_output=True, text=True)
        assert done.returncode == 0, done.stdout + done.stderr
        return done.stdout

    run("python -m pip install --no-deps --no-build-isolation --ignore-installed *.whl", built)
    assert run("python -c 'import features; print(features.__file__)'", built) == f"{packages}/features/__init__.py\n"
    assert run("features workflow", built) == f"{packages}/features/workflow\n"
    return run


@pytest.mark.slow
def test_wheel_and_sdist_include_the_workflow(built: Path, project: Path, tmp_path: Path) -> None:
    with zipfile.ZipFile(next(built.glob("*.whl"))) as file:
        names = file.namelist()
        inside = {name.partition("/workflow/")[2]: file.read(name) for name in names if "/workflow/" in name}
    folders = ("rules", "scripts", "profiles", "config")
    files = [path for name in folders for path in (project / name).rglob("*.*") if path.suffix not in (".md", ".pyc")]
    assert {str(path.relative_to(project)) for path in files} | {"Snakefile", "config.yaml"} <= inside.keys()
    assert all((project / name).read_bytes() == content for name, content in inside.items())

    shutil.unpack_archive(next(built.glob("*.tar.gz")), tmp_path)
    (unpacked,) = tmp_path.iterdir()
    subprocess.run([sys.executable, "-c", BUILD, tmp_path], cwd=unpacked, check=True, capture_output=True)
    assert zipfile.ZipFile(next(tmp_path.glob("*.whl"))).namelist() == names


def test_a_rebuilt_wheel_lacks_the_files_that_were_deleted_since(project: Path, tmp_path: Path) -> None:
    """pip builds inside a clone. A module that stayed in the wheel after a move would hide its alias."""
    for name in FILES:
        shutil.copy(project / name, tmp_path)
    deleted = {"features/moved.py": "features/moved.py", "rules/moved.smk": "features/workflow/rules/moved.smk"}
    for name in ("features/__init__.py", *deleted):
        (tmp_path / name).parent.mkdir(exist_ok=True)
        (tmp_path / name).touch()

    def build(folder: str) -> set[str]:
        subprocess.run([sys.executable, "-c", BUILD, folder], cwd=tmp_path, check=True, capture_output=True)
        with zipfile.ZipFile(next((tmp_path / folder).glob("*.whl"))) as wheel:
            return set(wheel.namelist())

    first = build("first")
    for name in deleted:
        (tmp_path / name).unlink()
    assert first - build("second") == set(deleted.values())


@pytest.mark.parametrize("profile", ["", "none"])
def test_it_runs_from_any_folder(bash: Bash, tmp_path: Path, profile: str) -> None:
    write_video(tmp_path / "videos" / "walk.mp4", frames=25)
    command = "features run videos --cores 2 --config 'features={flow: dis}' 'models=[]'"
    output = bash(f"SNAKEMAKE_PROFILE={profile} {command}", tmp_path)
    assert (tmp_path / ".snakemake" / "log").exists() == (profile == "none" or sys.platform != "linux")
    assert re.search(r"^1 feature for 1 video: 1 computed ", output, flags=re.MULTILINE)
    assert (tmp_path / "work" / "videos" / "report.html").is_file()


@pytest.mark.slow
def test_the_installed_workflow_runs_alone_and_as_a_module(bash: Bash, project: Path, tmp_path: Path) -> None:
    write_video(tmp_path / "videos" / "walk.mp4", frames=25)
    (tmp_path / "elsewhere").mkdir()
    config = f"{{dataset: folder, root: {tmp_path}/videos, store: {tmp_path}/store, features: {{flow: dis}}}}"
    (tmp_path / "elsewhere" / "config.yaml").write_text(config)
    bash('python -m snakemake --snakefile "$(features workflow)/Snakefile" --cores 2', tmp_path / "elsewhere")
    assert (tmp_path / "elsewhere" / "work" / "report.html").is_file()

    shutil.copytree(project / "examples" / "own_workflow", tmp_path / "module")
    assert "speeds.csv" in bash("python -m snakemake --dry-run --config videos=../videos", tmp_path / "module")


@pytest.mark.parametrize("name", ["ucsdped2", "ucsdped2.yaml", "config/ucsdped2.yaml"])
def test_bundled_config_is_found_by_name(
    name: str, project: Path, tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.chdir(tmp_path)
    assert find_config_file(name) == project / "config" / "ucsdped2.yaml"
    Path(name).parent.mkdir(exist_ok=True)
    Path(name).write_text("dataset: folder")
    assert find_config_file(name) == Path(name), "the user's own file comes first"


def test_default_config_falls_back_to_the_demo(project: Path, tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.chdir(tmp_path)
    assert default_config() == project / "config.yaml"
    Path("config.yaml").touch()
    assert default_config() == Path("config.yaml")


def test_unknown_config_suggests_the_closest_name(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch, capsys: pytest.CaptureFixture[str]
) -> None:
    monkeypatch.chdir(tmp_path)
    for words in (["plan"], ["run"], ["run", "--config", "root=/data"]):
        status, _, errors = commands(capsys)(*words, "--config-file", "ucsped2")
        assert status == 2 and errors.count("\n") == 1
        assert "no config file at ucsped2 (did you mean 'ucsdped2'?)" in errors


@pytest.mark.parametrize(
    ("origin", "command"),
    [
        ("", "pip install 'FOLDER[pipeline]', where FOLDER is the project folder"),
        ('{"url": "file:///p", "dir_info": {"editable": true}}', "pip install --editable 'file:///p[pipeline]'"),
        ('{"url": "file:///p", "dir_info": {}}', "pip install 'vad-features[pipeline] @ file:///p'"),
        (
            '{"url": "https://host/p", "vcs_info": {"vcs": "git", "commit_id": "1f"}}',
            "pip install 'vad-features[pipeline] @ git+https://host/p@1f'",
        ),
    ],
)
def test_install_command_uses_the_original_source(origin: str, command: str, monkeypatch: pytest.MonkeyPatch) -> None:
    class Distribution:
        def read_text(self, name: str) -> str:
            return origin if name == "direct_url.json" else ""

    monkeypatch.setattr(installation, "distributions", lambda name: [Distribution()])
    assert pipeline_install_command() == command


def test_install_command_ignores_a_leftover_egg_info(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    installed, leftover = tmp_path / "site/vad_features-0.1.0.dist-info", tmp_path / "checkout/vad_features.egg-info"
    for folder, name in ((installed, "METADATA"), (leftover, "PKG-INFO")):
        folder.mkdir(parents=True)
        (folder / name).write_text("Name: vad-features\nVersion: 0.1.0\n")
        monkeypatch.syspath_prepend(folder.parent)
    (installed / "direct_url.json").write_text('{"url": "file:///p", "dir_info": {"editable": true}}')
    assert pipeline_install_command() == "pip install --editable 'file:///p[pipeline]'"


def test_no_instructions_install_by_bare_package_name(project: Path) -> None:
    """The package is on no index, so its bare name would resolve to nothing or to an unrelated package."""
    texts = [
        project / "README.md",
        *(path for name in ("docs", "features", "examples") for path in (project / name).rglob("*.*")),
    ]
    alone = re.compile(r"pip install ['\"]?vad-features(\[\w+\])?(?!\[| @)")
    assert [
        path for path in texts if path.suffix in (".md", ".py") and alone.search(path.read_text(encoding="utf-8"))
    ] == []
