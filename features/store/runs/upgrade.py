"""Manifests of version 1, which releases before 0.20.0 wrote. They are converted when read, and never rewritten.

Such a file was named after the config that Snakemake read. With overrides, that was a generated one, so many runs
shared the name, and all but the last of them are in files of earlier versions.
"""

import hashlib
import re
from collections.abc import Mapping
from pathlib import Path
from typing import Any

from features.store.runs.identity import RunName, parse_name, with_dataset_options, work_folder_name
from features.utils.files.local_paths import relative_if_inside

_OLD_FILE = re.compile(r"[^.]+\.[0-9a-f]{16}(?:\.|$)")
_MOVED_FIELDS = ("clock", "facts_digest", "config_digest", "pinned_by", "data_digest", "folder", "partial", "replaces")


def is_old_file(name: str) -> bool:
    """Return whether a manifest's file name is of version 1. Its digest is shorter than today's."""
    return bool(_OLD_FILE.match(name))


def upgrade_manifest(content: Mapping[str, Any]) -> dict[str, Any]:
    """Convert the JSON of version 1 to version 2. Malformed input may raise any exception type."""
    entry: Mapping[str, Any] = next(iter(content["datasets"].values()), {})
    upgraded = {**content, **{name: entry[name] for name in _MOVED_FIELDS if name in entry}}
    if content.get("config") is None:  # it covers a whole project
        return upgraded

    origin = entry.get("origin", "")
    name = parse_name(origin or content["config"])
    file_read = parse_name(content["config"]).file
    was_read = entry.get("origin_read")
    if was_read == "no" or (not was_read and _is_short_form(name, file_read, content)):
        name = name._replace(videos=relative_if_inside(Path(content["path"]), content["place"] or content["path"]))
    name = with_dataset_options(name, content["datasets"], content.get("asked", {}))
    if name.videos and "published" in content.get("asked", {}):  # those folders were not recorded
        name = name._replace(data=name.data | {f"published={entry.get('config_digest', '')[:8]}"})

    stem = f"{content['project']}.{_short_digest('\0'.join([content['config'], *content['datasets']]))}"
    return upgraded | {
        "config": name.file,
        "overrides": list(name.overrides),
        "videos": name.videos,
        "generated": "" if file_read == name.file else file_read,
        "former_id": _short_digest(ascii((stem, origin))),
    }


def _is_short_form(name: RunName, file_read: str, content: Mapping[str, Any]) -> bool:
    """Recognise `run VIDEOS --config clips=i3d` by its work folder, for releases that recorded no `origin_read`."""
    kinds = sorted({*re.findall(r" features\.([^.=]+)", name.config)})
    suffix = "-".join([kind for kind in kinds if kind != "frames"] or kinds)
    return any(file_read == f"work/{work_folder_name(each)}-{suffix}/config.yaml" for each in content["datasets"])


def _short_digest(text: str) -> str:
    return hashlib.sha256(text.encode("utf-8", "surrogatepass")).hexdigest()[:16]
