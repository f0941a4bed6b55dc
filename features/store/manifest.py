"""Roots: what a config of a project refers to in the store. They name artifacts, and protect them from deletion.

Each config has one file for each of its data sets, so no run can change the names of another. A file holds columns with
one row per video, so that a million videos are read in a second:

    {"version": 1, "project": ..., "owner": ..., "path": ..., "time": ..., "config": ..., "place": ...,
     "recipes": ..., "frozen": ..., "asked": ...,
     "datasets": {data set: {"videos": [video id, ...], "sources": "<digests>", "features": {kind: "<keys>"},
                             "facts": "<JSON: what `features.store.facts` knows of each video>"}},
     "named": {kind: {name: key}}}

Digests and keys have 64 hex digits each and stand one after the other, in the order of the videos. 64 zeros mean none.

Versions share a store, so a later one may only add fields. Readers ignore those that they do not know.
"""

import getpass
import hashlib
import json
import re
import time
from collections.abc import Callable, Iterable, Iterator, Mapping, Sequence
from dataclasses import dataclass, field
from datetime import datetime
from functools import cached_property
from pathlib import Path
from types import MappingProxyType
from typing import Any

from features.errors import Newer, StoreError
from features.store.layout import kind_of, object_path
from features.utils.safe_read import from_record, readable

VERSION = 1
_NAME = re.compile(r"[A-Za-z0-9][A-Za-z0-9._-]{0,99}")
_DIGITS = 64
_NONE = "0" * _DIGITS
PIN = ".pin"
# Field of a file -> its type. Earlier versions did not write all of them.
_TYPES = {
    **dict.fromkeys(("project", "owner", "path", "place", "recipes"), str),
    **dict.fromkeys(("datasets", "named", "frozen", "asked"), dict),
    "config": str | None,
}
_FROZEN = {
    **dict.fromkeys(("features", "names"), list),
    **dict.fromkeys(("models", "learned", "variants", "of_models"), dict),
}


class PackedDigests(Sequence[str]):
    """Digests of 64 hex digits each, kept as one text. This takes a seventh of the memory of a list."""

    def __init__(self, text: str) -> None:
        if not isinstance(text, str) or len(text) % _DIGITS:
            raise ValueError(f"{len(text)} hex digits are no whole number of digests")
        self.text = text

    def __len__(self) -> int:
        return len(self.text) // _DIGITS

    def __getitem__(self, row: Any) -> Any:
        return self.text[row * _DIGITS : (row + 1) * _DIGITS]

    def __iter__(self) -> Iterator[str]:
        return (self.text[start : start + _DIGITS] for start in range(0, len(self.text), _DIGITS))


class DigestColumn(Mapping[str, str]):
    """A mapping from names to digests, kept as it is in the file. An index is made at the first lookup."""

    def __init__(self, names: Sequence[str], values: PackedDigests) -> None:
        if len(names) != len(values):
            raise ValueError(f"{len(names)} names and {len(values)} digests")
        self._names, self._values = names, values

    def _rows(self) -> Iterator[tuple[str, str]]:
        return ((name, value) for name, value in zip(self._names, self._values, strict=True) if value != _NONE)

    @cached_property
    def _index(self) -> dict[str, str]:
        return dict(self._rows())

    def __getitem__(self, name: str) -> str:
        return self._index[name]

    def __iter__(self) -> Iterator[str]:
        return iter(self._index)

    def __len__(self) -> int:
        return len(self._index)

    def __eq__(self, other: object) -> bool:
        """Compares whole texts, then rows. It makes no index: planning compares a million videos."""
        if not isinstance(other, Mapping):
            return NotImplemented
        if self._values.text == "".join(other.values()) and list(self._names) == list(other):
            return True
        names = set()
        for name, value in self._rows():
            if other.get(name) != value:
                return False
            names.add(name)
        return len(names) == len(other)

    __hash__ = None  # type: ignore[assignment]


