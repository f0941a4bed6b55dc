"""Licence identifiers and URLs in the forms that the Hugging Face Hub and Croissant require."""

import re
from collections.abc import Mapping
from typing import Any

from packaging.licenses import InvalidLicenseExpression, canonicalize_license_expression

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
HUB_LICENCES = frozenset(_HUB_LICENCE_IDS.split())
# SPDX identifier -> Hub identifier, where they differ.
SPDX_TO_HUB = {
    "odbl-1.0": "odbl",
    "odc-by-1.0": "odc-by",
    "pddl-1.0": "pddl",
    "c-uda-1.0": "c-uda",
    "lgpllr": "lgpl-lr",
}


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
    if (identifier := SPDX_TO_HUB.get(name, name)) in HUB_LICENCES:
        return {"license": identifier}
    link = licence_url(licence)
    # The Hub rejects names with other characters.
    name = re.sub(r"[^a-z0-9.]+", "-", re.sub(r"https?://\S+", "", licence.lower())).strip("-.")
    return {"license": "other", "license_name": name or "custom", **({"license_link": link} if link else {})}


def croissant_licence(licence: str) -> str | Mapping[str, Any]:
    """Return a licence's URL, or else its text. Croissant requires the field, so a missing licence is spelled out."""
    text = licence.strip() or "not stated; ask the publisher"
    return licence_url(licence) or {"@type": "sc:CreativeWork", "name": text}


def licence_url(licence: str) -> str:
    """Return the URL in a licence text, or the SPDX page of an identifier; "" if there is neither.

    >>> licence_url("cc-by-nd-3.0")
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
