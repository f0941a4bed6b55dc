"""The dataset card (README) of published features: contents, usage, provenance and how to reproduce them."""

import json
import re
from collections.abc import Collection, Iterable, Mapping
from dataclasses import dataclass
from typing import Any

import yaml
from packaging.licenses import InvalidLicenseExpression, canonicalize_license_expression

from features.exchange.publish.portable import ZARR, in_order
from features.extract.pretrained.catalog import HUB_CONFIG, HUB_WEIGHTS, known_weights
from features.store.recipe_diff import weights
from features.utils.formatting import count, size
from features.utils.quoting import command, fenced, in_markdown, in_python

# A Hugging Face Hub model pinned to a commit.
HUB_MODEL = re.compile(r"([\w.-]+/[\w.-]+)@([0-9a-f]{40})")


# The only licence identifiers that the Hub accepts in a card's header
# (https://huggingface.co/docs/hub/repositories-licenses).
_HUB_LICENCE_IDS = """
apache-2.0 mit openrail bigscience-openrail-m creativeml-openrail-m bigscience-bloom-rail-1.0 bigcode-openrail-m
afl-3.0 artistic-2.0 bsl-1.0 bsd bsd-2-clause bsd-3-clause bsd-3-clause-clear c-uda cc cc0-1.0 cc-by-2.0 cc-by-2.5
cc-by-3.0 cc-by-4.0 cc-by-sa-3.0 cc-by-sa-4.0 cc-by-nc-2.0 cc-by-nc-3.0 cc-by-nc-4.0 cc-by-nd-4.0 cc-by-nc-nd-3.0
cc-by-nc-nd-4.0 cc-by-nc-sa-2.0 cc-by-nc-sa-3.0 cc-by-nc-sa-4.0 cdla-sharing-1.0 cdla-permissive-1.0
cdla-permissive-2.0 wtfpl ecl-2.0 epl-1.0 epl-2.0 etalab-2.0 eupl-1.1 eupl-1.2 agpl-3.0 gfdl gpl gpl-2.0 gpl-3.0 lgpl
lgpl-2.1 lgpl-3.0 isc h-research intel-research lppl-1.3c ms-pl apple-ascl apple-amlr mpl-2.0 odc-by odbl openmdw-1.0
openrail++ osl-3.0 postgresql ofl-1.1 ncsa unlicense zlib pddl lgpl-lr deepfloyd-if-license
fair-noncommercial-research-license llama2 llama3 llama3.1 llama3.2 llama3.3 llama4 grok2-community gemma unknown
"""
OF_THE_HUB = frozenset(_HUB_LICENCE_IDS.split())
# SPDX identifier -> Hub identifier, where they differ.
RENAMED = {"odbl-1.0": "odbl", "odc-by-1.0": "odc-by", "pddl-1.0": "pddl", "c-uda-1.0": "c-uda", "lgpllr": "lgpl-lr"}


def hub_licence(licence: str) -> dict[str, str]:
    """Return the licence fields of a card's header; {} if no licence is stated.

    >>> hub_licence("CC-BY-4.0")
    {'license': 'cc-by-4.0'}
    >>> hub_licence("For research only: https://example.org/terms")
    {'license': 'other', 'license_name': 'for-research-only', 'license_link': 'https://example.org/terms'}
    """
    if not licence.strip():
        return {}
    name = _hyphenate(licence).lower().removesuffix("-only")
    if (identifier := RENAMED.get(name, name)) in OF_THE_HUB:
        return {"license": identifier}
    link = licence_page(licence)
    # The Hub rejects names with other characters.
    name = re.sub(r"[^a-z0-9.]+", "-", re.sub(r"https?://\S+", "", licence.lower())).strip("-.")
    return {"license": "other", "license_name": name or "custom", **({"license_link": link} if link else {})}


def croissant_licence(licence: str) -> str | Mapping[str, Any]:
    """Return a licence's URL, or else its text. Croissant requires the field, so a missing licence is spelled out."""
    text = licence.strip() or "not stated; ask the publisher"
    return licence_page(licence) or {"@type": "sc:CreativeWork", "name": text}


def licence_page(licence: str) -> str:
    """Return the URL in a licence text, or the SPDX page of an identifier; "" if there is neither.

    >>> licence_page("cc-by-nd-3.0")
    'https://spdx.org/licenses/CC-BY-ND-3.0.html'
    """
    if url := re.search(r"https?://[^\s<>\"']+", licence):
        return url[0].rstrip(".,;)")
    try:
        name = str(canonicalize_license_expression(_hyphenate(licence)))
    except InvalidLicenseExpression:
        return ""
    return "" if name.endswith("+") or name.startswith("LicenseRef-") else f"https://spdx.org/licenses/{name}.html"


def _hyphenate(licence: str) -> str:
    """Convert a name such as `CC BY 4.0` to `CC-BY-4.0`."""
    return "-".join(licence.split())


TABLE = "videos.csv"


@dataclass(frozen=True)
class Description:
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
class Kind:
    """The card's summary of one feature: number of videos, size in bytes and recipe.

    packages  the Python packages needed to read its files
    array     the name of the first array in them
    """

    videos: int
    size: int
    recipe: Mapping[str, Any]
    packages: Collection[str]
    array: str


