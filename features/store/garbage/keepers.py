"""The projects and configs for which garbage collection keeps artifacts."""

from collections import defaultdict
from collections.abc import Collection, Iterator, Sequence
from dataclasses import dataclass
from typing import Literal, NamedTuple

from features.store.garbage.references import References, Release
from features.store.inspection.usage import size
from features.store.manifest import Manifest
from features.store.retention.kept import keys_of
from features.store.retention.pins import holder_folder, holder_id
from features.store.retention.roles import Role, role_of
from features.store.runs.names import selecting_options

Reason = Literal["config", "model", "earlier", "replaced", "pin"]
_Group = tuple[str, str, Reason]  # the first fields of a `RetentionReason`
_REASONS: dict[Role, Reason] = {
    Role.CURRENT: "config",
    Role.SUPERSEDED: "config",  # a run's current version, if it is in a file of version 1
    Role.REPLACED: "replaced",
    Role.PIN: "pin",
    Role.READER_PIN: "pin",
}


@dataclass(frozen=True)
class RetentionReason:
    """One project's reason to keep some artifacts. Several keepers may count the same artifact.

    reason     "model" if a config needs the last finished training, and otherwise the role of its manifest
    configs    each as `CONFIG (DATASET)`
    runs       the same with the options that select each run
    manifests  the names of those in this store
    """

    project: str
    project_id: str
    reason: Reason
    configs: list[str]
    manifests: list[str]
    bytes: int
    runs: Sequence[str] = ()


class _Use(NamedTuple):
    """The keys that one manifest keeps. It has no name if it is in another store."""

    reason: Reason
    name: str
    manifest: Manifest
    keys: set[str]


def find_retention_reasons(
    references: References, release: Release, among: Collection[str] | None = None
) -> list[RetentionReason]:
    """List who keeps the stored artifacts after a release, or only those `among` some keys."""
    sizes = {each.key: size(each.path) for each in references.artifacts if among is None or each.key in among}
    uses: dict[_Group, list[tuple[str, Manifest]]] = defaultdict(list)
    kept: dict[_Group, set[str]] = defaultdict(set)
    for use in _uses(references, release):
        if not sizes.keys().isdisjoint(use.keys):
            group = holder_folder(use.manifest), holder_id(use.manifest), use.reason
            uses[group].append((use.name, use.manifest))
            kept[group] |= use.keys

    return [
        RetentionReason(
            *group,
            configs=sorted({_describe(manifest) for _, manifest in uses[group]}),
            runs=sorted({describe_run(manifest) for _, manifest in uses[group]}),
            manifests=sorted(name for name, _ in uses[group] if name),
            bytes=sum(sizes.get(key, 0) for key in kept[group]),
        )
        for group in sorted(uses)
    ]


def _uses(references: References, release: Release) -> Iterator[_Use]:
    names = {id(manifest): name for name, manifest in references.manifests.items()}
    for user, needed in release.users:
        yield _Use("model", names.get(id(user), ""), user, references.keys(needed))
    trainings = set().union(*(needed for _, needed in release.users))
    for name in references.manifests.keys() - release.deleted - trainings:
        yield _Use(_reason(references, name), name, references.manifests[name], references.keys([name]))
    for manifest in references.readers:
        yield _Use("config", "", manifest, keys_of(manifest))


def _reason(references: References, name: str) -> Reason:
    return "earlier" if name in references.earlier_versions else _REASONS[role_of(name)]


def describe_run(manifest: Manifest) -> str:
    """Name a run for the user, by the options that select it if it has overrides."""
    if not manifest.overrides:
        return _describe(manifest)
    return f"{selecting_options(manifest)} ({', '.join(manifest.datasets)})"


def _describe(manifest: Manifest) -> str:
    return f"{str(manifest.identity) or 'all configs'} ({', '.join(manifest.datasets)})"
