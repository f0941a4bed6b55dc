"""The training videos that baselines get: those of the model that they are compared with."""

from features.config.stages import ModelStage
from features.pipeline.state.run import Run
from features.pipeline.state.training.model_data import ModelData

KIND = "motion"  # the feature of the only baseline that learns from footage


def training_footage(run: Run) -> list[tuple[str, str]]:
    """Return (key of `motion`, camera name) of the training videos that are not known to be abnormal, sorted.

    If the models differ in their footage, the first one that reads `motion` decides, or else the first one.
    """
    if KIND not in run.keys:
        return []
    stages = sorted(run.stages.models, key=lambda stage: KIND not in stage.reads)
    return next(filter(None, (sorted(set(_footage_of(run, stage))) for stage in stages)), [])


def _footage_of(run: Run, stage: ModelStage) -> list[tuple[str, str]]:
    if stage.learned:
        return [(key, "") for key in _stored_inputs(run, stage.learned)]
    data = ModelData(run, stage)
    usable = set(run.select([KIND], data.fitted_splits).used)
    videos = ((row, run.videos[row]) for row in data.training_rows if row in usable)
    return [
        (run.keys[KIND][row], video.camera)
        for row, video in videos
        # A test video's annotation is a label, which a baseline must not see.
        if not (video.split == "train" and video._listed_annotation and video._listed_annotation.abnormal)
    ]


def _stored_inputs(run: Run, model: str) -> list[str]:
    """Return the keys of the `motion` that a model of another dataset was trained on, as far as it is stored."""
    if not run.store.has("model", model):
        return []
    with run.store.open("model", model) as artifact:
        keys = list(artifact.meta["inputs"].get(KIND, ()))
    return [key for key, stored in zip(keys, run.store.present(KIND, keys), strict=True) if stored]
