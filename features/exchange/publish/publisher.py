"""Publish features as a folder that anybody can use: a store, a table of its videos, and a description.

The folder, or the address, is a store, so `features pull` and `features.open` read it. Beside the artifacts lie

    README.md       what is in it, how to read it, how it was made, and how to make it again
    config.yaml     the config that makes it again
    videos.csv      a row for each video: split, category, size, abnormal frames, and the file of each feature
    croissant.json  the same for programs (https://mlcommons.org/croissant, version 1.1)
    SHA256SUMS      for `sha256sum -c`
"""

import hashlib
import json
import re
from collections.abc import Callable, Collection, Mapping, Sequence
from dataclasses import replace
from pathlib import Path
from tempfile import TemporaryDirectory
from typing import Any, get_args

from features.config.stages import Stages
from features.errors import ConfigError, NotStored, StoreError
from features.exchange.publish.card import TABLE, Description, Kind, as_yaml, card
from features.exchange.publish.portable import PortableStore, packages, reading_code, require_form
from features.exchange.publish.video_table import COLUMNS, described, placed, table, videos
from features.registry import find
from features.store.artifact import read_artifact
from features.store.copying import Artifact, Copied, copy_all, created, meant
from features.store.digest import file_digest
from features.store.layout import LAYOUT, SUMS, kind_of
from features.store.library import Library
from features.store.manifest import Root, as_json, root_path
from features.store.naming import RESULT_KEYS
from features.store.remote import HubStore, RemoteStore
from features.store.renaming import RenamingStore
from features.store.selection import select, with_videos
from features.store.store import Store
from features.utils.atomic import written
from features.utils.urls import without_credentials

CARD, CROISSANT = "README.md", "croissant.json"


def publish(
    library: Library,
    names: Sequence[str],
    address: Path | str,
    about: Description,
    progress: Callable[[Copied], None],
    portable: bool = False,
) -> Copied:
    """Copy what these names mean to a folder or an fsspec address, and describe it there.

    Only the named datasets and videos appear in it, and no user or folder names. The description comes last, and only
    if everything has arrived: if an artifact is `damaged`, there is none. What has arrived is not sent again.
    `portable` files are those that every reader of zarr 3 opens.

    Raises NotStored if a name means nothing, StoreError if the folder holds other things than a store, if the set there
    has another form, or if the address cannot be reached.
    """
    wanted = {artifact: None for name in names for root in library.roots for artifact in meant(root, name)}
    files = {artifact: _file(library.store, *artifact) for artifact in wanted if library.store.has(*artifact)}
    roots = _public_roots(library, names, files, about.title)
    if not any(videos(library, files, roots)):
        raise NotStored(f"{', '.join(names)}: no features of videos are stored under this name; features ls shows all")
    target = created(address)
    if any(target.root(name).owner for name in target.root_names()):
        raise StoreError(f"{address} is a store that somebody works with; publish into a folder of its own")
    require_form(target, files, portable)
    remote = isinstance(target, RemoteStore)
    with TemporaryDirectory(prefix="features-") as folder:
        source = PortableStore(library.store, Path(folder), keep=remote) if portable else library.store
        if isinstance(source, Store):
            source = RenamingStore(source, roots, Path(folder, "renamed"), keep=remote)
        copied = copy_all(source, wanted, target, progress)
        if not copied.damaged:
            there = source if remote else target  # nothing is read over the network
            placed_files = {artifact: _file(there, *artifact) for artifact in files}
            _describe(target, list(videos(library, placed_files, roots)), roots, placed_files, about)
        if isinstance(target, RemoteStore):
            target.finish()
    return copied


def _public_roots(library: Library, names: Sequence[str], files: Collection[Artifact], title: str) -> list[Root]:
    """The stored part of what the names select in each root. Roots that merely share keys with it are left out."""
    roots: dict[str, Root] = {}
    for root in library.roots:
        selection = select(root, names)
        datasets = [name for name in root.datasets if name in selection.videos or selection.results_of(name)]
        selected = replace(root, features=selection.features, named=selection.named)
        public = published(
            with_videos(selected, {name: selection.videos.get(name, ()) for name in datasets}), files, title
        )
        if any(public.keys()):
            while public.name in roots:  # configs that differ only in what was left out of their names
                public = replace(public, config=f"{public.config}+")
            roots[public.name] = public
    return [*roots.values()]


