"""The card of a published set: what is in it, how to read it, how it was made, and how to make it again."""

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

# A model of the hub at a commit.
HUB_MODEL = re.compile(r"([\w.-]+/[\w.-]+)@([0-9a-f]{40})")

# Names of licences, as the Hugging Face hub and Croissant want them.

# The identifiers that the hub takes in the header of a card (https://huggingface.co/docs/hub/repositories-licenses). It
# refuses all others.
_HUB = """
apache-2.0 mit openrail bigscience-openrail-m creativeml-openrail-m bigscience-bloom-rail-1.0 bigcode-openrail-m
afl-3.0 artistic-2.0 bsl-1.0 bsd bsd-2-clause bsd-3-clause bsd-3-clause-clear c-uda cc cc0-1.0 cc-by-2.0 cc-by-2.5
cc-by-3.0 cc-by-4.0 cc-by-sa-3.0 cc-by-sa-4.0 cc-by-nc-2.0 cc-by-nc-3.0 cc-by-nc-4.0 cc-by-nd-4.0 cc-by-nc-nd-3.0
cc-by-nc-nd-4.0 cc-by-nc-sa-2.0 cc-by-nc-sa-3.0 cc-by-nc-sa-4.0 cdla-sharing-1.0 cdla-permissive-1.0
cdla-permissive-2.0 wtfpl ecl-2.0 epl-1.0 epl-2.0 etalab-2.0 eupl-1.1 eupl-1.2 agpl-3.0 gfdl gpl gpl-2.0 gpl-3.0 lgpl
lgpl-2.1 lgpl-3.0 isc h-research intel-research lppl-1.3c ms-pl apple-ascl apple-amlr mpl-2.0 odc-by odbl openmdw-1.0
openrail++ osl-3.0 postgresql ofl-1.1 ncsa unlicense zlib pddl lgpl-lr deepfloyd-if-license
fair-noncommercial-research-license llama2 llama3 llama3.1 llama3.2 llama3.3 llama4 grok2-community gemma unknown
"""
OF_THE_HUB = frozenset(_HUB.split())
# What the hub calls other than SPDX does.
RENAMED = {"odbl-1.0": "odbl", "odc-by-1.0": "odc-by", "pddl-1.0": "pddl", "c-uda-1.0": "c-uda", "lgpllr": "lgpl-lr"}


def hub_licence(licence: str) -> dict[str, str]:
    """The fields of a card's header that name a licence: {} if none is stated.

    >>> hub_licence("CC-BY-4.0")
    {'license': 'cc-by-4.0'}
    >>> hub_licence("For research only: https://example.org/terms")
    {'license': 'other', 'license_name': 'for-research-only', 'license_link': 'https://example.org/terms'}
    """
    if not licence.strip():
        return {}
    name = _joined(licence).lower().removesuffix("-only")
    if (known := RENAMED.get(name, name)) in OF_THE_HUB:
        return {"license": known}
    link = licence_page(licence)
    # The hub refuses a name with other characters.
    name = re.sub(r"[^a-z0-9.]+", "-", re.sub(r"https?://\S+", "", licence.lower())).strip("-.")
    return {"license": "other", "license_name": name or "custom", **({"license_link": link} if link else {})}


def croissant_licence(licence: str) -> str | Mapping[str, Any]:
    """The address of a licence, or else its text. Croissant requires one, so a set without a licence says that."""
    text = licence.strip() or "none is stated; ask the publisher"
    return licence_page(licence) or {"@type": "sc:CreativeWork", "name": text}


def licence_page(licence: str) -> str:
    """Where a licence can be read: the address in the text, or the page of an SPDX identifier; "" if neither is there.

    >>> licence_page("cc-by-nd-3.0")
    'https://spdx.org/licenses/CC-BY-ND-3.0.html'
    """
    if address := re.search(r"https?://[^\s<>\"']+", licence):
        return address[0].rstrip(".,;)")
    try:
        name = str(canonicalize_license_expression(_joined(licence)))
    except InvalidLicenseExpression:
        return ""
    return "" if name.endswith("+") or name.startswith("LicenseRef-") else f"https://spdx.org/licenses/{name}.html"


def _joined(licence: str) -> str:
    """`CC-BY-4.0` for `CC BY 4.0`, as its authors write it."""
    return "-".join(licence.split())


TABLE = "videos.csv"


@dataclass(frozen=True)
class Description:
    """What the publisher says of the set.

    licence  of the features: an SPDX identifier, e.g. `CC-BY-4.0`, or any text; "" if none is stated
    url      where people find the set; "" if it has no page
    cite     what to cite, e.g. a DOI or a BibTeX entry; "" if nothing
    creator  who made the features: a person or a group; "" if that is not stated
    """

    title: str
    licence: str = ""
    url: str = ""
    cite: str = ""
    creator: str = ""


