"""What commands share: options, the store and the config that they mean, tables, JSON."""

import argparse
import json
import os
import sys
from collections.abc import Callable, Iterable, Iterator, Mapping, Sequence
from pathlib import Path
from typing import TYPE_CHECKING, Any

from features.errors import ConfigError, NotStored, PackageMissing
from features.installation import CONFIG, config_file, default_config
from features.store.library import Library
from features.store.linked import with_linked_stores
from features.store.naming import RESULT_KEYS, config_name
from features.store.ranges import is_remote
from features.store.remote import RemoteStore
from features.store.store import Store
from features.utils.formatting import printable
from features.utils.paths import typed_path
from features.utils.quoting import command, in_shell

if TYPE_CHECKING:
    from features.config.schema import Config
    from features.datasets.base import Video
    from features.forensics.compare.finding import Finding

DEFAULT_CONFIG = CONFIG


def add_store(parser: argparse.ArgumentParser) -> None:
    """The option --store."""
    parser.add_argument(
        "--store", metavar="DIR", help="the feature store (default: $FEATURES_STORE, config.yaml's `store`, ./store)"
    )


def add_json(parser: argparse.ArgumentParser) -> None:
    """The option --json."""
    parser.add_argument("--json", action="store_true", help="print the result as JSON")


def add_config(parser: argparse.ArgumentParser, use: str = "default: config.yaml") -> None:
    """The options --config-file and --config; `use` is the help of the first."""
    use = f"a file, or the name of a config that comes along, e.g. ucsdped2; {use}"
    parser.add_argument("--config-file", type=config_file, default=DEFAULT_CONFIG, metavar="FILE", help=use)
    parser.add_argument("--config", nargs="*", default=[], metavar="KEY=VALUE", help="keys that replace the file's")


def add_names(parser: argparse.ArgumentParser) -> None:
    """The options that say in which store, project and config a name is looked up."""
    parser.add_argument(
        "--project",
        metavar="DIR",
        help="whose names: a project's folder, or `all` (default: the project that you are in)",
    )
    add_config(parser, "only the names by this config; default: all of the project, and config.yaml for all else")
    add_store(parser)


def add_artifact(parser: argparse.ArgumentParser) -> None:
    """The argument ARTIFACT."""
    parser.add_argument(
        "artifact", metavar="ARTIFACT", help="first digits of a key, or dataset/video/kind, or name/kind"
    )


def add_source(parser: argparse.ArgumentParser) -> None:
    """The option --source."""
    parser.add_argument("--source", type=Path, metavar="PATH", help="the video, where the config does not name it")


def natural(word: str) -> int:
    """The value of an option as a whole number from 0 on. Raises ValueError for anything else."""
    if not word.isdecimal():
        raise ValueError(word)
    return int(word)


def positive(word: str) -> int:
    """The same from 1 on."""
    if natural(word) == 0:
        raise ValueError(word)
    return int(word)


def above_zero(word: str) -> float:
    """The value of an option as a number above 0. Raises ValueError for anything else."""
    if not 0 < float(word) < float("inf"):
        raise ValueError(word)
    return float(word)


def config_to_run(args: argparse.Namespace) -> Path:
    """The config file: the one that is named, or `config.yaml`, or else the demo's. Then a line says so."""
    if args.config_file is not DEFAULT_CONFIG:
        return Path(args.config_file)
    if not DEFAULT_CONFIG.exists():
        print("no config.yaml here: this is the demo, with rendered videos", file=sys.stderr)
    return default_config()


def config_of(args: argparse.Namespace, **changes: Any) -> "Config":
    """The config: its file, with the keys of --config and `changes` replaced.

    Raises ConfigError.
    """
    from features.config.schema import read_config

    return read_config({**file_keys(args), **changed_keys(args.config), **changes})


def file_keys(args: argparse.Namespace) -> dict[str, Any]:
    """The keys of the config file. In a folder without one, --config is the whole config: there are none.

    Raises ConfigError.
    """
    from features.config.schema import config_keys

    alone = args.config and args.config_file == DEFAULT_CONFIG and not DEFAULT_CONFIG.exists()
    return {} if alone else config_keys(args.config_file)


def changed_keys(words: Sequence[str]) -> dict[str, Any]:
    """The keys of --config KEY=VALUE. Values are YAML."""
    if not words:  # reading a store needs no PyYAML
        return {}
    from features.config.yaml_loader import read_words

    return read_words(words)


def store_paths(args: argparse.Namespace) -> list[Path]:
    """The stores: --store, store= of --config, $FEATURES_STORE, `store` of the config file, or ./store.

    A config may name several. Raises ConfigError if one is an address, or if the config file cannot be read.
    """
    said = args.store or changed_keys(getattr(args, "config", [])).get("store")
    named = (
        said
        or os.environ.get("FEATURES_STORE")
        or config_values(getattr(args, "config_file", DEFAULT_CONFIG)).get("store")
    )
    listed = named if isinstance(named, list) else [named]
    places = [str(place) for place in listed if place] or ["store"]
    if address := next(filter(is_remote, places), ""):
        raise ConfigError(f"{address} is no folder; copy what you need: features pull {in_shell(address)} NAME")
    return [Path(typed_path(place)) for place in places]


