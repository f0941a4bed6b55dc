"""Detection of several videos in one folder of frames: `Abuse001_x264_0.png`, `Abuse002_x264_0.png`.

A name is a prefix and a frame counter. Prefixes whose counters repeat each other's numbers are separate videos, unless
they are readings of a clock, or name masks and other images derived from the frames.
"""

import os
import re
from collections import Counter, defaultdict
from collections.abc import Collection, Mapping, Sequence
from itertools import pairwise
from pathlib import Path
from statistics import median
from typing import NamedTuple

from features.datasets.discovery.sidecars import MIN_SOURCE_FRAMES
from features.video.image_folders.frame_names import (
    DERIVED_PATTERN,
    FRAME_PATTERN,
    FRAME_WORDS,
    NUMBER,
    OUTPUT_PATTERN,
    select_by_time,
    single_counter_pattern,
)
from features.video.image_folders.images import are_masks
from features.video.source import images_of, without_flow_images

PREFIX_AND_COUNTER = re.compile(r"(.*(?<![0-9]))([0-9]+)[^0-9]*", re.DOTALL)
PREFIX_END = re.compile(rf"(?:[\W_]*(?<![a-z])(?:{FRAME_WORDS}))?[\W_]*$", re.IGNORECASE)
_DATE = r"(?:19|20)\d\d[-_.]?[01]\d[-_.]?[0-3]\d|[0-3]\d[-_.][0-3]\d[-_.](?:19|20)\d\d"
_TIME = r"[0-2]\d[-_.:][0-5]\d[-_.:][0-5]\d|(?!00)[0-2]\d[0-5]\d[0-5]\d"
# A date with any numbers after it, a Unix time, or a time of day.
TIMESTAMP = re.compile(rf"(?<!\d)(?:(?:{_DATE})(?:[-_.:T ]*\d)*|(?:1\d{{9,}}|{_TIME})(?!\d))")
DIGITS_TO_THE_SECOND = (6, 10, 14)
# Prefixes whose counter goes on from them: `min1_sec`, `12h30m`, `IMG_1_BURST`, `2024-01-`, the `12.` of 12.04 s.
TIME_PREFIX = re.compile(
    r"(?<![a-z])(?:bursts?|min|sec|ms)[ _-]?(?:\d|$)|\d[hms][ _-]?$|(?<![a-z\d])\d+\.$"
    r"|(?<!\d)(?:19|20)\d\d[-_.][01]\d[-_.]$",
    re.IGNORECASE,
)
MAX_FRAMES_PER_SECOND = 120

# Prefix -> (counter as written, file name) of its images.
Groups = Mapping[str, Sequence[tuple[str, str]]]


class FrameGroups(NamedTuple):
    """The videos in a folder of frames.

    videos   video name -> file names. With a single video, the name is that of its prefix, or ""
    skipped  images that belong to none of several videos
    certain  whether the names leave no doubt that there are several videos
    """

    videos: Mapping[str, Sequence[str]]
    skipped: Sequence[str] = ()
    certain: bool = False


def group_frames(folder: Path) -> FrameGroups:
    """Group the images of a folder by video. Raises OSError if it cannot be read."""
    with os.scandir(folder) as entries:
        names = without_flow_images(images_of(entries))
    if single_counter_pattern(names):
        (prefix,) = _by_prefix([min(names), max(names)]) or [""]
        return FrameGroups({PREFIX_END.sub("", prefix, 1): names})
    groups = _merge_timestamps(_without_derived(_by_prefix(names), names))
    groups = _without_masks(folder, groups) if _counters_restart(groups) else {}
    if len(groups) < 2 or any(map(TIME_PREFIX.search, groups)) or _are_other_formats(groups):
        return FrameGroups({"": names})
    if all(prefix.endswith(".") for prefix in groups) and select_by_time(names):  # the seconds of `frame12.04`
        return FrameGroups({"": names})
    videos = {name: [file for _, file in groups[prefix]] for prefix, name in _video_names(groups).items()}
    # Many prefixes with a few images each are as likely to be frames, with several views or crops of each.
    long = median(map(len, groups.values())) >= min(MIN_SOURCE_FRAMES, max(3, len(groups)))
    return FrameGroups(videos, sorted(set(names).difference(*videos.values())), long and not _is_clock(groups))


def _by_prefix(names: Sequence[str]) -> Groups:
    """Group numbered images by the text before their counter, which is the last number that varies."""
    ending = os.path.commonprefix([name[::-1] for name in names])[::-1].lstrip("0123456789")  # noqa: RUF071
    groups = defaultdict(list)
    for name in names:
        if match := PREFIX_AND_COUNTER.fullmatch(name.removesuffix(ending)):
            groups[match[1]].append((match[2], name))
    return groups


def _template(prefix: str) -> str:
    return NUMBER.sub("#", prefix).lower()


