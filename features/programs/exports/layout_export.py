"""Writes all that a trainer reads, from exactly the features and labels that the model's key covers."""

from pathlib import Path

from features.datasets.limit import limited_videos
from features.errors import ConfigError, DatasetError
from features.exchange.export.clips import export_for_trainer
from features.exchange.export.cubes import export_for_cube_trainer
from features.exchange.export.labels import export_labels
from features.exchange.export.output import file_names
from features.exchange.export.poses import export_for_pose_trainer, shanghaitech_names
from features.exchange.trainers.cubes.table import CUBE_TRAINERS
from features.exchange.trainers.layouts import Trainer
from features.exchange.trainers.score_order import SCORE_ORDER_NAME
from features.exchange.trainers.script import Script
from features.exchange.trainers.steps import ConfigOptions, FurtherExport, Scores
from features.pipeline.jobs.job_logging import LOGGER
from features.pipeline.planning.run_loader import open_dataset
from features.pipeline.state.run import Run
from features.pipeline.state.training.model_data import ModelData
from features.programs.exports.links import Links
from features.programs.exports.run_library import RunLibrary, require_planned_videos
from features.programs.exports.shared_files import LinkedVideos
from features.utils.files.atomic import write_text


def export_layout(data: ModelData, trainer: Trainer, crop: int | None, out: Path, links: Links) -> Script:
    """Export the model's videos, and return the trainer's steps."""
    library = RunLibrary(data)
    name = trainer.repository.name
    scripts: list[Script] = []

    def take(script: Script) -> None:
        if script.name != name:
            return
        if script.obstacle:
            raise ConfigError(script.obstacle)
        scripts.append(script)

    linked = LinkedVideos(data, links)
    missing = _export(library, data.run, trainer, crop, out, ConfigOptions(on_script=take), linked)
    for line in missing:
        LOGGER.info("not exported: %s", line.strip())
    if not scripts:
        raise DatasetError(f"{name} needs every video, but {missing[0].strip()}")
    for step in scripts[0].select(FurtherExport):
        _export_further(library, data.run, step)
    require_planned_videos(data, linked.dataset)
    return scripts[0]


def labelled_names(data: ModelData, trainer: Trainer) -> dict[int, str]:
    """Return row -> a video's name in the files of `export_layout`."""
    run = data.run
    rows = data.trained_on.used
    if trainer.kind == "poses":
        videos = limited_videos(open_dataset(run.config), run.config.limit)
        names = shanghaitech_names({video.id: video.split for video in videos})
    else:
        names = file_names([run.videos[row].id for row in rows], together=True)
    return {row: names[run.videos[row].id] for row in rows}


def copy_score_order(script: Script, out: Path) -> None:
    """Give a layout the `test.csv` that every `{data}` has, if its table of the test videos has another name."""
    order = script.select(Scores)[0].order
    if order and not (out / SCORE_ORDER_NAME).exists():
        write_text(out / SCORE_ORDER_NAME, order.read_text(encoding="utf-8"))


def _export(
    library: RunLibrary,
    run: Run,
    trainer: Trainer,
    crop: int | None,
    out: Path,
    options: ConfigOptions,
    linked: LinkedVideos,
) -> list[str]:
    """Export the trainer's own kind, and return a line for each video that it leaves out."""
    config, layout = run.config, trainer.layout
    if trainer.kind == "clips":
        return export_for_trainer(library, config, out, layout, None, crop, False, options, linked)[1]
    if trainer.kind == "poses":
        return export_for_pose_trainer(library, config, out, layout, False, options, linked.link_poses)[1]
    return export_for_cube_trainer(library, config, trainer.kind, out, layout, False, options, linked.link_cubes)[1]


def _export_further(library: RunLibrary, run: Run, step: FurtherExport) -> None:
    if step.layout not in CUBE_TRAINERS:
        export_labels(run.config, step.out, step.layout)
    elif not step.is_done():
        export_for_cube_trainer(library, run.config, step.kind, step.out, step.layout)
