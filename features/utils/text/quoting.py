"""Quoting and escaping of names for shells, Python code, Markdown and CSV.

Names of videos, folders and models may contain spaces, quotes, `$(...)` or line breaks. Any name that ends up in
something that is run, rendered or opened goes through this module.
"""

import csv
import io
import os
import re
import shlex
from collections.abc import Collection, Iterable, Sequence

from features.utils.text.formatting import printable

# Characters that Markdown could parse as code, a link, HTML, emphasis or a table cell boundary.
_MARKDOWN = re.compile(r"([\\`*\[\]<>|])")
# Leading characters that make Excel and LibreOffice treat a cell as a formula.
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


def shell_command(begin: str, *names: str) -> str:
    """Build a copyable shell command from the verbatim prefix `begin` and the quoted `names`.

    >>> shell_command("features pull", "set", "My Videos"), shell_command("features ls", "-1")
    ("features pull set 'My Videos'", 'features ls -- -1')
    """
    first = next((index for index, name in enumerate(names) if name.startswith("-")), None)
    words = [*names] if first is None else [*names[:first], "--", *names[first:]]  # or it would be an option
    return " ".join([begin, *map(quote_shell, words)])


def quote_shell(name: str) -> str:
    """Quote a name as one shell word. Control characters are written as octal escapes.

    >>> quote_shell("a b"), quote_shell("$(date)"), quote_shell("a\\nb")
    ("'a b'", "'$(date)'", "$'a\\\\012b'")
    """
    if printable(name) == name:
        return shlex.quote(name)
    return "$'" + "".join(map(_ansi_c_escape, name)) + "'"


def _ansi_c_escape(char: str) -> str:
    """Escape one character for the shell's ANSI-C quoting, `$'...'`."""
    if char in "\\'":
        return f"\\{char}"
    return char if printable(char) == char else "".join(f"\\{byte:03o}" for byte in os.fsencode(char))


def quote_python(text: str) -> str:
    """Return a Python string literal, in double quotes unless the text contains one.

    >>> print(quote_python("it's"), quote_python("C:\\\\new"), quote_python('a"b'))
    "it's" "C:\\\\new" 'a"b'
    """
    code = repr(text)
    return code if '"' in text else f'"{code[1:-1]}"'


def escape_markdown(text: str) -> str:
    """Escape text so that it renders literally on one line of Markdown.

    >>> print(escape_markdown("<b> & [a](b)"))
    \\<b\\> & \\[a\\](b)
    """
    return _MARKDOWN.sub(r"\\\1", printable(" ".join(text.split())))


def code_block(text: str, language: str = "") -> str:
    """Wrap text in a Markdown code block whose fence is longer than any run of backticks in the text."""
    fence = "`" * max(3, 1 + max(map(len, re.findall("`+", text)), default=0))
    return f"{fence}{language}\n{text.rstrip()}\n{fence}"


def csv_line(*cells: object) -> str:
    """Format one CSV line for programs to read, without spreadsheet escaping.

    >>> print(csv_line("a, b.npy", 3))
    "a, b.npy",3
    """
    line = io.StringIO()
    csv.writer(line, lineterminator="\r\n").writerow(cells)  # quotes cells that contain either character
    return line.getvalue().removesuffix("\r\n")


def escape_formula(text: str) -> str:
    """Escape a CSV cell so that spreadsheets do not run it as a formula. Numbers are left alone.

    >>> escape_formula("=1+1"), escape_formula("-1.5"), escape_formula("flow")
    ("'=1+1", '-1.5', 'flow')
    """
    return f"'{text}" if _FORMULA.match(text) and not _is_number(text) else text


def escape_name(name: str) -> str:
    """Prefix a CSV cell with an apostrophe if it looks like a formula, number or date, so that it stays text.

    A name that starts with an apostrophe gets another one, so removing one from every cell restores all names.

    >>> [escape_name(name) for name in ("=1+1", "007", "NA", "'tis", "test/01_0014", "12")]
    ["'=1+1", "'007", "'NA", "''tis", 'test/01_0014', '12']
    """
    return f"'{name}" if _NOT_TEXT.fullmatch(name) else name


def unescape_name(cell: str) -> str:
    """Undo `escape_name`. An apostrophe that it would not have added is kept.

    >>> [unescape_name(cell) for cell in ("'=1+1", "''007", "007", "'tis")]
    ['=1+1', "'007", '007', "'tis"]
    """
    return cell[1:] if cell.startswith("'") and _NOT_TEXT.fullmatch(cell[1:]) else cell


def csv_table(header: Sequence[str], rows: Iterable[Sequence[object]], names: Collection[str]) -> str:
    """Format a CSV table for spreadsheets and programs. The columns in `names` go through `escape_name`.

    >>> print(csv_table(["video", "frames"], [["1e5", 10], ["a, b", 20]], names=["video"]), end="")
    video,frames
    '1e5,10
    "a, b",20
    """
    is_name = [column in names for column in header]
    escaped = (
        [escape_name(str(cell)) if name else cell for name, cell in zip(is_name, row, strict=True)] for row in rows
    )
    return "".join(f"{csv_line(*row)}\n" for row in (map(escape_formula, header), *escaped))


def _is_number(text: str) -> bool:
    try:
        float(text)
    except ValueError:
        return False
    return True
