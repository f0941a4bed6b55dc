"""The dataset card (README) of published features: contents, usage, provenance and how to reproduce them."""

import json
import re
from collections.abc import Collection, Iterable, Mapping
from dataclasses import dataclass
from typing import Any

import yaml

from features.exchange.publish.licences import hub_licence
from features.exchange.publish.portable import ZARR, sort_packages
from features.extract.pretrained.catalog import HUB_CONFIG, HUB_WEIGHTS, load_catalog
from features.store.inspection.provenance import iter_weights
from features.utils.text.formatting import format_count, format_size
from features.utils.text.quoting import code_block, escape_markdown, quote_python, shell_command

# A Hugging Face Hub model pinned to a commit.
HUB_MODEL = re.compile(r"([\w.-]+/[\w.-]+)@([0-9a-f]{40})")


VIDEO_TABLE = "videos.csv"
# URL scheme -> what pip must install, besides this package, to read from there.
_CLIENTS = {"http": "'fsspec[http]'", "https": "'fsspec[http]'", "hf": "'huggingface-hub>=1.13'", "s3": "s3fs"}


@dataclass(frozen=True)
class PublicationMetadata:
    """The metadata that the publisher provides. An empty field is not stated.

    licence  licence of the features: an SPDX identifier, such as `CC-BY-4.0`, or free text
    url      the dataset's home page
    cite     the citation, such as a DOI or a BibTeX entry
    creator  the person or group that computed the features
    """

    title: str
    licence: str = ""
    url: str = ""
    cite: str = ""
    creator: str = ""


@dataclass(frozen=True)
class FeatureSummary:
    """The card's summary of one feature: number of videos, size in bytes and recipe.

    packages  the Python packages needed to read its files
    array     the name of the first array in them
    """

    videos: int
    size: int
    recipe: Mapping[str, Any]
    packages: Collection[str]
    array: str


def render_card(
    place: str,
    videos: int,
    kinds: Mapping[str, FeatureSummary],
    example: Mapping[str, Any],
    plain: str,
    configs: Mapping[str, str],
    about: PublicationMetadata,
) -> str:
    """Render the README.

    place    the location to pass to `features.open`
    example  `dataset`, `video` and `kind` of an example artifact
    plain    code that reads the example without this package
    configs  file name -> YAML of the configs that reproduce the features
    """
    recipes = {kind: summary.recipe for kind, summary in kinds.items()}
    table_rows = [
        f"| `{kind}` | {summary.videos:,} | {format_size(summary.size)} | "
        f"{_code_list(sort_packages(summary.packages))} |"
        for kind, summary in kinds.items()
    ]
    pull = shell_command("features pull", place, example["dataset"])
    reproduce = [
        REPRODUCE_TEXT.format(
            file=file,
            config=code_block(text, "yaml"),
            commands=code_block(REPRODUCE_COMMANDS.format(file=file, pull=pull)),
        )
        for file, text in configs.items()
    ]
    return CARD_TEXT.format(
        header=yaml.safe_dump(card_header(videos, about), sort_keys=False, allow_unicode=True),
        title=escape_markdown(about.title),
        videos=format_count(videos, "video"),
        licence=escape_markdown(about.licence) or "not stated; ask the publisher",
        cite=f"\nPlease cite:\n\n{code_block(about.cite)}\n" if about.cite else "",
        features="\n".join(table_rows),
        again="\n\n".join(reproduce) or UNKNOWN_CONFIG_TEXT,
        networks=describe_weights(recipes) or "None.",
        recipes=code_block(json.dumps(recipes, indent=1, ensure_ascii=False), "json"),
        read=code_block(_reading_example(place, example), "python"),
        pull=code_block(pull),
        plain=code_block(plain, "python"),
        readers=describe_readers(kinds),
        table=VIDEO_TABLE,
    )


def _reading_example(place: str, example: Mapping[str, Any]) -> str:
    """Return the code that reads an artifact. Its `pip install` includes the client that `place` needs."""
    code = READ_CODE.format(place=quote_python(place), names=", ".join(map(quote_python, example.values())))
    scheme, is_url, _ = place.partition("://")
    if not is_url:
        return f"# Run this, and `features pull`, in the parent of this card's folder.\n{code}"
    client = _CLIENTS.get(scheme, "fsspec")  # which names any other package that it lacks
    return code.replace("pip install FOLDER", f"pip install FOLDER {client}", 1)