def config_values(config: Path) -> dict[str, Any]:
    """The keys of a config file as they stand there; none if there is no such file."""
    if not config.exists():
        return {}
    try:
        from features.config.yaml_loader import read_yaml
    except ImportError:
        raise PackageMissing(f"reading {config} needs PyYAML; pip install pyyaml, or say --store DIR") from None
    values = read_yaml(config)
    return values if isinstance(values, dict) else {}


def store(args: argparse.Namespace) -> Store:
    """The store, without names. It also reads from the other stores of the config, or those that runs used."""
    first, *others = store_paths(args)
    if others and not first.exists():  # the first run makes it
        first, *others = others
    return Store(first, others=others) if others else with_linked_stores(Store(first), named=False)


def own_store(args: argparse.Namespace) -> Store:
    """The store that runs write to, without the others."""
    return Store(store_paths(args)[0])


def library(args: argparse.Namespace, only: Store | RemoteStore | None = None) -> Library:
    """The stores, or `only` one, with the names that --project and --config-file choose."""
    changes = changed_keys(args.config)
    # `is`, not `==`: who writes `--config-file config.yaml` wants the names of that config alone.
    chosen = args.config_file is not DEFAULT_CONFIG or not changes.keys().isdisjoint(RESULT_KEYS)
    return Library(only or store(args), args.project, config_name([args.config_file], changes) if chosen else None)


def dataset_and_video(library: Library, name: str) -> tuple[str, str]:
    """Split `DATASET/VIDEO`. Both may contain slashes; the longest data set counts.

    Raises NotStored if the library has no such data set.
    """
    name = library.called(name)
    found = [dataset for dataset in library.datasets() if name.startswith(f"{dataset}/")]
    if not found:
        listed = ", ".join(library.datasets()) or "none"
        raise NotStored(f"{name!r} begins with no data set of {library.store}; there are: {listed}")
    dataset = max(found, key=len)
    return dataset, name[len(dataset) + 1 :]


def videos_below(library: Library, name: str) -> list[tuple[str, str]]:
    """(data set, video) for a name: of one video, of a folder of videos, or of a whole data set.

    Raises NotStored if there are none.
    """
    name = library.called(name)
    dataset, wanted = (name, "") if name in library.datasets() else dataset_and_video(library, name)
    videos = library.videos(dataset)
    found = [video for video in videos if not wanted or video == wanted or video.startswith(f"{wanted}/")]
    if not found:
        raise NotStored(f"no video {wanted!r} in {dataset}; `{command('features ls', dataset)}` lists {len(videos)}")
    return [(dataset, video) for video in found]


def video_file(args: argparse.Namespace, dataset: str, video: str) -> "Video":
    """The video file: --source, or as the config's data set lists it. Raises ConfigError if it is in neither."""
    from features.config.schema import load_config
    from features.datasets.base import Video
    from features.exchange.view.videos import listed_video

    if args.source:
        return Video(video, args.source, "test")
    if args.config_file.is_file() and (known := listed_video(config_of(args), dataset, video)):
        return known
    # The data set may have been made by another config of this store, as `features run` writes them.
    roots = [root for root in library(args).roots_of(dataset) if root.config]
    for file in (Path(root.path, str(root.config)) for root in roots):
        if file.is_file() and (known := listed_video(load_config(file), dataset, video)):
            return known
    raise ConfigError(
        f"no config says where {dataset}/{video} lies; say --source PATH, or its config: --config-file FILE"
    )


def emit(args: argparse.Namespace, result: Any, text: Callable[[], str]) -> None:
    """Print the result as JSON if --json is set, otherwise the text."""
    print(json.dumps(result, ensure_ascii=False, indent=1, default=str) if args.json else text())


def table(head: Sequence[str], rows: Sequence[Sequence[Any]]) -> str:
    """Rows in aligned columns, numbers to the right. Control characters in names are made visible."""
    cells = [[printable(str(cell)) for cell in row] for row in (head, *rows)]
    lines = [""] * len(cells)
    for column in zip(*cells, strict=True):
        width = max(map(len, column))
        right = bool(rows) and all(cell[:1].isdigit() for cell in column[1:])
        lines = [
            f"{line}{cell.rjust(width) if right else cell.ljust(width)}  "
            for line, cell in zip(lines, column, strict=True)
        ]
    return "\n".join(line.rstrip() for line in lines)


def findings_table(findings: Iterable["Finding"]) -> list[str]:
    """A line for each finding; `*` marks what differs."""
    listed = list(findings)
    width = max(len(finding.topic) for finding in listed)
    return [f"{each.topic:{width}}  {' ' if each.alike else '*'} {printable(each.said)}" for each in listed]


def named(meta: Mapping[str, Any]) -> str:
    """The names of the videos that an artifact was made from, in brackets; "" if it has none."""
    names = meta.get("names", [])
    return f" ({', '.join(map(printable, names[:3]))}{', ...' if len(names) > 3 else ''})" if names else ""


def indented(value: Mapping[str, Any], depth: int = 1) -> Iterator[str]:
    """Nested values as indented lines. Of a long list only the length and the first entry are shown."""
    for name, entry in value.items():
        if isinstance(entry, dict) and entry:
            yield f"{'  ' * depth}{name}"
            yield from indented(entry, depth + 1)
        elif isinstance(entry, list) and len(entry) > 6:
            yield f"{'  ' * depth}{name}: {len(entry)} entries, the first {json.dumps(entry[0], ensure_ascii=False)}"
        else:
            yield f"{'  ' * depth}{name}: {entry if isinstance(entry, str) else json.dumps(entry, ensure_ascii=False)}"
