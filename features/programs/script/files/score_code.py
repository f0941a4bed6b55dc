"""The files of a script's code that only its `score` needs. The training's copy and key lack them.

A file needs those that it imports or names. They are found in its text, so that a test with a syntax error has the same
helpers as its correction, and so that the import path of this machine cannot change a key. In doubt, the training
keeps a file: that may cost a training, but never changes a result.
"""

import os
import re
from collections import defaultdict
from collections.abc import Collection, Iterable, Iterator, Mapping, Sequence
from pathlib import Path, PurePosixPath

PROGRAM_SUFFIXES = (".py", ".sh")
_MAX_TEXT_BYTES = 2**20  # beyond that, a file is data
_REMARK = re.compile(r"""^[ \t]*r?(\"\"\"|''').*?\1|(?:^|(?<=\s))#[^\n]*""", re.DOTALL | re.MULTILINE)
_IMPORT = re.compile(r"(?:\bfrom\s+([\w.]+)[\s\\]+)?\bimport\b[ \t]*(\([^)]*\)|(?:\\\n|[^\n;])*)")
_DOTTED_NAME = re.compile(r"\w[\w.]*")
_MODULE_BY_NAME = re.compile(r"""(?:(?<![\w-])-m|import_module\(|__import__\(|run_module\()["',\s]+([\w.]+)""")
_WORD = re.compile(r"[\w.+/-]+")
# Code or a config with one of these may load any module, by a name that it computes.
_LOADER = re.compile(r"import_module|__import__|spec_from_file|pkgutil|runpy|hydra|_target_|class_path|custom_imports")


def find_score_code(folder: Path, files: Sequence[str], command: Sequence[str], score: Sequence[str]) -> list[str]:
    """Return those of the code's `files` that the words of `score` need, and those of `command` do not."""
    code = _CodeIndex(folder, files)
    named = code.named_by(score)
    programs = set(filter(code.is_program, named))
    helpers = set(filter(code.is_program, code.reached_from(programs)))
    inputs = _named_inputs(score, [file for file in files if not code.is_program(file)])

    needed = code.reached_from(code.named_by(command))
    is_open_ended = not any(map(code.is_program, needed)) or any(_LOADER.search(code.text(file)) for file in needed)
    if is_open_ended:
        needed |= code.reached_from(file for file in files if file.endswith(".py") and file not in programs)

    texts = {"": _as_text(command), **{file: code.text(file) for file in needed}}
    unread = {file for file in inputs if not _may_be_read(file, texts)}
    return sorted((helpers | unread) - needed)


def _named_inputs(words: Sequence[str], files: Sequence[str]) -> list[str]:
    """Return the files that a command names from the code's folder, by themselves or by a folder."""
    paths = {os.path.normpath(word.rpartition("=")[2]) for word in words}
    return [file for file in files if not paths.isdisjoint(_with_folders(file))]


def _may_be_read(file: str, texts: Mapping[str, str]) -> bool:
    """Return whether any file's text has this file's name, or one of its folders as in `f"configs/{name}"`."""
    name, *folders = (re.escape(PurePosixPath(each).name) for each in _with_folders(file))

    suffix = re.escape(PurePosixPath(file).suffix or PurePosixPath(file).name)
    computed = rf"[}}*\"']{suffix}\b"  # as in `f"{split}.txt"` or `"*.txt"`

    def mention(folder_end: str) -> re.Pattern[str]:
        patterns = [rf"{name}\b", *(rf"{folder}(?:{folder_end}|/[\w-]*[{{*$%])" for folder in folders)]
        return re.compile(rf"(?<![\w-])(?:{'|'.join(patterns)})|{computed}")

    in_python = mention("/?[\"']")  # without quotes, it is a variable
    elsewhere = mention(r"/?(?![\w./-])")
    return any((in_python if reader.endswith(".py") else elsewhere).search(text) for reader, text in texts.items())


def _with_folders(file: str) -> list[str]:
    return [file, *map(str, PurePosixPath(file).parents[:-1])]


def _as_text(words: Sequence[str]) -> str:
    return " ".join(f'"{word}"' for word in words)


def _tails(path: str) -> list[str]:
    """Return the ends of a path, longest first.

    >>> _tails("a/b/c.py")
    ['a/b/c.py', 'b/c.py', 'c.py']
    """
    parts = path.split("/")
    return ["/".join(parts[start:]) for start in range(len(parts))]


class _CodeIndex:
    """Finds files by the end of their path, since code may change its folder or its import path."""

    def __init__(self, folder: Path, files: Collection[str]) -> None:
        self._folder = folder
        self._files = set(files)
        self._texts: dict[str, str] = {}
        self._by_tail: dict[str, list[str]] = defaultdict(list)
        for file in files:
            for tail in _tails(file):
                self._by_tail[tail].append(file)

    def text(self, file: str) -> str:
        """Return a file's text without its comments and docstrings."""
        if file not in self._texts:
            self._texts[file] = _REMARK.sub("", self._read(file, _MAX_TEXT_BYTES).decode(errors="replace"))
        return self._texts[file]

    def is_program(self, file: str) -> bool:
        """Return whether a file is Python or a script."""
        return file.endswith(PROGRAM_SUFFIXES) or ("." not in PurePosixPath(file).name and self._read(file, 2) == b"#!")

    def named_by(self, words: Sequence[str]) -> set[str]:
        """Return the files that a command names. Its words are known, so their paths may have any character."""
        return {*self._references(_as_text(words)), *self._files.intersection(map(os.path.normpath, words))}

    def reached_from(self, roots: Iterable[str]) -> set[str]:
        """Return these files, and all that they need."""
        reached = set(roots)
        pending = [*reached]
        while pending:
            file = pending.pop()
            packages = (f"{parent}/__init__.py" for parent in PurePosixPath(file).parents if file.endswith(".py"))
            new = {*self._references(self.text(file)), *self._files.intersection(packages)} - reached
            reached |= new
            pending += new
        return reached

    def _read(self, file: str, size: int) -> bytes:
        with (self._folder / file).open("rb") as opened:
            return opened.read(size)

    def _references(self, text: str) -> Iterator[str]:
        for word in set(_WORD.findall(text)):
            if "." in word or "/" in word:  # a bare word, such as `test`, is rarely a file's name
                yield from next(filter(None, map(self._by_tail.get, _tails(word))), ())
        for module in _imported_modules(text):
            yield from self._module_files(module)
        for module in _MODULE_BY_NAME.findall(text):
            yield from self._module_files(f"{module}.__main__")

    def _module_files(self, module: str) -> Iterator[str]:
        """Yield the files that an import of this name may run, including its packages."""
        parts = module.strip(".").split(".")
        for count in range(1, len(parts) + 1):
            path = "/".join(parts[:count])
            for tail in (f"{path}.py", f"{path}/__init__.py"):
                yield from self._by_tail.get(tail, ())


def _imported_modules(text: str) -> Iterator[str]:
    """Yield the names in import statements. `from a import b` may load the module `a.b`."""
    for package, names in _IMPORT.findall(text):
        yield package
        for name in _DOTTED_NAME.findall(re.sub(r"\bas\s+\w+", "", names)):
            yield f"{package}.{name}"