def card_header(videos: int, about: PublicationMetadata) -> dict[str, Any]:
    """Return the card's YAML header. The Hub rejects a card with values that it does not recognise."""
    return {
        **hub_licence(about.licence),
        "pretty_name": " ".join(about.title.split()),
        "tags": ["video", "anomaly-detection"],
        "size_categories": [size_category(videos)],
        "configs": [{"config_name": "default", "data_files": VIDEO_TABLE}],
    }


def size_category(rows: int) -> str:
    """Return the Hub's size category for a number of rows.

    >>> size_category(999), size_category(1000), size_category(2_000_000)
    ('n<1K', '1K<n<10K', '1M<n<10M')
    """
    bounds = ["1K", "10K", "100K", "1M", "10M", "100M", "1B"]
    index = max(0, len(str(rows)) - 3)
    return f"{bounds[index - 1]}<n<{bounds[index]}" if index else f"n<{bounds[0]}"


def describe_readers(kinds: Mapping[str, FeatureSummary]) -> str:
    """Describe which third-party readers can open each feature's files."""
    portable = [kind for kind, summary in kinds.items() if {*summary.packages} == ZARR]
    packed = [kind for kind, summary in kinds.items() if "pcodec" in summary.packages]

    lines = []
    if portable:
        lines.append(f"{_code_list(portable)}: readable by any Zarr 3 implementation, e.g. TensorStore.")
    if packed:
        lines.append(f"{_code_list(packed)}: compressed with pcodec, which TensorStore and others do not support.")
    return "\n".join(f"- {line}" for line in lines)


def _code_list(names: Iterable[str]) -> str:
    """Format names as comma-separated Markdown code spans."""
    return ", ".join(f"`{name}`" for name in names)


def as_yaml(config: Mapping[str, Any]) -> str:
    """Format a config as YAML, with leaf mappings and lists in flow style."""
    text: str = yaml.safe_dump(dict(config), sort_keys=False, allow_unicode=True, default_flow_style=None, width=110)
    return text


def describe_weights(recipes: Mapping[str, Any]) -> str:
    """List each weights file with its digest and, where known, its licence and origin."""
    used = dict.fromkeys(pair for recipe in recipes.values() for pair in iter_weights(recipe))
    return "\n".join(f"- `{name}`, sha256 {sha[:12]}: {_licence_and_origin(name)}" for name, sha in used)


def _licence_and_origin(name: str) -> str:
    """Describe the licence and origin of a weights file or Hugging Face model for the dataset card."""
    if hub_model := HUB_MODEL.fullmatch(name):
        return f"licence and origin: https://huggingface.co/{hub_model[1]}/tree/{hub_model[2]}"
    folder, _, file = name.rpartition("/")
    if entry := load_catalog().get(file):
        return f"licence {entry.licence or 'unknown'}, from {entry.place}"
    if file in (HUB_CONFIG, HUB_WEIGHTS):
        return f"licence and origin: https://huggingface.co/{folder.replace('@', '/tree/')}"
    return "licence and origin unknown"


CARD_TEXT = """---
{header}---

# {title}

Features of {videos}. Licence: {licence}.
{cite}
| feature | videos | size | read by |
|---|---|---|---|
{features}

`{table}` has one row per video, with its labels and files. `sha256sum -c SHA256SUMS` verifies all files.
In the table, names that a spreadsheet would not treat as text are prefixed with an apostrophe.

## Usage

{read}

To copy the features into your own store:

{pull}

The files can also be read without this package, inside a copy of this folder.
The table above lists the Python packages required.

{plain}

A stored value equal to the `_FillValue` attribute marks missing data.

{readers}

## Reproducing the features

{again}

## Pretrained models

{networks}

## Parameters

{recipes}
"""

READ_CODE = """import features  # install from a checkout of vad-features: pip install FOLDER

store = features.open({place}, project="all")
with store.read({names}) as artifact:
    print(artifact.names)"""

REPRODUCE_TEXT = """`{file}` is the config that produced the features. Copy it into the project folder, and replace the
upper-case placeholders with your own folders. Computing needs the whole pipeline: `pip install 'FOLDER[pipeline]'`.

{config}

{commands}

If your features are identical, the last command copies nothing and reports that all are already present."""

REPRODUCE_COMMANDS = """features weights get --for {file}
snakemake --cores 4 --configfile {file}
{pull}"""

UNKNOWN_CONFIG_TEXT = (
    "The config is unknown: another version of the package produced them. The parameters below are complete."
)
