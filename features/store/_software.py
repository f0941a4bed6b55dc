"""The software that made an artifact, as text."""

import json
from collections.abc import Mapping
from typing import Any


def describe_software(meta: Mapping[str, Any]) -> dict[str, str]:
    """Return topic -> text: the versions that made an artifact, and the commit and options of the user's code."""
    versions, facts = dict(meta["software"]), {}
    for name, record in meta.get("user_code", {}).items():
        changes = ", with uncommitted changes" if record.get("modified") else ""
        facts["code"] = f"{name} at commit {record['commit']}{changes}" if "commit" in record else f"{name}, not in Git"
        facts["options"] = ", ".join(f"{option}={json.dumps(value)}" for option, value in record["options"].items())
        versions = record.get("libraries", {}) | versions
    facts["software"] = ", ".join(f"{name} {version}" for name, version in sorted(versions.items()))
    return {topic: text for topic, text in facts.items() if text}
