"""`features runs`: the table of runs, its filters, its HTML page and run comparison."""

import json
import re
from collections.abc import Mapping
from dataclasses import replace
from datetime import datetime
from pathlib import Path
from typing import Any

import numpy as np
import pytest

from features.evaluate.curves import write_curves
from features.evaluate.evaluation import Evaluation, ResultRow, System, evaluate
from features.evaluate.metrics.frame_level import MetricValue
from features.evaluate.protocols import find_protocols
from features.evaluate.recipe import EvaluationRecipe
from features.report.results.tables import SeedFamily
from features.report.runs.compare import RunComparison
from features.report.runs.page import format_change
from features.report.runs.rows import StoredRun as StoredRun
from features.store.digest import digest
from features.store.manifest import Manifest
from features.store.store import Store
from tests.support.commands import Run, commands

LABELS = {"a": np.array([0, 0, 1, 1, 0]), "b": np.array([0, 1, 1, 0, 0])}
GOOD = {"a": [1, 0, 3, 2, 1], "b": [0, 3, 2, 1, 1]}
POOR = {"a": [3, 0, 2, 1, 0], "b": [0, 3, 2, 1, 1]}  # worse only in video a
BASELINE = {"a": [0, 1, 1, 0, 0], "b": [1, 1, 1, 0, 0]}
START_TIME = datetime(2026, 1, 1).timestamp()


def recipe(kind: str, backend: str, **parameters: Any) -> dict[str, Any]:
    return {"kind": kind, "backend": backend, "version": 1, "parameters": parameters}


def models(epochs: int, *seeds: int) -> dict[str, Any]:
    return {f"net {seed}": recipe("model", "net", epochs=epochs, seed=seed) for seed in seeds}


def systems(scored: Mapping[str, Mapping[str, list[int]]]) -> list[System]:
    roles = {name: "baseline" if name == "width" else "model" for name in scored}
    by_video = {name: {video: np.array(row, float) for video, row in rows.items()} for name, rows in scored.items()}
    return [System(name, roles[name], by_video[name]) for name in scored]  # type: ignore[arg-type]


def add_run(
    store: Store,
    config: str,
    scored: Mapping[str, Mapping[str, list[int]]],
    made: Mapping[str, Any],
    *,
    flow: str = "medium",
    dataset: str = "ped2",
    day: int = 0,
) -> Manifest:
    """Store the evaluation and the manifest of a run."""
    listed = systems({**scored, "width": BASELINE})
    result = evaluate(listed, LABELS, find_protocols(["raw", "per-video-minmax"]))
    key = digest("evaluation", [config, dataset, flow, sorted(made)])
    evaluation = EvaluationRecipe(protocols={"raw": 1}, baselines={}, oracles={})
    with store.create("evaluation", key, recipe=evaluation, inputs={"sources": []}, names=list(LABELS)) as out:
        write_curves(out, listed, LABELS, {video: len(row) for video, row in LABELS.items()})
        out.note(result=result.to_json(), systems=[system.name for system in listed])
    frames = recipe("frames", "video", fps=25)
    features = [frames, recipe("flow", "dis", frames=frames, quality=flow, weights={"name": "w", "path": f"/{day}"})]
    features.append(recipe("objects", "boxes", flow=features[1]))
    named = {
        "evaluation": {dataset: key},
        "scores": {f"{dataset}/{name}": digest("scores", [key, name]) for name in made},
    }
    root = Manifest("mine", "user", "/p", START_TIME + 86400 * day, {dataset: {}}, {}, named, config, recipes=key)
    root = replace(root, frozen={"features": features, "models": dict(made)})
    store.write_manifest(root.name, root)
    return root


@pytest.fixture(scope="module")
def folder(tmp_path_factory: pytest.TempPathFactory) -> Path:
    """Three configs. The first has two seeds and an earlier version with fewer epochs."""
    folder = tmp_path_factory.mktemp("runs")
    store = Store(folder / "store", create=True)
    before = add_run(store, "one.yaml", {"net 0": POOR}, models(2, 0), day=1)
    store.write_manifest(before.earlier_name, before)
    add_run(store, "one.yaml", {"net 0": GOOD, "net 1": POOR}, models(9, 0, 1), day=2)
    two = add_run(
        store, "two.yaml", {"sharp": GOOD}, {"sharp": recipe("model", "net", epochs=9, seed=0)}, flow="fine", day=3
    )
    store.write_manifest(two.pin_name, two)  # a pin does not count as another run
    add_run(store, "other.yaml", {"net 0": GOOD}, models(9, 0), dataset="avenue", day=4)
    return folder


@pytest.fixture
def runs(folder: Path, monkeypatch: pytest.MonkeyPatch, capsys: pytest.CaptureFixture[str]) -> Run:
    """Run commands in that folder."""
    monkeypatch.chdir(folder)
    return commands(capsys)


def listed_runs(run: Run, *words: str) -> list[tuple[str, str]]:
    """Return the (config, model) of each row."""
    return [(row["config"], row["model"]) for row in json.loads(run("runs", *words, "--json")[1])]


