"""The output of `features runs`, as text and as a table."""

import csv
import io

from features.cli import main


def runs(capsys, *words):
    capsys.readouterr()
    assert main(["runs", *words]) == 0
    return capsys.readouterr().out


def table(capsys):
    return {row["model"]: row for row in csv.DictReader(io.StringIO(runs(capsys, "--csv")))}
