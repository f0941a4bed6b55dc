"""A strict YAML loader for configs, which rejects duplicate keys and excessive alias expansion.

Errors give the line number, as do values that YAML would misinterpret, such as `010` (octal 8). Folder names such as
`01_0014` or `vids #1` are kept as typed.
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
from features.utils.files.paths import expand_path
from features.utils.readers.safe_read import reading
from features.utils.readers.text_files import parse_json, read_text

# Aliases can expand a few lines into more entries than fit in memory.
MAX_ENTRIES = 100_000
# Levels of nested lists and mappings. Real configs have fewer than ten; Python's stack overflows at a few hundred.
MAX_DEPTH = 64
_TOO_DEEP = f"the config is nested more than {MAX_DEPTH} levels deep; check its brackets and indentation"
# Config keys whose values are paths.
_FOLDER_KEYS = ("root", "store", "work", "weights")  # never a mapping
PATH_KEYS = (*_FOLDER_KEYS, "published")
_STR_TAG = "tag:yaml.org,2002:str"
_NULL_TAG = "tag:yaml.org,2002:null"
_INT_TAG = "tag:yaml.org,2002:int"
_COMMENT = re.compile(r"[ \t]+#[^\r\n\0]*")
# `root:../vids`: without a space after the colon, YAML parses this as one string.
_UNSPACED = re.compile(r"^[ ]*([A-Za-z_]\w+):((?!//)[^\s:][^\r\n\0]*)", re.MULTILINE)


def read_yaml(path: Path) -> Any:
    """Return the content of a config file, or None if it is empty.

    Raises ConfigError if it is neither YAML nor JSON, or if `parse_yaml` rejects it.
    """
    with reading(path, "YAML file", ConfigError, "correct it"):
        text = read_text(path)
        try:
            return parse_yaml(text)
        except ConfigError as error:
            raise ConfigError(f"{path}: {error}") from None
        except yaml.YAMLError as error:
            with suppress(ValueError):
                values = parse_json(text)  # JSON may contain tabs
                check_expansion_limits(values)
                return values
            raise ValueError(_reason(error, text)) from None


def parse_key_values(words: Sequence[str]) -> dict[str, Any]:
    """Parse the KEY=VALUE arguments of --config. Values are YAML. Raises ConfigError naming the key."""
    changes: dict[str, Any] = {}
    for word in words:
        name, equals, value = word.partition("=")
        if not equals:
            raise ConfigError(f"--config takes KEY=VALUE, found {word!r}")
        try:
            changes[name] = parse_yaml(value, name.partition(".")[0])
        except (yaml.YAMLError, ValueError) as error:
            reason = _reason(error, value) if isinstance(error, yaml.YAMLError) else error
            raise ConfigError(f"--config {name}: {value!r} is not valid YAML: {reason}") from None
    return changes


def restore_nulls(loaded: Any, parsed: Any, key: str = "") -> Any:
    """Return the config that Snakemake `loaded`, with None wherever it kept a `parsed` YAML null as a string."""
    if isinstance(loaded, dict) and isinstance(parsed, dict):
        return {
            name: restore_nulls(value, parsed[name], key or name) if name in parsed else value
            for name, value in loaded.items()
        }
    if isinstance(loaded, list) and isinstance(parsed, list) and len(loaded) == len(parsed):
        return [restore_nulls(*pair, key) for pair in zip(loaded, parsed, strict=True)]
    is_home = loaded == "~" and key in PATH_KEYS
    return None if parsed is None and loaded in ("", "~", "null", "Null", "NULL") and not is_home else loaded


def parse_yaml(text: str, key: str = "") -> Any:
    """Parse YAML text. `key` is the --config key whose value it is, if any.

    Raises yaml.YAMLError for invalid YAML, and ConfigError for a duplicate key, a value that YAML would misinterpret,
    or too many entries or levels.
    """
    if key in _FOLDER_KEYS and text.startswith("{"):
        return text  # as in `work={dataset}/a`
    loader = _DepthLimitedLoader(text)
    node = loader.get_single_node()
    if node is None:
        return None
    if key in PATH_KEYS and _is_plain(node) and node.tag != _NULL_TAG:
        return text.strip()  # on the command line, `#` is part of the path
    check_expansion_limits(node)
    where = f"--config {key}: " if key else ""
    if duplicate := next(_duplicate_keys(node), None):
        name, first, second = duplicate
        raise ConfigError(f"{where}{name[:80]!r} appears twice, in lines {first} and {second}; merge the two")
    _keep_names(node, key)
    if misread := next(_misread(node, loader.construct_object, key), None):
        line, advice = misread
        raise ConfigError(f"{where}line {line}: {advice}")
    return loader.construct_document(node)


class _DepthLimitedLoader(yaml.SafeLoader):
    """A loader that stops at `MAX_DEPTH`, since PyYAML recurses for each level."""

    _depth = 0

    def compose_node(self, parent: yaml.Node | None, index: yaml.Node | int | None) -> yaml.Node:
        """Compose a YAML node, rejecting nesting deeper than `MAX_DEPTH`."""
        if self._depth > MAX_DEPTH:
            raise ConfigError(f"line {self.peek_event().start_mark.line + 1}: {_TOO_DEEP}")  # type: ignore[no-untyped-call]
        self._depth += 1
        node = super().compose_node(parent, index)
        self._depth -= 1
        return node


def _reason(error: yaml.YAMLError, text: str) -> str:
    """Describe a YAML syntax error, starting with its line."""
    if isinstance(error, yaml.reader.ReaderError):
        return f"line {text.count(chr(10), 0, error.position) + 1} has a non-printable character"
    if not isinstance(error, yaml.MarkedYAMLError) or error.problem_mark is None:
        return " ".join(str(error).split())
    mark, begin = error.problem_mark, error.context_mark
    line = f"line {mark.line + 1}"
    if "'\\t'" in str(error.problem):
        before = (mark.buffer or "")[mark.index - mark.column : mark.index]
        return f"{line} has a tab, where YAML requires spaces" if before.strip() else f"{line} begins with a tab"
    if word := _UNSPACED.search(text):
        return f"line {text.count(chr(10), 0, word.start(1)) + 1}: {_space_advice(word)}"
    since = f", in the block that starts in line {begin.line + 1}" if begin and begin.line < mark.line else ""
    return f"{line}: {error.problem}{since}"


def _duplicate_keys(node: yaml.Node | None) -> Iterator[tuple[str, int, int]]:
    """Yield (key, first line, second line) for each duplicate key in a mapping."""
    if isinstance(node, yaml.MappingNode):
        seen: dict[tuple[str, str], int] = {}
        for key, _ in node.value:
            line = key.start_mark.line + 1
            name = (key.tag, str(key.value))
            if name in seen:
                yield name[1], seen[name], line
            seen[name] = line
    for inside in _child_nodes(node):
        yield from _duplicate_keys(inside)


def _misread(node: yaml.Node, read: Callable[[yaml.Node], Any], key: str) -> Iterator[tuple[int, str]]:
    """Yield (line, advice) for each value that YAML would misinterpret. `read` constructs a node's value."""
    if isinstance(node, yaml.MappingNode):
        if node.flow_style:
            yield from _valueless_keys(node)
        for name, value in node.value:
            yield from _misread(value, read, str(name.value))
    elif isinstance(node, yaml.SequenceNode):
        for inside in _child_nodes(node):
            yield from _misread(inside, read, key)
    elif _is_plain(node):
        yield from _misread_scalar(node, read, key)