def _completed(about: Description, target: Store | RemoteStore) -> Description:
    """What the publisher says of the set, and what its address says."""
    about = replace(about, url=without_credentials(about.url))
    if isinstance(target, HubStore):
        return replace(about, url=about.url or target.page, creator=about.creator or target.owner)
    return (
        replace(about, url=about.url or without_credentials(target.path)) if isinstance(target, RemoteStore) else about
    )


def _web_address(target: Store | RemoteStore, about: Description, name: str) -> str:
    """Where others find a file of the set; its name alone if nobody said where the folder will be."""
    if isinstance(target, HubStore):
        return target.web_address(name)
    folder = without_credentials(target.path) if isinstance(target, RemoteStore) else about.url
    return f"{folder.rstrip('/')}/{name}" if folder else name


def _file(store: Store | RemoteStore, kind: str, key: str) -> Path:
    with store.open(kind, key) as artifact:
        return Path(artifact.address)


def _describe(
    target: Store | RemoteStore,
    rows: Sequence[Mapping[str, Any]],
    roots: Sequence[Root],
    files: Mapping[Artifact, Path],
    about: Description,
) -> None:
    """Write the description, and the checksums of everything."""
    about = _completed(about, target)
    remote = isinstance(target, RemoteStore)
    place = without_credentials(str(target.path)) if remote else about.url or Path(target.path).absolute().name
    texts = description(place, _web_address(target, about, TABLE), rows, files, roots, about)
    # What was there already was not sent again. It stays listed, since a server without lists shows nothing else.
    former = _former_sums(target)
    sums = former | {placed(file): former.get(placed(file)) or file_digest(file) for file in files.values()}
    sums |= {name: hashlib.sha256(text).hexdigest() for name, text in texts.items()}
    listed = "".join(f"{digest}  {name}\n" for name, digest in sorted(sums.items()))
    for name, text in {SUMS: listed.encode(), **texts}.items():
        if isinstance(target, RemoteStore):
            target.write(name, text)
        else:
            with written(target.path / name) as partial:
                partial.write_bytes(text)


def _former_sums(target: Store | RemoteStore) -> dict[str, str]:
    """File -> checksum, as an earlier description of the set has them; empty if there is none."""
    if isinstance(target, RemoteStore):
        text = target.read(SUMS) if target.exists(SUMS) else b""
    else:
        text = (target.path / SUMS).read_bytes() if (target.path / SUMS).exists() else b""
    listed = {name: digest for digest, _, name in (line.partition("  ") for line in text.decode().splitlines())}
    return (
        listed if isinstance(target, RemoteStore) else {n: d for n, d in listed.items() if (target.path / n).exists()}
    )


def published(root: Root, wanted: Collection[tuple[str, str]], title: str) -> Root:
    """What a root says of the `wanted` artifacts (kind, key), without its user and folders of this machine.

    It names no other videos than theirs.
    """

    def kept(feature: str, keys: Mapping[str, str]) -> dict[str, str]:
        return {name: key for name, key in keys.items() if (kind_of(feature), key) in wanted}

    features = {
        dataset: {feature: part for feature, keys in listed.items() if (part := kept(feature, keys))}
        for dataset, listed in root.features.items()
    }
    sources = {source for listed in features.values() for keys in listed.values() for source in keys}
    videos = {
        name: {video: found for video, found in known.items() if found in sources}
        for name, known in root.datasets.items()
    }
    shown = replace(
        root,
        owner="",
        datasets=videos,
        facts={name: _of_videos(text, videos[name]) for name, text in root.facts.items()},
        path=title,
        place="",
        frozen={},
        config=None if root.config is None else _public_config_name(root.config),
        features=features,
        named={kind: kept(kind, keys) for kind, keys in root.named.items()},
    )
    return replace(shown, asked=again(root, {kind_of(feature) for listed in features.values() for feature in listed}))


def _public_config_name(config: str) -> str:
    """A config's name without folders, and without the `--config` keys that may name other videos or datasets."""
    files, *changes = re.split(f" (?=(?:{'|'.join(RESULT_KEYS)})=)", config)
    kept = [change for change in changes if change.startswith(("features=", "protocols=")) and "/" not in change]
    return " ".join([", ".join(Path(part).name for part in files.split(", ")), *kept])


