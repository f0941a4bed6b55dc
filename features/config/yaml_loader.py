"""Reads the YAML of a config: each key stands once, and references do not fill the memory.

What people get wrong is told with its line. So is what they mean in another way than YAML: to it, `010` is 8. A folder
that is called `01_0014` or `vids #1` keeps its name.
"""

import math
import re
from collections.abc import Callable, Iterator, Sequence
from contextlib import suppress
from itertools import accumulate
from pathlib import Path
from typing import Any

import yaml

from features.errors import ConfigError
from features.utils.paths import typed_path
from features.utils.safe_read import reading
from features.utils.text_files import parse_json, read_text

# References let a few lines stand for more entries than fit into memory.
MOST = 100_000
# Levels of nested lists and mappings. Real configs have fewer than ten, and Python's stack ends at a few hundred.
MAX_DEPTH = 64
_TOO_DEEP = f"the config is nested more than {MAX_DEPTH} levels deep; check its brackets and indentation"
# The config's keys whose values are paths.
PATHS = ("root", "store", "work", "weights", "published")
_TEXT = "tag:yaml.org,2002:str"
_NOTHING = "tag:yaml.org,2002:null"
_INTEGER = "tag:yaml.org,2002:int"
_COMMENT = re.compile(r"[ \t]+#[^\r\n\0]*")
# `root:../vids`: without a space behind the colon, this is one word to YAML.
_UNSPACED = re.compile(r"^[ ]*([A-Za-z_]\w+):((?!//)[^\s:][^\r\n\0]*)", re.MULTILINE)


def read_yaml(path: Path) -> Any:
    """The content of a config file; None if it is empty.

    Raises ConfigError if it is neither YAML nor JSON, or if `parse_yaml` refuses it.
    """
    with reading(path, "valid YAML", ConfigError, "correct it"):
        text = read_text(path)
        try:
            return parse_yaml(text)
        except ConfigError as error:
            raise ConfigError(f"{path}: {error}") from None
        except yaml.YAMLError as error:
            with suppress(ValueError):
                values = parse_json(text)  # which may have tabs
                refuse_repeated(values)
                return values
            raise ValueError(_reason(error, text)) from None


def read_words(words: Sequence[str]) -> dict[str, Any]:
    """The keys of --config KEY=VALUE. Values are YAML. Raises ConfigError naming the key."""
    changes: dict[str, Any] = {}
    for word in words:
        name, equals, value = word.partition("=")
        if not equals:
            raise ConfigError(f"--config takes KEY=VALUE, found {word!r}")
        try:
            changes[name] = parse_yaml(value, name)
        except (yaml.YAMLError, ValueError) as error:
            said = _reason(error, value) if isinstance(error, yaml.YAMLError) else error
            raise ConfigError(f"--config {name}: {value!r} is not valid YAML: {said}") from None
    return changes


def restore_nulls(loaded: Any, parsed: Any, key: str = "") -> Any:
    """A config that Snakemake has `loaded`, with None wherever YAML `parsed` a null that Snakemake kept as text."""
    if isinstance(loaded, dict) and isinstance(parsed, dict):
        return {
            name: restore_nulls(value, parsed[name], key or name) if name in parsed else value
            for name, value in loaded.items()
        }
    if isinstance(loaded, list) and isinstance(parsed, list) and len(loaded) == len(parsed):
        return [restore_nulls(*pair, key) for pair in zip(loaded, parsed, strict=True)]
    is_home = loaded == "~" and key in PATHS
    return None if parsed is None and loaded in ("", "~", "null", "Null", "NULL") and not is_home else loaded


def parse_yaml(text: str, key: str = "") -> Any:
    """The content of a YAML text; `key` says of which key of --config it is the value.

    Raises yaml.YAMLError if it is not valid, and ConfigError if a key stands twice, a value means something else to
    YAML than to people, or there are too many entries or levels.
    """
    loader = _DepthLimitedLoader(text)
    node = loader.get_single_node()
    if node is None:
        return None
    if key in PATHS and _is_plain(node) and node.tag != _NOTHING:
        return text.strip()  # nobody writes comments there
    refuse_repeated(node)
    where = f"--config {key}: " if key else ""
    for name, first, second in _twice(node):
        raise ConfigError(f"{where}{name[:80]!r} is there twice, in lines {first} and {second}; make one of them")
    _keep_names(node, key)
    for line, advice in _misread(node, loader.construct_object, key):
        raise ConfigError(f"{where}line {line}: {advice}")
    return loader.construct_document(node)


