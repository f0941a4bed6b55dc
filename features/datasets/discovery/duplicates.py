"""The choice among the names of a video that has several, due to linked folders or extracted frames."""

from collections.abc import Callable, Hashable, Iterable, Sequence

from features.utils.text.formatting import format_count
from features.utils.text.layout import and_more

# A benchmark's folder may be a lab's shared copy, so the remedy must leave it as it is.
ONE_COPY_ADVICE = "set 'root' to a folder that holds, or links to, only one of them"
EXTRACTED_FRAMES = "extracted frames"


def choose_names[Name: Hashable](
    duplicates: Iterable[Sequence[Name]],
    split_of: Callable[[Name], str | None],
    rank: Callable[[Name], int] = lambda _: 0,
) -> dict[Name, list[Name]]:
    """Choose one name of each video in every split that has it. Returns chosen name -> the names that are dropped.

    `duplicates` lists the names of each video, best first; a higher `rank` overrides that order. A video without a
    split is left out.
    """
    chosen: dict[Name, list[Name]] = {}
    for names in duplicates:
        by_split: dict[str, Name] = {}
        for name in sorted(names, key=rank, reverse=True):
            if (split := split_of(name)) is not None:
                by_split.setdefault(split, name)
        chosen |= {kept: [name for name in names if name not in by_split.values()] for kept in by_split.values()}
    return chosen


def duplicate_notes(chosen: Iterable[tuple[object, Sequence[object]]], cause: str = "linked folders") -> list[str]:
    """Return a note on the names that were dropped, given each chosen name with its dropped ones."""
    pairs = sorted({str(name): str(kept) for kept, names in chosen for name in names}.items())
    if not pairs:
        return []
    named = ", ".join(f"{name} (read as {kept})" for name, kept in pairs[:3])
    more = and_more(pairs, 3)
    return [f"skipped {format_count(len(pairs), 'duplicate')} due to {cause}: {named}{more}"]
