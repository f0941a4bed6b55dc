"""Training manifests. A model is found by name through its manifest, so keeping its artifact is not enough.

Its features stay too: the baselines beside a `learned` model are fitted on its training videos.
"""

from collections import defaultdict
from collections.abc import Iterable, Mapping

from features.store.manifest import Manifest
from features.store.retention.roles import Role, role_of
from features.store.runs.versions import candidate_files
from features.store.sharing.remote import RemoteStore
from features.store.store import Store


def model_keys(manifest: Manifest) -> set[str]:
    """Return the keys of the models that can score other videos, which imported scores cannot."""
    imported = manifest.frozen.get("imported", ())
    return {key for name, key in manifest.named.get("model", {}).items() if name.partition("/")[2] not in imported}


def is_training(manifest: Manifest) -> bool:
    """Return whether a config trains models, as opposed to having none or applying those of `learned`."""
    return bool(model_keys(manifest)) and not manifest.frozen.get("learned")


def has_stored_models(manifest: Manifest, store: Store | RemoteStore) -> bool:
    """Return whether a manifest's models can be used: it has their recipes, and all are stored."""
    keys = model_keys(manifest)
    return bool(manifest.frozen and keys) and all(store.has("model", key) for key in keys)


def last_finished(versions: Mapping[str, Manifest], store: Store | RemoteStore) -> str | None:
    """Return the name of a config's last finished training, given its manifests by name. None if there is none."""

    def rank(name: str) -> tuple[bool, float]:
        return name == versions[name].name, versions[name].time

    trainings = [name for name, manifest in versions.items() if is_training(manifest)]
    candidates = sorted(trainings, key=rank, reverse=True)
    return next((name for name in candidates if has_stored_models(versions[name], store)), None)


class Trainings:
    """The versions of the configs in a store, to look up which of them a manifest depends on."""

    def __init__(self, manifests: Mapping[str, Manifest], store: Store | RemoteStore) -> None:
        self._store = store
        self._versions: dict[str, dict[str, Manifest]] = defaultdict(dict)
        for name, manifest in manifests.items():
            if role_of(name) is not Role.READER_PIN:
                self._versions[manifest.name][name] = manifest
        self._trainings = {name: each for versions in self._versions.values() for name, each in _oldest_first(versions)}

    def needed_by(self, user: Manifest) -> set[str]:
        """Return the names of the manifests whose models `user` needs, although it may not list them."""
        if is_training(user):
            return set() if has_stored_models(user, self._store) else self._to_find_model(user.name)
        sources = self._sources_of(user)
        return sources.union(*(self._to_find_model(self._trainings[name].name) for name in sources))

    def _sources_of(self, user: Manifest) -> set[str]:
        """Return, for each run that trained a `learned` model of `user`, the newest manifest that lists it.

        `user` does not record which of them it names.
        """
        keys = model_keys(user)
        if not keys:
            return set()
        names = [name for name, training in self._trainings.items() if keys & model_keys(training)]
        if not names:  # until 0.5.0, training on other videos left no manifest of the earlier model
            names = [name for name, training in self._trainings.items() if training.recipes == user.recipes]
        return set({self._trainings[name].name: name for name in names}.values())

    def _to_find_model(self, config: str) -> set[str]:
        """Return a config's last finished training, and its current manifest, from which a search starts."""
        versions = self._versions.get(config, {})
        finished = last_finished(versions, self._store)
        if not finished:
            return set()
        candidates = [name for name in candidate_files(versions) if role_of(name) is not Role.PIN]
        return {finished, max(candidates, key=lambda name: versions[name].time, default=finished)}


def _oldest_first(versions: Mapping[str, Manifest]) -> Iterable[tuple[str, Manifest]]:
    """List the trainings among a config's manifests."""
    trainings = [(name, manifest) for name, manifest in versions.items() if is_training(manifest)]
    return sorted(trainings, key=lambda entry: (entry[1].time, role_of(entry[0]) is Role.CURRENT))
