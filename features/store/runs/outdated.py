"""Which results are outdated: those whose digest differs in the latest run of their config file."""

from collections import defaultdict
from collections.abc import Hashable, Mapping, Sequence
from dataclasses import dataclass, field

from features.store.manifest import Manifest
from features.store.runs.file_digests import OTHER_MODELS, digest_of_model


@dataclass
class _LatestState:
    """The `FileDigests` of one file. Each scope and each piece of code is from the latest run that has it."""

    models: dict[str, Mapping[str, str]] = field(default_factory=dict)
    code: dict[str, str] = field(default_factory=dict)
    follows_edit: bool = False


class LatestFiles:
    """The config files of some runs, as they last ran. `runs` has the latest first."""

    def __init__(self, runs: Sequence[Manifest]) -> None:
        self._states: dict[Hashable, _LatestState] = defaultdict(_LatestState)
        for run in reversed(runs):
            if digests := run.file_digests:
                state = self._states[_file_of(run)]
                state.models.update(digests.models)
                state.code.update(digests.code.get(OTHER_MODELS, {}))
                state.follows_edit |= digests.follows_edit

    def is_outdated(self, run: Manifest, model: str = OTHER_MODELS) -> bool:
        """Return whether a model of a run is from before an edit. Without `model`, this holds for its baselines."""
        latest = self._states[_file_of(run)]
        if run.file_digests is None:
            return latest.follows_edit

        for scope, digests in run.file_digests.models.items():
            if digest_of_model(digests, model) != digest_of_model(latest.models.get(scope, digests), model):
                return True

        own_code = {} if model == OTHER_MODELS else run.file_digests.code.get(model, {})
        return any(latest.code.get(location, digest) != digest for location, digest in own_code.items())


def _file_of(run: Manifest) -> Hashable:
    return run.project, run.config, run.videos
