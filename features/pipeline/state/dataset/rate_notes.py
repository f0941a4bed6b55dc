"""What a run reports on the frame rates of its image folders, and on the files that state them."""

from collections import Counter
from collections.abc import Collection, Mapping

from features.errors import DatasetError, SourceError
from features.utils.text.formatting import format_count
from features.video.image_folders.image_rate import RATE_FILE, RETRAIN_ADVICE, Outcome, StatedRate
from features.video.rate import DEFAULT_FPS

MAX_LISTED_FILES = 3


def require_usable_video(outcomes: Collection[Outcome], videos: int) -> None:
    """Raise DatasetError if rate files leave none of a run's videos usable, instead of failing each in turn."""
    problems = [str(each) for each in outcomes if isinstance(each, SourceError)]
    if problems and len(problems) == videos:
        raise DatasetError(min(problems))


def require_one_clock(outcomes: Mapping[str, Outcome], videos: int) -> None:
    """Raise DatasetError if only some videos have a true rate, since the others' speeds would have another scale."""
    unstated = sorted(folder for folder, outcome in outcomes.items() if outcome is None)
    if 0 < len(unstated) < videos:
        raise DatasetError(
            f"the speeds in {format_count(len(unstated), 'image folder')}, such as {unstated[0]}, cannot be compared "
            f"with the other videos' without a frame rate; write it into {RATE_FILE} in or above each"
        )


def describe_rates(outcomes: Collection[Outcome], own: bool) -> list[str]:
    """Return the notes, given the outcome for each image folder. Only a user's `own` images get advice."""
    stated = Counter(each for each in outcomes if isinstance(each, StatedRate))
    rates = sorted(stated, key=lambda rate: (-stated[rate], rate.file))
    notes = [
        f"{_count_as(stated[rate])} {float(rate.fps):g} fps, as stated in {rate.file}"
        for rate in rates[:MAX_LISTED_FILES]
    ]
    if others := rates[MAX_LISTED_FILES:]:
        count = sum(stated[rate] for rate in others)
        extremes = dict.fromkeys(f"{float(rate.fps):g}" for rate in (min(others), max(others)))
        files = format_count(len(others), "more file")
        notes.append(f"{_count_as(count)} {' to '.join(extremes)} fps, as stated in {files} named {RATE_FILE}")

    unstated = sum(each is None for each in outcomes)
    if unstated and (own or stated):
        notes.append(
            f"{_count_as(unstated)} {DEFAULT_FPS:g} fps; for another rate, write it into {RATE_FILE} "
            f"in or above the folder (for a link, its target), {RETRAIN_ADVICE}"
        )

    if problems := Counter(str(each) for each in outcomes if isinstance(each, SourceError)):
        notes.append(f"{format_count(problems.total(), 'image folder')} cannot be used: {min(problems)}")
    return notes


def _count_as(folders: int) -> str:
    return format_count(folders, "image folder counts as", "image folders count as")
