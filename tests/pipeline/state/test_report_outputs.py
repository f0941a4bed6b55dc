"""The files of a work folder's report."""

import json

import pytest

from features.pipeline.state.report_outputs import OUTPUT_LIST, has_outputs, read_screen, record_outputs
from features.report.screen.layout import Screen


@pytest.mark.parametrize(("folder_mode", "mode"), [(0o2770, 0o664), (0o755, 0o644), (0o1777, 0o644)])
def test_only_a_group_that_shares_the_work_folder_can_replace_its_report(tmp_path, folder_mode, mode):
    tmp_path.chmod(folder_mode)
    (summary := tmp_path / "summary.txt").write_text("results")
    summary.chmod(0o644)
    record_outputs(tmp_path, "digest", [], Screen([], "", [], unchecked=False))
    assert summary.stat().st_mode & 0o777 == mode


@pytest.mark.parametrize("unreadable", [{}, {"screen": None}, {"screen": {"lines": []}}])
def test_a_report_whose_screen_cannot_be_read_is_not_current(tmp_path, unreadable):
    (tmp_path / "summary.txt").write_text("results")
    screen = Screen([["title"]], "3 reused", [], unchecked=False)
    record_outputs(tmp_path, "digest", [], screen)
    assert has_outputs(tmp_path, "digest") and read_screen(tmp_path) == screen

    (tmp_path / OUTPUT_LIST).write_text(json.dumps({"report": "digest", "sizes": {}, **unreadable}))
    assert not has_outputs(tmp_path, "digest")
