"""The output of `features runs`, as text and as a table."""

import csv
import io
import re

from features.cli import main


def runs(capsys, *words):
    capsys.readouterr()
    assert main(["runs", *words]) == 0
    return capsys.readouterr().out


def table(capsys):
    return {row["model"]: row for row in csv.DictReader(io.StringIO(runs(capsys, "--csv")))}


def footnotes(table, model):
    """Return the footnotes of each cell in a model's line, without those on seeds and missing videos."""
    notes = dict(re.findall(r"textsuperscript\{(\w+)\}\\,(.*)\}\} ", table))
    (line,) = (line for line in table.splitlines() if f"ex}}{model} &" in line)
    cells = [[notes[mark] for mark in marks.split(",")] for marks in re.findall(r"script\{([\w,]+)\}", line)]
    return [{note for note in cell if not re.match(r"one trained|\d+ of", note)} for cell in cells]