class _DepthLimitedLoader(yaml.SafeLoader):
    """Stops at `MAX_DEPTH`: PyYAML recurses for each level."""

    _depth = 0

    def compose_node(self, parent: yaml.Node | None, index: int) -> yaml.Node | None:
        if self._depth > MAX_DEPTH:
            raise ConfigError(f"line {self.peek_event().start_mark.line + 1}: {_TOO_DEEP}")  # type: ignore[no-untyped-call]
        self._depth += 1
        node = super().compose_node(parent, index)
        self._depth -= 1
        return node


def _reason(error: yaml.YAMLError, text: str) -> str:
    """What is wrong with a YAML text, with its line first."""
    if isinstance(error, yaml.reader.ReaderError):
        return f"line {text.count(chr(10), 0, error.position) + 1} has a character that no text has"
    if not isinstance(error, yaml.MarkedYAMLError) or error.problem_mark is None:
        return " ".join(str(error).split())
    mark, begin = error.problem_mark, error.context_mark
    line = f"line {mark.line + 1}"
    if "'\\t'" in str(error.problem):
        before = (mark.buffer or "")[mark.pointer - mark.column : mark.pointer]
        return f"{line} has a tab, where YAML takes spaces" if before.strip() else f"{line} begins with a tab"
    if word := _UNSPACED.search(text):
        return f"line {text.count(chr(10), 0, word.start(1)) + 1}: {_spaced(word)}"
    since = f", in what begins in line {begin.line + 1}" if begin and begin.line < mark.line else ""
    return f"{line}: {error.problem}{since}"


def _twice(node: yaml.Node | None) -> Iterator[tuple[str, int, int]]:
    """(key, its line, its second line) of each key that stands twice in a mapping."""
    if isinstance(node, yaml.MappingNode):
        seen: dict[tuple[str, str], int] = {}
        for key, _ in node.value:
            line, name = key.start_mark.line + 1, (key.tag, str(key.value))
            if name in seen:
                yield name[1], seen[name], line
            seen[name] = line
    for inside in _inside(node):
        yield from _twice(inside)


def _misread(node: yaml.Node, read: Callable[[yaml.Node], Any], key: str) -> Iterator[tuple[int, str]]:
    """(line, what to write) of each value that means something else to YAML than to people. `read` gives that."""
    line = node.start_mark.line + 1
    if isinstance(node, yaml.MappingNode):
        if node.flow_style:
            yield from _words_as_keys(node)
        for name, value in node.value:
            yield from _misread(value, read, str(name.value))
    elif not _is_plain(node):
        for inside in _inside(node) if isinstance(node, yaml.SequenceNode) else ():
            yield from _misread(inside, read, key)
    elif node.tag == _TEXT:
        begin = node.start_mark
        word = _UNSPACED.match(begin.buffer or "", begin.pointer - begin.column)
        if word and not (key and begin.pointer == 0):  # as in `--config device=cuda:0`
            yield line, _spaced(word)
        if key == "label":
            node.value = _with_number(node)
    elif node.tag != _NOTHING and _is_odd(node.value, value := read(node), key == "label"):
        yield (
            line,
            f"YAML takes {node.value} for {value}; put a name in quotes; a number has no colon, and no 0 in front",
        )


def _words_as_keys(node: yaml.MappingNode) -> Iterator[tuple[int, str]]:
    """The same for `{fps: 12,5}` and `{fps:12}`: to YAML, `5` and `fps:12` are keys without a value."""
    before = ""
    for key, value in node.value:
        line, part = key.start_mark.line + 1, str(key.value)
        if value.tag == _NOTHING and not value.value:
            if re.fullmatch(r"[+-]?\d+", before) and part.isdecimal():
                yield line, f"write {before}.{part} with a point, or [{before}, {part}] for two numbers"
            if _is_plain(key) and (word := _UNSPACED.match(part)):
                yield line, _spaced(word)
        before = str(value.value)


