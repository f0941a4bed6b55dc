"""The clips of alarms, under names that a user can read."""

import shutil
from collections.abc import Sequence
from contextlib import suppress
from pathlib import Path

from features.report.event_table import CLIP_FOLDER, CLIP_NAME, ListedEvent
from features.utils.atomic import atomic_write


def copy_clips(folder: Path, alarms: Sequence[ListedEvent]) -> None:
    """Copy the alarms' previews to their readable names, and delete the clips of alarms that are gone."""
    copies = {folder / alarm.clip: folder / alarm.preview.mp4 for alarm in alarms if alarm.preview}
    for clip, preview in copies.items():
        with atomic_write(clip) as partial:
            shutil.copyfile(preview, partial)
    for entry in (folder / CLIP_FOLDER).glob("*.mp4"):
        if CLIP_NAME.fullmatch(entry.name) and entry not in copies:
            with suppress(OSError):  # another run deleted it first, or it belongs to another user
                entry.unlink()
