"""Which mark `features normal --undo` removes, with mock models."""

from argparse import Namespace
from types import SimpleNamespace

import pytest

from features.cli import normal
from features.errors import ConfigError
from features.pipeline.commands import feedback, feedback_marks


def undo(monkeypatch, **marks):
    """Undo the latest of the marks, which are given by model. Returns those that are saved."""
    models = [SimpleNamespace(name=name, recipe=SimpleNamespace(normal=own)) for name, own in marks.items()]
    saved = {}
    monkeypatch.setattr(feedback, "feedback_models", lambda *_: models)
    monkeypatch.setattr(feedback_marks, "describe_mark", lambda library, model, mark: mark)
    monkeypatch.setattr(normal, "_save_marks", lambda args, model, kept: saved.update({model.name: kept}))
    normal._undo(Namespace(model=None, moment=[]), library=None)
    return saved


def test_only_the_latest_mark_is_removed(monkeypatch, capsys):
    assert undo(monkeypatch, lobby=["first", "second"], yard=[]) == {"lobby": ["first"]}
    assert capsys.readouterr().out == "second  no longer marked as normal\n"


def test_marks_of_several_models_need_a_choice(monkeypatch):
    with pytest.raises(ConfigError, match="matching marks: lobby, yard; choose one with --model"):
        undo(monkeypatch, yard=["first"], lobby=["second"])


def test_there_is_nothing_to_undo_without_marks(monkeypatch):
    with pytest.raises(ConfigError, match="nothing is marked as normal"):
        undo(monkeypatch, lobby=[])
