"""No page shows an absolute path or the user's name."""

from dataclasses import replace
from pathlib import Path

import pytest
from markupsafe import escape

from features.report._page_paths import hide_folders
from features.report.page import render_page
from features.report.runs_page import render_table
from tests.report.sample import sample


@pytest.mark.parametrize(
    ("text", "shown"),
    [
        ("put it into /home/ann/my videos/labels; or test/a.csv", "put it into …/labels; or test/a.csv"),
        ("No such file: '/home/ann/Ann's R & D/w.pt' in 'a/b'", "No such file: '…/w.pt' in 'a/b'"),
        ('config="/a/b.yaml, /c/d.yaml root=/e/f (2)/g"', 'config="…/b.yaml, …/d.yaml root=…/g"'),
        ("models=[a,/b/c.py:D]", "models=[a,…/c.py:D]"),
        ("data:image/jpeg;base64,/9j/4A", None),
        ("root=/scratch/ann or /videos", "root=… or …/videos"),
        ("(log: /lab/project/work/a.log)", "(log: work/a.log)"),
        ("/lab/project/ann/a.mp4", "…/a.mp4"),
        ("test/<b>a</b>/1 at 25 frames/s, 1 / 2, https://example.org/a/b", None),
    ],
)
def test_folders_are_hidden(text, shown, monkeypatch):
    monkeypatch.setenv("LOGNAME", "ann")
    monkeypatch.setattr(Path, "cwd", lambda: Path("/lab/project"))
    assert hide_folders(f"<p>{escape(text)}</p>") == f"<p>{escape(shown or text)}</p>"


def test_pages_hide_folders_in_every_text():
    path = "/home/ann/lab/x"
    data = replace(sample(), dataset=path, caveats=[f"Labels: {path}"], failed_models={"net": f"(log: {path})"})
    for page in (render_page(data), render_table([], path)):
        assert "/home/ann" not in page and "…/x" in page
