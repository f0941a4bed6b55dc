"""Training and scoring with the user's own class."""

import copy
import inspect
import json
import logging
from collections.abc import Callable, Sequence
from contextlib import nullcontext, suppress
from dataclasses import replace
from functools import partial
from itertools import chain, count
from pathlib import Path
from typing import Any

import numpy as np

from features.datasets.splits import VALIDATION
from features.errors import UserCodeError
from features.extract.feature import Machine
from features.extract.user_code import UserCode
from features.models.bags import sort_by_digest
from features.models.base import Features, Model, ProgressCallback
from features.models.history import HISTORY, TrainingLog
from features.models.user_model.checkpoints import Checkpoints
from features.models.user_model.fit_effects import (
    FitCheck,
    FitEffects,
    Instance,
    NotRestored,
    check_effects,
    find_effects,
    new_instance,
)
from features.models.user_model.fit_files import OUTPUTS, FitFiles, require_outputs
from features.models.user_model.fit_state import RETURNED, TENSORS, FitOutcome, join_state, split_state
from features.models.user_model.lost_networks import save_networks
from features.models.user_model.object_scores import probe_video
from features.models.user_model.recipe import UserClassRecipe, as_names
from features.models.user_model.score_checkpoints import (
    BORROWED,
    CheckpointReads,
    borrowed_trainings,
    checkpoints_parameter,
    trainings_read,
)
from features.models.user_model.scores import UserScores, UserScoresWriter, read_result, scored_values
from features.store.artifact import Artifact, ArtifactWriter
from features.store.store import software_versions
from features.user_code.hashing.training_code import score_disabled
from features.user_code.object_graph.nodes import find_lost_value, is_tensor
from features.user_code.provenance import code_metadata
from features.user_code.signatures import read_parameters

LOGGER = logging.getLogger(__name__)


