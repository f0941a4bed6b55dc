"""The report: one HTML page, made from `ReportData` alone."""

import base64
import json
from collections.abc import Iterator, Mapping, Sequence
from functools import partial
from pathlib import Path

import numpy as np
from markupsafe import Markup

from features.evaluate.evaluation import Evaluation, Place, Row
from features.report import cards, charts, feature_graph, results
from features.report.charts import Curve, Look
from features.report.columns import HEADLINE, Metric, columns, figure_of, place_columns, value_of
from features.report.data import ReportData, Video, Work
from features.report.day import day_charts
from features.report.results import Table
from features.report.summary import total
from features.report.templates import rendered
from features.utils import formatting as text
from features.utils.atomic import write_text

LISTED_VIDEOS = 2000
LISTED_FAILURES = 200
LISTED_KEYS = 20


def write(path: Path, data: ReportData) -> None:
    """Write the page to `path`. Readers never see a part of it."""
    write_text(path, render(data))


def render(data: ReportData) -> str:
    """The page as HTML. It loads no script, font or picture from elsewhere. Equal data give equal pages."""
    drawn = _looks(data)
    shown = cards.Videos(data, drawn)
    tables, places = results.tables(data), results.place_table(data.evaluation)
    metrics = columns(data.evaluation)
    beside = {path for path in media_paths(data) if path not in data.files}
    return rendered(
        "report.html",
        data=data,
        evaluation=data.evaluation,
        facts=_facts(data),
        failed=len({failure.video for failure in data.failures}),
        scenes=shown.scenes(),
        cards=shown.cards(),
        days=day_charts(data.days),
        legend=shown.legend(),
        heat=cards.heat_legend(data),
        address=partial(_address, data.files),
        beside=next((path.partition("/")[0] for path in sorted(beside)), ""),
        origins="data: 'self' file:" if beside else "data:",
        headline=results.headline(data),
        beaten=results.beaten(data),
        unjudged=results.unjudged(data),
        unsaid=_unsaid(data),
        judged=_judged(data),
        scored=sum(bool(video.curves) for video in data.videos),
        short=results.short_table(data),
        metrics=metrics,
        tables=tables,
        seeds=results.seed_tables(data),
        numbers={table.protocol: number for number, table in enumerate(tables, start=1)},
        untrained={model.name: model.untrained for model in (*data.baselines, *data.models)},
        ground_truth={model.name: model.ground_truth for model in (*data.baselines, *data.models)},
        classes=results.class_rows(data.evaluation),
        cameras=results.camera_rows(data.evaluation),
        notes=_notes(data.evaluation, tables, metrics, places),
        figure_of=figure_of,
        rocs=list(_rocs(data.evaluation, drawn)),
        places=places,
        place_metrics=place_columns(data.evaluation),
        videos=data.videos[:LISTED_VIDEOS],
        total=total(data.work),
        work_charts=_work_charts(data.work) if data.work else [],
        failures=data.failures[:LISTED_FAILURES],
        provenance=[
            (entry, json.dumps(entry.recipe, indent=2, ensure_ascii=False, sort_keys=True)) for entry in data.provenance
        ],
        listed_keys=LISTED_KEYS,
        features_only=data.features_only,
        graph=feature_graph.layout(data.features.nodes) if data.features else None,
        node_size=(feature_graph.WIDTH, feature_graph.HEIGHT),
        clock=text.clock,
    )


def film_paths(videos: Sequence[Video]) -> list[str]:
    """The files that the page shows of these videos."""
    films = [film for video in videos for film in (video.film, *video.clips.values()) if film]
    return [path for film in films for path in (film.mp4, film.jpeg) if path]


def media_paths(data: ReportData) -> list[str]:
    """All files that the page shows: the videos' films and the features' images."""
    return [*film_paths(data.videos), *(data.features.images if data.features else ())]


def _address(files: Mapping[str, bytes], path: str) -> Markup | str:
    """Where the browser finds a film or its picture: in the page itself, or beside it."""
    if path not in files:
        return path
    kind = "video/mp4" if path.endswith(".mp4") else "image/jpeg"
    return Markup("data:{};base64,{}").format(kind, Markup(base64.b64encode(files[path]).decode("ascii")))  # noqa: S704


def _judged(data: ReportData) -> str:
    """The system and the protocol that the videos' AUCs belong to, in words; "" if nobody was judged."""
    rows = results.headline_rows(data.evaluation)
    return next((f"{row.system} under {row.protocol}" for row in rows if row.system in data.scorers[:1]), "")


