"""The report page: self-contained, fully escaped, explicit about omissions, and robust to missing data."""

import base64
import hashlib
import re
import sys
from dataclasses import replace
from itertools import pairwise

import numpy as np
import pytest
from hypothesis import given, settings
from hypothesis import strategies as st

from features.evaluate.evaluation import Evaluation
from features.evaluate.events.ranking import DescribedEvent
from features.evaluate.metrics.frame_level import MetricValue
from features.models.events import AnomalyEvent
from features.report.data import (
    PersonTimeline,
    Preview,
    ProvenanceEntry,
    ReportData,
    ReportVideo,
    VideoFailure,
    WorkStats,
)
from features.report.page import render_page, write_page
from features.report.sections.cards import MAX_CARDS
from tests.report.sample import HOSTILE, metric_values, sample, with_persons
from tests.support.pages import Page

pytestmark = pytest.mark.integration


@pytest.fixture(scope="module", params=[sample, with_persons], ids=["boxes", "persons"])
def html(request) -> str:
    return render_page(request.param())


@pytest.fixture(scope="module")
def page(html: str) -> Page:
    return Page(html)


def empty(**fields) -> ReportData:
    return ReportData(dataset="mine", config="config.yaml", when="2025-03-01", **fields)


def test_the_page_has_every_section(page: Page):
    sections = [attributes["id"] for attributes in page.all("section")]
    assert sections == ["results", "curves", "examples", "alarm-status", "timelines", "look", "videos", "more-facts"]
    folded = [attributes["id"] for attributes in page.all("details") if "id" in attributes]
    assert [name for name in folded if name not in ("alarms", "places", "windows")] == [
        "protocols", "roc", "figures", "work", "failures", "provenance", "glossary",
    ]  # fmt: skip


def test_internal_links_resolve(page: Page):
    ids = {attributes["id"] for _, attributes in page.tags if "id" in attributes}
    assert {link["href"][1:] for link in page.all("a")} <= ids


def test_no_id_occurs_twice(page: Page):
    ids = [attributes["id"] for _, attributes in page.tags if "id" in attributes]
    assert len(ids) == len(set(ids))


def test_the_page_loads_nothing(html: str, page: Page):
    assert not re.search(r"https?:|url\(|@import|<iframe|<object|\bon\w+=", html)
    for tag, attributes in page.tags:
        for name in ("src", "href", "xlink:href", "srcset", "action", "poster"):
            assert (attributes.get(name) or "#").startswith(("#", "data:")), (tag, attributes)


def test_a_policy_forbids_loading_and_other_scripts(html: str, page: Page):
    (policy,) = [meta["content"] for meta in page.all("meta") if meta.get("http-equiv") == "Content-Security-Policy"]
    script = re.search(r"<script[^>]*>(.*?)</script>", html, re.DOTALL)[1]
    digest = base64.b64encode(hashlib.sha256(script.encode()).digest()).decode()
    assert policy == (
        f"default-src 'none'; img-src data:; media-src data:; style-src 'unsafe-inline'; script-src 'sha256-{digest}'"
    )


def test_large_previews_are_stored_next_to_the_page(html: str):
    page = Page(render_page(replace(sample(), files={})))
    assert {preview["src"] for preview in page.all("video")} == {"films/a.mp4"}
    assert "Some previews are in the folder films next to this page; keep the two together." in page.text
    assert "img-src data: 'self' file:; media-src data: 'self' file:;" in str(page.all("meta"))
    assert "a single file" in html


def test_hostile_names_are_text(html: str, page: Page):
    assert html.count("<script") == 1
    assert HOSTILE in page.text


def test_undecodable_names_can_be_written(tmp_path):
    write_page(tmp_path / "report.html", sample())
    assert "Test/caf\\udce9" in (tmp_path / "report.html").read_text(encoding="utf-8")


def test_bidirectional_overrides_are_made_visible(html: str):
    assert "\u202e" not in html
    assert "\\u202egnp" in html


