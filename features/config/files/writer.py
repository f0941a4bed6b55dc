"""Writing and recognizing generated config files."""

import hashlib
import logging
import os
from collections.abc import Mapping
from pathlib import Path
from typing import Any

import yaml

from features.config.files.origin import (
    GENERATED_MARK,
    checksum_comment,
    header_of_copy,
    origin_comments,
    read_origin,
    read_origin_values,
    values_comment,
    was_origin_read,
)
from features.config.schema import expand_paths
from features.installation import snakemake_command
from features.user_code.references import map_references
from features.utils.files.atomic import atomic_write, write_text
from features.utils.files.paths import escape_path
from features.utils.text.quoting import quote_shell

GENERATED_HEADER = f"""\
{GENERATED_MARK}
#   features run --config-file COPY
# To run it with Snakemake directly, locally or on a cluster:
#   {{local}} --cores 4 --configfile {{file}}
#   {{cluster}} --configfile {{file}}
"""


def write_config(
    file: Path,
    values: Mapping[str, Any],
    origin: str | None = None,
    origin_read: str = "",
    origin_values: Mapping[str, Any] | None = None,
) -> None:
    """Write a config file with a usage header. Its paths are literal, so any `$` in them is escaped.

    `origin` names the config and overrides that the values come from. None keeps that of the existing file.
    `origin_read` says whether that config was read: "yes", "no", or "" if unknown. `origin_values` are its keys.
    """
    # Flow style puts each row of numbers in a mark on one line.
    style: dict[str, Any] = {"default_flow_style": None, "width": 120, "sort_keys": False, "allow_unicode": True}
    # In a file, `FILE.py:NAME` would start from that file's folder instead of the current one.
    located = map_references(values, lambda reference: str(Path(reference).absolute()))
    text = yaml.safe_dump(expand_paths(located, escape_path), **style)
    if origin is None:
        if header := header_of_copy(file):  # a new header would let the next trial replace the user's copy
            _back_up_comments(file, header)
            write_text(file, header + text)
            return
        origin = read_origin(file)
        origin_read = was_origin_read(file)
        origin_values = read_origin_values(file)

    header = GENERATED_HEADER.format(
        file=quote_shell(os.path.relpath(file)), local=snakemake_command(), cluster=snakemake_command("slurm")
    )
    header += origin_comments(origin, origin_read) + values_comment(origin_values)
    write_text(file, header + checksum_comment(header + text) + text)


def _back_up_comments(file: Path, header: str) -> None:
    """Back up a user's copy that may have comments below its header, since only its values are written again."""
    content = file.read_bytes()
    if content.count(b"#") == header.count("#"):
        return

    # Named after its content, so that it replaces no other backup.
    backup = file.with_name(f"{file.name}.{hashlib.sha256(content).hexdigest()[:8]}.bak")
    with atomic_write(backup) as temporary:
        temporary.write_bytes(content)
    logging.getLogger("features").warning("%s keeps only its opening comments; your version is in %s", file, backup)


def is_generated_config(file: Path) -> bool:
    """Return whether `write_config` generated this file. Any other config belongs to the user."""
    return file.read_text(encoding="utf-8", errors="replace").startswith(GENERATED_MARK)
