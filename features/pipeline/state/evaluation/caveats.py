"""The caveats of a run's models and baselines, which its evaluation stores with their metrics."""

from collections.abc import Iterable, Sequence

from features.config.stages import ModelStage
from features.config.trained.footage import Footage, footage_caveats, training_footage
from features.datasets.base import Split
from features.datasets.holdout import HoldOut, scored_split
from features.datasets.notes import NOT_COMPARABLE
from features.datasets.splits import ONE_CLASS_NOTE
from features.evaluate import caveats
from features.models.folds import FoldsRecipe
from features.models.fusion import STANDARDISED_CAVEAT, FusionRecipe
from features.models.imported import ScoreImportRecipe, family_of_seeds
from features.pipeline.state.evaluation.scope import has_estimated_lengths
from features.pipeline.state.run import Run
from features.pipeline.state.training.model_data import ModelData
from features.pipeline.state.training.validation_notes import validation_caveats, without_unused_notes


def untrained_features(run: Run, names: Iterable[str]) -> tuple[str, ...]:
    """Return the features that come from a randomly initialised network, directly or through their inputs."""
    return tuple(name for name in names if any(recipe.untrained for recipe in run.stages.needed([name]).values()))


def is_ground_truth(run: Run, name: str) -> bool:
    """Return whether a feature is imported from files that a synthetic dataset lists in `ground_truth_roles`."""
    return any(role in run.dataset.ground_truth_roles for role in run.stages.recipes[name].roles)


def ground_truth_inputs(run: Run, names: Iterable[str]) -> tuple[str, ...]:
    """Return the ground-truth features among these features and their inputs."""
    return tuple(name for name in run.stages.needed(names) if is_ground_truth(run, name))


def seed_family(stage: ModelStage) -> str:
    """Return an ID that models share if they differ only in their seed."""
    imported_seed = stage.recipe.seed if isinstance(stage.recipe, ScoreImportRecipe) else None
    return family_of_seeds(stage.label, imported_seed) or "/".join([stage.recipe.unseeded, *stage.variants.values()])


def model_caveats(run: Run, stage: ModelStage, evaluated: Sequence[int]) -> tuple[str, ...]:
    """Return the caveats of a model that is evaluated on the videos in these rows."""
    if isinstance(stage.recipe, FusionRecipe):
        inherited = (each for member in run.stages.members(stage) for each in model_caveats(run, member, evaluated))
        return (*dict.fromkeys(inherited), *([STANDARDISED_CAVEAT] if stage.recipe.standardise else []))
    inputs = input_caveats(run, stage.reads.values())
    return (
        *_test_leak(run, stage, evaluated),
        *_folds(run, stage),
        *stage.recipe._pretraining_caveats,
        *validation_caveats(ModelData(run, stage), evaluated),
        *inputs,
        *_schedule(run, stage),
        *_missing_training(run, stage),
        *_other_footage(run, stage, evaluated),
    )


def footage_notes(run: Run) -> list[str]:
    """Return the caveats on the frame rate and size as notes, since a run without labels has no table."""
    learned = (stage for stage in run.stages.models if stage.learned and not stage.members)
    return [
        f"{stage.label}: {each}"
        for stage in learned
        for each in _other_footage(run, stage, ModelData(run, stage).scored.used)
    ]


def _other_footage(run: Run, stage: ModelStage, rows: Iterable[int]) -> list[str]:
    videos = (Footage.of(run.seconds(row), *run.size(row)) for row in rows)
    return footage_caveats(run.store, run.stages, stage, videos)


def dataset_notes(run: Run) -> list[str]:
    """Return the dataset's notes, without the one on one-class models if the run trains none."""
    trains_one = any(stage.recipe.one_class and ModelData(run, stage).trained_splits for stage in run.stages.models)
    return [
        note
        for note in (*filter(None, [run.limit_note]), *without_unused_notes(run, run.dataset.notes()))
        if trains_one or not note.startswith(ONE_CLASS_NOTE)
    ] + [*_notes_on_totals(run), *_length_notes(run)]


def _notes_on_totals(run: Run) -> list[str]:
    """Return a note if the labels of the indexed test videos do not add up to the benchmark's."""
    counted = zip(run.videos.listed, run.videos.frames.tolist(), run.videos.problems, strict=True)
    frames = {video.id: count for video, count, problem in counted if video.split == "test" and not problem}
    return run.dataset._notes_on_totals(frames)


def _length_notes(run: Run) -> list[str]:
    """Return a note on why the baselines on video length are missing."""
    videos, split = run.videos.listed, scored_split(run.dataset)
    labelled = (video.annotation or run.dataset.label_frames(video.id) for video in videos if video.split == "test")
    note = f"no baseline uses the video length, since it is only estimated for some {split} videos"
    return [note] if has_estimated_lengths(videos) and any(labelled) else []


def dataset_caveats(run: Run, evaluated: int) -> tuple[str, ...]:
    """Return the caveats that all results share, if the headline metric counts `evaluated` test videos."""
    missing = caveats.part_of_split(evaluated, _expected_videos(run, "test"), scored_split(run.dataset))
    return (*_validation(run), *(missing or _other_differences(run)))