@dataclass(frozen=True)
class Root:
    """What one config of a project refers to.

    project    the project's id, see `project_id`
    owner      the user who wrote it
    path       the project's folder
    time       when it was written, in seconds since 1970
    datasets   data set -> video id -> digest of the source
    features   data set -> name of the feature (its kind, or `flow-raft` for a variant) -> digest of the source -> key
    named      kind (`model`, `scores`, `evaluation`) -> name -> key
    config     the config's name, see `features.store.naming.config_name`. None in old roots, which hold a whole project
    place      the folder of the user's own videos; "" for a published data set
    recipes    digest of all recipes that the config asked for
    facts      data set -> what `features.store.facts` knows of its videos, as a JSON text: planning need not parse it
    frozen     these recipes, as `features.config.stages.Stages.frozen` gives them; so others can use its models
    asked      what the config says of data set and features, see `features.config.schema.Config.asked`
    """

    project: str
    owner: str
    path: str
    time: float
    datasets: Mapping[str, Mapping[str, str]] = field(default_factory=dict)
    features: Mapping[str, Mapping[str, Mapping[str, str]]] = field(default_factory=dict)
    named: Mapping[str, Mapping[str, str]] = field(default_factory=dict)
    config: str | None = None
    place: str = ""
    recipes: str = ""
    frozen: Mapping[str, Any] = field(default_factory=dict)
    facts: Mapping[str, str] = field(default_factory=dict)
    asked: Mapping[str, Any] = field(default_factory=dict)

    @property
    def name(self) -> str:
        """The name of its file: the project's id, and a digest of the names of config and data set."""
        if self.config is None:
            return self.project
        asked = "\0".join([self.config, *self.datasets]).encode("utf-8", "surrogatepass")
        return f"{self.project}.{hashlib.sha256(asked).hexdigest()[:16]}"

    @property
    def earlier_name(self) -> str:
        """The name of its file after the config was changed to other recipes."""
        return f"{self.name}.{self.recipes[:16]}"

    @property
    def pin_name(self) -> str:
        """The name of a copy that stays, whatever happens to the config."""
        return f"{self.earlier_name}{PIN}"

    def key(self, dataset: str, video: str, feature: str) -> str | None:
        """The key of a video's artifact of this feature. None if the config does not refer to one."""
        source = self.datasets.get(dataset, {}).get(video)
        return self.features.get(dataset, {}).get(feature, {}).get(source) if source else None

    def variants(self, model: str) -> Mapping[str, str]:
        """Kind -> name of the variant that a model works with. It takes the first one of all other kinds."""
        found: Mapping[str, str] = self.frozen.get("of_models", {}).get(model, {})
        return found

    def feature(self, model: str, kind: str) -> str:
        """The name of the feature of this kind that a model works with."""
        return self.variants(model).get(kind, kind)

    def features_of(self, model: str) -> dict[str, Any]:
        """Kind -> recipe of each feature, in the variant that a model works with."""
        listed = self.frozen.get("features", [])
        named = zip(self.frozen.get("names", [recipe["kind"] for recipe in listed]), listed, strict=True)
        return {recipe["kind"]: recipe for name, recipe in named if name == self.feature(model, recipe["kind"])}

    def keys(self) -> Iterator[tuple[str, str]]:
        """(kind, key) of all artifacts that it refers to."""
        for listed in (*self.features.values(), self.named):
            for name, keys in listed.items():
                yield from ((kind_of(name), key) for key in keys.values())


def new_root(
    path: Path,
    datasets: Mapping[str, Mapping[str, str]],
    features: Mapping[str, Mapping[str, Mapping[str, str]]],
    named: Mapping[str, Mapping[str, str]],
    config: str | None = None,
    place: str = "",
    recipes: str = "",
    frozen: Mapping[str, Any] = MappingProxyType({}),
) -> Root:
    """The root of a config of the project in the folder `path`, written now by the current user."""
    try:
        owner = getpass.getuser()
    except (KeyError, OSError):  # users in containers may have no name
        owner = "unknown"
    folder = path.absolute()
    asked = (config, place, recipes, frozen)
    return Root(project_id(folder), owner, str(folder), time.time(), datasets, features, named, *asked)


def project_id(path: Path) -> str:
    """The id of a project: 16 hex digits of the digest of its folder's path."""
    return hashlib.sha256(b"project\0" + bytes(path.absolute())).hexdigest()[:16]


def project_of(name: str) -> str:
    """The id of the project, from the name of a root."""
    return name.partition(".")[0]


def is_earlier(name: str) -> bool:
    """True if the root of this name says what a config asked for before it was changed."""
    return name.count(".") == 2 and not is_pin(name)


def is_pin(name: str) -> bool:
    """True if the root of this name is a copy that the user wants to keep."""
    return name.endswith(PIN)


def root_path(name: str) -> str:
    """The path of a root's file, relative to the store. Raises StoreError if the name cannot be a file name."""
    if not _NAME.fullmatch(name):
        raise StoreError(f"{name!r} is no name of a root; use letters, digits, '.', '_' and '-'")
    return f"roots/{name}.json"


