"""`score` never reads another training's checkpoint from a named path, and logs there keep working."""

import json
from contextlib import ExitStack, contextmanager

import pytest

from features.errors import UserCodeError
from features.programs.script.files.job_writes import WriteRecords
from features.programs.script.files.named_paths import (
    NamedPath,
    WatchedPath,
    input_digest,
    recording_writes,
    save_planned,
)
from features.programs.script.files.saved_files import recording_training, require_as_trained
from tests.programs.project import OWN


class Site:
    """A named folder, in which trainings write as a shell or a compiled library does."""

    def __init__(self, top):
        self.folder = top / "shared"
        self.folder.mkdir()
        self.plan = top / "plan"
        self.records = WriteRecords(top / "store")

    @contextmanager
    def job(self, model):
        named = NamedPath(self.folder, model)
        save_planned(named, input_digest(named, self.records), self.plan)
        watched = {self.folder: WatchedPath(named, True, self.plan, self.records)}
        with ExitStack() as stack:
            if model != "score":
                stack.enter_context(recording_training(model, watched, self.records))
            stack.enter_context(recording_writes(watched, self.records))
            yield

    def write(self, name, mode, content):
        with (self.folder / name).open(mode) as file:
            file.write(content)

    def may_score(self, model, name=""):
        try:
            require_as_trained(model, [self.folder / name], self.records)
        except UserCodeError as error:
            assert "save checkpoints in {out}" in str(error)
            return False
        return True


@pytest.fixture
def site(tmp_path):
    return Site(tmp_path)


@pytest.mark.parametrize("has_ended", [False, True])
@pytest.mark.parametrize(
    ("later", "may_score"),
    [
        (("1.pt", "wb", b"\0 other"), False),
        (("1.pt", "ab", b"\0"), False),
        (("2.pt", "wb", b"\0"), False),
        (("log", "w", "other text\n"), False),
        (("log", "a", "more\n"), True),
        (("other.log", "a", "more\n"), True),
    ],
)
def test_a_later_training_may_only_append_to_logs(site, later, may_score, has_ended):
    with site.job("first"):
        site.write("1.pt", "wb", b"\0")
        site.write("log", "a", "epoch\n")
    assert site.may_score("first")

    with ExitStack() as running:
        running.enter_context(site.job("second"))
        site.write(*later)
        if has_ended:
            running.close()
        assert site.may_score("first") == may_score
        assert site.may_score("first", "unrelated") and site.may_score("second")


def test_trainings_at_once_share_a_log_but_no_checkpoint(site):
    with site.job("first"), site.job("second"):
        site.write("net.pt", "wb", b"\0")
        site.write("log", "a", "epoch\n")
    for model in ("first", "second"):
        assert site.may_score(model, "log")
        assert not any(site.may_score(model, name) for name in ("", "net", "net.pt"))


def test_the_files_of_score_and_of_the_user_may_change_but_a_checkpoint_must_stay(site):
    site.write("threshold", "w", "1")
    with site.job("first"):
        site.write("net.pt", "wb", b"\0")
    with site.job("score"):
        site.write("maps.png", "wb", b"\0")
    site.write("threshold", "w", "22")
    assert site.may_score("first")
    (site.folder / "net.pt").unlink()
    assert not site.may_score("first")


def test_a_corrected_training_does_not_suffer_from_what_earlier_ones_have_saved(site):
    with site.job("first"):
        site.write("net.pt", "wb", b"\0")
        site.write("log", "wb", b"\0")
    with site.job("corrected"):
        site.write("log", "w", "epoch\n")
    (site.folder / "net.pt").unlink()
    site.write("log", "a", "tested\n")
    assert site.may_score("corrected")


@pytest.mark.integration
def test_grid_points_may_share_a_log_but_not_a_checkpoint(project, tmp_path, monkeypatch):
    (shared := tmp_path / "shared").mkdir()
    save = "sys.argv[3] == 'test' or open(sys.argv[4] + '/net', 'w').write(sys.argv[5] + chr(10))"
    monkeypatch.setenv("DEED", f"open({json.dumps(f'{shared}/log')}, 'a').write('text'); {save}")

    def run(tested, *values):
        entry = OWN | {"command": f"{OWN['command']} {shared} {{k}}", "grid": {"k": [*values]}}
        project.run(models=[entry | {"score": f"python main.py {{data}} {{out}} test {tested}"}])

    run(shared, 1)
    run(shared / "log", 1, 10)
    with pytest.raises(UserCodeError, match=r"shared/net, which is not as .* save checkpoints in \{out\}"):
        run(f"{shared} corrected", 1)
