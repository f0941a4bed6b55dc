"""What a run's config file and code were before its overrides. `features.config.before_overrides` computes it."""

import re
from collections.abc import Mapping
from typing import Any, NamedTuple

OTHER_MODELS = ""  # the label of the digest that holds for baselines, and for the models that a file lacks
_LABEL_PART = re.compile("[-, ]")  # starts the name of a variant, a grid's point or a seed

DigestsByName = Mapping[str, Mapping[str, str]]
ConfigFile = tuple[str, str | None, str]


class FileDigests(NamedTuple):
    """The digests that tell whether a run's rows are outdated.

    models        scope -> label of a model or of its entry -> digest; empty if the run has read no file. A scope is a
                  dataset, since a file may mean other recipes on each, or the settings of its data
    code          label -> where the user's code is -> its digest. A model has the code that only overrides give it,
                  and `OTHER_MODELS` all code of the run and its file
    follows_edit  whether the file or its code has changed since a run of it that has no such digests
    training      for a run with `learned`, the run that trained its models
    """

    models: DigestsByName
    code: DigestsByName
    follows_edit: bool = False
    training: TrainingDigests | None = None


class TrainingDigests(NamedTuple):
    """What a run with `learned` records of the training. The training's own manifest may be replaced or deleted.

    file     the project, `config` and `videos` of the training's manifest
    digests  its `file_digests`
    applied  label -> digest of the models as this run has them. Their scoring code may be newer than the training
    """

    file: ConfigFile
    digests: FileDigests | None
    applied: Mapping[str, str]


def digest_of_model(digests: Mapping[str, str], label: str) -> str | None:
    """Return a model's digest in one scope. A seed or a grid's point that the file lacks has that of its entry.

    >>> [digest_of_model({"net": "a", "net 0": "b", "": "c"}, label) for label in ("net 0", "net,k=2 0", "network")]
    ['b', 'a', 'c']
    """
    stems = [label[: part.start()] for part in _LABEL_PART.finditer(label)]
    return next((digests[name] for name in (label, *reversed(stems), OTHER_MODELS) if name in digests), None)


def parse_file_digests(record: Any) -> FileDigests | None:
    """Read the field of a manifest or a plan. Malformed input may raise any exception type."""
    if record is None:
        return None
    return FileDigests(
        models=_as_texts(record["models"]),
        code=_as_texts(record["code"]),
        follows_edit=bool(record["follows_edit"]),
        training=_parse_training(record["training"]) if "training" in record else None,
    )


def _parse_training(record: Any) -> TrainingDigests:
    project, config, videos = record["file"]
    file = (str(project), None if config is None else str(config), str(videos))
    applied = {label: str(digest) for label, digest in record["applied"].items()}
    return TrainingDigests(file, parse_file_digests(record["digests"]), applied)


def serialise_file_digests(digests: FileDigests | None) -> dict[str, Any] | None:
    """Return what `parse_file_digests` reads."""
    if digests is None:
        return None
    record = digests._asdict()
    if training := record.pop("training"):
        record["training"] = training._asdict() | {"digests": serialise_file_digests(training.digests)}
    return record


def _as_texts(groups: Any) -> DigestsByName:
    return {group: {name: str(digest) for name, digest in digests.items()} for group, digests in groups.items()}
