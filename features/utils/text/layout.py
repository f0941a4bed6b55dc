"""Tables and lists in terminal text."""

from collections.abc import Container, Iterable, Sequence, Sized

from features.utils.text.formatting import printable

MAX_LISTED = 5  # videos, files or models that a note names
MAX_CHOICES = 8


def align_columns(rows: Iterable[Iterable[str]], right: Container[int] = ()) -> list[str]:
    """Format rows as lines of aligned, printable cells. `right` holds the indices of the right-aligned columns.

    >>> align_columns([["kind", "videos"], ["cubes", "7"]], right=[1])
    ['kind   videos', 'cubes       7']
    """
    cells = [[printable(cell) for cell in row] for row in rows]
    widths = [max(map(len, column)) for column in zip(*cells, strict=True)]
    formats = [f"{'>' if index in right else '<'}{width}" for index, width in enumerate(widths)]
    return ["  ".join(map(format, row, formats, strict=False)).rstrip() for row in cells]


def align_table(head: Iterable[str], rows: Sequence[Sequence[str]]) -> str:
    """Format a table. A column is right-aligned if all its cells start with a digit."""
    columns = enumerate(zip(*rows, strict=True))
    numeric = [index for index, column in columns if all(cell[:1].isdigit() for cell in column)]
    return "\n".join(align_columns([head, *rows], right=numeric))


def join_first(items: Iterable[str], shown: int = 3, separator: str = ", ") -> str:
    """Name the first items, and count the rest.

    >>> join_first("abcde")
    'a, b, c and 2 more'
    """
    listed = list(items)
    return separator.join(listed[:shown]) + and_more(listed, shown)


def join_choices(items: Iterable[str]) -> str:
    """Like `join_first`, but longer, for names that the user may want to type."""
    return join_first(items, MAX_CHOICES)


def and_more(items: Sized, shown: int) -> str:
    """Return the end of a list of which only the first items are shown; "" if those are all.

    >>> and_more("abcde", 3)
    ' and 2 more'
    """
    return f" and {len(items) - shown:,} more" if len(items) > shown else ""