class UserClassModel(Model[UserClassRecipe]):
    """Trains and scores with the user's class. Scoring gets a new instance, with the changes that `fit` made."""

    def __init__(self, recipe: UserClassRecipe, machine: Machine) -> None:
        super().__init__(recipe, machine)
        self._cannot_score: UserCodeError | None = None
        self._has_warned = False
        try:
            self._code = UserCode(recipe, machine.device, {})
        except UserCodeError as error:  # an edit of `score` leaves the key of a waiting training as it is
            if (edited := recipe.with_edited_score()) is None:
                raise
            self.recipe, self._code, self._cannot_score = edited, UserCode(edited, machine.device, {}), error
        # The model whose variables the imported modules hold, if any. Another model needs a new import.
        self._patched: tuple[Artifact, Instance] | None = None

    def train(self, videos: Sequence[Features], out: ArtifactWriter, resume: Path, progress: ProgressCallback) -> None:
        """Call `fit` with the videos in the order of their digests, and store what it returns and what it changes."""
        if not self.recipe.has_fit:
            return FitOutcome({}, FitEffects(), {RETURNED: "none"}).write(out)
        checkpoints = Checkpoints(resume.absolute())
        self._training_folder = checkpoints.folder
        files = checkpoints.prepare(self._code)
        finished = checkpoints.finished
        if outcome := FitOutcome.load(finished):
            progress("an earlier attempt has finished fit; storing its result")
            out.credit(self._earlier_provenance(checkpoints))
            return outcome.write(out)
        inputs = [self._guarded(each) for each in sort_by_digest(videos)]
        with checkpoints.named_in_errors():
            outcome, run_check = self._fit(inputs, checkpoints, files, progress)
        with suppress(OSError):  # without it, the model can still be stored
            checkpoints.provenance.write_text(json.dumps(self._provenance()), encoding="ascii")
        outcome.save(finished)  # `score` may crash the process
        check = run_check()
        outcome = replace(outcome, statistics={**outcome.statistics, **check.statistics()})
        if check != FitCheck(self.recipe.digest):  # without this record, the next attempt would restore it otherwise
            outcome.save(finished)
        return outcome.write(out)

    def _provenance(self) -> dict[str, Any]:
        return {"software": software_versions(), "seconds": 0, **code_metadata(self.recipe)}

    def _earlier_provenance(self, checkpoints: Checkpoints) -> dict[str, Any]:
        """Return the options, libraries and commit of the attempt that trained; today's if it has left no record."""
        with suppress(OSError, ValueError):
            return dict(json.loads(checkpoints.provenance.read_bytes()))
        with self._code.running():
            return self._provenance()

    def _fit(
        self, videos: list[Features], checkpoints: Checkpoints, files: FitFiles, progress: ProgressCallback
    ) -> tuple[FitOutcome, Callable[[], FitCheck]]:
        """Return the outcome of `fit`, and the function that checks it."""
        videos, validation = _split_validation(videos)
        log = TrainingLog(progress, checkpoints.history)
        with (
            files.recording(),
            self._code.running() as cls,
            score_disabled(cls) if self.recipe.fit_code else nullcontext(),
        ):
            checkpoints.save_orders(self._code.option_orders())
            fitted = Instance(self._code, self._construct(self._code, cls))
            result = self._code.call(_supply(fitted.value.fit, log, checkpoints.folder, validation), list(videos))
            returned = _describe_result(result, fitted.value)
            arrays, rest = split_state(None if returned else result)
        statistics = files.statistics() | self._code.order_statistics() | FitCheck().statistics()
        fresh = new_instance(fitted, self._create, warn=True)
        effects = find_effects(fitted, fresh, rest, self._code.training_code().unused)
        effects.warn_if_large(self._code.where)
        if not effects.is_complete:  # before the check, whose `score` may load other weights or replace a network
            save_networks(fitted, rest, checkpoints.folder)
        facts = {
            BORROWED: borrowed_trainings(self._code, checkpoints.folder),
            RETURNED: returned,
            HISTORY: log.history,
            TENSORS: [name for name in arrays if is_tensor(result[name])],
        }
        statistics |= {name: value for name, value in facts.items() if value}
        outcome = FitOutcome(arrays, effects, statistics)

        def run_check() -> FitCheck:
            check = self._check(fitted, fresh, rest, outcome, videos)
            is_whole = check.passed and check.restore == "all" and effects.is_complete
            if is_whole and not trainings_read(fresh.code):
                checkpoints.redundant.touch()
            return check

        return outcome, run_check

    def _check(
        self, fitted: Instance, fresh: Instance, rest: Any, outcome: FitOutcome, videos: Sequence[Features]
    ) -> FitCheck:
        """Score one training video with the fitted and with a restored instance. `rest` is that of `split_state`."""

        def score(instance: Instance) -> np.ndarray:
            copied = replace(outcome, arrays=copy.deepcopy(outcome.arrays))
            original = instance is fitted and rest is not None
            state = join_state(copied.arrays, rest) if original else copied.state(instance)
            return scored_values(self._score(instance, state, probe))

        try:
            probe = replace(probe_video(videos, self.recipe.reads), annotation=None, truth=None)
            instances = chain([fresh], (new_instance(fitted, self._create) for _ in count()))
            return check_effects(outcome.effects, fitted, instances, score, self.recipe.digest)
        except Exception as error:  # the scoring job reports it, unless only training videos cause it
            LOGGER.info("score fails on a training video, so the restored model is not checked: %s", error)
            return FitCheck()

    def score(
        self, model: Artifact, videos: Sequence[Features], out: ArtifactWriter, progress: ProgressCallback
    ) -> None:
        """Call `score` for each video. It returns scores per frame, clip, object or cell."""
        if self._cannot_score:
            raise self._cannot_score
        outcome = FitOutcome.read(model)
        check = FitCheck.read(outcome.statistics, self.recipe.digest)
        instance = self._restore(model, outcome.effects, check)
        state = outcome.state(instance)
        writer = UserScoresWriter(out, self._code.where)
        outputs = {**check.files, **outcome.statistics.get(OUTPUTS, {})}
        checkpoint_reads = CheckpointReads(instance.code, self.recipe, model, self._training_folder)
        for number, video in enumerate(sort_by_digest(videos), start=1):
            try:
                result = self._score(instance, state, self._guarded(video))
            except UserCodeError as error:
                checkpoint_reads.check()
                require_outputs(instance.code, outputs)  # the weights of another model may not even load
                advice = _advice(error, outcome.statistics.get(TENSORS, []), check.recipe == self.recipe.digest)
                failure = NotRestored if find_lost_value(error) else UserCodeError
                raise failure(f"{error}{advice}") from error.__cause__
            writer.add(video, result)
            progress(f"video {number} of {len(videos)}: {video.frames} frames")
        checkpoint_reads.check()
        read = require_outputs(instance.code, outputs)
        writer.close()
        out.note(**instance.code.opened_files(besides=outputs), **({OUTPUTS: read} if read else {}))
        out.note(**instance.code.order_statistics())

    def _restore(self, model: Artifact, effects: FitEffects, check: FitCheck) -> Instance:
        """Return an instance as `fit` left it."""
        if self._patched and self._patched[0] is model:  # as for each chunk of a live stream
            return self._patched[1]
        self._code = self._code.reloaded() if self._patched else self._code
        instance = self._create(self._code)
        places = [*(change[1] for change in effects.changes), *effects.opaque]
        self._patched = (model, instance) if any(place[0][1] != "self" for place in places) else None
        check.restore_instance(instance, effects, self.recipe.digest)
        return instance

    def _create(self, code: UserCode) -> Instance:
        with code.running() as cls:
            return Instance(code, self._construct(code, cls))

    def _construct(self, code: UserCode, cls: Any) -> Any:
        instance = code.call(cls, options=True)
        actual = set(as_names(instance.reads)), getattr(instance, "supervision", None) or ""
        if actual != (set(self.recipe.reads), self.recipe.supervision):
            raise UserCodeError(
                f"'reads' and 'supervision' are read without running the file; set them only in the body of the class "
                f"({code.where})"
            )
        if not self.recipe.has_fit and hasattr(instance, "fit"):
            raise UserCodeError(f"fit is found without running the file; define it in the class's body ({code.where})")
        return instance

    def _score(self, instance: Instance, state: Any, video: Features) -> UserScores:
        with instance.code.running():
            score = self._with_checkpoints(instance)
            stateless = _takes_only_video(score, self.recipe.has_fit)
            result = instance.code.call(score, *([video] if stateless else [state, video]))
        return read_result(result, video, self.recipe.reads, self._code.where)

    def _with_checkpoints(self, instance: Instance) -> Callable[..., Any]:
        """Return `score`, with the folder that `fit` had if it has a parameter for that. The folder then stays."""
        score: Callable[..., Any] = instance.value.score
        parameter = checkpoints_parameter(score)
        if parameter is None or not self.recipe.has_fit:
            return score
        folder = self._training_folder
        if folder and Checkpoints(folder).is_complete():
            Checkpoints(folder).keep()
            if folder not in instance.code.watch.ignored_folders:
                instance.code.watch.ignored_folders.append(folder)
            return partial(score, checkpoints=folder)
        problem = (
            "score takes 'checkpoints', but only runs in the training's work folder have them, until they are deleted"
        )
        if parameter.default is not None:
            raise UserCodeError(
                f"{problem}; for 'features score', 'watch' or another work folder, return the weights from fit and "
                f"remove that parameter; only if they were deleted, raise 'version' ({self._code.where})"
            )
        if not self._has_warned:
            self._has_warned = True
            LOGGER.warning("%s: %s; it gets None", self._code.where, problem)
        return score

    def _guarded(self, video: Features) -> Features:
        """Return the video with an `open` that explains a feature that is missing from `reads`."""
        return replace(video, open=partial(open_listed, video.open, self.recipe.reads))


