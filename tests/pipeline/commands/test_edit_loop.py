"""After an edit of a model: what is reused, `report: table`, and the table before the page."""

import re
from dataclasses import replace
from pathlib import Path

import numpy as np
import pytest
import yaml

import features
from features.cli import main
from features.evaluate import evaluation
from features.pipeline.commands import launcher
from features.pipeline.commands.launcher import run_workflow
from features.pipeline.jobs.job import PROGRESS_FOLDER, Job
from features.pipeline.state.receipts import write_receipt
from features.pipeline.steps import report
from features.pipeline.steps.reporting import previews
from features.report.media import previews as encoding
from tests.support.in_process import in_this_process
from tests.support.lab import do, order, write_video
from tests.support.workflow import snakemake

IDEA = """
import numpy as np

def embed(clips):
    return clips.mean((1, 2, 3))

class Peak:
    reads = ("clips",)

    def __init__(self, at):
        self.at = at

    def fit(self, videos):
        return {}

    def score(self, state, video):
        return np.exp(-np.abs(np.arange(video.frames) - self.at) / 5)
"""
FIGURES = True
PAGE_FILES = ("report.html", "events.json", "events.csv", "outages.csv", "figures/roc.svg")


def config(*peaks, **more):
    models = [{"name": "idea.py:Peak", "label": f"m{row}", "at": at} for row, at in enumerate(peaks)]
    return {"features": {"clips": {"backend": "idea.py:embed", "length": 4}}, "models": models, **more}


@pytest.fixture
def idea(lab, monkeypatch):
    monkeypatch.setattr(launcher, "run_workflow", in_this_process)
    Path("idea.py").write_text(IDEA)
    (lab.videos / "labels/test").mkdir(parents=True)
    for seed, name in enumerate(("fußgänger", "läufer")):
        write_video(lab.videos / f"test/{name}.mp4", frames=100, seed=seed + 7)
        np.save(lab.videos / f"labels/test/{name}.npy", np.arange(100) > 50)
    return lab


def run(*peaks, words=(), **more):
    Path("config.yaml").write_text(yaml.safe_dump({"root": "videos", **config(*peaks, **more)}))
    return main(["run", "--cores", "1", *words])


def table_of(summary):
    return summary.partition("\n\nMost unusual")[0].partition("\n\nNothing failed")[0]


@pytest.mark.integration
def test_an_edit_encodes_no_overview_and_evaluates_no_other_model(idea, monkeypatch):
    run(70, 30)
    encoded, measured, encode, measure = [], [], encoding._encode_previews, evaluation._measure
    monkeypatch.setattr(encoding, "_encode_previews", lambda *given: encoded.extend(given[1]) or encode(*given))
    monkeypatch.setattr(evaluation, "_measure", lambda *given: measured.append(given) or measure(*given))

    def clips():
        return [spec for spec in encoded if len(spec.numbers) > 1]

    run(70, 33, 44)
    assert len(measured) == 2 and not clips()
    excerpts = re.findall(r'data-of="([^"]+)" data-times="([^"]+)"', Path("work/report.html").read_text())
    times = sorted([float(each) for each in listed.split()] for video, listed in excerpts if video == "test/läufer")
    assert [peak for _, peak, _ in times] == pytest.approx([33 / 25, 44 / 25], abs=0.15)  # smoothing flattens it
    assert all(0 <= start < peak < end <= 4 for start, peak, end in times)
    run(61, 33, 44)
    assert len(measured) == 3
    assert len(clips()) == 2 and all(set(np.diff(spec.numbers)) == {1} for spec in clips())  # the new events


@pytest.mark.integration
def test_an_event_that_the_overview_skips_gets_a_clip(idea, monkeypatch):
    monkeypatch.setattr(previews, "MAX_OVERVIEW_FRAMES", 1)
    run(70, 30)
    page = Path("work/report.html").read_text()
    assert 'class="film excerpt"' not in page and page.count("<video ") == 6


@pytest.mark.integration
def test_table_replaces_the_page_and_a_later_page_is_written(idea, capsys):
    run(70, 30)
    assert all(Path("work", name).exists() for name in PAGE_FILES)
    films = set(Path("work/films").iterdir())
    capsys.readouterr()
    assert run(20, 30, report="table") == 0
    printed, table = capsys.readouterr().out, Path("work/summary.txt").read_text()
    assert printed.endswith("\nSummary: work/summary.txt\nNothing failed.\n")
    assert re.search(r"\nm0 +([\d.]+)", printed)[1] == re.search(r"\nm0 +([\d.]+)", table)[1]
    assert not any(Path("work", name).exists() for name in PAGE_FILES) and set(Path("work/films").iterdir()) == films
    assert main(["runs"]) == 0 and "m0" in capsys.readouterr().out
    plans = set(Path("work/plans").iterdir())
    result = features.run("config.yaml", cores=1)
    assert set(Path("work/plans").iterdir()) == plans and capsys.readouterr().out == printed
    assert result.report == Path("work/summary.txt").absolute() and {"m0", "m1"} <= {
        row["model"] for row in result.rows
    }
    stored = set(Path("store/objects").rglob("*"))
    run(20, 30)
    assert all(Path("work", name).exists() for name in PAGE_FILES) and set(Path("store/objects").rglob("*")) == stored
    assert table_of(Path("work/summary.txt").read_text()) == table_of(table)
    run(20, 30, report="table")  # the page shows these results
    assert Path("work/report.html").exists()


