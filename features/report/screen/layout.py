"""The parts of the screen and their order. It imports little, because a run without work prints it too."""

import re
import textwrap
from collections.abc import Iterable, Sequence
from dataclasses import dataclass

from features.utils.text.formatting import printable

WIDTH = 100
_BEFORE_LITERAL = re.compile(r"(?<=:) (?=features weights get |ffmpeg -[ri] )| (?=\(log: .*\)$)")


@dataclass(frozen=True)
class Screen:
    """The text of a run's last screen, without the paths of its files.

    paragraphs  the table or title, then alarms, events, warnings and notes
    work        the line on what was computed and reused
    failures    the lines on failed videos and models
    unchecked   whether alarms were off for some footage, so that "Nothing failed." would mislead
    """

    paragraphs: Sequence[Sequence[str]]
    work: str
    failures: Sequence[str]
    unchecked: bool

    def format(self, paths: Sequence[str], next_step: Sequence[str] = ()) -> str:
        """Return the whole screen. It ends with the failures, or else with the `next_step`."""
        status = [] if self.failures or self.unchecked else ["Nothing failed."]
        closing = "\n".join([wrap([self.work]), *map(printable, paths), *status])
        return "\n\n".join(filter(None, [*map(wrap, self.paragraphs), closing, wrap(self.failures or next_step)]))


def wrap(lines: Iterable[str]) -> str:
    """Join lines, and wrap the long ones with a hanging indent. Words, commands to copy and log paths stay whole."""
    return "\n".join(part for line in lines for part in _wrap_line(printable(line)))


def _wrap_line(line: str) -> list[str]:
    if len(line) <= WIDTH:
        return [line]
    indent = " " * (len(line) - len(line.lstrip()) + 2)
    text, *literals = _BEFORE_LITERAL.split(line)
    parts = textwrap.wrap(text, WIDTH, subsequent_indent=indent, break_long_words=False, break_on_hyphens=False)
    return [*parts, *(indent + literal for literal in literals)]