ONE, TWO, OTHER, EARLIER = ("one.yaml", "net"), ("two.yaml", "sharp"), ("other.yaml", "net 0"), ("one.yaml", "net 0")


@pytest.mark.parametrize(
    ("words", "rows"),
    [
        ((), [OTHER, TWO, ONE]),  # by dataset, then best first
        (("ped2",), [TWO, ONE]),
        (("--model", "NET"), [OTHER, ONE]),
        (("--since", "2026-01-04"), [OTHER, TWO]),
        (("--sort", "newest", "--earlier"), [OTHER, TWO, ONE, EARLIER]),
        (("--sort", "config"), [ONE, OTHER, TWO]),
        (("--sort", "model"), [ONE, OTHER, TWO]),
        (("--config-file", "/p/two.yaml"), [TWO]),
        (("--protocol", "hf2vad"), []),
    ],
)
def test_runs_are_sorted_and_filtered(runs: Run, words: tuple[str, ...], rows: list[tuple[str, str]]) -> None:
    assert listed_runs(runs, *words) == rows


def test_seeds_are_one_row_with_mean_deviation_and_best_baseline(runs: Run) -> None:
    code, out, _ = runs("runs", "ped2", "--protocol", "per-video-minmax")
    (line,) = [line for line in out.splitlines() if "one.yaml" in line]
    assert code == 0 and re.search(
        r"per-video-minmax +one.yaml +net, 2 seeds +\d\d.\d\d ± \d+.\d\d +\d\d.\d\d width", line
    )


def test_page_has_a_row_per_run_and_all_metrics(runs: Run) -> None:
    runs("runs", "--earlier", "--html", "runs.html")
    page = Path("runs.html").read_text(encoding="utf-8")
    body = page[page.index("<tbody>") : page.index("</tbody>")]
    assert body.count("<tr>") == 4 and "earlier version" in body and "2 seeds" in body
    assert all(title in page for title in ("Micro AUC", "Macro AUC", "EER")) and "http" not in page.replace(
        "http-equiv", ""
    )


def test_two_runs_are_compared_by_metric_recipe_and_video(runs: Run) -> None:
    code, out, _ = runs("runs", "--compare", "one.yaml", "sharp", "--html", "compare.html")
    page = Path("compare.html").read_text(encoding="utf-8")
    assert code == 0 and out.count("best baseline") == 2  # protocols
    recipe = out[out.index("\nrecipe") : out.index("\nvideos")].split("\n")[2:-1]
    assert recipe == ["  flow  quality: medium -> fine"]  # omits the weights path and the derived objects
    assert re.search(r"\n  \+\d+.\d\d  a$", out)  # video b did not change
    assert "<td>medium</td><td>fine</td>" in page and page.count('<svg class="curves"') == 1


def test_run_is_compared_with_an_earlier_version_of_its_config(runs: Run) -> None:
    rows = json.loads(runs("runs", "ped2", "--earlier", "--sort", "newest", "--json")[1])
    result = json.loads(runs("runs", "--compare", rows[2]["run"][:9], rows[1]["run"][:9], "--json")[1])
    assert [each["path"] for each in result["recipes"]["model"]] == ["epochs"] and result["recipes"].keys() == {"model"}


def test_runs_without_metrics_can_be_compared() -> None:
    row = ResultRow("net", "model", "raw", {"micro_auc": MetricValue(None, "only normal frames")})
    run = StoredRun("", "ped2", "", Evaluation(), {"raw": SeedFamily((row,))}, Manifest("p", "u", "/p", 0.0))
    (step,) = RunComparison(run, run).figures("raw")
    assert format_change("raw", step) == "Micro AUC is undefined in one of the runs under the protocol “raw”."


@pytest.mark.parametrize(
    ("words", "says"),
    [
        (("--compare", "sharp", "blunt"), "no run matches 'blunt'; list them with `features runs`"),
        (("--compare", "one.yaml", "sharp"), ""),
        (("--compare", "net 0", "sharp"), "'net 0' matches 2 runs: "),
        (("--compare", "other.yaml", "sharp"), "cannot compare results on avenue and ped2"),
        (("--metric", "auc"), "the table has no metric 'auc'"),
        (("--protocol", "raww"), "the table has no protocol 'raww'"),
    ],
)
def test_errors_are_one_line(runs: Run, words: tuple[str, ...], says: str) -> None:
    code, _, err = runs("runs", *words)
    assert (code, says in err) == (2 if says else 0, True)


def test_a_terminal_gets_only_the_latest_of_many_runs(runs: Run, monkeypatch: pytest.MonkeyPatch) -> None:
    def configs(*options: str) -> set[str]:
        return set(re.findall(r"(\w+)\.yaml", runs("runs", *options)[1]))

    monkeypatch.setattr("features.cli.shared.output.SCREEN_ROWS", 2)
    assert configs() == {"one", "two", "other"}
    latex = runs("runs", "--latex")

    monkeypatch.setattr("sys.stdout.isatty", lambda: True)
    assert configs() == {"two", "other"}
    assert "only the latest 2 of 3 runs" in runs("runs")[1]
    assert configs("--json") == configs("--csv") == {"one", "two", "other"}
    assert runs("runs", "--latex") == latex
