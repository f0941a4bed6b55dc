"""Pages hide the folders that the run knows and the user's name, and change nothing else."""

from dataclasses import replace
from pathlib import Path

import pytest
from markupsafe import escape

from features.report._page_paths import hide_folders
from features.report.page import render_page
from features.report.runs_page import render_table
from tests.report.sample import sample

KNOWN = {
    "root": Path("/nas/Dept. of R & D/ann/videos"),
    "store": (Path("../home/ann/store"), Path("/scratch/ann_store")),
    "models": [{"name": "/code/Parents' house/lr=0.1 seed=2/net.py:Net", "prompt": "a person"}],
    "work": Path("work/a"),
}


@pytest.fixture(autouse=True)
def _project_of_ann(monkeypatch):
    monkeypatch.setenv("LOGNAME", "ann")
    monkeypatch.setenv("HOME", "/users/u7")
    monkeypatch.setattr("os.getcwd", lambda: "/lab/project")


@pytest.mark.parametrize(
    ("text", "shown"),
    [
        ("/nas/Dept. of R & D/ann/videos/test/a.mp4: damaged", "…/videos/test/a.mp4: damaged"),
        ("file:///nas/Dept.%20of%20R%20%26%20D/ann/labels", "file://…/labels"),
        ("/code/Parents' house/lr=0.1 seed=2/w.pt at 25 frames/s", "…/w.pt at 25 frames/s"),
        ("mv '/code/Parents'\"'\"' house/a' b", "mv '…/a' b"),
        ("../home/ann/store, /lab/home/ann/store and /scratch/ann_store.", "…/store, …/store and …."),
        ("(log: /lab/project/work/a/b.log)", "(log: work/a/b.log)"),
        ("/users/u7/.cache/w.pt", "…/.cache/w.pt"),
        ("/other/ann/a.mp4, ann/b and /other/ann", "/other/…/a.mp4, …/b and /other/…"),
        ("cannot read /x/c.json at 25 frames/s (see https://example.org/nas/help or s3://nas/a)", None),
        ("ann, test/ann.mp4, /nasty/anna/a and work/a", None),
    ],
)
def test_known_folders_are_hidden(text, shown):
    assert hide_folders(f"<p>{escape(text)}</p>", KNOWN) == f"<p>{escape(shown or text)}</p>"


def test_markup_is_not_a_path():
    page = '<code>a</code><img src="data:image/jpeg;base64,/nas/ann/4A">'
    assert hide_folders(page, KNOWN) == page


def test_slashes_stay_in_the_root_folder(monkeypatch):
    monkeypatch.setattr("os.getcwd", lambda: "/")
    assert hide_folders("https://a.org/b /x/y /scratch/z", KNOWN) == "https://a.org/b /x/y …/z"


def test_a_link_is_hidden_as_given_and_resolved(tmp_path):
    (tmp_path / "link").symlink_to("/mnt/secret place/videos")
    assert hide_folders(f"{tmp_path}/link/a /mnt/secret place/videos/a", tmp_path / "link") == "…/link/a …/videos/a"


def test_pages_hide_folders_in_every_text():
    path = "/disk/secret/x"
    data = replace(sample(), dataset=path, caveats=[f"Labels: {path}"], failed_models={"net": f"(log: {path})"})
    for page in (render_page(replace(data, _paths=[path])), render_table([], path)):
        assert "secret" not in page and "…/x" in page
