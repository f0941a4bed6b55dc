"""One model in one run: its videos, the labels that it may see, and the inputs and keys of its two results.

`model_inputs` and `score_inputs` define what those keys cover, besides the model's recipe.
"""

from collections.abc import Mapping, Sequence
from dataclasses import dataclass
from functools import cached_property
from typing import TYPE_CHECKING

from features.config import corrections
from features.config.keys import Inputs, as_list, key_of
from features.config.stages import ModelStage
from features.datasets.base import Annotation
from features.datasets.holdout import scored_split
from features.models.base import ModelRecipe
from features.models.program import ProgramRecipe
from features.pipeline.state.dataset.selection import VideoSelection, is_training_example, suits_supervision
from features.pipeline.state.metadata_digest import annotation_content
from features.pipeline.state.training.annotations import resamples_frames, sampled_annotation, visible_annotation
from features.pipeline.state.training.validation_videos import validation_digest, wants_validation, without_copies
from features.store.digest import digest

if TYPE_CHECKING:
    from features.pipeline.state.run import Run


@dataclass(frozen=True, eq=False)
class ModelData:
    """A view of a run for one of its models. It costs nothing to create, and the run remembers the keys.

    It remembers its lists of videos, so keep it only while you work on that model: a grid may have hundreds.
    """

    run: Run
    stage: ModelStage

    @property
    def recipe(self) -> ModelRecipe:
        """The model's recipe."""
        return self.stage.recipe

    # Inputs and keys. A role without digests does not apply to this model, and is left out.

    def model_inputs(self) -> Inputs:
        """Return all that the trained model depends on besides `recipe._for_training()`."""
        rows = self.trained_on.used
        has_gaps = not self.run.videos.gapped.isdisjoint([*rows, *self.validated_on.used])
        rates = self.run.videos.distinct_rates(rows)
        inputs = {
            "annotations": self._annotations_digest(rows),
            "order": self._order_digest(rows),
            **self._metadata_inputs(rows, "model"),
            "rates": corrections.training_markers(self.run.stages, self.stage, rates, has_gaps),
            "validation": validation_digest(self.run.videos, self.validated_on.used, self._feature_columns),
        }
        return self._with_features(inputs, rows)

    def score_inputs(self) -> Inputs:
        """Return all that the scores depend on besides the whole `recipe` and its `scoring_revision`."""
        rows = self.scored.used
        has_gaps = not self.run.videos.gapped.isdisjoint(rows)
        rates = self.run.videos.distinct_rates(rows)
        inputs: Inputs = {
            "model": self.model_key,
            **self._metadata_inputs(rows, "scores"),
            "rates": corrections.scoring_markers(self.run.stages, self.stage, rates, has_gaps),
            "videos": self._videos_by_name_digest(rows),
            "placement": corrections.placement_markers(self.run.stages, self.stage),
            **self._member_inputs(rows),
        }
        return self._with_features(inputs, rows)

    @property
    def model_key(self) -> str:
        """The key of the trained model. With `learned`, that is the one of another run."""
        if self.stage.learned:
            return self.stage.learned
        known = self.run.model_keys
        if ("model", self.stage.label) not in known:
            known["model", self.stage.label] = key_of(self.recipe._for_training(), self.model_inputs())
        return known["model", self.stage.label]

    @property
    def scores_key(self) -> str:
        """The key of the scores of all scored videos."""
        known = self.run.model_keys
        if ("scores", self.stage.label) not in known:
            known["scores", self.stage.label] = key_of(self.stage.scores, self.score_inputs())
        return known["scores", self.stage.label]

    @property
    def needs_training(self) -> bool:
        """False if the store has the model or its scores. Until the videos are indexed, it has no key."""
        if self.stage.learned or not self.run.videos.known.all():
            return not self.stage.learned
        return not (self.run.store.has("model", self.model_key) or self.run.store.has("scores", self.scores_key))

    def feature_keys(self, row: int) -> dict[str, str]:
        """Return kind -> key of the features that the model reads of one video."""
        return {kind: self.run.keys[name][row] for kind, name in self.stage.reads.items()}

    @property
    def _feature_columns(self) -> list[Sequence[str]]:
        return [self.run.keys[name] for name in self.stage.reads.values()]

    def _with_features(self, inputs: Inputs, rows: Sequence[int]) -> Inputs:
        """Add each video's features under their kinds. A plug-in's kind may have the name of another role."""
        joined = {role: digests for role, digests in inputs.items() if digests}
        for kind, keys in zip(self.stage.reads, self._feature_columns, strict=True):
            joined[kind] = as_list(joined.get(kind, [])) + [keys[row] for row in rows]
        return joined

    def _annotations_digest(self, rows: Sequence[int]) -> list[str]:
        """Hash the labels that the model gets. Only a program with the test labels also gets the videos' names."""
        run = self.run
        sources = run.videos.digests
        taught = self.recipe.taught
        if self.gets_test_labels:
            videos = [run.exported_facts[row] for row in rows]
            return [digest("exported dataset", [ascii([run.called, *run.dataset.classes]), videos])]
        if isinstance(self.recipe, ProgramRecipe):
            classes = sorted([sources[row], *self._training_classes(self.recipe, row)] for row in rows)
            return [digest("training classes", classes)]
        if not taught:
            return []
        if taught == "pixels":
            return [digest("truths", sorted([sources[row], run.videos[row].truth] for row in rows))]
        entries = [[sources[row], annotation_content(visible_annotation(run, row, taught))] for row in rows]
        domain = corrections.annotations_domain(is_resampled=taught == "frames" and resamples_frames(run))
        return [digest(domain, sorted(entries, key=str))]

    def _training_classes(self, program: ProgramRecipe, row: int) -> list[str]:
        category = self.run.training_category(row)
        return [category, *program._further_classes(self.run.videos[row].id)] if category else [category]

    def _order_digest(self, rows: Sequence[int]) -> list[str]:
        """Hash the order of the videos, if the training depends on it."""
        if not self.recipe._uses_video_order:
            return []
        return [digest("order", [self.run.videos.digests[row] for row in rows])]

    def _metadata_inputs(self, rows: Sequence[int], result: str) -> dict[str, list[str]]:
        """Return the digests of what else the `model` or the `scores` use of the videos. Most models use nothing."""
        return {
            "cameras": self._cameras_digest(rows),
            "began": self._start_times_digest(rows),
            "names": self._names_digest(rows, result),
            "variants": self._variants_digest(rows),
        }

    def _cameras_digest(self, rows: Sequence[int]) -> list[str]:
        """Hash which videos share a camera, if the model sets `by_camera`."""
        if not self.recipe.by_camera:
            return []
        sources = self.run.videos.digests
        return [digest("cameras", sorted([sources[row], self.cameras.get(row, "")] for row in rows))]

    def _start_times_digest(self, rows: Sequence[int]) -> list[str]:
        """Hash the start times that are known, if the model sets `by_hour`."""
        if not self.recipe.by_hour:
            return []
        start_times = [[self.run.videos.digests[row], began] for row in rows if (began := self.began(row))]
        return [digest("began", sorted(start_times))] if start_times else []

    def _names_digest(self, rows: Sequence[int], result: str) -> list[str]:
        """Hash the videos' names, if a user's class may read them for this result."""
        if result not in self.recipe._unwrapped._named_results or not rows:
            return []
        videos = self.run.videos
        return [digest("names", ascii(sorted((videos.digests[row], videos[row].id) for row in rows)))]

    def _variants_digest(self, rows: Sequence[int]) -> list[str]:
        """Hash which artifact is which input, if the model reads several variants of one kind."""
        if not self.stage.named_reads or not rows:
            return []
        columns = self._feature_columns
        return [digest("variants", sorted([keys[row] for keys in columns] for row in rows))]

    def _videos_by_name_digest(self, rows: Sequence[int]) -> list[str]:
        """Hash the videos' names and lengths and the `frames` recipe, if finished scores are looked up by name.

        That is so for `import`, for `repository`, and for a `script` without the command `score`.
        """
        if not self.recipe._has_scores_by_name:
            return []
        videos = self.run.videos
        listed = sorted([videos[row].id, videos.digests[row], int(videos.frames[row])] for row in rows)
        return [digest("videos by name", [ascii(listed), self.run.stages.recipes["frames"].digest])]

    def _member_inputs(self, rows: Sequence[int]) -> dict[str, list[str]]:
        """Return the scores that a fusion sums, and a digest of which of them is which member's."""
        if not self.stage.members:
            return {}
        sources = sorted(self.run.videos.digests[row] for row in rows)  # members may score more
        keys = {name: member.scores_key for name, member in self.members.items()}
        return {"scores": sorted(keys.values()), "members": [digest("members", [keys, sources])]}

    @property
    def members(self) -> dict[str, ModelData]:
        """For a fusion, the name in its recipe -> each model whose scores it reads."""
        return {name: ModelData(self.run, self.run.stages.model(label)) for name, label in self.stage.members.items()}

    # Videos. `trained_splits` chooses the splits, `training_rows` the videos in them that suit the supervision, and
    # `trained_on` tells the usable ones from the failed. `rows_for_validation` and `validated_on` do the last two for
    # validation videos.

    @cached_property
    def trained_splits(self) -> tuple[str, ...]:
        """The splits that it trains on: its fallback if the preferred ones are empty, and none with `learned`."""
        recipe = self.recipe
        if self.stage.learned:
            return ()
        if self.trains_on_labelled_test:
            return ("test",)
        available = any(
            video.split in recipe.trains_on and suits_supervision(video, recipe.taught) for video in self.run.videos
        )
        if not available and recipe.else_trains_on:
            return recipe.else_trains_on
        return recipe.trains_on

    @property
    def fitted_splits(self) -> tuple[str, ...]:
        """The splits that it learns from. Another program gets further ones, only to test itself."""
        return self.trained_splits[:1] if isinstance(self.recipe, ProgramRecipe) else self.trained_splits

    @cached_property
    def trains_on_labelled_test(self) -> bool:
        """Whether it trains on labelled test videos, because the dataset has no training split."""
        recipe = self.recipe
        return (
            not self.stage.learned
            and recipe.trains_on == ("train",)
            and not isinstance(recipe, ProgramRecipe)
            and recipe.taught != "pixels"
            and self.run.is_unsplit
            and any(is_training_example(video, recipe.one_class) for video in self.run.videos)
        )

    @property
    def training_note(self) -> str:
        """A caveat if it was trained on the videos that it is evaluated on; else ""."""
        if self.stage.members:
            return next(filter(None, (member.training_note for member in self.members.values())), "")
        if self.trains_on_labelled_test and self.recipe.one_class:
            return "trained on the normal ones among the videos it is evaluated on"
        return self.recipe.on_test if "test" in self.fitted_splits else ""

    @cached_property
    def training_rows(self) -> list[int]:
        """The rows of its training videos, whether or not they are indexed.

        A one-class model treats all training videos as normal, so abnormal ones are excluded, unless it reads which of
        their people are abnormal.
        """
        run = self.run
        recipe = self.recipe
        if self.trains_on_labelled_test:
            return [row for row, video in enumerate(run.videos) if is_training_example(video, recipe.one_class)]
        selects_by_labels = bool(recipe.taught) or recipe.one_class
        rows = run.rows_in_splits(self.trained_splits, taught=recipe.taught if selects_by_labels else None)
        if recipe.taught or "person_labels" not in self.stage.reads:
            return rows
        label_roles = set(run.stages.recipes[self.stage.reads["person_labels"]].roles)
        all_rows = run.rows_in_splits(self.trained_splits, taught=None)
        with_person_labels = [row for row in all_rows if label_roles.intersection(run.videos[row].files)]
        return sorted({*rows, *with_person_labels})

    @cached_property
    def trained_on(self) -> VideoSelection:
        """The usable and the failed ones among `training_rows`."""
        return self.run.select_usable_videos(self.stage.reads.values(), self.training_rows)

    @cached_property
    def rows_for_validation(self) -> list[int]:
        """The rows of its validation videos. An optional parameter never gets test videos or their copies."""
        if not wants_validation(self.stage):
            return []
        return without_copies(self.run.videos, self.run.validation_rows, self._withheld_rows)

    @property
    def _withheld_rows(self) -> list[int]:
        """The rows of the test videos, if its validation videos are checked against them."""
        is_checked = self.recipe._validation == "optional" and scored_split(self.run.dataset) == "test"
        return self.run.rows_in_splits(("test",), None) if is_checked else []

    @cached_property
    def validated_on(self) -> VideoSelection:
        """The usable and the failed ones among `rows_for_validation`. Most models take none."""
        if not wants_validation(self.stage):
            return VideoSelection([], {})
        return self.run.select_usable_videos(self.stage.reads.values(), self.rows_for_validation)

    @property
    def rows_in_key(self) -> list[int]:
        """The rows of the videos that the model's key depends on: those for training and for validation."""
        if not self.rows_for_validation:
            return self.training_rows
        # A new test video may turn out to be a copy of a validation video.
        return self.training_rows + self.rows_for_validation + self._withheld_rows

    @cached_property
    def scored(self) -> VideoSelection:
        """The videos that it scores."""
        return self.run.select(self.run.stages.model_features(self.stage), self.recipe.scores_on)

    # What the model may know about a video.

    @property
    def gets_test_labels(self) -> bool:
        """Whether it is a program that gets the names and labels of the whole dataset."""
        return isinstance(self.recipe, ProgramRecipe) and self.recipe._gets_test_labels

    def annotation(self, row: int) -> Annotation | None:
        """Return the part of a training video's annotation that it may see. Only some models get frame labels."""
        return sampled_annotation(self.run, row, self.recipe.taught)

    @cached_property
    def cameras(self) -> Mapping[int, str]:
        """Row -> camera ID, if it uses cameras.

        The ID is the digest of the camera's training videos, or else of its scored videos. Renaming a camera therefore
        changes no result, and a model never mistakes another dataset's camera for a known one.
        """
        if not self.recipe.by_camera:
            return {}
        videos = self.run.videos
        camera_ids: dict[str, str] = {}
        scored = self.scored.used
        trained = self.trained_on.used
        for rows in (scored, trained):  # the training videos come last, and so decide
            by_camera: dict[str, set[str]] = {}
            for row in rows:
                by_camera.setdefault(videos[row].camera, set()).add(videos.digests[row])
            camera_ids |= {camera: digest("camera", sorted(sources)) for camera, sources in by_camera.items() if camera}
        return {row: camera_ids[camera] for row in (*scored, *trained) if (camera := videos[row].camera)}

    def began(self, row: int) -> str:
        """Return a video's start time, or "" if the model does not use the time of day."""
        return self.run.videos[row].began if self.recipe.by_hour else ""
