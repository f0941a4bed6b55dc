"""The catalog of pretrained weights: sources, sizes, licences and digests."""

import os
import re
from collections.abc import Collection, Mapping
from functools import cache
from pathlib import Path, PurePath

import yaml
from pydantic import BaseModel, ConfigDict

from features.registry import did_you_mean
from features.utils.text.urls import redact

# Prefix of a Hugging Face Hub model name, as in timm.
HUB_PREFIX = "hf-hub:"
# The files downloaded for a Hub model, besides its shards; README.md states its licence. Other formats can run code.
HUB_CONFIG, HUB_WEIGHTS = "config.json", "model.safetensors"
HUB_FILES = ("*.json", HUB_WEIGHTS, "*.jinja", "*.txt", "*.model", "README.md")


class CatalogEntry(BaseModel):
    """A catalog entry. `catalog.yaml` documents the fields; an empty field is unknown."""

    model_config = ConfigDict(frozen=True, extra="forbid")

    url: str = ""
    package: str = ""
    member: str = ""
    size: str = ""
    licence: str = ""
    sha256: str = ""
    git_blob: str = ""
    source: str = ""
    note: str = ""
    publisher: str = ""
    mirrors: tuple[str, ...] = ()
    unconfirmed: bool = False
    revision: str = ""

    @property
    def size_bytes(self) -> float:
        """`size` in bytes, such as 110e6 for `over 110 MB`; 0 if it is unknown."""
        match = re.search(r"([\d.]+) (kB|MB|GB)$", self.size)
        return float(match[1]) * {"kB": 1e3, "MB": 1e6, "GB": 1e9}[match[2]] if match else 0

    @property
    def full_digest(self) -> str:
        """The sha256 if all 64 digits are known, else ""."""
        return self.sha256 if len(self.sha256) == 64 else ""

    @property
    def place(self) -> str:
        """The download source: a URL or a Python package, with the archive member if there is one."""
        source = f"the Python package {self.package}" if self.package else redact(self.url)
        return f"{self.member} in {source}" if self.member else source

    def __str__(self) -> str:
        """Format the entry as `51 MB, MIT, from https://...`, followed by the note."""
        summary = f"{self.size or 'size unknown'}, {self.licence or 'licence not stated'}, from {self.place}"
        return f"{summary}; {self.note}" if self.note else summary


# Hub models that are defaults, pinned to a commit (`revision`). `sha256` is that of their model.safetensors.
HUB_MODELS = {
    "facebook/detr-resnet-50": CatalogEntry(
        publisher="Meta on Hugging Face",
        size="167 MB",
        licence="Apache-2.0",
        revision="1d5f47bd3bdd2c4bbfa585418ffe6da5028b4c0b",
        sha256="830f5e2eeaada8c8c8281779dcc8ab12833972eb8514ed0a35be6c1d4420ad81",
        source="measured on the file",
    ),
    "microsoft/xclip-base-patch32": CatalogEntry(
        publisher="Microsoft on Hugging Face",
        size="786 MB",
        licence="MIT",
        revision="a2e27a78a2b5d802e894b8a1ef14f3a8ce490963",
        sha256="abf286e8cdd0612761c3e42d3a55eca998382dfa67a04a0f3fdcdfa4f150cdbb",
        source="measured on the file",
    ),
    "google/siglip-base-patch16-224": CatalogEntry(
        publisher="Google on Hugging Face",
        size="816 MB",
        licence="Apache-2.0",
        revision="7fd15f0689c79d79e38b1c2e2e2370a7bf2761ed",
        sha256="2c63cb7d1f2e95ba501893cbb8faeb4ea9a3af295498d35097126228659c2af8",
        source="measured on the file",
    ),
}


@cache
def load_catalog() -> Mapping[str, CatalogEntry]:
    """Return the catalog, indexed by the file name used in configs."""
    text = Path(__file__).with_suffix(".yaml").read_text(encoding="utf-8")
    entries = yaml.load(text, getattr(yaml, "CSafeLoader", yaml.SafeLoader))  # noqa: S506 - both are safe
    return {name: CatalogEntry(**fields) for name, fields in entries.items()}


def find_catalog_entry(name: str) -> CatalogEntry | None:
    """Look up a file name, with or without directories, or `hf-hub:OWNER/NAME` in the catalog."""
    if name.startswith(HUB_PREFIX):
        return HUB_MODELS.get(name.removeprefix(HUB_PREFIX).partition("@")[0])
    return load_catalog().get(PurePath(name).name)


def labelled_name(name: str) -> str:
    """Return a file's name for a table or an error, with a note if it serves only a user's own function."""
    entry = find_catalog_entry(name)
    return f"{name} ({entry.note})" if entry and entry.note.startswith("no built-in backend") else name


def suggest_weights(name: str, catalogue: Collection[str] = ()) -> str:
    """Return ` (did you mean 'x'?)` with the most similar catalog name, or "" if none is similar.

    Catalog names are long, so a prefix match is preferred to a similar spelling.
    """
    file = PurePath(name)
    catalogue = catalogue or load_catalog()
    stem = file.stem.lower().replace("-", "_")
    longer = [known for known in catalogue if stem and known.lower().replace("-", "_").startswith(stem)]
    same_format = [known for known in longer if known.endswith(file.suffix)]
    if candidates := same_format or longer:
        return f" (did you mean {candidates[0]!r}?)"
    return did_you_mean(file.name, catalogue)


def hub_url(model: str) -> str:
    """Return the URL of a model on the Hugging Face Hub, or on the mirror set in HF_ENDPOINT."""
    return redact(f"{os.environ.get('HF_ENDPOINT') or 'https://huggingface.co'}/{model}")