@settings(max_examples=15)
@given(st.text(alphabet=st.characters(), min_size=1))
def test_text_is_escaped_in_every_field(text: str):
    hostile = f"<b onload='x'>\"&{text}"
    data = ReportData(
        dataset=hostile,
        config=hostile,
        when=hostile,
        videos=[
            ReportVideo(
                hostile,
                3,
                curves={hostile: np.arange(3.0)},
                auc=MetricValue(None, hostile),
                moments={hostile: [DescribedEvent(AnomalyEvent(0, 2, 1, 1.0), hostile)]},
                film=Preview("a.mp4", "a.jpg", 9, 16),
                trouble=hostile,
            )
        ],
        scorers=[hostile],
        failures=[VideoFailure(hostile, hostile, hostile)],
        provenance=[ProvenanceEntry(hostile, {hostile: hostile}, hostile, {hostile: hostile}, {hostile: hostile})],
        software={hostile: hostile},
    )
    page = Page(render_page(data))
    assert page.all("b") == []
    assert all("onload" not in attributes for _, attributes in page.tags)


@pytest.mark.parametrize("data", [sample, with_persons], ids=["boxes", "persons"])
def test_equal_data_give_equal_pages(data):
    assert render_page(data()) == render_page(data())


def test_images_and_charts_have_text_alternatives(page: Page):
    assert all(image["alt"] for image in page.all("img"))
    assert all(preview["aria-label"] and preview["poster"] for preview in page.all("video"))
    assert all(field["aria-label"] for field in page.all("input") if field["type"] == "range")
    assert all(chart["aria-label"] for chart in page.all("svg") if chart["class"] in ("chart", "curves", "lanes"))


def test_tables_have_captions_and_scopes(page: Page):
    assert len(page.all("caption")) == len(page.all("table"))
    assert all(head["scope"] in ("col", "row", "rowgroup") for head in page.all("th"))


def test_headings_skip_no_levels(page: Page):
    levels = [int(tag[1]) for tag, _ in page.tags if re.fullmatch(r"h\d", tag)]
    assert levels[0] == 1
    assert levels.count(1) == 1
    assert all(after <= before + 1 for before, after in pairwise(levels))


def test_margin_over_the_best_baseline_is_shown(page: Page):
    assert re.search(r"\+\d+\.\d\d points over widest box", page.text)
    assert "does not beat" not in page.text


def test_model_below_a_baseline_is_flagged():
    assert "does not beat widest box" in Page(render_page(sample(model_beats=False))).text


def test_published_protocol_states_its_defect(page: Page):
    assert "as published, with a known defect" in page.text
    assert "the filter runs across the borders of videos" in page.text


def test_an_undefined_auc_says_why(page: Page):
    assert "AUC undefined: only normal frames" in page.text


def test_every_undefined_metric_has_a_footnote():
    data = with_persons()
    evaluation = data.evaluation
    rows = [replace(row, metrics={**row.metrics, **metric_values(ap="only normal frames")}) for row in evaluation.rows]
    alarms = [replace(evaluation.alarms[0], detections=MetricValue(None, "no abnormal frame"))]
    places = [
        replace(place, metrics={**place.metrics, **metric_values(rbdc="no abnormal region")})
        for place in evaluation.places
    ]
    undefined = replace(evaluation, rows=tuple(rows), alarms=tuple(alarms), places=tuple(places))
    page = Page(render_page(replace(data, evaluation=undefined)))
    for why in ("only normal frames", "no abnormal frame", "no abnormal region"):
        assert f"undefined: {why}" in page.text
    ids = {attributes["id"] for _, attributes in page.tags if "id" in attributes}
    assert {link["href"][1:] for link in page.all("a")} <= ids


def test_scores_are_shown_without_labels():
    curves = {"net": np.sin(np.arange(200) / 20), "other": np.zeros(200)}
    events = {
        "net": [
            DescribedEvent(AnomalyEvent(150, 170, 157, 1.0), "too fast"),
            DescribedEvent(AnomalyEvent(20, 40, 31, 0.9)),
        ]
    }
    video = ReportVideo("clip", 200, "test", 8.0, np.arange(200) / 25, curves=curves, moments=events)
    html = render_page(
        empty(
            videos=[video],
            scorers=["net", "other"],
            labelling="write some",
            evaluation=Evaluation(notes=("net reads flow of a network that was never trained",)),
        )
    )
    text = " ".join(Page(html).text.split())
    assert "Nothing was scored" not in text
    assert "1 test video scored by net, other" in text
    assert "There are no metrics because no test video has labels. To get metrics, write some;" in text
    assert "net reads flow of a network that was never trained" in text
    assert "There are no alarms because no normal videos were held out to set a threshold." in text
    assert "clip, 0:06.0 to 0:06.8" in text and "clip, 0:00.8 to 0:01.6" in text and "too fast" in text
    assert "abnormal (ground truth)" not in text


