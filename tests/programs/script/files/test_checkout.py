"""A commit is checked out whole from its repository, whatever the working copy holds, or is rejected."""

import subprocess

import pytest

from features.errors import ConfigError
from features.programs.script.code import open_code

pytestmark = pytest.mark.integration

# The code is a subfolder. Its submodule has a submodule.
SETUP = """
start() { git init -q $1; cd $1; printf '%s\\n' $1 > $1.py; }
save() { git add -A; git commit -qm first; }
(start inner; save)
(start library; git submodule -q add ../inner deep; save)
start project; mkdir code; printf 'train\\n' > code/train.py; printf 'text\\n' > code/words.txt
echo '*.txt eol=crlf' > .gitattributes
git submodule -q add --name backbone ../library code/lib; git submodule -q update --init --recursive
save; git tag v1
"""
FILES = {
    "lib/deep/inner.py": b"inner\n",
    "lib/library.py": b"library\n",
    "train.py": b"train\n",
    "words.txt": b"text\r\n",
}


def shell(folder, lines):
    subprocess.run(["bash", "-ec", lines], cwd=folder, check=True, capture_output=True)


@pytest.fixture
def repository(tmp_path, monkeypatch):
    (tmp_path / "settings").write_text('[user]\nname=a\nemail=a@example.org\n[protocol "file"]\nallow=always\n')
    monkeypatch.setenv("GIT_CONFIG_GLOBAL", str(tmp_path / "settings"))
    shell(tmp_path, SETUP)
    return tmp_path / "project"


def files_at(folder, commit="v1"):
    with open_code(folder, commit) as code:
        return {name: (code.folder / name).read_bytes() for name in code.files if ".git" not in name}


@pytest.mark.parametrize(
    "later",
    [
        "true",
        "git mv code/lib vendor; git commit -qm move",
        "git rm -q code/lib; git commit -qm remove",
        "git submodule -q deinit code/lib",
        "git rm -q code/lib; git commit -qm remove; git submodule -q add --name other ../inner code/lib",
        "git rm -q code/lib; mkdir -p code/lib; echo plain > code/lib/library.py; git add -A; git commit -qm plain",
        "echo '*.py eol=crlf' > .gitattributes",
        "echo '* eol=crlf' | tee code/.gitattributes > code/lib/.gitattributes",
        "git sparse-checkout set --no-cone /code/train.py",
        "cd ..; mv project main; git -C main worktree add -q ../project",
    ],
)
def test_the_working_copy_does_not_change_a_commit(repository, later):
    shell(repository, later)
    assert files_at(repository / "code") == FILES


def test_an_added_clone_is_found_after_a_move(repository):
    shell(
        repository,
        "git clone -q ../inner code/own; git add -A; git commit -qm own; git tag v2; mv code/own x; git add -A",
    )
    assert files_at(repository / "code", "v2") == FILES | {"own/inner.py": b"inner\n"}


@pytest.mark.parametrize(
    ("later", "message"),
    [
        ("cd ..; mv project main; git clone -q main project", "submodule code/lib; .*git submodule update"),
        ("git submodule -q deinit code/lib; rm -rf .git/modules/backbone/modules", "submodule deep; "),
        (
            "echo version https://git-lfs.github.com/spec/v1 > code/net.pt; git add .; git commit -m a; git tag -f v1",
            r"net\.pt is only a pointer",
        ),
    ],
)
def test_a_commit_that_is_not_whole_is_rejected(repository, later, message):
    shell(repository, later)
    with pytest.raises(ConfigError, match=message):
        files_at(repository / "code")
