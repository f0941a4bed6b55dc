"""The screen that ends a run: its size, its marks and columns, and what it may not leave out."""

import re
from dataclasses import replace

import pytest

from features.cli import main
from features.evaluate.evaluation import LocalisationResult
from features.evaluate.metrics.frame_level import MetricValue
from features.pipeline.commands import launcher
from features.report.data import VideoFailure, WorkStats
from features.report.screen.content import build_screen
from features.report.screen.layout import wrap
from features.report.screen.table import table_lines
from tests.report.scored_report import report
from tests.support.in_process import in_this_process
from tests.support.lab import write_video


@pytest.fixture(scope="module")
def data():
    return report(8, net=4, cheat=9, weak=-1)


def with_rows(data, change):
    return replace(data, evaluation=replace(data.evaluation, rows=tuple(map(change, data.evaluation.rows))))


def test_each_caveat_is_a_mark_at_its_numbers_and_has_one_note(data):
    marked = with_rows(data, lambda row: replace(row, caveats=(*row.caveats, *["few videos"] * (row.role == "model"))))
    text = wrap(table_lines(marked, "d"))
    marks = dict(re.findall(r"^(\w+).*\d (\[[\d,]+\])", text, re.MULTILINE))
    assert marks == {"net": "[1]", "weak": "[1]", "cheat": "[1,2]"}
    assert re.findall(r"^\[.*", text, re.MULTILINE) == ["[1] few videos", "[2] trained on test labels"]
    assert text.count("cheat") == 1 and "weak does not beat" in text and re.search("net is .*: significant", text)


@pytest.mark.parametrize("caveats", [(), ("8 of 12 test videos",), ("1,600 of 1,610 training videos",)])
def test_missing_videos_are_a_mark_or_a_note_but_not_both(data, caveats):
    missing = "Ped2: only 8 of 12 test clips (missing: 9-12); results are not comparable with published ones"
    labels = "Ped2: 5 frames are abnormal, so results are not comparable with published ones"
    marked = with_rows(data, lambda row: replace(row, caveats=caveats))
    text = build_screen(marked, [table_lines(marked, "d")], [missing, labels], unchecked=False).format([])
    assert labels in text and (missing in text) != bool(caveats) and all(caveat in text for caveat in caveats)


def test_empty_and_repeated_columns_are_hidden_and_rbdc_is_a_mean_over_seeds(data):
    def titles(data):
        return re.split("  +", table_lines(data, "d")[1].strip())

    def all_abnormal(row):
        changed = {"auc_abnormal": row.metrics["micro_auc"], "video_level_auc": MetricValue()}
        return replace(row, metrics={**row.metrics, **changed})

    assert titles(data) == ["Micro AUC", "95 % interval", "AP", "Abnormal AUC", "Video AUC"]
    places = [LocalisationResult(f"net {seed}", "model", {"rbdc": MetricValue(seed / 10)}) for seed in range(3)]
    data = with_rows(replace(data, evaluation=replace(data.evaluation, places=places)), all_abnormal)
    assert titles(data) == ["Micro AUC", "95 % interval", "AP", "RBDC"] and table_lines(data, "d")[2].endswith(" 10.0")


def test_a_long_name_continues_below_its_numbers(data):
    named = with_rows(data, lambda row: replace(row, system=row.system.replace("weak", "q" * 150)))
    rows = [line for line in table_lines(named, "d") if "q" in line and "beat" not in line]
    assert max(map(len, rows)) <= 100 and "".join(rows).count("q") == 150 and re.match(r"q+  \d", rows[0])


def test_warnings_stay_whole_and_failures_come_last(data):
    warnings = [f"{start} {'advice ' * 20}ends." for start in ("Unscored people:", "Missed people:", "Imported boxes")]
    data = replace(
        data,
        caveats=warnings,
        work=[WorkStats("flow", 5, 3, 2000, 1.0, 1000, 8, 2008)],
        failures=[VideoFailure(f"v{number}", "index", "no video\x1b") for number in range(2000)],
        failed_models={"mine": f"{'why ' * 20}(log: my logs/train.log)"},
    )
    screen = build_screen(data, [["d"]], [f"note {number}" for number in range(50)], unchecked=False)
    text = screen.format(["Report: r"], ["next"])
    assert len(text.splitlines()) <= 30 and max(map(len, text.splitlines())) <= 100 and "\x1b" not in text
    assert all(warning in " ".join(text.split()) for warning in warnings)
    assert "and 45 more in summary.txt" in text and "and 1,995 more in summary.txt" in text
    assert "1 feature for 8 of 2,008 videos: 5 computed" in text
    assert "Report: r\n\n2,000 failures" in text and text.endswith(" (log: my logs/train.log)")


@pytest.mark.parametrize("unchecked", [False, True])
def test_unchecked_footage_gets_no_all_clear(data, unchecked):
    assert build_screen(data, [], [], unchecked).format([]).endswith("Nothing failed.") != unchecked


@pytest.mark.integration
def test_a_labelled_run_leaves_alarms_and_cameras_to_its_files(tmp_path, monkeypatch, capsys):
    monkeypatch.chdir(tmp_path)
    monkeypatch.setattr(launcher, "run_workflow", in_this_process)
    for seed, (name, speed) in enumerate({"train/a": 1, "test/normal/b": 1, "test/abnormal/c": 4}.items()):
        write_video(tmp_path / f"videos/{name}.mp4", frames=50, speed=speed, seed=seed)
    assert main(["run", "videos"]) == 0
    screen = capsys.readouterr().out.replace(str(tmp_path), "").lower()
    summary = (tmp_path / "work/videos/summary.txt").read_text().lower()
    assert "auc" in screen and "nothing failed" in screen
    assert all(word in summary and word not in screen for word in ("alarm", "camera", "most unusual"))
