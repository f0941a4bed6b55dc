"""Names as parts of commands, code, pages and tables.

People call their videos, folders and models as they like: with spaces, quotes, `$(...)` or line breaks. Wherever such a
name stands in something that others run, read or open, it is quoted here.
"""

import csv
import io
import os
import re
import shlex
from collections.abc import Collection, Iterable, Sequence

from features.utils.formatting import printable

# What Markdown could take for code, a link, HTML, emphasis, or the next cell of a table.
_MARKDOWN = re.compile(r"([\\`*\[\]<>|])")
# How a cell begins that Excel and LibreOffice may take for a formula.
_FORMULA = re.compile(r"[=+\-@\t\r]")
# Names that spreadsheets or pandas would read as something other than text.
_NOT_TEXT = re.compile(
    r"""
    (?!(?:0|[1-9][0-9]{0,8})\Z)  # a small whole number keeps its spelling everywhere
    (?: ['\t\r\n].* | \s*[=+\-@\uff1d\uff0b\uff0d\uff20].*  # a formula, also with full-width signs
      | \s*(?: [$\u20ac\u00a3(]?[.,]?\d[\d.,]*(?:e[+-]?\d+|\ ?[%)])? | inf(?:inity)? | true | false
             | \d{1,4}(?:[-/:.]\d{1,4}){1,3}(?:[\ T]\d+:[\d:.]+)?(?:\ ?[ap]m)?  # a date or a time
             | na | n/a | nan | null | none | <na> | 1\.\#(?:ind|qnan)  # a missing value
             | \#(?:n/?a(?:\ n/a)?|[a-z/0]+[!?])  # an error
           )\s*
    )""",
    re.IGNORECASE | re.VERBOSE | re.DOTALL,
)


def command(begin: str, *names: str) -> str:
    """A command for people to copy: its beginning as it stands, and names as words of a shell.

    >>> command("features pull", "set", "My Videos"), command("features ls", "-1")
    ("features pull set 'My Videos'", 'features ls -- -1')
    """
    first = next((place for place, name in enumerate(names) if name.startswith("-")), None)
    words = [*names] if first is None else [*names[:first], "--", *names[first:]]  # else it would be an option
    return " ".join([begin, *map(in_shell, words)])


def in_shell(name: str) -> str:
    """A name as one word of a shell. Characters that a terminal hides or obeys are written as numbers.

    >>> in_shell("a b"), in_shell("$(date)"), in_shell("a\\nb")
    ("'a b'", "'$(date)'", "$'a\\\\012b'")
    """
    if printable(name) == name:
        return shlex.quote(name)
    return "$'" + "".join(map(_in_ansi, name)) + "'"


def _in_ansi(char: str) -> str:
    if char in "\\'":
        return f"\\{char}"
    return char if printable(char) == char else "".join(f"\\{byte:03o}" for byte in os.fsencode(char))


def in_python(text: str) -> str:
    """A text as Python code, in double quotes unless it holds some.

    >>> print(in_python("it's"), in_python("C:\\\\new"), in_python('a"b'))
    "it's" "C:\\\\new" 'a"b'
    """
    code = repr(text)
    return code if '"' in text else f'"{code[1:-1]}"'


def in_markdown(text: str) -> str:
    """A text that stands in one line of Markdown as it is.

    >>> print(in_markdown("<b> & [a](b)"))
    \\<b\\> & \\[a\\](b)
    """
    return _MARKDOWN.sub(r"\\\1", printable(" ".join(text.split())))


def fenced(text: str, language: str = "") -> str:
    """A block of code in Markdown. Its fence is longer than any in the text."""
    fence = "`" * max(3, 1 + max(map(len, re.findall("`+", text)), default=0))
    return f"{fence}{language}\n{text.rstrip()}\n{fence}"


def csv_line(*cells: object) -> str:
    """A line of a CSV file for programs: texts stay as they are.

    >>> print(csv_line("a, b.npy", 3))
    "a, b.npy",3
    """
    line = io.StringIO()
    csv.writer(line, lineterminator="\r\n").writerow(cells)  # quotes cells that contain either character
    return line.getvalue().removesuffix("\r\n")


def in_spreadsheet(text: str) -> str:
    """A text as a cell of a CSV file that no spreadsheet takes for a formula. Numbers stay numbers.

    >>> in_spreadsheet("=1+1"), in_spreadsheet("-1.5"), in_spreadsheet("flow")
    ("'=1+1", '-1.5', 'flow')
    """
    return f"'{text}" if _FORMULA.match(text) and not _is_number(text) else text


def escape_name(name: str) -> str:
    """A name as a CSV cell that stays text: with an apostrophe in front if it looks like a formula, number or date.

    A name that starts with an apostrophe gets another one, so removing one from every cell restores all names.

    >>> [escape_name(name) for name in ("=1+1", "007", "NA", "'tis", "test/01_0014", "12")]
    ["'=1+1", "'007", "'NA", "''tis", 'test/01_0014', '12']
    """
    return f"'{name}" if _NOT_TEXT.fullmatch(name) else name


def unescape_name(cell: str) -> str:
    """The inverse of `escape_name`. An apostrophe that it would not have written stays.

    >>> [unescape_name(cell) for cell in ("'=1+1", "''007", "007", "'tis")]
    ['=1+1', "'007", '007', "'tis"]
    """
    return cell[1:] if cell.startswith("'") and _NOT_TEXT.fullmatch(cell[1:]) else cell


def csv_table(header: Sequence[str], rows: Iterable[Sequence[object]], names: Collection[str]) -> str:
    """A CSV file for people and programs. The cells of the columns `names` stay text, see `escape_name`.

    >>> print(csv_table(["video", "frames"], [["1e5", 10], ["a, b", 20]], names=["video"]), end="")
    video,frames
    '1e5,10
    "a, b",20
    """
    is_name = [column in names for column in header]
    escaped = (
        [escape_name(str(cell)) if name else cell for name, cell in zip(is_name, row, strict=True)] for row in rows
    )
    return "".join(f"{csv_line(*row)}\n" for row in (map(in_spreadsheet, header), *escaped))


def _is_number(text: str) -> bool:
    try:
        float(text)
    except ValueError:
        return False
    return True