def test_events_use_verbal_descriptions_if_available():
    event = DescribedEvent(AnomalyEvent(150, 170, 157, 35.125), "too fast", amount="3.1 times the usual speed here")
    curves = {"unusual": np.linspace(0, 35.125, 200)}
    video = ReportVideo("clip", 200, "test", curves=curves, moments={"unusual": [event]}, remarks=["the camera moves"])
    remark = "there are no normal videos"
    notes = Evaluation(notes=(f"unusual: {remark}", "a note"))
    data = empty(videos=[video], scorers=["unusual"], evaluation=notes, labelling="x", remarks={"unusual": [remark]})
    text = Page(render_page(data)).text
    assert text.count("3.1 times the usual speed here") == 2 and "35.1" not in text
    assert text.count(remark) == 1 and "a note" in text and "--normal" in text
    assert text.count("the camera moves") == 1 and "Nothing stands out" not in text
    assert (
        "Nothing stands out" in Page(render_page(replace(data, videos=[replace(video, moments={"unusual": []})]))).text
    )
    assert "Nothing stands out" not in Page(render_page(replace(data, videos=[replace(video, moments={})]))).text


@pytest.mark.parametrize(("limit", "said"), [(2.6, "5 alarms in 5 of 6 videos."), (99.0, "No alarms.")])
def test_page_states_the_number_of_alarms(limit, said):
    data = sample()
    page = Page(render_page(replace(data, thresholds={"lbrspr": replace(data.thresholds["lbrspr"], value=limit)})))
    assert said in page.text and "no false alarms in 12 min 00 s of held-out normal footage" in page.text


def test_unscored_video_has_a_preview_and_a_reason():
    video = ReportVideo("clip", 9, film=Preview("films/a.mp4", "films/a.jpg", 9, 16), trouble="no poses were found")
    page = Page(render_page(empty(videos=[video])))
    assert "no poses were found" in page.text and len(page.all("video")) == 1


def test_person_model_results_are_shown():
    page = Page(render_page(with_persons()))
    for text in (
        "The threshold is set on normal training data only",
        "99 % of the scores of normal training data are below it",
        "alarm threshold of lbrspr",
        "regions are the connected parts of the masks",
        "window rule sound",
        "gaps end a window",
        "the 12 highest-scoring of 23 people",
    ):
        assert text in page.text, text
    assert sum(chart.get("class") == "lanes" for chart in page.all("svg")) == 6


def test_person_sections_are_omitted_without_a_person_model():
    page = Page(render_page(sample()))
    assert not re.search("Alarms at|window rule|per-person score|RBDC", page.text)


@pytest.mark.parametrize(
    ("splits", "said"),
    [(["test"], "1 test video"), (["test"] * 3, "3 test videos"), (["", ""], "2 videos")],
)
def test_header_says_which_videos_it_counts(splits, said):
    videos = [ReportVideo(str(number), 1, split=split) for number, split in enumerate(splits)]
    assert re.search(rf"\s{said} ·", Page(render_page(empty(videos=videos))).text)


def test_failures_are_listed_with_their_reasons(page: Page):
    assert "no frame could be decoded: moov atom not found" in page.text


def test_recipes_keys_and_software_are_listed(page: Page):
    for text in ('"preset": "medium"', "a3" * 32, "c4" * 32, "2.13.0"):
        assert text in page.text


def test_videos_without_labels_are_shown_without_shading():
    video = ReportVideo("clip", 40, curves={"m": np.linspace(0, 1, 40)})
    html = render_page(empty(videos=[video]))
    assert "no ground truth" in html
    assert 'class="shade"' not in html


