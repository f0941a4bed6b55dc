"""Option tables list what a config may set, and no field that a recipe derives."""

import re

import pytest
from pydantic import BaseModel, Field

from docs.tools.options import describe_options, option_table


class Sample(BaseModel):
    """A recipe with options and derived fields.

    size      side length in pixels
    shrink    lower `size` to fit; set automatically if the frames are small
    edition   set automatically: 2 for odd sizes
    long_field_name
              set automatically: the files
              that the recipe reads
    checksum  set automatically: the digest of the files
    """

    size: int = 32
    shrink: bool = False
    edition: int = 1
    long_field_name: tuple[str, ...] = ()
    checksum: str = ""
    origin: str = Field("", description="set automatically: the commit")


class Subclass(Sample):
    """A recipe that lets a config set a field that its base derives.

    edition  the edition to follow
    """


@pytest.mark.parametrize(
    ("recipe", "options"), [(Sample, ["size", "shrink"]), (Subclass, ["size", "shrink", "edition"])]
)
def test_a_description_marks_a_field_as_derived(recipe: type[BaseModel], options: list[str]) -> None:
    assert list(describe_options(recipe)) == options


@pytest.mark.parametrize(
    ("selector", "derived", "option"),
    [
        ("flow", "revision", "iterations"),
        ("clips flow", "revision", "levels"),  # a nested class
        ("boxes", "decoder", "limit"),
        ("poses but import", "decoder", "limit"),
        ("clips import", "role", "stride"),
        ("model script", "named_files", "code"),
        ("model script", "revision", "seed"),  # described in a base class
        ("model repository", "code", "trainer"),  # `code` is an option of `script`
        ("model fusion", "seed", "of"),  # `seed` is an option of other models
        ("model sentences", "tokenizer", "weights"),
    ],
)
def test_a_table_leaves_out_derived_fields(selector: str, derived: str, option: str) -> None:
    first_cells = " ".join(row.split("|")[1] for row in option_table(selector))
    listed = re.findall(r"`(\w+)`", first_cells)
    assert option in listed
    assert derived not in listed
