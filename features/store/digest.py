"""Artifact keys and the digests they are built from: SHA-256 of canonical JSON."""

import hashlib
import unicodedata
from collections.abc import Iterable
from pathlib import Path
from typing import Any

import rfc8785

from features.utils.files.hashing import file_sha256


def canonical_json(value: Any) -> bytes:
    """Serialise a value as canonical JSON (RFC 8785). Unlike the RFC, first normalise strings to NFC."""
    return rfc8785.dumps(_normalise_unicode(value))


def _normalise_unicode(value: Any) -> Any:
    if isinstance(value, str):
        return unicodedata.normalize("NFC", value)
    if isinstance(value, dict):
        return {_normalise_unicode(name): _normalise_unicode(entry) for name, entry in value.items()}
    if isinstance(value, list | tuple):
        return [_normalise_unicode(entry) for entry in value]
    return value


def digest(what: str, value: Any) -> str:
    """Return the SHA-256 (64 hex digits) of a JSON value, with `what` as a domain separator."""
    return hashlib.sha256(what.encode() + b"\0" + canonical_json(value)).hexdigest()


def artifact_key(recipe_digest: str, inputs: Iterable[str]) -> str:
    """Compute an artifact's key: the SHA-256 of its recipe digest and the sorted digests or keys of its inputs.

    All parts are hex strings, so the canonical JSON is formatted directly. A million keys take a second.
    """
    joined = '","'.join(sorted(inputs))
    quote = '"' if joined else ""
    preimage = f'key\0{{"inputs":[{quote}{joined}{quote}],"recipe":"{recipe_digest}"}}'
    return hashlib.sha256(preimage.encode()).hexdigest()


def file_digest(path: Path) -> str:
    """Return the SHA-256 (64 hex digits) of a file."""
    return file_sha256(path)
