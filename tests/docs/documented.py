"""What the pages promise: every command, config and Python block of them, with the place where it stands."""

import importlib
import keyword
import re
import shlex
from collections.abc import Iterator
from dataclasses import dataclass
from pathlib import Path

from features.cli import COMMANDS
from tests.support.paths import PROJECT

PAGES = [PROJECT / "README.md", *sorted((PROJECT / "docs").rglob("*.md"))]
# A fence without a language holds commands. What a program prints stands in a fence of `text`.
FENCE = re.compile(r"^```(\w*)\n(.*?)^```", re.MULTILINE | re.DOTALL)
CODE = re.compile(r"`((?:features|snakemake|make|python|pip) [^`\n]+)`")
PROGRAM = re.compile(r"^(?:#|    ) *((?:features|snakemake|python|pip|make) .+)$", re.MULTILINE)


@dataclass(frozen=True)
class Example:
    """What a page shows: one command, one config or one block of Python. `place` is `docs/features/flow.md:13`."""

    place: str
    text: str

    @property
    def page(self) -> str:
        """`docs/features/flow.md`"""
        return self.place.rpartition(":")[0]

    @property
    def words(self) -> list[str]:
        """The words of a command, without its comment."""
        return shlex.split(self.text, comments=True)


def fenced(*languages: str) -> Iterator[Example]:
    """The fences of all pages in one of these languages."""
    for page in PAGES:
        text = page.read_text(encoding="utf-8")
        for found in FENCE.finditer(text):
            if found[1] in languages:
                yield Example(_place(page, text, found.start(2)), found[2])


def commands() -> list[Example]:
    """Every command, once: of fences, of running text, of `--help`, of the heads of configs and examples."""
    found = [*_in_fences(), *_in_text(), *_in_help(), *_in_files()]
    return list({" ".join(example.words): example for example in reversed(found) if example.words}.values())[::-1]


def _in_fences() -> Iterator[Example]:
    for block in fenced(""):
        first = int(block.place.rpartition(":")[2])
        for number, line in enumerate(block.text.replace("\\\n", "  ").splitlines()):
            yield Example(f"{block.page}:{first + number}", line)
    for block in fenced("console"):  # a command after `$ `, and what it prints
        yield from (Example(block.place, line) for line in re.findall(r"^\$ (.+)$", block.text, re.MULTILINE))


def _in_text() -> Iterator[Example]:
    """Code that begins with a program. The name of a command alone is a word of the text, not a call."""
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
    for path in [*sorted(PROJECT.glob("config/*.yaml")), *sorted(PROJECT.glob("examples/**/*"))]:
        if path.suffix in (".py", ".yaml") or path.name == "Snakefile":
            text = path.read_text(encoding="utf-8")
            yield from (Example(_place(path, text, found.start()), found[1]) for found in PROGRAM.finditer(text))


def _place(page: Path, text: str, start: int) -> str:
    return f"{page.relative_to(PROJECT)}:{text.count(chr(10), 0, start) + 1}"
