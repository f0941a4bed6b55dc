"""Decoding text as editors, spreadsheets and shells save it, and strict JSON parsing."""

from pathlib import Path

import pytest

from features.errors import SourceError
from features.utils.readers.text_files import decode_text, parse_json

TEXT = "Überfall,1\nclip 2,0\n"


@pytest.mark.parametrize("encoding", ["utf-8", "utf-8-sig", "utf-16", "utf-16-le", "utf-16-be"])
@pytest.mark.parametrize("end", ["\n", "\r\n", "\r"])
def test_a_text_is_the_same_in_every_encoding(encoding: str, end: str) -> None:
    assert decode_text(TEXT.replace("\n", end).encode(encoding), Path("a.csv")) == TEXT


@pytest.mark.parametrize(("word", "encoding"), [("Tür", "cp1252"), ("драка", "cp1251"), ("打架", "gbk")])
def test_a_code_page_is_not_guessed(word: str, encoding: str) -> None:
    with pytest.raises(SourceError, match=r"a\.csv is not UTF-8 text; save it as UTF-8"):
        decode_text(f"video,class\na,{word}\n".encode(encoding), Path("a.csv"))


@pytest.mark.parametrize("data", [b"\x93NUMPY\x01\x00v\x00{'descr': '<f4'}", b"0\n1\n\0\0\0\0"])
def test_binary_data_is_rejected(data: bytes) -> None:
    with pytest.raises(ValueError, match="it is not text"):
        decode_text(data, Path("a.txt"))


@pytest.mark.parametrize("text, reason", [('{"a": 1, "a": 2}', "'a' appears twice"), ('{"a": NaN}', "contains NaN")])
def test_duplicate_keys_and_nan_are_rejected(text: str, reason: str) -> None:
    with pytest.raises(ValueError, match=reason):
        parse_json(text)


def test_nan_is_allowed_for_missing_scores() -> None:
    first, second = parse_json("[NaN, 0.5]", nan=True)
    assert first != first and second == 0.5


def test_the_first_key_that_is_repeated_is_named_among_many() -> None:
    keys = [*range(100_000), 99_999, 99_998]  # comparing each with all others would take minutes
    with pytest.raises(ValueError, match="'99998' appears twice"):
        parse_json("{" + ",".join(f'"{key}":0' for key in keys) + "}")