@pytest.mark.integration
def test_a_stage_with_a_failed_video_is_not_done_and_the_failure_comes_last(idea, capsys):
    (idea.videos / "test/broken.mp4").write_bytes(b"no video")
    assert run(70, report="table") == 1
    printed = capsys.readouterr()
    assert "indexing videos: partly failed" in printed.err and "indexing videos: done" not in printed.err
    assert re.match(r"1 failure .*\n  clips  test/broken", printed.out.split("\n\n")[-1])


@pytest.mark.integration
def test_table_says_what_it_cannot_give(idea, capsys):
    assert run(70, words=["--json"], report="table") != 0
    assert "--config report=page" in capsys.readouterr().err and not Path("work").exists()
    for path in (idea.videos / "labels/test").iterdir():
        path.unlink()
    assert run(70, report="table") == 0 and "There is no table" in capsys.readouterr().out


@pytest.mark.integration
def test_the_table_is_printed_before_the_page_is_made_and_only_once(idea, monkeypatch, capsys):
    early = []

    def workflow(file, folder, cores):
        """Like the launcher, if it looks once while the previews are made."""
        plan = idea.plan(root=Path("videos"), work=Path("work"), **config(70, 30))
        for rule in order(plan):
            for batch in plan.batches.get(rule, ()):
                write_receipt(plan, do(plan, rule, batch.id))
        (plan.folder / PROGRESS_FOLDER).mkdir()
        (folder / PROGRESS_FOLDER).symlink_to((plan.folder / PROGRESS_FOLDER).absolute())
        with monkeypatch.context() as patch, pytest.raises(ZeroDivisionError):
            patch.setattr(report, "with_events", lambda *_: 1 / 0)
            report.write_report(Job(plan, "report", "report", 1))
        yield launcher.rule_progress(plan)
        early.append(capsys.readouterr().out)
        write_receipt(replace(plan, folder=folder), report.write_report(Job(plan, "report", "report", 1)))

    monkeypatch.setattr(launcher, "run_workflow", workflow)
    assert run(70, 30) == 0
    screen = early[0] + capsys.readouterr().out
    table = screen.partition("labels for 2 of 4 videos")[0]
    assert early == [table] and "\nm0  " in early[0] and screen.count("Micro AUC") == 1
    assert screen.endswith("\nEvents: work/events.csv\nReport: work/report.html\nNothing failed.\n")
    assert len(screen.splitlines()) <= 25 and max(map(len, screen.splitlines())) <= 100


@pytest.mark.direct
@pytest.mark.integration
def test_a_real_run_with_table_counts_its_work(idea, monkeypatch, capsys):
    run(70, report="table")
    monkeypatch.setattr(launcher, "run_workflow", run_workflow)
    capsys.readouterr()
    assert run(60, report="table") == 0
    printed = capsys.readouterr()
    assert re.search(r"^score +2 of 2 +1 +0 +0 ", Path("work/summary.txt").read_text(), re.MULTILINE)
    assert "scoring: done" in printed.err and "report: done" in printed.err


@pytest.mark.slow
@pytest.mark.integration
def test_a_table_names_the_model_that_failed(idea, monkeypatch, capsys, scheduler):
    monkeypatch.setattr(launcher, "run_workflow", run_workflow)
    result = features.run(root="videos", cores=1, **config(70, "text", 30, report="table"))
    assert list(result.failed) == ["m1"] and {"m0", "m2"} <= {row["model"] for row in result.rows}
    printed = capsys.readouterr()
    assert "scoring: partly failed" in printed.err and printed.out.split("\n\n")[-1].startswith("1 model failed:")
    assert "1 model failed" in result.report.read_text() and not Path("work/report.html").exists()


@pytest.mark.slow
@pytest.mark.integration
def test_snakemake_follows_the_key(idea):
    def report_jobs(report, *words):
        ran = snakemake(idea, "--cores", "1", *words, asked=config(70, 30), report=report)
        assert ran.returncode == 0, ran.stderr
        return len(re.findall(r"^report +1$", ran.stdout + ran.stderr, re.MULTILINE)) > 0

    assert report_jobs("table", "-n") and report_jobs("table") and not Path("work/report.html").exists()
    assert not report_jobs("table", "-n")
    assert report_jobs("page", "-n") and report_jobs("page") and Path("work/report.html").exists()
    assert not report_jobs("table", "-n")