def _validation(run: Run) -> list[str]:
    """Return the caveat that the evaluated videos are validation videos, and which."""
    which = f" ({run.dataset.description})" if isinstance(run.dataset, HoldOut) else ""
    return [] if scored_split(run.dataset) == "test" else [caveats.ON_VALIDATION_VIDEOS + which]


def _expected_videos(run: Run, split: Split) -> int:
    """Return the size of a split: that of the published benchmark, unless more videos were found."""
    found = _listed_videos(run, split) + run.left_out.counts.get(split, 0)
    return max(found, run.dataset.official_videos().get(split, 0))


def _listed_videos(run: Run, split: Split) -> int:
    return sum(video.split == split for video in run.videos.listed)


def _other_differences(run: Run) -> list[str]:
    """Return a caveat if a benchmark's notes deny that it is comparable, for another reason than missing videos."""
    if run.dataset.own:
        return []
    notes = _notes_on_totals(run)
    if all(_listed_videos(run, split) >= _expected_videos(run, split) for split in ("train", "test")):
        notes += run.dataset.notes()
    return [caveats.NOT_AS_PUBLISHED] if any(NOT_COMPARABLE in note for note in notes) else []


def _missing_training(run: Run, stage: ModelStage) -> list[str]:
    """Return a caveat if videos of the training split are absent or failed, and the model would train on them."""
    if stage.learned:
        return list(stage.training_caveats)
    if "train" not in stage.recipe.trains_on:
        return []
    failed = sum(run.videos.listed[row].split == "train" for row in ModelData(run, stage).trained_on.failed)
    return caveats.part_of_split(_listed_videos(run, "train") - failed, _expected_videos(run, "train"), "training")


def input_caveats(run: Run, names: Iterable[str]) -> tuple[str, ...]:
    """Return the caveats of anything that reads these features."""
    listed = list(names)
    untrained = untrained_features(run, listed)
    exact = ground_truth_inputs(run, listed)
    return (*caveats.untrained_weights(untrained), *caveats.ground_truth(exact))


def declared_caveats(run: Run) -> list[Sequence[str]]:
    """Return the caveats that no other input of an evaluation's key determines: by name, or by absent videos."""
    of_models = (
        [*_folds(run, stage), *_schedule(run, stage), *_missing_training(run, stage)] for stage in run.stages.models
    )
    of_dataset = [str(_expected_videos(run, "test")), *_other_differences(run), *_validation(run)]
    # The caveat on other footage depends on what the store's manifests know of a training.
    learned = (training_footage(run.store, stage) for stage in run.stages.models if stage.learned)
    footage = ([f"{each.rate:.6g} {each.height} {each.width}" for each in of_model] for of_model in learned)
    ground_truth = ground_truth_inputs(run, run.stages.features)
    return [ground_truth, of_dataset, *of_models, *run.stages.grids.items(), *footage]


def _folds(run: Run, stage: ModelStage) -> list[str]:
    if stage.learned or not isinstance(stage.recipe, FoldsRecipe):
        return []
    return caveats.cross_validated(stage.recipe.folds, scored_split(run.dataset))


def _schedule(run: Run, stage: ModelStage) -> list[str]:
    recipe = stage.recipe._unwrapped
    dataset = "" if stage.learned else run.dataset.name
    return caveats.shortened_schedule(recipe._shortened_schedule(dict(recipe), dataset))


def _test_leak(run: Run, stage: ModelStage, evaluated: Sequence[int]) -> list[str]:
    """Return a caveat if the model was trained on evaluated videos, or on copies of them under other names."""
    recipe = stage.recipe
    held_out = recipe._held_out_folds > 0
    uses_labels = bool(recipe.taught) or "person_labels" in recipe.reads
    data = ModelData(run, stage)
    if "test" in data.fitted_splits and not held_out:
        # A one-class model uses the labels too, if they select its training videos.
        labels = uses_labels or data.trains_on_labelled_test
        return [caveats.TRAINED_ON_TEST_LABELS if labels else caveats.TRAINED_ON_TEST_VIDEOS]
    seen = _count_seen(run, stage, evaluated)
    if seen and seen == len(evaluated):
        return [caveats.TRAINED_ON_TEST_LABELS if uses_labels else caveats.TRAINED_ON_TEST_VIDEOS]
    return [f"{caveats.TRAINED_ON_TEST_VIDEOS} ({seen:,} of {len(evaluated):,})"] if seen else []


def _count_seen(run: Run, stage: ModelStage, evaluated: Sequence[int]) -> int:
    """Count the evaluated videos with the same features as a video of the training split, or of another dataset's."""
    keys = [run.keys[name] for name in stage.reads.values()]
    if stage.learned and run.store.has("model", stage.learned):
        with run.store.open("model", stage.learned) as model:
            trained = {key for kind in stage.reads for key in model.meta["inputs"].get(kind, ())}
    else:
        rows = [row for row in ModelData(run, stage).trained_on.used if run.videos[row].split != "test"]
        trained = {of_feature[row] for of_feature in keys for row in rows}
    return sum(any(of_feature[row] in trained for of_feature in keys) for row in evaluated)
