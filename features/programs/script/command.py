"""A `script`'s `command` and `score`: their words, placeholders, and the files that they name. No shell reads them."""

import json
import os
import re
import shlex
from collections.abc import Callable, Collection, Iterable, Mapping, Sequence
from itertools import takewhile
from pathlib import Path
from typing import Any

from features.errors import ConfigError
from features.extract.user_code import as_json
from features.registry import did_you_mean

PLACEHOLDER = re.compile(r"\{(\w+)\}")
# `{--flip}` is that word if the option `flip` is true, and otherwise nothing, not even the space before it.
_SWITCH = re.compile(r"(\s*)\{(--?[A-Za-z][\w-]*)\}")
OWN_OPTIONS = "options"
_JOB_PLACEHOLDERS = ("data", "out", "seed")
# An escaped character, text in quotes, or else a quote that is not closed.
_QUOTING = re.compile(r"""\\.|'[^']*'|"(?:\\.|[^"\\])*"|['"]""", re.DOTALL)
_SHELL_WORD = re.compile(r"[;&|]+|<|\d?>.*")
_ASSIGNMENT = re.compile(r"\w+=")
_STRICT_OPTIONS = {"bash": ("-e", "-o", "pipefail"), "sh": ("-e",)}
CONFIG_SUFFIXES = (".yaml", ".yml", ".json", ".toml")
# These may surround a path, as in `weights=/a.pt`, `/a.pt,/b.pt` or a JSON list. A file's name may have them too.
_SEPARATOR = r"""\s=,:;'"()[\]"""
_PATH_START = re.compile(rf"(?:^|^-\w|[{_SEPARATOR}])(?=[/~])")
_PATH_END = re.compile(rf"(?=[{_SEPARATOR}}}])|$")
_INTERPRETER = re.compile(r"python[\d.]*|bash|sh|env")  # like the option `python`, these may differ between machines
OUTPUT_ADVICE = "if the script writes that file, name one in {out} instead"
_EXAMPLES = {
    "command": '"python train.py --data {data} --seed {seed} --out {out}"',
    "score": '"python test.py --data {data} --out {out}"',
}


def with_own_options(what: str, options: dict[str, Any], fields: Iterable[str]) -> dict[str, Any]:
    """Write an entry's options that are not the recipe's `fields`, such as those of a grid, into their placeholders.

    Their values move to `options`, for the tables.
    """
    if not isinstance(command := options.get("command"), str):
        return options
    reserved = {*_JOB_PLACEHOLDERS, *fields} - {OWN_OPTIONS}
    commands = {"command": command}
    if isinstance(options.get("score"), str):
        commands["score"] = options["score"]
    used = {name for text in commands.values() for name in _option_names(text)}
    own = {name: value for name, value in options.items() if name in used - reserved}
    rest = {name: value for name, value in options.items() if name not in own}
    if OWN_OPTIONS in rest:
        raise ConfigError(f"{what}: {OWN_OPTIONS!r} is set automatically; write each option beside 'command'")

    words = {name: _as_word(value) for name, value in own.items()}
    filled = {field: _fill(_set_switches(what, text, own, reserved), words) for field, text in commands.items()}
    plain = json.loads(json.dumps(as_json(own), default=str), parse_constant=str)
    return rest | filled | {OWN_OPTIONS: plain}


def _option_names(command: str) -> set[str]:
    return {*PLACEHOLDER.findall(command), *(_switch_option(word) for _, word in _SWITCH.findall(command))}


def _switch_option(word: str) -> str:
    """Name a switch's option as argparse does: `--no-flip` gives `no_flip`."""
    return word.lstrip("-").replace("-", "_")


def _set_switches(what: str, command: str, own: Mapping[str, Any], reserved: Collection[str]) -> str:
    """Write or drop each switch. Raises ConfigError unless its option is a Boolean of the script's own."""

    def write(match: re.Match[str]) -> str:
        space, word = match.groups()
        name = _switch_option(word)
        if name in reserved:
            raise ConfigError(f"{what}: the switch {{{word}}} has the name of the option {name!r}; rename the switch")
        if not isinstance(own.get(name), bool):
            raise ConfigError(f"{what}: the switch {{{word}}} needs a Boolean; set {name} to true or false")
        if own[name]:
            return space + word
        return space if command[match.end() : match.end() + 1].strip() else ""

    return _SWITCH.sub(write, command)


def job_words(command: str, values: Mapping[str, str]) -> list[str]:
    """Return the words that a job runs, with these values of `{data}`, `{out}` and `{seed}`."""
    return shlex.split(_fill(command, values))


