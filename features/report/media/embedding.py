"""The media files of a report, and which of them the page itself holds."""

from collections.abc import Iterable
from pathlib import Path

from features.report.data import Preview, ReportData
from features.report.sections.cards import highlighted_events, videos_with_cards
from features.utils.text.formatting import format_count


def media_paths(data: ReportData) -> list[str]:
    """Return the paths of all media files. Those of alarms that the page does not show are copied as their clips."""
    clips = [clip for video in data.videos for clip in video.clips.values()]
    return list(dict.fromkeys([*_shown_paths(data), *_posters(clips), *_videos(clips)]))


def read_embedded_files(folder: Path, data: ReportData, room: int) -> dict[str, bytes]:
    """Read the page's media files from `folder` in order of importance, as far as they fit. Returns them by path.

    `room` is the number of bytes that they may take in the page.
    """
    files = {}
    for path in _shown_paths(data):
        file = folder / Path(path).name
        if (size := embedded_size(file.stat().st_size)) <= room:
            files[path] = file.read_bytes()
            room -= size
    return files


def embedded_size(size: int) -> int:
    """Return the length in base64 of a file with this many bytes."""
    return 4 * -(-size // 3)


def linked_paths(data: ReportData) -> list[str]:
    """Return the paths of the media files that the page needs, but does not hold."""
    return [path for path in _shown_paths(data) if path not in data.files]


def linked_notes(data: ReportData) -> list[str]:
    """Return a note if the page needs the folder of previews."""
    linked = linked_paths(data)
    if not linked:
        return []
    previews = format_count(len(linked), "preview")
    return [f"{previews} did not fit into report.html; if you send it, include the folder {Path(linked[0]).parent}/"]


def _shown_paths(data: ReportData) -> list[str]:
    """Return the page's media files: all that it shows at first, then the top events' clips, then those of cards."""
    events = [(scorer, *each) for scorer in data.scorers for each in highlighted_events(data.videos, scorer)]
    clips = [video.clips.get((scorer, event.moment.peak)) for scorer, video, event in events]
    examples = [still for video in data.videos for still in video._example_stills.values()]
    cards = videos_with_cards(data.videos, next(iter(data.scorers), ""))
    overviews = [video.film for video in cards]
    stills = [still for video in cards for still in video.stills.values()]

    tiles = data.features.images if data.features else ()
    posters = _posters([*examples, *clips, *overviews])
    return list(dict.fromkeys([*tiles, *posters, *_videos(clips), *_posters(stills), *_videos(overviews)]))


def _posters(previews: Iterable[Preview | None]) -> list[str]:
    return [preview.jpeg for preview in previews if preview]


def _videos(previews: Iterable[Preview | None]) -> list[str]:
    return [preview.mp4 for preview in previews if preview and preview.mp4]
