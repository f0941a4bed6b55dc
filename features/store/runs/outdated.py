"""Which results are outdated: those whose digest differs in the latest run of their config file."""

from collections import defaultdict
from collections.abc import Iterable, Iterator, Mapping, Sequence
from dataclasses import dataclass, field

from features.store.manifest import Manifest
from features.store.runs.file_digests import OTHER_MODELS, ConfigFile, FileDigests, TrainingDigests, digest_of_model


@dataclass
class _LatestState:
    """The `FileDigests` of one file. Each scope and each piece of code is from the latest run that has it."""

    models: dict[str, Mapping[str, str]] = field(default_factory=dict)
    code: dict[str, str] = field(default_factory=dict)
    follows_edit: bool = False

    def differs_from(self, recorded: FileDigests | None, model: str, applied: str | None = None) -> bool:
        """Return whether a model has been edited since a record. `applied` is a further digest that counts as equal."""
        if recorded is None:
            return self.follows_edit

        for scope, digests in recorded.models.items():
            latest = digest_of_model(self.models.get(scope, digests), model)
            if latest not in (digest_of_model(digests, model), applied):
                return True

        own_code = {} if model == OTHER_MODELS else recorded.code.get(model, {})
        return any(self.code.get(location, digest) != digest for location, digest in own_code.items())


class LatestFiles:
    """The config files of some runs, as they last ran. `runs` has the latest first."""

    def __init__(self, runs: Sequence[Manifest]) -> None:
        self._states: dict[ConfigFile, _LatestState] = defaultdict(_LatestState)
        for run in reversed(runs):
            if digests := run.file_digests:
                state = self._states[file_of(run)]
                state.models.update(digests.models)
                state.code.update(digests.code.get(OTHER_MODELS, {}))
                state.follows_edit |= digests.follows_edit

    def is_outdated(self, run: Manifest, model: str = OTHER_MODELS) -> bool:
        """Return whether a model of a run is from before an edit. Without `model`, this holds for its baselines.

        With `learned`, an edit of the training's file or code counts too.
        """
        if self._states[file_of(run)].differs_from(run.file_digests, model):
            return True

        trainings = list(_trainings_of(run.file_digests))
        applied = digest_of_model(trainings[0].applied, model) if trainings else None
        return any(self._states[each.file].differs_from(each.digests, model, applied) for each in trainings)


def file_of(run: Manifest) -> ConfigFile:
    """Return what all runs of one config file share."""
    return run.project, run.config, run.videos


def training_projects(runs: Iterable[Manifest]) -> set[str]:
    """Return the IDs of the projects that have trained the `learned` models of these runs."""
    return {training.file[0] for run in runs for training in _trainings_of(run.file_digests)}


def _trainings_of(digests: FileDigests | None) -> Iterator[TrainingDigests]:
    """Yield the run that `learned` names. That may have `learned` too."""
    while digests and digests.training:
        yield digests.training
        digests = digests.training.digests
