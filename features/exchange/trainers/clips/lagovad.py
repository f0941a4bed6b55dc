"""LaGoVAD's layout and steps. It is trained on its authors' dataset, and only tested on others."""

from collections.abc import Iterator
from typing import NamedTuple

from features.datasets.base import ABNORMAL
from features.datasets.clip_formats.npy import SingleCropFormat
from features.exchange.trainers.clips.shared.layout import TrainerLayout
from features.exchange.trainers.clips.shared.lists import ClipExport, write_lagovad_list
from features.exchange.trainers.clips.shared.requirements import require_file
from features.exchange.trainers.clips.shared.text_prompts import (
    DOWNLOADS_CLIP,
    anomaly_classes,
    format_names,
    require_abnormal_test_video,
    require_clip_channels,
    require_rows,
)
from features.exchange.trainers.score_order import SCORE_ORDER_NAME, SCORE_ORDER_SUMMARY, write_score_order
from features.exchange.trainers.steps import (
    SAVE_SCORES,
    SCORES_FILE,
    Copy,
    Option,
    Remark,
    Replace,
    Repository,
    Run,
    Scores,
    Step,
)

SCRIPT = "src/full_length_eval.py"


class Benchmark(NamedTuple):
    """A dataset for which it has prompts: its `--dataset`, its list's prefix, and the most intervals in a video."""

    option: str
    prefix: str
    intervals: int


UCF_CRIME = Benchmark("ucf", "ucf", 4)
BENCHMARKS = {
    "ucf_crime": UCF_CRIME,
    "xd_violence": Benchmark("xd", "xd", 25),
    "msad": Benchmark("msad", "msad", 3),
    "lad2000": Benchmark("lad", "lad", 15),
    "ubnormal": Benchmark("ubn", "ubnormal", 10),
}


def _write_lists(export: ClipExport) -> list[str]:
    summaries = write_lagovad_list(export)
    if not (export.folder / _list_name(export)).exists():
        return summaries
    videos = export.abnormal_first("test")
    order = [(video.id or video.name, len(video.labels)) for video in videos if video.labels is not None]
    write_score_order(export.folder / SCORE_ORDER_NAME, order)
    return [*summaries, f"{SCORE_ORDER_NAME}: {SCORE_ORDER_SUMMARY}"]


def _list_name(export: ClipExport) -> str:
    return f"{export.dataset}_test_anno.json"


def _steps(export: ClipExport) -> Iterator[Step]:
    yield from require_clip_channels(export, "lagovad")
    yield from require_rows(export.of_split("test"))
    yield from require_file(export, _list_name(export))
    yield from require_abnormal_test_video(export)

    benchmark = BENCHMARKS.get(export.dataset, UCF_CRIME)
    yield Remark(
        "It only tests on this export. Its README names the library versions that it needs, and a model that was "
        f"trained on PreVAD. Save that as best.ckpt in {export.out}, and its config as best.yaml."
    )
    yield Copy({export.out / _list_name(export): f"data/other_datasets/{benchmark.prefix}_test_anno.json"})
    yield Replace(
        "It passes an argument that its version of Transformers rejects",
        "src/models/LaGoVAD/modeling_clip.py",
        {"return_dict=return_dict,": "# no return_dict"},
    )
    intervals = max(len(video.annotation.runs or ()) for video in export.of_split("test"))
    if intervals > benchmark.intervals:
        yield Replace(
            f"It allows {benchmark.intervals} intervals in a video",
            "src/datasets/base.py",
            {"self.max_span_num = max_span_num": f"self.max_span_num = {intervals}"},
        )
    yield _save_scores()
    if export.dataset not in BENCHMARKS:
        yield _choose_prompts(export)
    yield Option("--dataset", benchmark.option, default=UCF_CRIME.option)
    yield Run(
        f"Test. {DOWNLOADS_CLIP}",
        f"PYTHONPATH=.:$PYTHONPATH python {SCRIPT} --config ../best.yaml --ckpt ../best.ckpt --data_root data",
    )
    yield Scores(SCORES_FILE, export.out / SCORE_ORDER_NAME)


def _save_scores() -> Replace:
    """Return the edit that spreads the rows evenly over each video, as its labels assume, and saves them."""
    spread = "n = dataset.gts[i]['frames']; _preds.append(vid_bin_scores.numpy()[np.arange(n) * len(gt) // n])"
    save = f"np.save('{SCORES_FILE}', np.concatenate(_preds))"
    return Replace(SAVE_SCORES, SCRIPT, {"_preds.append(": f"{spread}  #", "auroc =": f"{save}; auroc ="})


def _choose_prompts(export: ClipExport) -> Replace | Remark:
    names = [name for name in anomaly_classes(export) if name != ABNORMAL]
    if not names:
        return Remark(
            "It looks for UCF-Crime's anomalies. To look for others, label the videos with them in split.csv."
        )
    prompts = f"verbalizer(['Normal']) + {format_names(names)}"
    return Replace("It looks for UCF-Crime's anomalies", SCRIPT, {"verbalizer(classes)": prompts})


LAGOVAD_LAYOUT = TrainerLayout(
    SingleCropFormat(half=True),
    _write_lists,
    timing="spread",
    repositories=[
        Repository(
            "LaGoVAD",
            "Kamino666/LaGoVAD-PreVAD",
            "873de76f51e09778487f7b2cb5cf616fdd410add",
            _steps,
            modules=("lightning", "transformers", "einops", "decord", "matplotlib", "scipy", "rich", "numpy"),
            splits=(),
        )
    ],
)