def _misread_scalar(node: yaml.Node, read: Callable[[yaml.Node], Any], key: str) -> Iterator[tuple[int, str]]:
    """Yield (line, advice) if YAML would misinterpret an unquoted scalar."""
    line = node.start_mark.line + 1
    if node.tag == _STR_TAG:
        begin = node.start_mark
        word = _UNSPACED.match(begin.buffer or "", begin.index - begin.column)
        if word and not (key and begin.index == 0):  # as in `--config device=cuda:0`
            yield line, _space_advice(word)
        if key == "label":
            node.value = _restore_hash_suffix(node)
    elif node.tag != _NULL_TAG and _is_surprising(node.value, value := read(node), key == "label"):
        yield (
            line,
            f"YAML reads {node.value} as {value}; quote a name, or write a number without colons or leading zeros",
        )


def _valueless_keys(node: yaml.MappingNode) -> Iterator[tuple[int, str]]:
    """Yield (line, advice) for `{fps: 12,5}` and `{fps:12}`, where YAML sees `5` and `fps:12` as valueless keys."""
    before = ""
    for key, value in node.value:
        line = key.start_mark.line + 1
        part = str(key.value)
        if value.tag == _NULL_TAG and not value.value:
            if re.fullmatch(r"[+-]?\d+", before) and part.isdecimal():
                yield line, f"write {before}.{part} with a decimal point, or [{before}, {part}] for two numbers"
            if _is_plain(key) and (word := _UNSPACED.match(part)):
                yield line, _space_advice(word)
        before = str(value.value)


