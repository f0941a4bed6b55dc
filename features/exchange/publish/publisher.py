"""Publication of features as a self-contained dataset: a store, a video table and a dataset card.

The target folder or URL is a store, so `features pull` and `features.open` can read it. It also contains:

    README.md       contents, usage, provenance and how to reproduce the features
    config.yaml     the config that reproduces them
    videos.csv      one row per video: split, category, size, abnormal frames and the file of each feature
    croissant.json  machine-readable metadata (https://mlcommons.org/croissant, version 1.1)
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
    """Copy the artifacts selected by `names` to a folder or an fsspec URL, and write the metadata files.

    Only the selected datasets and videos are included, without user names or local paths. The metadata is written last,
    and only if no artifact is `damaged`. Artifacts already at the target are not sent again. `portable` converts the
    files so that any Zarr 3 reader opens them.

    Raises NotStored if a name selects nothing, and StoreError if the target is not a store, is a working store, holds
    artifacts in another format, or is unreachable.
    """
    wanted = {artifact: None for name in names for root in library.roots for artifact in meant(root, name)}
    files = {artifact: _artifact_path(library.store, *artifact) for artifact in wanted if library.store.has(*artifact)}
    roots = _public_manifests(library, names, files, about.title)
    if not any(videos(library, files, roots)):
        raise NotStored(f"{', '.join(names)}: no video features are stored under this name; features ls shows all")
    target = created(address)
    if any(target.root(name).owner for name in target.root_names()):
        raise StoreError(f"{address} is a working store; publish to a separate folder")
    require_form(target, files, portable)
    remote = isinstance(target, RemoteStore)
    with TemporaryDirectory(prefix="features-") as folder:
        source = PortableStore(library.store, Path(folder), keep=remote) if portable else library.store
        if isinstance(source, Store):
            source = RenamingStore(source, roots, Path(folder, "renamed"), keep=remote)
        copied = copy_all(source, wanted, target, progress)
        if not copied.damaged:
            local = source if remote else target  # avoids reading over the network
            published_files = {artifact: _artifact_path(local, *artifact) for artifact in files}
            _write_metadata(target, list(videos(library, published_files, roots)), roots, published_files, about)
        if isinstance(target, RemoteStore):
            target.finish()
    return copied


def _public_manifests(library: Library, names: Sequence[str], files: Collection[Artifact], title: str) -> list[Root]:
    """Return public manifests for the stored artifacts that `names` select.

    Manifests that merely share keys with the selection are excluded.
    """
    roots: dict[str, Root] = {}
    for root in library.roots:
        selection = select(root, names)
        datasets = [name for name in root.datasets if name in selection.videos or selection.results_of(name)]
        selected = replace(root, features=selection.features, named=selection.named)
        public = published(
            with_videos(selected, {name: selection.videos.get(name, ()) for name in datasets}), files, title
        )
        if any(public.keys()):
            while public.name in roots:  # config names can collide once their private parts are removed
                public = replace(public, config=f"{public.config}+")
            roots[public.name] = public
    return [*roots.values()]


def _complete_metadata(about: Description, target: Store | RemoteStore) -> Description:
    """Fill in the URL and creator from the target if they are not given, and strip credentials."""
    about = replace(about, url=without_credentials(about.url))
    if isinstance(target, HubStore):
        return replace(about, url=about.url or target.page, creator=about.creator or target.owner)
    return (
        replace(about, url=about.url or without_credentials(target.path)) if isinstance(target, RemoteStore) else about
    )


def _public_url(target: Store | RemoteStore, about: Description, name: str) -> str:
    """Return the public URL of a published file, or just its name if the dataset's URL is unknown."""
    if isinstance(target, HubStore):
        return target.web_address(name)
    folder = without_credentials(target.path) if isinstance(target, RemoteStore) else about.url
    return f"{folder.rstrip('/')}/{name}" if folder else name


def _artifact_path(store: Store | RemoteStore, kind: str, key: str) -> Path:
    with store.open(kind, key) as artifact:
        return Path(artifact.address)


def _write_metadata(
    target: Store | RemoteStore,
    rows: Sequence[Mapping[str, Any]],
    roots: Sequence[Root],
    files: Mapping[Artifact, Path],
    about: Description,
) -> None:
    """Write the metadata files and the checksums of all files."""
    about = _complete_metadata(about, target)
    remote = isinstance(target, RemoteStore)
    location = without_credentials(str(target.path)) if remote else about.url or Path(target.path).absolute().name
    texts = description(location, _public_url(target, about, TABLE), rows, files, roots, about)
    # Keep the entries of earlier uploads: on a server without directory listings, this is the only index.
    previous = _previous_sums(target)
    sums = previous | {placed(file): previous.get(placed(file)) or file_digest(file) for file in files.values()}
    sums |= {name: hashlib.sha256(text).hexdigest() for name, text in texts.items()}
    checksums = "".join(f"{digest}  {name}\n" for name, digest in sorted(sums.items()))
    for name, text in {SUMS: checksums.encode(), **texts}.items():
        if isinstance(target, RemoteStore):
            target.write(name, text)
        else:
            with written(target.path / name) as partial:
                partial.write_bytes(text)


