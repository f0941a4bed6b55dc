"""Errors carry as data whatever a caller needs, so that their messages can be reworded."""

import pickle
from pathlib import Path

import pytest

import features
from features.errors import ConfigError, Damaged
from features.store.inspection.verify import _describe_error
from features.user_code.object_graph.nodes import NotCarried, find_lost_value
from tests.support.lab import write_video


def test_a_problem_is_quoted_whole_even_if_a_name_in_it_has_a_semicolon() -> None:
    path = Path("a; b/x.zarr.zip")
    error = pickle.loads(pickle.dumps(Damaged._with_remedy(f"{path}: 'c; d' is damaged", "delete it")))
    assert str(error) == f"{path}: 'c; d' is damaged; delete it"
    assert _describe_error(error, path) == "'c; d' is damaged"
    assert _describe_error(Damaged(f"{path}: 'c; d' is damaged"), path) == "'c; d' is damaged"


def test_a_quoted_problem_hides_credentials() -> None:
    assert "secret" not in Damaged._with_remedy("https://me:secret@example.org/a is damaged", "delete it")._problem


@pytest.mark.parametrize("in_state", [False, True])
def test_a_lost_value_is_recognised_by_its_class_through_other_errors(in_state: bool) -> None:
    with pytest.raises(LookupError) as used:
        len(NotCarried("a function", in_state))
    wrapped = RuntimeError("forward failed")
    wrapped.__context__ = used.value
    assert find_lost_value(wrapped).in_state is in_state
    assert find_lost_value(LookupError(str(used.value))) is None


def test_compute_advises_an_argument_for_a_missing_feature(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.chdir(tmp_path)
    write_video(tmp_path / "a.mp4")
    with pytest.raises(ConfigError, match=r"'cells' needs 'flow'; add it as an argument of features\.compute$"):
        features.compute("a.mp4", cells={})


@pytest.mark.parametrize("introduction", ["; available: ", "; choose one of: "])
def test_a_list_of_choices_is_never_cut(introduction: str) -> None:
    choices = ", ".join(f"class {number}" for number in range(1200))
    inner = ConfigError(f"no class {'x' * 5000}{introduction}{choices}")
    problem, _, listed = str(ConfigError(f"boxes: {inner}")).partition(introduction)
    assert listed == choices
    assert len(problem) < 500


def test_a_command_is_not_cut_with_the_long_problem_before_it() -> None:
    command = f"ffmpeg -i {'a' * 150} -c copy {'b' * 150}"
    assert str(ConfigError(f"{'x' * 600}; replace it with a copy: {command}")).endswith(f": {command}")