def _space_advice(word: re.Match[str]) -> str:
    """Return the advice for a `key:value` entry that lacks the space after its colon."""
    return f"add a space after the colon: {word[1]}: {word[2]}"


def _is_surprising(text: str, value: Any, name: bool) -> bool:
    """Return whether YAML parses a text surprisingly: `010`, `1:30`, and for a name also `on` and `1.10`."""
    if name:
        return str(value) != text
    try:
        return isinstance(value, int | float) and int(text) != value
    except ValueError:
        return isinstance(value, int | float) and ":" in text


def _is_plain(node: yaml.Node) -> bool:
    """Return whether a node is an unquoted scalar."""
    return isinstance(node, yaml.ScalarNode) and node.style is None


def _keep_names(node: yaml.Node, key: str = "") -> None:
    """Retag names as strings, so that YAML does not parse `01_0014` as a number or `2024-05-01` as a date.

    This applies to all values of `PATH_KEYS`, and in `dataset` to integers that would not round-trip.
    """
    if isinstance(node, yaml.MappingNode) and not key:
        for name, value in node.value:
            _keep_names(value, str(name.value) or "-")
    elif isinstance(node, yaml.ScalarNode):
        odd = node.tag == _INT_TAG and not re.fullmatch("-?[1-9][0-9]*|0", node.value)
        if _is_plain(node) and node.tag != _NULL_TAG and (key in PATH_KEYS or (key == "dataset" and odd)):
            node.tag = _STR_TAG
        if _is_plain(node) and node.tag == _STR_TAG and key in (*PATH_KEYS, "dataset"):
            node.value = _restore_hash_suffix(node)
    elif key in PATH_KEYS or key == "dataset":
        for inside in _child_nodes(node):
            _keep_names(inside, key)


def _restore_hash_suffix(node: yaml.Node) -> str:
    """Return a name as typed. YAML treats the end of `vids #1` as a comment, but such a folder may exist.

    Raises ConfigError if no such folder exists and the comment still looks like part of the name.
    """
    comment = _COMMENT.match(node.end_mark.buffer or "", node.end_mark.index)
    parts = re.split(r"(?<=\S)(?=[ \t]+#)", comment[0].rstrip()) if comment else []
    candidates = [*accumulate([str(node.value), *parts])][1:]
    if existing := next((name for name in reversed(candidates) if _path_exists(name)), None):
        return existing
    if parts and re.match(r"\s+#\d", parts[0]):
        line = node.start_mark.line + 1
        raise ConfigError(
            f"line {line}: YAML reads{parts[0]} as a comment; put {candidates[0]!r} in quotes, or a space after the #"
        )
    return str(node.value)


def _path_exists(path: str) -> bool:
    with suppress(ConfigError, OSError):  # a comment may contain an unset variable or be too long for a path
        return Path(expand_path(path)).exists()
    return False


def check_expansion_limits(value: Any) -> None:
    """Raise ConfigError if values or YAML nodes expand to more than `MAX_ENTRIES` entries or `MAX_DEPTH` levels."""
    counts: dict[int, float] = {}
    if _count_entries(value, counts) > max(MAX_ENTRIES, len(counts)):
        raise ConfigError(f"aliases (*name) in the config expand to more than {MAX_ENTRIES:,} entries; use fewer")
    # Aliases can nest values more deeply than the text does.
    level = [value]
    for _ in range(MAX_DEPTH + 1):
        level = [*{id(entry): entry for parent in level for entry in _child_nodes(parent)}.values()]
    if level:
        raise ConfigError(_TOO_DEEP)


def _count_entries(value: Any, counts: dict[int, float], depth: int = 0) -> float:
    """Count a value's entries with aliases expanded; infinite if the value contains itself."""
    if depth > MAX_DEPTH:
        raise ConfigError(_TOO_DEEP)
    if id(value) not in counts:
        counts[id(value)] = math.inf
        counts[id(value)] = 1 + sum(_count_entries(entry, counts, depth + 1) for entry in _child_nodes(value))
    return counts[id(value)]


def _child_nodes(value: Any) -> Any:
    if isinstance(value, yaml.MappingNode):
        return [node for pair in value.value for node in pair]
    if isinstance(value, yaml.Node):
        value = value.value
    if isinstance(value, dict):
        return value.values()
    return value if isinstance(value, list | tuple) else ()
