"""The layout of a paper's LaTeX table, which needs no package.

A table that is wider than its column or page gets smaller type. If that is not enough for a page, its columns continue
in a further block below. Widths are estimated in em, for Computer Modern, which is wider than Times.
"""

import re
from collections.abc import Callable, Sequence
from dataclasses import dataclass
from typing import NamedTuple

from features.report.results.latex import format_line

STRUT = r"\rule{0pt}{2.6ex}"  # keeps footnote marks off the line above
COLUMN_WIDTH, PAGE_WIDTH = 22.9, 46.9  # of a two-column article in 10 pt; conferences allow a little more
MIN_NOTES_WIDTH = 15.0
SAFETY = 1.03  # the estimate's error
SMALL_TYPE = r"\footnotesize\setlength{\tabcolsep}{3pt}"
SMALL_SCALE, PADDING, SMALL_PADDING = 0.85, 1.2, 0.6  # the padding is that on both sides of a column
_WIDTHS = {
    **dict.fromkeys("{}$^", 0.0),
    **dict.fromkeys("ijlf.,:;![]'", 0.28),
    **dict.fromkeys([*"rstI()- ~", r"\_"], 0.37),
    **dict.fromkeys("cez", 0.45),
    **dict.fromkeys("bdhnpu", 0.56),
    **dict.fromkeys([*"ABCDEFGHKLNOPQRTUVXYZw+=", r"\&", r"\%", r"\#", r"\pm", r"\times", r"\surd"], 0.76),
    **dict.fromkeys("mMW", 0.9),
    **dict.fromkeys([r"\textbf", r"\textsuperscript", r"\footnotesize ", r"\emph", r"\hphantom", r"\phantom"], 0.0),
    **dict.fromkeys([STRUT, r"\shortstack[l]", r"\strut "], 0.0),
}
_OTHER_WIDTH = 0.5
_TOKEN = re.compile("|".join([*map(re.escape, sorted(_WIDTHS, key=len, reverse=True)), r"\\[a-zA-Z]+|\\?."]))
_SCALES = {r"\\textbf\{.*?\}": 1.15, r"\\textsuperscript\{.*?\}": 0.8}


class Span(NamedTuple):
    """A cell's LaTeX, and the number of columns that it covers."""

    text: str
    columns: int = 1

    def format(self) -> str:
        """Return it as one cell of a row."""
        return rf"\multicolumn{{{self.columns}}}{{l}}{{{self.text}}}" if self.columns > 1 else self.text


@dataclass(frozen=True)
class Block:
    """One `tabular`: a letter for each column's alignment, and its rows in sections, which rules separate."""

    alignment: str
    sections: Sequence[Sequence[Sequence[Span]]]

    def text_width(self, scale: float = 1.0) -> float:
        """Estimate the width without padding. As in TeX, a heading's excess goes to its last column."""
        spans: list[list[Span]] = [[] for _ in self.alignment]  # by their last column
        for row in (row for section in self.sections for row in section):
            last = -1
            for span in row:
                last += span.columns
                spans[last].append(span)

        edges = [0.0]
        for ending in spans:
            edges.append(max(edges[-span.columns] + _cell_width(span.text, scale) for span in ending))
        return edges[-1]

    @property
    def width(self) -> float:
        """The greatest width that it may have in normal type."""
        return SAFETY * self.text_width() + PADDING * len(self.alignment)

    @property
    def fits_page(self) -> bool:
        """Whether it fits a page in small type."""
        return SAFETY * self.text_width(SMALL_SCALE) + SMALL_PADDING * len(self.alignment) <= PAGE_WIDTH

    def format(self, footer: str = "") -> str:
        """Return its LaTeX, with the footer below the last rule."""
        lines = [rf"\begin{{tabular}}{{{self.alignment}}}", r"\hline"]
        for section in self.sections:
            lines += [*(format_line([span.format() for span in row]) for row in section), r"\hline"]
        if footer:
            lines.append(format_line([Span(footer, len(self.alignment)).format()]))
        return "\n".join([*lines, r"\end{tabular}"])


def split_columns[T](groups: Sequence[Sequence[T]], build: Callable[[Sequence[T]], Block]) -> list[Block]:
    """Build as few blocks as fit a page. A group of columns is divided only if it does not fit alone."""
    whole = build([column for group in groups for column in group])
    if whole.fits_page:
        return [whole]

    units: list[Sequence[T]] = []
    for group in groups:
        units += [group] if build(group).fits_page else [[column] for column in group]
    parts = [list(units[0])]
    for unit in units[1:]:
        if build([*parts[-1], *unit]).fits_page:
            parts[-1] += unit
        else:
            parts.append(list(unit))
    return [build(part) for part in parts]


def format_table(blocks: Sequence[Block], notes: Sequence[str]) -> str:
    """Stack the blocks above their footnotes, which form a paragraph as wide as the table."""
    widest = max(blocks, key=lambda block: block.width)
    padding = 2 * len(widest.alignment) - 2
    width = rf"\dimexpr{max(widest.text_width(), MIN_NOTES_WIDTH):.1f}em+{padding}\tabcolsep"
    paragraph = r"\quad ".join(notes)
    footer = rf"\parbox[t]{{{width}}}{{\footnotesize\raggedright {paragraph}\strut}}{STRUT}"

    if len(blocks) == 1:
        table = widest.format(footer)
    else:
        rows = [
            *(rf"{block.format()} \\ \noalign{{\smallskip}}" for block in blocks),
            rf"\hspace{{\tabcolsep}}{footer}",
        ]
        table = "\n".join([r"\begin{tabular}{@{}l@{}}", *rows, r"\end{tabular}"])

    needed = max(widest.width, MIN_NOTES_WIDTH + PADDING * len(widest.alignment))
    if needed <= COLUMN_WIDTH:
        return f"{table}\n"
    return rf"{{\ifdim\linewidth<{needed:.1f}em {SMALL_TYPE}\fi" + f"\n{table}}}\n"


def stack(lines: Sequence[str]) -> str:
    """Set the lines of a heading above each other."""
    if len(lines) == 1:
        return lines[0]
    return r"\shortstack[l]{" + r"\\".join(rf"\strut {line}" for line in lines[:-1]) + rf"\\{lines[-1]}}}"


def small(text: str) -> str:
    """Set text in the type of the footnotes."""
    return rf"{{\footnotesize {text}}}"


def _cell_width(latex: str, scale: float) -> float:
    """Estimate a cell's width in a table whose type has this scale. Text that is already small does not shrink."""
    widths = []
    for line in re.sub(r"\\cite\{.*?\}", "[00]", latex).split(r"\\"):
        normal, _, rest = line.partition(r"\footnotesize ")
        widths.append(scale * _line_width(normal) + SMALL_SCALE * _line_width(rest))
    return max(widths)


def _line_width(latex: str) -> float:
    changes = ((scale - 1, part) for pattern, scale in _SCALES.items() for part in re.findall(pattern, latex))
    return _letters_width(latex) + sum(change * _letters_width(part) for change, part in changes)


def _letters_width(latex: str) -> float:
    return sum(_WIDTHS.get(token, _OTHER_WIDTH) for token in _TOKEN.findall(latex))
