"""Command-line options and value parsers that several commands share."""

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
    """Add the --store option."""
    parser.add_argument(
        "--store",
        metavar="DIR",
        help="feature store to use (default: $FEATURES_STORE, `store` in config.yaml, ./store)",
    )


def add_json(parser: argparse.ArgumentParser) -> None:
    """Add the --json option."""
    parser.add_argument("--json", action="store_true", help="print the result as JSON")


def add_config(parser: argparse.ArgumentParser, use: str = "default: config.yaml") -> None:
    """Add the --config-file and --config options. `use` ends the help text of --config-file."""
    use = f"config file, or the name of a bundled config such as ucsdped2; {use}"
    parser.add_argument("--config-file", type=config_file, default=DEFAULT_CONFIG, metavar="FILE", help=use)
    parser.add_argument("--config", nargs="*", default=[], metavar="KEY=VALUE", help="override keys of the config file")


def add_names(parser: argparse.ArgumentParser) -> None:
    """Add the options that select the store, project and config in which names are resolved."""
    parser.add_argument(
        "--project",
        metavar="DIR",
        help="resolve names in this project folder, or in `all` projects (default: the current project)",
    )
    add_config(parser, "limits names to this config (default: all of the project; settings from config.yaml)")
    add_store(parser)


def add_artifact(parser: argparse.ArgumentParser) -> None:
    """Add the ARTIFACT argument."""
    parser.add_argument(
        "artifact", metavar="ARTIFACT", help="artifact, given as a key prefix, DATASET/VIDEO/KIND or NAME/KIND"
    )


def add_source(parser: argparse.ArgumentParser) -> None:
    """Add the --source option."""
    parser.add_argument("--source", type=Path, metavar="PATH", help="path of the source video, if no config lists it")


def natural(word: str) -> int:
    """Parse a non-negative integer. Raises ValueError otherwise."""
    if not word.isdecimal():
        raise ValueError(word)
    return int(word)


def positive(word: str) -> int:
    """Parse a positive integer. Raises ValueError otherwise."""
    if natural(word) == 0:
        raise ValueError(word)
    return int(word)


def above_zero(word: str) -> float:
    """Parse a positive, finite number. Raises ValueError otherwise."""
    if not 0 < float(word) < float("inf"):
        raise ValueError(word)
    return float(word)


def config_to_run(args: argparse.Namespace) -> Path:
    """Return the config file to run: --config-file, else `config.yaml`, else the demo config (with a notice)."""
    if args.config_file is not DEFAULT_CONFIG:
        return Path(args.config_file)
    if not DEFAULT_CONFIG.exists():
        print("no config.yaml in this folder; using the demo config with synthetic videos", file=sys.stderr)
    return default_config()


def config_of(args: argparse.Namespace, **changes: Any) -> "Config":
    """Load the config file with the overrides in --config and `changes`. Raises ConfigError if it is invalid."""
    from features.config.schema import read_config

    return read_config({**file_keys(args), **changed_keys(args.config), **changes})


def file_keys(args: argparse.Namespace) -> dict[str, Any]:
    """Return the raw keys of the config file, or {} if there is no file and --config is the whole config.

    Raises ConfigError if the file cannot be read.
    """
    from features.config.schema import config_keys

    overrides_only = args.config and args.config_file == DEFAULT_CONFIG and not DEFAULT_CONFIG.exists()
    return {} if overrides_only else config_keys(args.config_file)


def changed_keys(words: Sequence[str]) -> dict[str, Any]:
    """Parse the KEY=VALUE arguments of --config. Values are YAML."""
    if not words:  # reading a store needs no PyYAML
        return {}
    from features.config.yaml_loader import read_words

    return read_words(words)


def store_paths(args: argparse.Namespace) -> list[Path]:
    """Return the store folders from --store, --config store=, $FEATURES_STORE, the config file, or ./store.

    The first of these that is set wins; a config may list several stores. Raises ConfigError if a store is a URL or the
    config file cannot be read.
    """
    explicit = args.store or changed_keys(getattr(args, "config", [])).get("store")
    configured = (
        explicit
        or os.environ.get("FEATURES_STORE")
        or config_values(getattr(args, "config_file", DEFAULT_CONFIG)).get("store")
    )
    entries = configured if isinstance(configured, list) else [configured]
    paths = [str(path) for path in entries if path] or ["store"]
    if url := next(filter(is_remote, paths), ""):
        raise ConfigError(
            f"{url} is not a local folder; copy the features you need with: features pull {in_shell(url)} NAME"
        )
    return [Path(typed_path(path)) for path in paths]


def config_values(config: Path) -> dict[str, Any]:
    """Return the raw keys of a config file, or {} if the file does not exist."""
    if not config.exists():
        return {}
    try:
        from features.config.yaml_loader import read_yaml
    except ImportError:
        raise PackageMissing(f"reading {config} needs PyYAML; pip install pyyaml, or pass --store DIR") from None
    values = read_yaml(config)
    return values if isinstance(values, dict) else {}