def _spaced(word: re.Match[str]) -> str:
    return f"write a space behind the colon: {word[1]}: {word[2]}"


def _is_odd(text: str, value: Any, name: bool) -> bool:
    """Whether people take a text for another value than YAML does: `010`, `1:30`; as a name also `on` and `1.10`."""
    if name:
        return str(value) != text
    try:
        return isinstance(value, int | float) and int(text) != value
    except ValueError:
        return isinstance(value, int | float) and ":" in text


def _is_plain(node: yaml.Node) -> bool:
    """Whether it is a value without quotes."""
    return isinstance(node, yaml.ScalarNode) and node.style is None


def _keep_names(node: yaml.Node, key: str = "") -> None:
    """Make the text that was typed of what names something: `01_0014` is a number to YAML, and `2024-05-01` a date.

    That is everything in the values of `PATHS`. In `dataset` it is each number that would be written in another way.
    """
    if isinstance(node, yaml.MappingNode) and not key:
        for name, value in node.value:
            _keep_names(value, str(name.value) or "-")
    elif isinstance(node, yaml.ScalarNode):
        odd = node.tag == _INTEGER and not re.fullmatch("-?[1-9][0-9]*|0", node.value)
        if _is_plain(node) and node.tag != _NOTHING and (key in PATHS or (key == "dataset" and odd)):
            node.tag = _TEXT
        if _is_plain(node) and node.tag == _TEXT and key in (*PATHS, "dataset"):
            node.value = _with_number(node)
    elif key in PATHS or key == "dataset":
        for inside in _inside(node):
            _keep_names(inside, key)


def _with_number(node: yaml.Node) -> str:
    """The name that was typed: of `vids #1` YAML takes the end for a comment, but there may be a folder of that name.

    Raises ConfigError if there is none, and it still looks like a name.
    """
    comment = _COMMENT.match(node.end_mark.buffer or "", node.end_mark.pointer)
    parts = re.split(r"(?<=\S)(?=[ \t]+#)", comment[0].rstrip()) if comment else []
    longer = [*accumulate([str(node.value), *parts])][1:]
    if found := next((name for name in reversed(longer) if _is_there(name)), None):
        return found
    if parts and re.match(r"\s+#\d", parts[0]):
        line = node.start_mark.line + 1
        raise ConfigError(
            f"line {line}: YAML takes{parts[0]} for a comment; put {longer[0]!r} in quotes, or a space behind the #"
        )
    return str(node.value)


def _is_there(path: str) -> bool:
    with suppress(ConfigError, OSError):  # a comment may name a variable, and be long
        return Path(typed_path(path)).exists()
    return False


def refuse_repeated(value: Any) -> None:
    """Raise ConfigError if values or YAML nodes expand to more than `MOST` entries or `MAX_DEPTH` levels."""
    known: dict[int, float] = {}
    if _entries(value, known) > max(MOST, len(known)):
        raise ConfigError(f"references (*name) in the config stand for more than {MOST:,} entries; write less")
    # References can nest values more deeply than the text does.
    level = [value]
    for _ in range(MAX_DEPTH + 1):
        level = [*{id(entry): entry for parent in level for entry in _inside(parent)}.values()]
    if level:
        raise ConfigError(_TOO_DEEP)


def _entries(value: Any, known: dict[int, float], depth: int = 0) -> float:
    """Number of entries of a value. Each counts once for each reference; infinite if the value contains itself."""
    if depth > MAX_DEPTH:
        raise ConfigError(_TOO_DEEP)
    if id(value) not in known:
        known[id(value)] = math.inf
        known[id(value)] = 1 + sum(_entries(entry, known, depth + 1) for entry in _inside(value))
    return known[id(value)]


def _inside(value: Any) -> Any:
    if isinstance(value, yaml.MappingNode):
        return [node for pair in value.value for node in pair]
    if isinstance(value, yaml.Node):
        value = value.value
    if isinstance(value, dict):
        return value.values()
    return value if isinstance(value, list | tuple) else ()