def _split_validation(videos: list[Features]) -> tuple[list[Features], list[Features]]:
    """Return the videos to train on, and the validation videos."""
    training = [video for video in videos if video.split != VALIDATION]
    validation = [video for video in videos if video.split == VALIDATION]
    return training, validation


def _describe_result(result: Any, instance: Any) -> str:
    """Return the statistic `RETURNED` for the result of an instance's `fit`; "" if that is a state."""
    if result is None:
        return "none"
    return "self" if result is instance else ""


def _takes_only_video(score: Callable[..., Any], has_fit: bool) -> bool:
    """Return whether a method is `score(video)` rather than `score(state, video)`."""
    parameters = [each for name, each in read_parameters(score).items() if name not in ("device", "seed")]
    required = [each for each in parameters if each.default is each.empty]
    if not has_fit and len(required) == 1:
        return True
    positional = [each for each in parameters if each.kind not in (each.KEYWORD_ONLY, each.VAR_KEYWORD)]
    if len(positional) == 1:
        return positional[0].kind is not inspect.Parameter.VAR_POSITIONAL
    # Only the name tells `score(video, scale=1)` from `score(state, video=None)`.
    return [each.name for each in positional if each.default is each.empty] == ["video"]


def _advice(error: UserCodeError, tensors: Sequence[str], checked: bool) -> str:
    """Return what to add to an error of `score` that may come from the way in which the model is stored."""
    lost = find_lost_value(error)
    if lost and not lost.in_state and not checked:
        return "; if it does so already, raise 'version', since the training did not check this score"
    if tensors and isinstance(error.__cause__, TypeError | AttributeError | RuntimeError):
        names = ", ".join(f"state[{name!r}]" for name in tensors[:3]) + (" and more" if tensors[3:] else "")
        return f"; top-level tensors of the state arrive as NumPy arrays ({names}), so use torch.as_tensor"
    return ""


def _supply(
    fit: Callable[..., Any], log: TrainingLog, checkpoints: Path, validation: list[Features]
) -> Callable[..., Any]:
    """Bind `log`, `checkpoints` and `validation`, unless a default such as `log=False` shows another meaning."""
    supplied: dict[str, Any] = {"validation": validation} if validation else {}
    for name, parameter in read_parameters(fit).items():
        unset = parameter.default is parameter.empty or parameter.default is None
        if name == "log" and (unset or callable(parameter.default)):
            supplied[name] = log
        elif name == "checkpoints" and (unset or isinstance(parameter.default, str | Path)):
            supplied[name] = checkpoints
    return partial(fit, **supplied)


def open_listed(open_feature: Callable[[str], Artifact], reads: Sequence[str], kind: str) -> Artifact:
    """Open a feature, or explain that it is missing from `reads`."""
    if kind not in reads:
        raise LookupError(f"the model opens {kind!r}, which is not in its 'reads'; add it there")
    return open_feature(kind)
