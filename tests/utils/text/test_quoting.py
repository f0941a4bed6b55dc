"""Arbitrary names survive quoting for a shell, Python, YAML, Markdown and spreadsheets."""

import ast
import csv
import os
import re
import shlex
import subprocess
from pathlib import Path

import numpy as np
import pandas as pd
import pytest
import yaml

from features.config.files.writer import write_config
from features.datasets.base import Annotation
from features.exchange.export.tables import write_table
from features.exchange.publish.card import FeatureSummary, PublicationMetadata, render_card
from features.exchange.trainers.clips.shared.lists import ClipExport, ClipVideo, _write_classes
from features.utils.text.quoting import (
    code_block,
    escape_formula,
    escape_markdown,
    quote_python,
    quote_shell,
    shell_command,
)

NAMES = [
    "My Videos",
    "$(touch ran) `touch ran` ${HOME}",
    'it\'s "quoted"',
    "C:\\new",
    "a\nb\t\x1b[31m",
    "läufer 走る",
    "\u202egnp.exe",
    os.fsdecode(b"caf\xe9"),
]


def test_names_round_trip_through_a_shell(tmp_path: Path) -> None:
    line = f"printf '%s\\0' {' '.join(map(quote_shell, NAMES))}"
    assert line.isprintable()
    done = subprocess.run(["bash", "-c", line], capture_output=True, check=True, cwd=tmp_path)
    assert done.stdout.decode("utf-8", "surrogateescape").split("\0")[:-1] == NAMES
    assert not list(tmp_path.iterdir())


@pytest.mark.parametrize("name", NAMES)
def test_names_round_trip_through_python(name: str) -> None:
    assert ast.literal_eval(quote_python(name)) == name and quote_python(name).isprintable()


def test_name_is_not_parsed_as_an_option() -> None:
    assert shell_command("features pull", "set", "-x", "y") == "features pull set -- -x y"


def test_markdown_shows_a_name_as_it_is() -> None:
    assert escape_markdown("a\n# <b>[x](y)") == "a # \\<b\\>\\[x\\](y)"
    assert code_block("```\nb").splitlines() == ["````", "```", "b", "````"]


def test_card_examples_quote_arbitrary_names() -> None:
    location, dataset, video = "My $(touch ran) set", "My Videos", 'a "b"'
    about = PublicationMetadata("A: <b>", licence="Custom: ask me", cite="```\n$(touch ran)\n```")
    text = render_card(
        location,
        1,
        {"flow": FeatureSummary(1, 1, {}, ["zarr"], "flow")},
        {"dataset": dataset, "video": video, "kind": "flow"},
        "",
        {"c.yaml": "a: 1\n"},
        about,
    )
    _, head, body = text.split("---\n", 2)
    assert yaml.safe_load(head)["license_name"] == "custom-ask-me"
    code = ast.parse(re.findall(r"```python\n(.*?)```", body, re.DOTALL)[0])
    literals = [node.value for node in ast.walk(code) if isinstance(node, ast.Constant)]
    assert {location, dataset, video, "flow"} <= {*literals}
    commands = [shlex.split(line) for line in body.splitlines() if line.startswith("features pull")]
    assert commands == [["features", "pull", location, dataset]] * 2


def test_config_comments_cannot_inject_keys(tmp_path: Path) -> None:
    file = tmp_path / "a\nstore: theirs" / "config.yaml"
    write_config(file, {"root": "mine"})
    assert yaml.safe_load(file.read_text(encoding="utf-8")) == {"root": "mine"}


def test_a_list_for_a_trainer_holds_paths_with_commas(tmp_path: Path) -> None:
    video = ClipVideo("a, b", "test", Annotation("normal", None), None, 1, True)
    export = ClipExport(tmp_path, [video], {"a, b": ["a, b.npy"]}, "mine")
    _write_classes(export, "test", lambda files: files)
    assert pd.read_csv(tmp_path / "mine_test.csv").to_numpy().tolist() == [["a, b.npy", "Normal"]]


def test_formulas_are_escaped_and_numbers_are_not(tmp_path: Path) -> None:
    columns = {"frame": np.arange(2), "=1+1": np.array([-1.5, np.nan]), "say": np.array(["@cmd", "-3"])}
    path = write_table(tmp_path / "a", columns, "csv")
    with path.open(encoding="utf-8", newline="") as file:
        assert [*csv.reader(file)] == [["frame", "'=1+1", "say"], ["0", "-1.5", "'@cmd"], ["1", "", "-3"]]
    assert pd.read_csv(path)["'=1+1"].tolist()[0] == -1.5
    assert [escape_formula(text) for text in ("+1", "+a", "\tb", "", "x1")] == ["+1", "'+a", "'\tb", "", "x1"]