def test_a_run_of_features_only_says_so():
    page = Page(render_page(replace(empty(videos=[ReportVideo("a", 10)]), work=sample().work)))
    assert "Features were extracted from 1 video; nothing was scored." in page.text


def test_empty_dataset_has_a_page():
    page = Page(render_page(empty()))
    assert "This dataset has no test videos." in page.text
    assert page.all("svg") == []


def test_dataset_is_not_called_empty_if_all_videos_failed():
    page = Page(render_page(empty(failures=[VideoFailure("clip", "index", "it is a Git LFS pointer")])))
    assert "No test video could be used; see the failures below." in page.text


def test_a_run_that_reused_everything_says_so():
    work = [replace(row, computed=0, reused=5) for row in sample().work]
    assert "Nothing was computed: all 35 artifacts came from the store" in Page(render_page(empty(work=work))).text


@pytest.mark.parametrize(
    "scores", [[np.nan] * 5, [np.inf, 0, 1, -np.inf, np.nan], [2.0] * 5], ids=["nan", "inf", "flat"]
)
def test_degenerate_scores_render(scores):
    render_page(empty(videos=[ReportVideo("v", 5, curves={"m": np.array(scores)})]))


@pytest.mark.parametrize("frames", [0, 1, 2])
def test_tiny_videos_render(frames):
    labels = np.ones(frames, np.int8)
    render_page(empty(videos=[ReportVideo("v", frames, labels=labels, curves={"m": np.zeros(frames)})]))


@pytest.mark.slow
def test_a_thousand_videos_stay_below_ten_megabytes():
    rng = np.random.default_rng(0)
    labels = (np.arange(3000) // 100 % 2).astype(np.int8)
    events = {"a": [DescribedEvent(AnomalyEvent(10, 90, 50, 1.0), "too fast")] * 3}
    preview = Preview("films/a.mp4", "films/a.jpg", 225, 400, 120.0)
    videos = [
        ReportVideo(
            f"{index:04d}", 3000, labels=labels, auc=MetricValue(0.5), curves=_walks(rng), moments=events, film=preview
        )
        for index in range(1000)
    ]
    videos = [replace(video, persons=_restless(rng)) for video in videos[:24]] + videos[24:]
    failures = [VideoFailure(f"{index}", "flow", "reason " * 10) for index in range(1000)]
    html = render_page(empty(videos=videos, failures=failures, scorers=["a"]))
    assert len(html.encode()) < 10_000_000
    assert html.count('<figure class="card"') == MAX_CARDS
    assert "Showing the 500 highest-scoring of 1,000 videos." in html
    assert "Showing the first 200 of 1,000" in html


def _walks(rng: np.random.Generator) -> dict[str, np.ndarray]:
    return {name: rng.normal(size=3000).astype(np.float32) for name in ("a", "b", "c")}


def _restless(rng: np.random.Generator) -> list[PersonTimeline]:
    return [PersonTimeline(person, np.arange(3000), rng.random(3000)) for person in range(40)]


def test_labels_and_scores_must_fit_the_frames():
    with pytest.raises(ValueError, match=r"video 'v' has 4 frames but labels of shape \(3,\)"):
        ReportVideo("v", 4, labels=np.zeros(3, np.int8))


def test_writing_replaces_the_page_atomically(tmp_path):
    path = tmp_path / "deep" / "report.html"
    write_page(path, empty())
    write_page(path, sample())
    assert [entry.name for entry in path.parent.iterdir()] == ["report.html"]
    assert path.read_text(encoding="utf-8") == render_page(sample())
    assert path.stat().st_mode & 0o400


def test_work_is_drawn_as_shares_of_the_total_without_matplotlib(monkeypatch):
    monkeypatch.setitem(sys.modules, "matplotlib", None)
    page = Page(render_page(empty(work=[WorkStats("flow", 0, 1, 0, 0.0, 300), WorkStats("boxes", 0, 1, 0, 0.0, 100)])))
    shares = [float(cell["style"].removeprefix("--share:")) for cell in page.all("td") if "style" in cell]
    assert shares == [0, 0.75, 0, 0.25]