def _unsaid(data: ReportData) -> list[str]:
    """The notes of the evaluation, without what the page says of the moments already."""
    said = {f"{scorer}: {remark}" for scorer, remarks in data.remarks.items() for remark in remarks}
    return [note for note in data.evaluation.notes if note not in said]


def _facts(data: ReportData) -> list[str]:
    """The line of facts below the title."""
    if data.features and data.features_only:
        return [text.count(data.features.videos, "video"), "no model", data.config, data.when]
    splits = [video.split for video in data.videos if video.split]
    videos = text.count(len(data.videos), f"{splits[0]} video" if len(set(splits)) == 1 else "video")
    if len(set(splits)) > 1:
        videos += " (" + ", ".join(f"{splits.count(split):,} {split}" for split in dict.fromkeys(splits)) + ")"
    seconds = sum(video.seconds or 0.0 for video in data.videos)
    frames = text.count(sum(video.frames for video in data.videos), "frame")
    return [videos, *([text.duration(seconds)] if seconds else []), frames, data.config, data.when]


def _notes(
    evaluation: Evaluation, tables: Sequence[Table[Row]], metrics: Sequence[Metric], places: Table[Place]
) -> dict[str, int]:
    """Footnote -> its number: first the notes on systems, then why figures are undefined."""
    rows = [row for table in tables for row in table.rows]
    figures = [figure_of(row, metric) for row in rows for metric in metrics]
    figures += [figure_of(row, metric) for row in places.rows for metric in place_columns(evaluation)]
    figures += [figure for found in evaluation.alarms for figure in (found.false_alarms, found.detections)]
    alarms = [found.figures for found in evaluation.alarms]
    figures += [figure for found in alarms for figure in (found.false_alarms, found.found, found.delay)]
    by_class = [found for row in results.class_rows(evaluation) for found in row.classes.values()]
    figures += [found.alone for found in by_class] + [found.with_normal for found in by_class]
    figures += [figure for row in results.camera_rows(evaluation) for figure in row.cameras.values()]
    undefined = [f"undefined: {figure.reason}" for figure in figures if figure.value is None and figure.reason]
    listed = dict.fromkeys([*(note for row in rows for note in row.notes), *undefined])
    return {note: number for number, note in enumerate(listed, start=1)}


def _looks(data: ReportData) -> dict[str, Look]:
    """One look per scorer for the whole page. A name that has only curves counts as a model."""
    baselines = dict.fromkeys(row.system for row in data.evaluation.rows if row.role != "model")
    names = [row.system for row in data.evaluation.rows] + [name for video in data.videos for name in video.curves]
    return charts.looks([name for name in dict.fromkeys(names) if name not in baselines], list(baselines))


def _rocs(
    evaluation: Evaluation, drawn: Mapping[str, Look]
) -> Iterator[tuple[str, Markup, list[tuple[Markup, str, str]]]]:
    """Each protocol with its ROC chart and the legend: (swatch, name, AUC text)."""
    curves = [row for row in evaluation.rows if row.fpr]
    for protocol in dict.fromkeys(row.protocol for row in curves):
        rows = results.best_first([row for row in curves if row.protocol == protocol])
        figures = [(row.system, text.percent(value_of(row, HEADLINE) or 0.0)) for row in rows]
        label = f"ROC curves under {protocol}; AUC in per cent: " + ", ".join(f"{n} {auc}" for n, auc in figures)
        lines = [Curve(np.array(row.fpr), np.array(row.tpr), drawn[row.system]) for row in rows]
        chart = charts.roc(lines, text.printable(label))
        yield protocol, chart, [(charts.swatch(drawn[name]), name, auc) for name, auc in figures]


def _work_charts(rows: Sequence[Work]) -> list[Markup]:
    """The time and the size of each feature, as bars."""
    second, time_unit = text.seconds_unit(max(row.seconds for row in rows))
    byte, size_unit = text.bytes_unit(max(row.bytes for row in rows))
    return [
        charts.bars(
            {text.printable(row.feature): row.seconds / second for row in rows},
            [text.duration(row.seconds) for row in rows],
            f"time computing in this run ({time_unit})",
            "Time per feature; the table above has the figures",
        ),
        charts.bars(
            {text.printable(row.feature): row.bytes / byte for row in rows},
            [text.size(row.bytes) for row in rows],
            f"size in the store ({size_unit})",
            "Bytes per feature; the table above has the figures",
        ),
    ]
