"""The vocabulary of labels, shared by frame labels, the split file and folder names."""

import re
import unicodedata
from collections.abc import Collection
from typing import Literal

# `unknown` is stated by the author. `missing` is an empty cell, or what a program writes for one.
Meaning = Literal["normal", "abnormal", "unknown", "missing"]

_ANOMALY = "abnormals?|abnormalit(?:y|ies)|anomal(?:y|ies|ous)"
# UCF-Crime has `Testing_Normal_Videos_Anomaly`.
NORMAL_NAME = re.compile(f"normals?(?:anomaly)?|(?:non?|not)(?:{_ANOMALY})")
ABNORMAL_NAME = re.compile(f"{_ANOMALY}|(?:non|not)normal")
# Words that do not affect the label that a name implies.
FILLER = re.compile("videos?|vids?|clips?|frames|train(?:ing)?|test(?:ing)?|part|events?|data|set|samples|examples")
# These are labels where a label is expected. Elsewhere, such as in a folder's name, they can mean anything.
NORMAL_WORDS = frozenset({
    "false", "no", "negative", "neg", "falsch", "nein", "faux", "non", "none", "nothing", "ok", "okay", "good", "fine",
    "benign", "background", "bg", "nominal", "regular", "usual", "ordinary", "typical", "routine", "safe", "clean",
    "clear", "noincident", "noalarm", "noaction", "normale", "normalactivity",
})  # fmt: skip
ABNORMAL_WORDS = frozenset({"true", "yes", "positive", "pos", "wahr", "ja", "vrai", "oui"})
UNKNOWN_WORDS = frozenset({
    "unknown", "unlabeled", "unlabelled", "unannotated", "undefined", "unsure", "uncertain", "unclear", "ambiguous",
    "maybe", "tbd", "todo", "pending", "ignore", "ignored",
})  # fmt: skip
MISSING_CELLS = frozenset({"", "-", "na", "n/a", "n.a.", "<na>", "nan", "null", "nil", "\\n"})
# `#N/A`, `#DIV/0!`, `#NAME?`, `#¡VALOR!`, `####`, and LibreOffice's `Err:502`.
SPREADSHEET_ERROR = re.compile(r"#+|#[¡¿]?[^\W\d_][\w/. ]{0,20}[!?]|#[^\W\d_]{1,8}(?:[/.][^\W\d_]\.?)?|Err:\d+")
_NUMBERS: dict[str, Meaning] = {"0": "normal", "1": "abnormal", "-1": "unknown"}


def is_error_text(cell: str) -> bool:
    """Return whether a text is a spreadsheet's error, and not a tag or a remark such as `#fight` or `#TODO`."""
    is_marked = cell.startswith("Err:") or (cell.isupper() and not cell[1:].isalpha())
    return is_marked and bool(SPREADSHEET_ERROR.fullmatch(cell))


def name_words(name: str) -> list[str]:
    """Split a name into lowercase words, without digits and fillers: `Normal_Videos_2` gives `["normal"]`."""
    words = re.findall(r"[^\W\d_]+", re.sub("(?<=[a-z])(?=[A-Z])", " ", unicodedata.normalize("NFKC", name)).lower())
    return [word for word in words if not FILLER.fullmatch(word)]


def stated_meanings(names: Collection[str]) -> dict[str, Meaning]:
    """Map the names that state a label wherever they occur. `NonFight` is normal if `Fight` is present."""
    plain = {name: "".join(name_words(name)) for name in names}
    negated = {f"{prefix}{text}" for text in plain.values() if text for prefix in ("no", "non", "not")}
    normal: dict[str, Meaning] = {
        name: "normal" for name, text in plain.items() if NORMAL_NAME.fullmatch(text) or text in negated
    }
    return normal | {name: "abnormal" for name, text in plain.items() if ABNORMAL_NAME.fullmatch(text)}


def word_meaning(name: str) -> Meaning | None:
    """Return what a word means where a label is expected; None if it is not in the vocabulary."""
    word = "" if any(map(str.isdigit, name)) else "".join(name_words(name))
    if word in NORMAL_WORDS:
        return "normal"
    if word in ABNORMAL_WORDS:
        return "abnormal"
    if word in UNKNOWN_WORDS:
        return "unknown"
    return None


def cell_meanings(cells: Collection[str]) -> dict[str, Meaning]:
    """Map the distinct cells of a column of labels to their meaning. Other words and numbers are left out.

    >>> cell_meanings(["none", "Anomaly", "#N/A", "fire"])
    {'none': 'normal', 'Anomaly': 'abnormal', '#N/A': 'missing'}
    """
    stated = stated_meanings(cells)
    meanings = {cell: meaning for cell in cells if (meaning := _cell_meaning(cell, stated.get(cell)))}
    # Among other words, a letter may be the initial of a class.
    letters = {cell: cell.lower() for cell in cells if meanings.get(cell) not in ("unknown", "missing")}
    for no, yes in ("ny", "ft"):
        if set(letters.values()) <= {no, yes}:
            meanings |= {cell: "normal" if letter == no else "abnormal" for cell, letter in letters.items()}
    # Python writes `None` for a missing value, which shows if the column has numbers or another word for normal.
    others = {cell: meaning for cell, meaning in meanings.items() if cell.lower() != "none"}
    if "normal" in others.values() or any(cell[:1].isdigit() for cell in others):
        meanings |= dict.fromkeys(meanings.keys() - others.keys(), "missing")
    return meanings


def _cell_meaning(cell: str, stated: Meaning | None) -> Meaning | None:
    text = unicodedata.normalize("NFKC", cell).strip().lower().replace("\N{MINUS SIGN}", "-")
    if text in MISSING_CELLS or SPREADSHEET_ERROR.fullmatch(cell) or not text.strip("-\N{EN DASH}\N{EM DASH}."):
        return "missing"
    if not text.strip("?"):
        return "unknown"
    return _NUMBERS.get(re.sub(r"([.,]0+)?(e[-+]?0+)?$", "", text, count=1)) or stated or word_meaning(cell)
