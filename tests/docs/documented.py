"""Extracts every command, config and Python block from the documentation, with its location."""

import importlib
import keyword
import re
import shlex
from collections.abc import Iterator
from dataclasses import dataclass
from pathlib import Path

from features.cli import COMMANDS
from tests.support.paths import PROJECT
from tests.support.shipped import shipped_configs

PAGES = [PROJECT / "README.md", *sorted((PROJECT / "docs").rglob("*.md"))]
# Code blocks without a language contain commands. Program output goes in `text` blocks.
FENCE = re.compile(r"^```(\w*)\n(.*?)^```", re.MULTILINE | re.DOTALL)
CODE = re.compile(r"`((?:features|snakemake|make|python|pip) [^`\n]+)`")
PROGRAM = re.compile(r"^(?:#|    ) *((?:features|snakemake|python|pip|make) .+)$", re.MULTILINE)


@dataclass(frozen=True)
class Example:
    """A command, config or Python block. `place` is its location, e.g. `docs/features/flow.md:13`."""

    place: str
    text: str

    @property
    def page(self) -> str:
        """The path of the page, e.g. `docs/features/flow.md`."""
        return self.place.rpartition(":")[0]

    @property
    def words(self) -> list[str]:
        """The words of a command, without its comment."""
        return shlex.split(self.text, comments=True)


def fenced(*languages: str) -> Iterator[Example]:
    """Yield the code blocks of all pages that are in one of these languages."""
    for page in PAGES:
        text = page.read_text(encoding="utf-8")
        for match in FENCE.finditer(text):
            if match[1] in languages:
                yield Example(_place(page, text, match.start(2)), match[2])


def section_blocks(page: str, *titles: str) -> list[str]:
    """Return the code blocks under these second-level headings of a page in `docs/`."""
    text = (PROJECT / "docs" / page).read_text(encoding="utf-8")
    sections = dict(section.split("\n", 1) for section in text.split("\n## "))
    return [block for title in titles for _, block in FENCE.findall(sections[title])]


def commands() -> list[Example]:
    """Return the unique commands from code blocks, inline code, `--help`, and config and example headers."""
    examples = [*_in_fences(), *_in_text(), *_in_help(), *_in_files()]
    return list({" ".join(example.words): example for example in reversed(examples) if example.words}.values())[::-1]


def _in_fences() -> Iterator[Example]:
    for block in fenced(""):
        first = int(block.place.rpartition(":")[2])
        for number, line in enumerate(block.text.replace("\\\n", "  ").splitlines()):
            yield Example(f"{block.page}:{first + number}", line)
    for block in fenced("console"):  # commands follow `$ `; other lines are output
        yield from (Example(block.place, line) for line in re.findall(r"^\$ (.+)$", block.text, re.MULTILINE))


def _in_text() -> Iterator[Example]:
    """Yield inline code that starts with a program name. A bare command name is run with `--help`."""
    for page in PAGES:
        text = page.read_text(encoding="utf-8")
        plain = FENCE.sub(lambda found: "\n" * found[0].count("\n"), text)
        for found in CODE.finditer(plain):
            named = re.fullmatch(r"features \w+", found[1])
            yield Example(_place(page, plain, found.start()), found[1] + " --help" * bool(named))


def _in_help() -> Iterator[Example]:
    for name in COMMANDS:
        module = importlib.import_module(f"features.cli.{name}{'_' if keyword.iskeyword(name) else ''}")
        yield from (Example(f"features {name} --help:0", line) for line in module.EXAMPLE.strip().splitlines())


def _in_files() -> Iterator[Example]:
    for path in [*shipped_configs(), *sorted(PROJECT.glob("examples/**/*"))]:
        if path.suffix in (".py", ".yaml") or path.name == "Snakefile":
            text = path.read_text(encoding="utf-8")
            yield from (Example(_place(path, text, match.start()), match[1]) for match in PROGRAM.finditer(text))


def _place(page: Path, text: str, start: int) -> str:
    return f"{page.relative_to(PROJECT)}:{text.count(chr(10), 0, start) + 1}"