@dataclass(frozen=True)
class Kind:
    """What the card says of one kind of features: the number of videos, bytes, and the recipe.

    packages  the Python packages that read its files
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
    """The README.

    place    where `features.open` finds the set
    example  `dataset`, `video` and `kind` of an artifact in it
    plain    code that reads it without this package
    configs  file -> YAML of the configs that make the features again
    """
    recipes = {kind: found.recipe for kind, found in kinds.items()}
    listed = [
        f"| `{kind}` | {found.videos:,} | {size(found.size)} | {_code(in_order(found.packages))} |"
        for kind, found in kinds.items()
    ]
    pull = command("features pull", place, example["dataset"])
    again = [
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
        licence=in_markdown(about.licence) or "none is stated; ask the publisher",
        cite=f"\nPlease cite:\n\n{fenced(about.cite)}\n" if about.cite else "",
        features="\n".join(listed),
        again="\n\n".join(again) or UNKNOWN,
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
    """What the hub reads of a card. It refuses a card with other values than those that it knows."""
    return {
        **hub_licence(about.licence),
        "pretty_name": " ".join(about.title.split()),
        "tags": ["video", "anomaly-detection"],
        "size_categories": [size_category(videos)],
        "configs": [{"config_name": "default", "data_files": TABLE}],
    }


def size_category(rows: int) -> str:
    """How the hub writes a number of rows.

    >>> size_category(999), size_category(1000), size_category(2_000_000)
    ('n<1K', '1K<n<10K', '1M<n<10M')
    """
    ends = ["1K", "10K", "100K", "1M", "10M", "100M", "1B"]
    place = max(0, len(str(rows)) - 3)
    return f"{ends[place - 1]}<n<{ends[place]}" if place else f"n<{ends[0]}"


def readers(kinds: Mapping[str, Kind]) -> str:
    """Which other programs read the files."""
    portable = [kind for kind, found in kinds.items() if {*found.packages} == ZARR]
    packed = [kind for kind, found in kinds.items() if "pcodec" in found.packages]
    lines = [f"{_code(portable)}: every reader of zarr 3 opens the files, e.g. TensorStore."] if portable else []
    lines += [f"{_code(packed)}: compressed with pcodec, which TensorStore and others do not know."] if packed else []
    return "\n".join(f"- {line}" for line in lines)


def _code(names: Iterable[str]) -> str:
    return ", ".join(f"`{name}`" for name in names)


def as_yaml(config: Mapping[str, Any]) -> str:
    """A config as people write it: short mappings stand on one line."""
    text: str = yaml.safe_dump(dict(config), sort_keys=False, allow_unicode=True, default_flow_style=None, width=110)
    return text


def networks(recipes: Mapping[str, Any]) -> str:
    """A line for each weights file: its digest, its licence and where it is from, as far as that is known."""
    used = dict.fromkeys(pair for recipe in recipes.values() for pair in weights(recipe))
    return "\n".join(f"- `{name}`, sha256 {sha[:12]}: {_known(name)}" for name, sha in used)


def _known(name: str) -> str:
    if of_hub := HUB_MODEL.fullmatch(name):
        return f"licence and origin: https://huggingface.co/{of_hub[1]}/tree/{of_hub[2]}"
    folder, _, file = name.rpartition("/")
    if known := known_weights().get(file):
        return f"licence {known.licence or 'not known'}, from {known.place}"
    if file in (HUB_CONFIG, HUB_WEIGHTS):
        return f"licence and origin: https://huggingface.co/{folder}"
    return "licence and origin not known"


CARD_TEXT = """---
{header}---

# {title}

Features of {videos}. Licence: {licence}.
{cite}
| feature | videos | size | read by |
|---|---|---|---|
{features}

`{table}` has a row for each video, with its labels and files. `sha256sum -c SHA256SUMS` checks all files.
A name that a spreadsheet would not keep as text has an apostrophe in front of it there.

## Read them

{read}

This copies them into a store of your own:

{pull}

Other programs read the files, too. The table above names the Python packages that they need.

{plain}

Where a stored value equals the attribute `_FillValue`, nothing was measured.

{readers}

## Make them again

{again}

## Networks that made them

{networks}

## Parameters

{recipes}
"""

READ_CODE = """import features  # from the folder of the project vad-features: pip install FOLDER

store = features.open({place}, project="all")
with store.read({names}) as artifact:
    print(artifact.names)"""

AGAIN_TEXT = """`{file}` is the config that made them. Copy it into the project's folder. Words in capitals stand for
folders of yours.

{config}

{commands}

The last command copies nothing if the features are the same: it says that all were there already."""

AGAIN_COMMANDS = """features weights get --for {file}
snakemake --cores 4 --configfile {file}
{pull}"""

UNKNOWN = "Their config is not known: another version of the program made them. The parameters below are complete."