def _previous_sums(target: Store | RemoteStore) -> dict[str, str]:
    """Return file -> checksum from the target's existing SHA256SUMS; empty if there is none."""
    if isinstance(target, RemoteStore):
        text = target.read(SUMS) if target.exists(SUMS) else b""
    else:
        text = (target.path / SUMS).read_bytes() if (target.path / SUMS).exists() else b""
    sums = {name: digest for digest, _, name in (line.partition("  ") for line in text.decode().splitlines())}
    return sums if isinstance(target, RemoteStore) else {n: d for n, d in sums.items() if (target.path / n).exists()}


def published(root: Root, wanted: Collection[tuple[str, str]], title: str) -> Root:
    """Restrict a manifest to the `wanted` (kind, key) artifacts and their videos, without its owner or local paths."""

    def kept(feature: str, keys: Mapping[str, str]) -> dict[str, str]:
        return {name: key for name, key in keys.items() if (kind_of(feature), key) in wanted}

    features = {
        dataset: {feature: part for feature, keys in listed.items() if (part := kept(feature, keys))}
        for dataset, listed in root.features.items()
    }
    sources = {source for listed in features.values() for keys in listed.values() for source in keys}
    videos = {
        name: {video: source for video, source in sources_by_video.items() if source in sources}
        for name, sources_by_video in root.datasets.items()
    }
    public = replace(
        root,
        owner="",
        datasets=videos,
        facts={name: _filter_facts(text, videos[name]) for name, text in root.facts.items()},
        path=title,
        place="",
        frozen={},
        config=None if root.config is None else _public_config_name(root.config),
        features=features,
        named={kind: kept(kind, keys) for kind, keys in root.named.items()},
    )
    return replace(public, asked=again(root, {kind_of(feature) for listed in features.values() for feature in listed}))


def _public_config_name(config: str) -> str:
    """Strip folders from a config's name, and any `--config` overrides that may name other videos or datasets."""
    files, *changes = re.split(f" (?=(?:{'|'.join(RESULT_KEYS)})=)", config)
    kept = [change for change in changes if change.startswith(("features=", "protocols=")) and "/" not in change]
    return " ".join([", ".join(Path(part).name for part in files.split(", ")), *kept])


def _filter_facts(facts: str, videos: Collection[str]) -> str:
    """Restrict the JSON video metadata to these videos."""
    return json.dumps({video: row for video, row in json.loads(facts).items() if video in videos})


def again(root: Root, kinds: Collection[str]) -> Mapping[str, Any]:
    """Return the minimal config that reproduces these features as the manifest lists them.

    It is empty if unknown: the recipes come from a `learned` dataset or from another version of the package.
    """
    if not root.frozen:  # a published manifest already has a minimal config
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
    config = {**root.asked, "dataset": dataset, "published": published, "features": features}
    return {name: value for name, value in config.items() if value} if features.keys() >= {*kinds} else {}


def _with_placeholders(dataset: Any) -> Any:
    """Replace each path option in a config's `dataset` with an upper-case placeholder: `normal: NORMAL`."""
    if not isinstance(dataset, Mapping):
        return dataset
    try:
        options = find("dataset", str(dataset.get("name"))).offers.model_fields
    except ConfigError:  # the plug-in is not installed, so any string may be a path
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
    """Return file name -> content of all metadata files, in the order of writing. The card comes last.

    `place` is the location to pass to `features.open`, and `table_address` the public URL of the video table.
    """
    feature_names = dict.fromkeys(name for row in rows for name in row if name not in COLUMNS)
    kinds = {name: _summarize_feature({row[name] for row in rows if name in row}, files) for name in feature_names}
    csv_bytes = _encode(table(rows, [*kinds]))
    columns = COLUMNS | {kind: ("sc:Text", f"file of the feature {kind}") for kind in kinds}
    text = f"Features for video anomaly detection: {', '.join(kinds)}."
    table_file = {"contentUrl": table_address, "sha256": hashlib.sha256(csv_bytes).hexdigest()}
    croissant = described(rows, columns, table_file, text, about)
    yaml_texts = dict.fromkeys(as_yaml(root.asked) for root in roots if root.asked)
    configs = {f"config{f'-{number}' if number else ''}.yaml": text for number, text in enumerate(yaml_texts)}
    example = {name: rows[0][name] for name in ("dataset", "video")}
    example["kind"] = kind = next(kind for kind in kinds if kind in rows[0])
    plain = reading_code(rows[0][kind], kinds[kind].array, kinds[kind].packages)
    return {
        "format": f"{LAYOUT}\n".encode(),
        **{root_path(root.name): as_json(root) for root in roots},
        **{name: config.encode() for name, config in configs.items()},
        TABLE: csv_bytes,
        CROISSANT: _encode(f"{json.dumps(croissant, indent=1, ensure_ascii=False)}\n"),
        CARD: _encode(card(place, len(rows), kinds, example, plain, configs, about)),
    }


def _encode(text: str) -> bytes:
    """Encode text as UTF-8, escaping file names that are not valid Unicode."""
    return text.encode("utf-8", "backslashreplace")


def _summarize_feature(paths: Collection[str], files: Mapping[Artifact, Path]) -> Kind:
    """Summarise a feature for the card, given the store-relative `paths` of its files. They share one recipe."""
    feature_files = [file for file in files.values() if placed(file) in paths]
    needed = frozenset().union(*map(packages, feature_files))
    with read_artifact(feature_files[0]) as artifact:
        size = sum(file.stat().st_size for file in feature_files)
        return Kind(len(feature_files), size, artifact.meta["recipe"], needed, artifact.names[0])