def store(args: argparse.Namespace) -> Store:
    """Open the store. It also reads from the config's other stores, or else from those that earlier runs used."""
    first, *others = store_paths(args)
    if others and not first.exists():  # created by the first run
        first, *others = others
    return Store(first, others=others) if others else with_linked_stores(Store(first), named=False)


def own_store(args: argparse.Namespace) -> Store:
    """Open only the store that runs write to."""
    return Store(store_paths(args)[0])


def library(args: argparse.Namespace, only: Store | RemoteStore | None = None) -> Library:
    """Open the stores (or `only` one) as a library, with the names that --project and --config-file select."""
    changes = changed_keys(args.config)
    # `is`, not `==`: an explicit `--config-file config.yaml` limits names to that config.
    chosen = args.config_file is not DEFAULT_CONFIG or not changes.keys().isdisjoint(RESULT_KEYS)
    return Library(only or store(args), args.project, config_name([args.config_file], changes) if chosen else None)


def dataset_and_video(library: Library, name: str) -> tuple[str, str]:
    """Split `DATASET/VIDEO`. Both parts may contain slashes; the longest matching dataset wins.

    Raises NotStored if no dataset matches.
    """
    name = library.called(name)
    matches = [dataset for dataset in library.datasets() if name.startswith(f"{dataset}/")]
    if not matches:
        available = ", ".join(library.datasets()) or "none"
        raise NotStored(f"{name!r} does not start with a dataset in {library.store}; available: {available}")
    dataset = max(matches, key=len)
    return dataset, name[len(dataset) + 1 :]


def videos_below(library: Library, name: str) -> list[tuple[str, str]]:
    """Return the (dataset, video) pairs for the name of a video, a folder of videos or a dataset.

    Raises NotStored if no video matches.
    """
    name = library.called(name)
    dataset, prefix = (name, "") if name in library.datasets() else dataset_and_video(library, name)
    videos = library.videos(dataset)
    matches = [video for video in videos if not prefix or video == prefix or video.startswith(f"{prefix}/")]
    if not matches:
        raise NotStored(f"no video {prefix!r} in {dataset}; `{command('features ls', dataset)}` lists {len(videos)}")
    return [(dataset, video) for video in matches]


def video_file(args: argparse.Namespace, dataset: str, video: str) -> "Video":
    """Find the source video: from --source, or in the dataset of a config. Raises ConfigError otherwise."""
    from features.config.schema import load_config
    from features.datasets.base import Video
    from features.exchange.view.videos import listed_video

    if args.source:
        return Video(video, args.source, "test")
    if args.config_file.is_file() and (source := listed_video(config_of(args), dataset, video)):
        return source
    # The dataset may come from another config of this store, such as one that `features run` generated.
    roots = [root for root in library(args).roots_of(dataset) if root.config]
    for file in (Path(root.path, str(root.config)) for root in roots):
        if file.is_file() and (source := listed_video(load_config(file), dataset, video)):
            return source
    raise ConfigError(f"cannot find the source video of {dataset}/{video}; pass --source PATH or --config-file FILE")


def emit(args: argparse.Namespace, result: Any, text: Callable[[], str]) -> None:
    """Print `result` as JSON if --json is set, otherwise `text()`."""
    print(json.dumps(result, ensure_ascii=False, indent=1, default=str) if args.json else text())


def table(head: Sequence[str], rows: Sequence[Sequence[Any]]) -> str:
    """Format rows as aligned columns, with numbers right-aligned and control characters escaped."""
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
    """Format one line per finding; `*` marks a difference."""
    listed = list(findings)
    width = max(len(finding.topic) for finding in listed)
    return [f"{each.topic:{width}}  {' ' if each.alike else '*'} {printable(each.said)}" for each in listed]


def named(meta: Mapping[str, Any]) -> str:
    """Format the names of an artifact's source videos in parentheses, or "" if it has none."""
    names = meta.get("names", [])
    return f" ({', '.join(map(printable, names[:3]))}{', ...' if len(names) > 3 else ''})" if names else ""


def indented(value: Mapping[str, Any], depth: int = 1) -> Iterator[str]:
    """Format nested values as indented lines. A long list is reduced to its length and first entry."""
    for name, entry in value.items():
        if isinstance(entry, dict) and entry:
            yield f"{'  ' * depth}{name}"
            yield from indented(entry, depth + 1)
        elif isinstance(entry, list) and len(entry) > 6:
            yield f"{'  ' * depth}{name}: {len(entry)} entries, the first {json.dumps(entry[0], ensure_ascii=False)}"
        else:
            yield f"{'  ' * depth}{name}: {entry if isinstance(entry, str) else json.dumps(entry, ensure_ascii=False)}"
