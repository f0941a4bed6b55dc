"""UR-DMU's layout and steps."""

from collections.abc import Iterator, Sequence
from pathlib import Path

from features.datasets.clip_formats.npy import CropFilesFormat
from features.errors import ConfigError
from features.exchange.trainers.clips.shared.label_files import NORMAL_CLASS
from features.exchange.trainers.clips.shared.layout import TrainerLayout
from features.exchange.trainers.clips.shared.lists import (
    XD_NORMAL_MARKER,
    ClipExport,
    ClipVideo,
)
from features.exchange.trainers.clips.shared.ordered_lists import OrderedLists, always_test_last_step
from features.exchange.trainers.repairs import no_visdom, numpy_int, unused_import
from features.exchange.trainers.steps import (
    SAVE_SCORES,
    SCORES_FILE,
    Copy,
    FixedSeed,
    Replace,
    Repository,
    Run,
    Scores,
    Step,
)

_LISTS = OrderedLists("{}_Train.list", "{}_Test.list", "gt-{}.npy")
_LOADER = "dataset_loader.py"
_REPAIRS = [
    numpy_int(_LOADER),
    no_visdom("utils.py", "visdom.Visdom(env = env, **kwargs)"),
    unused_import("ipdb", "translayer.py"),
]


def _normal_by_name(video: ClipVideo) -> str:
    """Prefix normal videos with `Normal` if needed: UR-DMU takes the label from the file name, also in training."""
    unambiguous = video.annotation.abnormal or NORMAL_CLASS in video.name or XD_NORMAL_MARKER in video.name
    return video.name if unambiguous else f"{NORMAL_CLASS}_{video.name}"


def _check_not_named_normal(videos: Sequence[ClipVideo]) -> None:
    """Raise ConfigError if an abnormal video has `Normal` in its name."""
    for video in videos:
        if video.annotation.abnormal and NORMAL_CLASS in video.name:
            raise ConfigError(
                f"{video.name} is abnormal, but UR-DMU would treat it as normal because of its name; rename it"
            )


def _steps(export: ClipExport) -> Iterator[Step]:
    yield from _LISTS.obstacles(export)
    paths = _LISTS.paths(export)
    yield Copy(
        {paths.train: "list/UCF_Train.list", paths.test: "list/UCF_Test.list", paths.truth: "frame_label/gt-ucf.npy"}
    )
    yield _LISTS.replace_boundary(export, _LOADER, 8100)
    yield from _name_steps(export)
    yield Replace("Its test unpacks two of three values", "ucf_test.py", {"_data, _label =": "_data, _label, _ ="})
    yield Replace("It assumes ten crops", ("ucf_test.py", "ucf_infer.py"), {"% 10": f"% {export.crops}"})
    yield Replace("It assumes 1024 channels", ("ucf_main.py", "ucf_infer.py"), {"1024": str(export.channels)})
    yield Replace(
        "Its batches need 64 lines of each kind, whatever its option says",
        "ucf_main.py",
        {"batch_size = 64": f"batch_size = {_LISTS.batch_size(export, 64)}"},
    )
    yield Replace(SAVE_SCORES, "ucf_test.py", {"auc_score =": f"np.save('{SCORES_FILE}', frame_predict); auc_score ="})
    yield always_test_last_step("ucf_main.py", "step > 10", "config.num_iters")
    yield FixedSeed("options.py", "'--seed', type = int, default = ", 2022)
    yield Run("Train and test. It writes only its best AUC, to the folder outputs", "python ucf_main.py")
    yield Scores(SCORES_FILE, paths.order)


def _name_steps(export: ClipExport) -> Iterator[Step]:
    files = [(video, Path(export.files[video.name][0])) for video in export.videos]
    if spaced := next((file for _, file in files if len(str(file).split()) > 1), None):
        yield Replace(f"It cuts paths at spaces, as in {spaced}", _LOADER, {"line.split()": "[line.strip()]"})
    if unmarked := [
        video.name for video, file in files if not video.annotation.abnormal and NORMAL_CLASS not in file.name
    ]:
        yield Replace(
            f"It would take {unmarked[0]} for abnormal",
            _LOADER,
            {f'"{NORMAL_CLASS}" in': f'"{XD_NORMAL_MARKER}" in os.path.basename(vid_info) or "{NORMAL_CLASS}" in'},
        )


URDMU_LAYOUT = TrainerLayout(
    CropFilesFormat("_"),
    _LISTS.write,
    place=_normal_by_name,
    check=_check_not_named_normal,
    repositories=[
        Repository(
            "UR-DMU",
            "henrryzh1/UR-DMU",
            "40cfdf5f8bebbc3b59373935f9d6ca00e2f32bbc",
            _steps,
            _REPAIRS,
            modules=("torch", "sklearn", "tqdm", "einops"),
        )
    ],
)
