"""A video's name becomes a wildcard value that is safe in a path and a command, and can be decoded."""

import random
from pathlib import PurePosixPath
from urllib.parse import unquote

import pytest

from features.pipeline.snakemake.own_rules.wildcards import wildcard_value


@pytest.mark.parametrize(
    ("name", "value"),
    [
        ("test/läufer 1 (2).v2", "test/läufer 1 (2).v2"),  # usual names stay
        ("50% off", "50% off"),
        ("a%20b", "a%2520b"),  # or it would be decoded
        ("{video}<a>", "%7Bvideo%7D%3Ca%3E"),
        ("a,b", "a%2Cb"),
        ("a;$(id)", "a%3B%24(id)"),
        ("../a/./..b", "%2E./a/%2E/..b"),
        ("/a//b", "%2Fa/%2Fb"),
        ("a\n\udcff", "a%0A%FF"),
    ],
)
def test_only_unsafe_characters_are_encoded(name: str, value: str) -> None:
    assert wildcard_value(name) == value


def test_a_value_gives_its_name_back_and_stays_in_its_folder() -> None:
    generator = random.Random(0)
    for _ in range(2000):
        name = "".join(generator.choices("./%2E{,aä ", k=generator.randint(1, 8)))
        value = wildcard_value(name)
        assert unquote(value) == name
        path = PurePosixPath(value)
        assert not path.is_absolute()
        assert ".." not in path.parts