def card(
    place: str,
    videos: int,
    kinds: Mapping[str, Kind],
    example: Mapping[str, Any],
    plain: str,
    configs: Mapping[str, str],
    about: Description,
) -> str:
    """Render the README.

    place    the location to pass to `features.open`
    example  `dataset`, `video` and `kind` of an example artifact
    plain    code that reads the example without this package
    configs  file name -> YAML of the configs that reproduce the features
    """
    recipes = {kind: summary.recipe for kind, summary in kinds.items()}
    table_rows = [
        f"| `{kind}` | {summary.videos:,} | {size(summary.size)} | {_code_list(in_order(summary.packages))} |"
        for kind, summary in kinds.items()
    ]
    pull = command("features pull", place, example["dataset"])
    reproduce = [
        AGAIN_TEXT.format(
            file=file,
            config=fenced(text, "yaml"),
            commands=fenced(AGAIN_COMMANDS.format(file=file, pull=pull)),
        )
        for file, text in configs.items()
    ]
    return CARD_TEXT.format(
        header=yaml.safe_dump(header(videos, about), sort_keys=False, allow_unicode=True),
        title=in_markdown(about.title),
        videos=count(videos, "video"),
        licence=in_markdown(about.licence) or "not stated; ask the publisher",
        cite=f"\nPlease cite:\n\n{fenced(about.cite)}\n" if about.cite else "",
        features="\n".join(table_rows),
        again="\n\n".join(reproduce) or UNKNOWN,
        networks=networks(recipes) or "None.",
        recipes=fenced(json.dumps(recipes, indent=1, ensure_ascii=False), "json"),
        read=fenced(
            READ_CODE.format(place=in_python(place), names=", ".join(map(in_python, example.values()))), "python"
        ),
        pull=fenced(pull),
        plain=fenced(plain, "python"),
        readers=readers(kinds),
        table=TABLE,
    )


def header(videos: int, about: Description) -> dict[str, Any]:
    """Return the card's YAML header. The Hub rejects a card with values that it does not recognise."""
    return {
        **hub_licence(about.licence),
        "pretty_name": " ".join(about.title.split()),
        "tags": ["video", "anomaly-detection"],
        "size_categories": [size_category(videos)],
        "configs": [{"config_name": "default", "data_files": TABLE}],
    }


def size_category(rows: int) -> str:
    """Return the Hub's size category for a number of rows.

    >>> size_category(999), size_category(1000), size_category(2_000_000)
    ('n<1K', '1K<n<10K', '1M<n<10M')
    """
    bounds = ["1K", "10K", "100K", "1M", "10M", "100M", "1B"]
    index = max(0, len(str(rows)) - 3)
    return f"{bounds[index - 1]}<n<{bounds[index]}" if index else f"n<{bounds[0]}"


def readers(kinds: Mapping[str, Kind]) -> str:
    """Describe which third-party readers can open each feature's files."""
    portable = [kind for kind, summary in kinds.items() if {*summary.packages} == ZARR]
    packed = [kind for kind, summary in kinds.items() if "pcodec" in summary.packages]
    lines = [f"{_code_list(portable)}: readable by any Zarr 3 implementation, e.g. TensorStore."] if portable else []
    lines += (
        [f"{_code_list(packed)}: compressed with pcodec, which TensorStore and others do not support."]
        if packed
        else []
    )
    return "\n".join(f"- {line}" for line in lines)


def _code_list(names: Iterable[str]) -> str:
    return ", ".join(f"`{name}`" for name in names)


def as_yaml(config: Mapping[str, Any]) -> str:
    """Format a config as YAML, with leaf mappings and lists in flow style."""
    text: str = yaml.safe_dump(dict(config), sort_keys=False, allow_unicode=True, default_flow_style=None, width=110)
    return text


def networks(recipes: Mapping[str, Any]) -> str:
    """List each weights file with its digest and, where known, its licence and origin."""
    used = dict.fromkeys(pair for recipe in recipes.values() for pair in weights(recipe))
    return "\n".join(f"- `{name}`, sha256 {sha[:12]}: {_licence_and_origin(name)}" for name, sha in used)


def _licence_and_origin(name: str) -> str:
    if hub_model := HUB_MODEL.fullmatch(name):
        return f"licence and origin: https://huggingface.co/{hub_model[1]}/tree/{hub_model[2]}"
    folder, _, file = name.rpartition("/")
    if entry := known_weights().get(file):
        return f"licence {entry.licence or 'unknown'}, from {entry.place}"
    if file in (HUB_CONFIG, HUB_WEIGHTS):
        return f"licence and origin: https://huggingface.co/{folder}"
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

The files can also be read without this package. The table above lists the Python packages required.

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

AGAIN_TEXT = """`{file}` is the config that produced the features. Copy it into the project folder, and replace the
upper-case placeholders with your own folders.

{config}

{commands}

If your features are identical, the last command copies nothing and reports that all are already present."""

AGAIN_COMMANDS = """features weights get --for {file}
snakemake --cores 4 --configfile {file}
{pull}"""

UNKNOWN = "The config is unknown: another version of the package produced them. The parameters below are complete."