def _as_word(value: Any) -> str:
    """Write booleans, null, lists and mappings as JSON, and text, numbers and dates as they print."""
    if isinstance(value, bool | list | tuple | dict | None):
        return json.dumps(value, ensure_ascii=False, default=str)
    return str(value)


def _fill(command: str, values: Mapping[str, str]) -> str:
    return PLACEHOLDER.sub(lambda match: _quoted(values[match[1]], match) if match[1] in values else match[0], command)


def _quoted(text: str, placeholder: re.Match[str]) -> str:
    """Quote a value so that it arrives as it is, also if the command has quotes around its placeholder."""
    quoted = PLACEHOLDER.sub(r"{''\1}", shlex.quote(text))  # a prompt's `{label}` is not a placeholder of the command
    if quoted == text:
        return text
    before = placeholder.string[: placeholder.start()]
    open_quote = next((each for each in _QUOTING.findall(before) if each in ("'", '"')), "")
    return open_quote + quoted + open_quote


def split_command(what: str, options: Mapping[str, Any], field: str = "command") -> list[str]:
    """Return the words of `command` or `score`. Raises ConfigError if it needs a shell, or lacks a placeholder."""
    example = _EXAMPLES[field]
    if not isinstance(command := options.get(field), str):
        raise ConfigError(f"{what}: {field!r} is {command!r}, expected text such as {example}")
    try:
        words = shlex.split(command)
    except ValueError as error:
        raise ConfigError(f"{what}: {field!r} cannot be split into words: {error}") from None
    if word := next(filter(_SHELL_WORD.fullmatch, _QUOTING.sub("...", command).split()), None):
        raise ConfigError(f"{what}: no shell reads the {word!r} in {field!r}; put that line into a script of the code")
    if words and _ASSIGNMENT.match(words[0]):
        raise ConfigError(f"{what}: no shell reads the {words[0]!r} in {field!r}; write env before it")
    used = PLACEHOLDER.findall(command)
    if unset := next((name for name in used if name not in _JOB_PLACEHOLDERS), ""):
        advice = "give yours another name" if unset in options else f"set {unset} beside 'command'"
        raise ConfigError(
            f"{what}: {field!r} has the placeholder {unset!r}{did_you_mean(unset, _JOB_PLACEHOLDERS)}, "
            f"but only {{data}}, {{out}}, {{seed}} and the script's own options are filled; {advice}"
        )
    needs_seed = field == "command" and "seed" in options
    for name in ("data", "out", *(["seed"] if needs_seed else [])):
        if name not in used:
            raise ConfigError(f"{what}: {field!r} does not pass {{{name}}} to the script; write e.g. {example}")
    return words


def outside_configs(words: Sequence[str]) -> list[str]:
    """Return the configs that a command names by an absolute path. They count as part of its code."""
    paths = (Path(word.rpartition("=")[2]) for word in words if not PLACEHOLDER.search(word))
    return [str(path) for path in paths if path.is_absolute() and path.suffix in CONFIG_SUFFIXES and not path.is_dir()]


def absolute_paths(words: Iterable[str]) -> list[Path]:
    """Return all that these words may name by an absolute path, in order. It need not exist."""
    texts = (os.path.expanduser(text) for word in words for text in _possible_paths(word))  # noqa: PTH111  # never raises
    paths = (Path(text) for text in texts if os.path.isabs(text) and "\0" not in text)  # noqa: PTH117
    return [*dict.fromkeys(path for path in paths if not _is_interpreter(path))]


def _is_interpreter(path: Path) -> bool:
    return bool(_INTERPRETER.fullmatch(path.name)) and not os.path.isdir(path)  # noqa: PTH112  # never raises


def _possible_paths(word: str) -> list[str]:
    starts = [match.end() for match in _PATH_START.finditer(word)]
    return [word[start : end.start()] for start in starts for end in _PATH_END.finditer(word, start)]


def with_strict_shell(words: Sequence[str]) -> list[str]:
    """Let a shell script stop at its first error. Otherwise its test would score whichever checkpoint it finds."""
    start = _count_leading(words[:-1], lambda word: word == "env" or bool(_ASSIGNMENT.match(word)))
    if words[start].endswith(".sh"):
        return [*words[:start], "bash", *_STRICT_OPTIONS["bash"], *words[start:]]
    options = _STRICT_OPTIONS.get(Path(words[start]).name, ())
    end = start + 1 + _count_leading(words[start + 1 :], lambda word: word.startswith("--"))  # bash needs them first
    return [*words[:end], *options, *words[end:]]


def _count_leading(words: Sequence[str], condition: Callable[[str], bool]) -> int:
    return len(list(takewhile(condition, words)))
