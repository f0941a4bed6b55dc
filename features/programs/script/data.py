"""A script's `{data}` outside a job, on which the user can run it by hand or in a debugger."""

from dataclasses import replace
from pathlib import Path

from features.config.schema import Config
from features.config.stages import ModelStage
from features.errors import ConfigError, DatasetError, NotStored
from features.extract.feature import Machine
from features.installation import snakemake_command
from features.pipeline.planning.run_loader import open_run
from features.pipeline.state.run import Run
from features.pipeline.state.training.model_data import ModelData
from features.programs.script.model import ScriptModel
from features.programs.script.recipe import ScriptRecipe
from features.store.layout import kind_of
from features.utils.files.atomic import remove_path
from features.utils.text.formatting import format_count
from features.validation import require_known

# The options of a script that decide its `{data}`, besides the features that it reads.
_DATA_OPTIONS = ("layout", "crop", "test_labels", "validation_videos", "_plain_inputs")


def export_data(config: Config, label: str | None, out: Path) -> tuple[list[str], list[str]]:
    """Write what a script's commands get. Return a line on that, and one on each video that it lacks.

    The folder is written in place, since the lists of a layout hold absolute paths.
    """
    if out.is_symlink() or out.is_file() or (out.is_dir() and any(out.iterdir())):
        raise ConfigError(
            f"{out} is in use, and a script's data need a folder of their own; delete it, or choose another"
        )
    run = open_run(config)
    stage = _with_test_videos(_choose_script(run, label))
    assert isinstance(stage.recipe, ScriptRecipe)
    data = ModelData(run, stage)
    _require_features(data)
    if problem := stage.recipe._input_problem(data):
        raise DatasetError(problem)

    try:
        ScriptModel(data, Machine())._export(out.absolute(), data)
    except BaseException:
        for path in out.glob("*"):
            remove_path(path)
        raise

    videos = run.select_usable_videos(stage.reads.values(), _rows(data))
    missing = [f"  {run.videos[row].id}: {reason}" for row, reason in videos.failed.items()]
    return [f"{out}: the data of {stage.label}, with {format_count(len(videos.used), 'video')}"], missing


def _choose_script(run: Run, label: str | None) -> ModelStage:
    """Return the named script, or the first if all get the same data."""
    trained = (stage for stage in run.stages.models if not stage.learned)
    scripts = {stage.label: stage for stage in trained if isinstance(stage.recipe, ScriptRecipe)}
    if not scripts:
        raise ConfigError("this config trains no `script`; name one that does with --config-file")
    if label is not None:
        require_known("--model", [label], scripts, "script")
        return scripts[label]

    by_data: dict[str, ModelStage] = {}
    for stage in scripts.values():
        options = [getattr(stage.recipe, name) for name in _DATA_OPTIONS]
        by_data.setdefault(repr([sorted(stage.reads.items()), options]), stage)
    first, *others = by_data.values()
    if others:
        choices = " or ".join(repr(stage.label) for stage in by_data.values())
        raise ConfigError(f"the config's scripts get different data; pass --model with {choices}")
    return first


def _with_test_videos(stage: ModelStage) -> ModelStage:
    """Drop a script's `score`, so that one folder has the videos of both its commands."""
    return replace(stage, recipe=stage.recipe.model_copy(update={"score": ""}))


def _rows(data: ModelData) -> list[int]:
    return sorted({*data.training_rows, *data.rows_for_validation})


def _require_features(data: ModelData) -> None:
    """Raise NotStored unless each video has the script's features, or has failed."""
    rows = _rows(data)
    for name in data.stage.reads.values():
        if absent := [row for row in rows if not data.run.present[name][row] and row not in data.run.failed[name]]:
            problem = f"the store lacks the {name} of {format_count(len(absent), 'video')}"
            raise NotStored(f"{problem}; to compute them without a training, run `{_feature_command(data)}`")


def _feature_command(data: ModelData) -> str:
    """Return a command that computes all of a script's features. Without its models, a run has no validation videos."""
    if not data.rows_for_validation:
        return "features run --config-file CONFIG --config 'models=[]'"
    targets = " ".join(dict.fromkeys(map(kind_of, data.stage.reads.values())))
    return f"{snakemake_command()} {targets} --cores all --configfile CONFIG"