def as_json(root: Root) -> bytes:
    """The content of a root's file.

    Raises StoreError if a source or key is no digest, or if a feature belongs to a source that no video has.
    """
    head = {"version": VERSION, "project": root.project, "owner": root.owner, "path": root.path, "time": root.time}
    if root.config is not None:
        head |= {"config": root.config, "place": root.place, "recipes": root.recipes, "frozen": dict(root.frozen)}
        head["asked"] = dict(root.asked)
    datasets = {
        name: _columns(name, videos, root.features.get(name, {}))
        | ({"facts": root.facts[name]} if name in root.facts else {})
        for name, videos in root.datasets.items()
    }
    content = {**head, "datasets": datasets, "named": {kind: dict(names) for kind, names in root.named.items()}}
    return json.dumps(content, ensure_ascii=False, separators=(",", ":")).encode("utf-8", "surrogatepass")


def _columns(dataset: str, videos: Mapping[str, str], features: Mapping[str, Mapping[str, str]]) -> dict[str, Any]:
    sources = list(videos.values())
    known = set(sources)
    for kind, keys in features.items():
        if not known.issuperset(keys):
            raise StoreError(f"the root names a {kind} in {dataset} of a source that is no video's; plan again")
    packed = {kind: _packed([keys.get(source, _NONE) for source in sources]) for kind, keys in features.items()}
    return {"videos": list(videos), "sources": _packed(sources), "features": packed}


def _packed(digests: Sequence[str]) -> str:
    wrong = next((digest for digest in digests if len(digest) != _DIGITS), None)
    if wrong is not None:
        raise StoreError(f"the root refers to {wrong!r}, which is no digest of {_DIGITS} hex digits; plan again")
    return "".join(digests)


def parse_root(text: bytes, where: str) -> Root:
    """The root in a file at `where`. Raises StoreError if the file is damaged, or if only a newer version reads it."""
    try:
        content = json.loads(text)
        if not isinstance(content, dict):
            raise ValueError("it is no mapping")
        version = content["version"]
        if version == VERSION:
            return _root(content)
        newer = isinstance(version, int) and version > VERSION
        reason = f"version {version!r:.40}"
    except (ValueError, TypeError, LookupError, AttributeError, OverflowError, RecursionError, StoreError) as error:
        newer, reason = False, f"{error} is missing" if isinstance(error, KeyError) else str(error)
    if newer:
        raise Newer(f"{where} has {reason}, {VERSION} is known; update vad-features")
    raise StoreError(f"{where} is no root ({reason}); delete it and plan that project again")


def _root(content: Mapping[str, Any]) -> Root:
    """The root from its JSON. Raises an error of any kind if that has another shape."""
    for known, types in ((content, _TYPES), (content.get("frozen", {}), _FROZEN)):
        for name, kind in types.items():
            if name in known and not isinstance(known[name], kind):
                raise ValueError(f"{name} is {known[name]!r:.40}")
    datetime.fromtimestamp(content["time"])  # raises an error if it is no time
    datasets, features, facts = {}, {}, {}
    for name, found in content["datasets"].items():
        sources = PackedDigests(found["sources"])
        datasets[name] = DigestColumn(_texts(found["videos"]), sources)
        features[name] = {kind: DigestColumn(sources, PackedDigests(v)) for kind, v in found["features"].items()}
        if "facts" in found:
            (facts[name],) = _texts([found["facts"]])
    named = [(kind, key) for kind, keys in content["named"].items() for key in keys.values()]
    for kind, key in [*named, *((kind, _NONE) for listed in features.values() for kind in listed)]:
        object_path(kind_of(kind), key, "")  # raises an error if they cannot be a file name
    return from_record(Root, {**content, "datasets": datasets, "features": features, "facts": facts})


def _texts(values: Any) -> list[str]:
    """A list of texts, as it is. For a million videos this takes a twentieth of a second."""
    if not isinstance(values, list) or not set(map(type, values)) <= {str}:
        raise ValueError(f"expected a list of texts, found {values!r:.40}")
    return values


def read_all(read: Callable[[str], Root], names: Iterable[str]) -> list[Root]:
    """The roots of these names, the newest first. Damaged ones are logged and left out.

    So an artifact that no root here names may still be in use. Before you delete one, ask `verify.broken_records`.
    """
    return sorted(readable(names, read), key=lambda root: root.time, reverse=True)