def _without_derived(groups: Groups, names: Collection[str]) -> Groups:
    """Drop the prefixes of masks, results, copies and stray images, as `select_frames` does within one video."""
    stems = {name.rpartition(".")[0] for name in names}
    own = [prefix for prefix in groups if prefix.rstrip("-_. (") not in stems and "copy" not in prefix.lower()]
    own = [prefix for prefix in own if not DERIVED_PATTERN.search(prefix) and not OUTPUT_PATTERN.search(prefix)] or own
    framed = [prefix for prefix in own if FRAME_PATTERN.search(prefix) or not prefix.strip("-_. ")]
    if len(framed) == 1 and not NUMBER.search(framed[0]):  # `frame_001.jpg` takes precedence over other series
        return {}
    templates = Counter(map(_template, own))
    longest = max((len(groups[prefix]) for prefix in own), default=0)
    enough = min(MIN_SOURCE_FRAMES, max(2, longest // 2))
    return {
        prefix: groups[prefix] for prefix in own if len(groups[prefix]) >= enough or templates[_template(prefix)] > 1
    }


def _merge_timestamps(groups: Groups) -> Groups:
    """Merge the prefixes that differ only in a running timestamp. Those that name the starts of clips stay apart."""
    alike = defaultdict(list)
    for prefix in groups:
        alike[TIMESTAMP.sub("", prefix)].append(prefix)
    merged: dict[str, Sequence[tuple[str, str]]] = {}
    for rest, prefixes in alike.items():
        if len(prefixes) == 1 or _are_clip_starts({prefix: groups[prefix] for prefix in prefixes}):
            merged |= {prefix: groups[prefix] for prefix in prefixes}
        else:
            merged[rest] = [image for prefix in prefixes for image in groups[prefix]]
    return merged


def _are_clip_starts(groups: Groups) -> bool:
    """Return whether prefixes with a time are the starts of clips, rather than the seconds of one recording."""
    stamps = [re.sub(r"\D", "", "".join(TIMESTAMP.findall(prefix))) for prefix in groups]
    if any(len(stamp) not in DIGITS_TO_THE_SECOND for stamp in stamps):
        return False
    frames = median(map(len, groups.values()))
    apart = all(b - a > 1 for a, b in pairwise(sorted(map(int, stamps))))
    return frames > MAX_FRAMES_PER_SECOND or (apart and frames >= MIN_SOURCE_FRAMES)


def _counters(images: Sequence[tuple[str, str]]) -> set[int]:
    return {int(counter) for counter, _ in images}


def _counters_restart(groups: Groups) -> bool:
    """Return whether some prefix mostly repeats the numbers of the longest one."""
    *others, longest = sorted(map(_counters, groups.values()), key=len) or [set()]
    return any(len(numbers) > 1 and 2 * len(numbers & longest) > len(numbers) for numbers in others)


def _without_masks(folder: Path, groups: Groups) -> Groups:
    """Drop the prefixes whose images are masks by content, unless all are. One prefix per template is inspected."""
    samples = {_template(prefix): images for prefix, images in sorted(groups.items())}
    masks = {
        template
        for template, images in samples.items()
        if len(samples) > 1 and are_masks([folder / name for _, name in sorted(images)])
    }
    return {prefix: images for prefix, images in groups.items() if _template(prefix) not in masks} or groups


def _are_other_formats(groups: Groups) -> bool:
    """Return whether each prefix has the same frames in another file format. Indexing compares such copies."""
    formats = {images[0][1].rpartition(".")[2].lower() for images in groups.values()}
    return len(formats) == len(groups) and len({frozenset(_counters(images)) for images in groups.values()}) == 1


def _is_clock(groups: Groups) -> bool:
    """Return whether the counter may be the hours, minutes or seconds of a clock: `12-58`, `12-59`, `13-00`."""
    if len(set(map(_template, groups))) > 1 or not all(re.search(r"\d\D$", prefix) for prefix in groups):
        return False
    if any(len(counter) != 2 or int(counter) >= 60 for images in groups.values() for counter, _ in images):
        return False
    counters = [sorted(_counters(groups[prefix])) for prefix in sorted(groups)]
    step = min(b - a for numbers in counters for a, b in pairwise(numbers))
    period = 24 if max(map(max, counters)) < 24 else 60
    return 2 * sum(numbers[-1] + step >= period for numbers in counters[:-1]) >= len(counters) - 1


def _video_names(prefixes: Collection[str]) -> dict[str, str]:
    """Name each video after its prefix: `clip1` for `clip1_frame_`. Names that would collide keep the whole prefix."""
    names = {prefix: PREFIX_END.sub("", prefix, 1) for prefix in prefixes}
    counts = Counter(name.casefold() for name in names.values())
    return {prefix: name if name and counts[name.casefold()] == 1 else prefix or "_" for prefix, name in names.items()}