def _of_videos(facts: str, videos: Collection[str]) -> str:
    """The facts of these videos alone, as JSON."""
    return json.dumps({video: row for video, row in json.loads(facts).items() if video in videos})


def again(root: Root, kinds: Collection[str]) -> Mapping[str, Any]:
    """What a config must say to make these kinds of features as this root has them.

    Empty if nobody knows: they were learned elsewhere, or by another version of the program.
    """
    if not root.frozen:  # it was published before, and asks for no more than it needs
        return root.asked
    if not kinds:
        return {}
    try:
        needed, roles = Stages.unfrozen(root.frozen).to_make(kinds)
    except ConfigError:
        return {}
    features = {kind: choice for kind, choice in root.asked.get("features", {}).items() if kind in needed}
    published = {role: folder for role, folder in root.asked.get("published", {}).items() if role in roles}
    dataset = _with_placeholders(root.asked.get("dataset"))
    asked = {**root.asked, "dataset": dataset, "published": published, "features": features}
    return {name: value for name, value in asked.items() if value} if features.keys() >= {*kinds} else {}


def _with_placeholders(dataset: Any) -> Any:
    """A config's `dataset`, with a word in capitals for each option that is a path: `normal: NORMAL`."""
    if not isinstance(dataset, Mapping):
        return dataset
    try:
        options = find("dataset", str(dataset.get("name"))).offers.model_fields
    except ConfigError:  # a plug-in that is not installed here: any text may be a path
        paths = {name for name, value in dataset.items() if isinstance(value, str)} - {"name", "as"}
    else:
        paths = {name for name, option in options.items() if Path in (option.annotation, *get_args(option.annotation))}
    return {name: name.upper() if name in paths and value else value for name, value in dataset.items()}


def description(
    place: str,
    table_address: str,
    rows: Sequence[Mapping[str, Any]],
    files: Mapping[Artifact, Path],
    roots: Sequence[Root],
    about: Description,
) -> dict[str, bytes]:
    """File -> content of everything beside the artifacts, in the order in which it is written: the card is last.

    `place` is where `features.open` finds the set, `table_address` where others find the table.
    """
    named = dict.fromkeys(name for row in rows for name in row if name not in COLUMNS)
    kinds = {name: _kind({row[name] for row in rows if name in row}, files) for name in named}
    listed = _encoded(table(rows, [*kinds]))
    columns = COLUMNS | {kind: ("sc:Text", f"file of the feature {kind}") for kind in kinds}
    text = f"Features for video anomaly detection: {', '.join(kinds)}."
    found = {"contentUrl": table_address, "sha256": hashlib.sha256(listed).hexdigest()}
    programs = described(rows, columns, found, text, about)
    asked = dict.fromkeys(as_yaml(root.asked) for root in roots if root.asked)
    configs = {f"config{f'-{number}' if number else ''}.yaml": text for number, text in enumerate(asked)}
    example = {name: rows[0][name] for name in ("dataset", "video")}
    example["kind"] = kind = next(kind for kind in kinds if kind in rows[0])
    plain = reading_code(rows[0][kind], kinds[kind].array, kinds[kind].packages)
    return {
        "format": f"{LAYOUT}\n".encode(),
        **{root_path(root.name): as_json(root) for root in roots},
        **{name: config.encode() for name, config in configs.items()},
        TABLE: listed,
        CROISSANT: _encoded(f"{json.dumps(programs, indent=1, ensure_ascii=False)}\n"),
        CARD: _encoded(card(place, len(rows), kinds, example, plain, configs, about)),
    }


def _encoded(text: str) -> bytes:
    """UTF-8. Names of files that are not valid Unicode are escaped."""
    return text.encode("utf-8", "backslashreplace")


def _kind(places: Collection[str], files: Mapping[Artifact, Path]) -> Kind:
    """What the card says of a feature, whose files have these `places` in the store. They all have one recipe."""
    mine = [file for file in files.values() if placed(file) in places]
    needed = frozenset().union(*map(packages, mine))
    with read_artifact(mine[0]) as artifact:
        size = sum(file.stat().st_size for file in mine)
        return Kind(len(mine), size, artifact.meta["recipe"], needed, artifact.names[0])
