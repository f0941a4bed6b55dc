"""The model `script`: what its key covers, what a plan refuses, and which files are stored."""

import math
import os
import shlex
import subprocess
import sys
from datetime import date
from types import SimpleNamespace
from unittest.mock import Mock

import pytest

from features.config.resolve import model_stages
from features.config.stages import unfreeze_recipe
from features.errors import ConfigError, UserCodeError
from features.evaluate.caveats import saw_test_labels
from features.exchange.trainers.layouts import TRAINER_BY_LAYOUT
from features.programs.script import recipe as script_recipe
from features.programs.script.code import archive_path, copy_code, list_code, required_modules
from features.programs.script.command import job_words, with_strict_shell
from features.programs.script.recipe import ScriptRecipe
from features.recipe import Context
from features.report.results.options import model_options
from tests.support.mock_trainer import commit_all

COMMAND = "python main.py {data} {out} {seed}"
SCORE = "python main.py --test {data} {out}"


@pytest.fixture
def code(tmp_path):
    (folder := tmp_path / "mine").mkdir()
    (folder / "main.py").write_text("import json\n")
    commit_all(folder)
    return folder


def recipe(code, **options):
    entry = {"name": "script", "code": str(code), "command": COMMAND, **options}
    return ScriptRecipe.resolve(entry, Context("", (), {}))


@pytest.mark.parametrize(
    ("file", "counts"), [("main.py", True), ("new.py", True), ("best.pkl", False), (".snakemake/job.py", False)]
)
def test_the_key_covers_tracked_and_python_files(code, file, counts):
    before = recipe(code).digest
    (code / file).parent.mkdir(exist_ok=True)
    (code / file).write_text("other")
    assert (recipe(code).digest != before) == counts


@pytest.mark.parametrize(("kind", "other"), [("clone", []), ("link", []), ("added clone", ["third/lib/words.txt"])])
def test_folders_that_git_does_not_enter(code, kind, other):
    (code / "third").mkdir()
    (library := code.with_name("lib") if kind == "link" else code / "third/lib").mkdir()
    for name in ("net.py", "words.txt"):
        (library / name).touch()
    commit_all(library)
    (library / "new.py").touch()
    if kind == "link":
        (code / "third/lib").symlink_to(library)
    (code / "third/up").symlink_to("..")
    subprocess.run(["git", "add", "third/up" if kind == "clone" else "."], cwd=code, check=True)
    assert list_code(code) == ["main.py", "third/lib/net.py", "third/lib/new.py", *other]


def test_a_submodule_that_was_never_fetched_is_empty(code):
    (code / "lib").mkdir()
    subprocess.run(["git", "update-index", "--add", "--cacheinfo", f"160000,{'1' * 40},lib"], cwd=code, check=True)
    assert list_code(code) == ["main.py"]


@pytest.mark.parametrize(
    ("change", "trains"),
    [
        *((change, True) for change in ({"seed": 1}, {"command": f"{COMMAND} -x"}, {"layout": "rtfm"})),
        *((change, False) for change in ({"python": "/x/python"}, {"smoothed": True}, {"classes": ["Arson"]})),
    ],
)
def test_only_what_the_script_gets_trains_again(code, change, trains):
    assert (recipe(code, **change)._for_training().digest != recipe(code)._for_training().digest) == trains


@pytest.mark.parametrize(
    ("options", "message"),
    [
        ({"command": f"{COMMAND} {{output}}"}, "placeholder 'output'"),
        ({"command": "python main.py {out}"}, "does not pass {data}"),
        ({"command": "python main.py {data} {out}", "seed": 1}, "does not pass {seed}"),
        ({"command": f"{COMMAND} 2>&1"}, "no shell"),
        ({"command": f"DEBUG=1 {COMMAND}"}, "write env before it"),
        ({"command": f"{COMMAND} 'a"}, "cannot be split"),
        ({"command": ["python"]}, "expected text"),
        ({"command": "python /elsewhere/main.py {data} {out}"}, "git add"),
        ({"command": f"{COMMAND} --config=new.yaml"}, "git add"),
        ({"layout": "rtfn"}, "did you mean 'rtfm'"),
        ({"layout": "rtfm", "inputs": "poses"}, "inputs"),
        ({"layout": "rtfm", "adds_inputs": True}, "set automatically"),
        ({"score": SCORE, "score_code": ["main.py"]}, "set automatically"),
        ({"command": f"{COMMAND} {{score}}", "score": "max"}, "give yours another name"),
        ({"command": f"{COMMAND} {{commit}}", "commit": "start"}, "give yours another name"),
        ({"crop": 0}, "no effect"),
        ({"named_files": ["a.pt"]}, "set automatically"),
        ({"score": "python main.py {out}"}, "'score' does not pass {data}"),
        ({"score": "python main.py {data}"}, "'score' does not pass {out}"),
        ({"score": ""}, "'score' does not pass {data}"),
        ({"score": True}, "'score' is True, expected text"),
        ({"score": f"{SCORE} {{model}}"}, "'score' has the placeholder 'model'"),
        ({"score": "python test.py {data} {out}"}, "'score' names test.py"),
        ({"score": f"{SCORE} new.yaml"}, "'score' names new.yaml"),
        ({"score": SCORE, "layout": "rtfm"}, "set test_labels: false"),
        ({"commit": "v9"}, "has no commit or tag 'v9'"),
        ({"commit": "1" * 40}, "has no commit or tag"),
        ({"commit": "--help"}, "has no commit or tag"),
        ({"commit": 1234567}, "put it in quotes"),
        ({"commit": "start", "command": "python new.py {data} {out}"}, "the commit 'start' of .* lacks"),
        ({"command": f"{COMMAND} {{--flip}}"}, "set flip to true or false"),
        ({"command": f"{COMMAND} {{--flip}}", "flip": "false"}, "set flip to true or false"),
        ({"command": f"{COMMAND} {{--smoothed}}", "smoothed": True}, "rename the switch"),
    ],
)
def test_mistakes_in_the_entry(code, options, message):
    (code / "new.yaml").touch()
    with pytest.raises(ConfigError, match=message):
        recipe(code, **options)


def test_the_code_must_be_a_folder_under_git(tmp_path):
    with pytest.raises(ConfigError, match="expected the folder"):
        recipe(tmp_path / "absent")
    with pytest.raises(ConfigError, match="git init"):
        recipe(tmp_path)


@pytest.mark.parametrize(
    ("options", "digest"),
    [
        ({}, "160747e9b771ffdf"),
        ({"layout": "rtfm", "test_labels": False, "smoothed": True}, "5c20e2a1494c3838"),
    ],
)
def test_an_entry_without_commit_and_score_keeps_its_stored_key(code, options, digest):
    assert recipe(code, **options)._for_training().digest.startswith(digest)


def git(folder, *words):
    identity = ["-c", "user.name=test", "-c", "user.email=test@example.org"]
    return subprocess.check_output(["git", *identity, *words], cwd=folder, text=True, stderr=subprocess.DEVNULL)


def jobs_copy(made, folder):
    """Save the code as a plan does, and return the files that a job extracts."""
    made._save_code(folder)
    copy_code(archive_path(folder, made.code.sha256), made.code.sha256, folder / "copy", (), ())
    files = (path for path in (folder / "copy").rglob("*") if path.is_file())
    return {str(path.relative_to(folder / "copy")): path.read_bytes() for path in files}


def test_a_job_gets_the_code_as_the_run_has_copied_it(code, tmp_path):
    (code / "main.py").chmod(0o755)
    planned = recipe(code)
    planned._save_code(tmp_path / "plan")
    (code / "main.py").write_text("other")
    assert jobs_copy(planned, tmp_path / "plan") == {"main.py": b"import json\n"}
    assert os.access(tmp_path / "plan/copy/main.py", os.X_OK)

    with pytest.raises(ConfigError, match="has changed while the run was starting"):
        planned._save_code(tmp_path / "late")
    with pytest.raises(UserCodeError, match="cannot extract"):
        copy_code(archive_path(tmp_path / "late", planned.code.sha256), planned.code.sha256, tmp_path / "copy", (), ())


def test_a_commit_has_the_key_and_files_of_its_working_copy(tmp_path):
    """The code is a subfolder, with a submodule, links and converted line endings."""
    (code := tmp_path / "repository/my method").mkdir(parents=True)
    for name in ("main.py", "parts/net.py", "parts/words.txt", "lib/layer.py", "../README.md"):
        (code / name).parent.mkdir(exist_ok=True)
        (code / name).write_bytes(f"# {name}\r\n".encode())
    (code.parent / ".gitattributes").write_text("* text eol=crlf\n")
    (tmp_path / "videos").mkdir()
    for link, target in {"alias.py": "main.py", "linked": "parts", "up": "..", "data": tmp_path / "videos"}.items():
        (code / link).symlink_to(target)
    commit_all(code / "lib")
    commit_all(code.parent)
    trained = recipe(code)
    files = jobs_copy(trained, tmp_path / "working")

    for name in ("main.py", "lib/layer.py", "new.py"):
        (code / name).write_text("other")
    git(code / "lib", "commit", "-am", "edit")
    git(code, "commit", "-am", "edit")
    (code / "parts/net.py").unlink()
    status = git(code, "status", "--porcelain")
    pinned = recipe(code, commit="start")
    assert pinned.digest == trained.digest != recipe(code, commit="HEAD").digest
    assert jobs_copy(unfreeze_recipe(pinned.frozen()), tmp_path / "pinned") == files
    assert {"alias.py", "linked/net.py", "lib/layer.py"} < files.keys()
    assert git(code, "status", "--porcelain") == status


def test_a_commit_cannot_freeze_code_behind_a_link(code, tmp_path):
    (tmp_path / "shared.py").touch()
    (code / "shared.py").symlink_to("../shared.py")
    git(code, "add", ".")
    git(code, "commit", "-m", "link")
    with pytest.raises(ConfigError, match=r"shared\.py is a link that leaves"):
        recipe(code, commit="HEAD")


def test_the_packages_of_a_commit_and_of_score_are_checked(code):
    (code / "main.py").write_text("import absent\n")
    assert recipe(code, commit="start")._software_problem() == ""
    (code / "train.py").touch()
    assert (
        "pip install absent," in recipe(code, command="python train.py {data} {out}", score=SCORE)._software_problem()
    )


def stages(code, **options):
    entry = {"name": "script", "label": "mine", "code": str(code), "command": COMMAND, **options}
    return [*model_stages(entry, Context("", (), {"clips": Mock()}), {})]


def test_seeds_and_grid_points_read_the_code_once(code, monkeypatch):
    monkeypatch.setattr(script_recipe, "open_code", opened := Mock(wraps=script_recipe.open_code))
    assert len(stages(code, command=f"{COMMAND} {{k}}", seeds=[0, 1, 2], grid={"k": [1, 2]})) == 6
    assert opened.call_count == 1


def test_a_grid_varies_a_switch(code):
    varied = stages(code, command=f"{COMMAND} {{--no-flip}} -x", grid={"no_flip": [False, True]})
    assert {stage.label: (stage.recipe.command, stage.recipe.options) for stage in varied} == {
        "mine,no_flip=false": (f"{COMMAND} -x", {"no_flip": False}),
        "mine,no_flip=true": (f"{COMMAND} --no-flip -x", {"no_flip": True}),
    }


def test_an_empty_value_of_a_grid_is_an_empty_argument(code):
    varied = stages(code, command=f"{COMMAND} {{flip}}", grid={"flip": ["", "--flip"]})
    assert [stage.recipe.command for stage in varied] == [f"{COMMAND} ''", f"{COMMAND} --flip"]


def test_what_only_score_gets_does_not_train_again(code, tmp_path):
    def scoring(sigma, text):
        (tmp_path / "prompts.yaml").write_text(text)
        (tmp_path / "prompts-0.txt").write_text(text)
        files = f"{tmp_path}/prompts.yaml {tmp_path}/prompts-{{seed}}.txt"
        return recipe(code, score=f"{SCORE} {{sigma}} {files}", sigma=sigma)

    recipes = [scoring(1, "a"), scoring(2, "a"), scoring(2, "b")]
    assert len({each.digest for each in recipes}) == 3
    (training,) = {each._for_training().digest for each in recipes}
    assert training != recipe(code)._for_training().digest  # which also gets the test videos


@pytest.mark.parametrize("name", ["trial.yaml", "backbone", "epoch=3, step=5.ckpt"])
@pytest.mark.parametrize("word", ["{}", "--file={}", "-w{}", "/absent.pt,{},b", '["{}"]', "net: {{file: {}}}"])
def test_the_key_covers_each_file_that_the_command_names(code, tmp_path, name, word):
    command = f"{COMMAND} {shlex.quote(word.format(tmp_path / name))}"
    (tmp_path / name).write_text("rate: 1")
    before = recipe(code, command=command)
    (tmp_path / name).write_text("rate: 10")
    assert recipe(code, command=command)._for_training().digest != before._for_training().digest
    assert unfreeze_recipe(before.frozen()) == before


def test_a_command_without_further_files_keeps_its_key(code, tmp_path):
    (tmp_path / "trial.yaml").touch()
    words = f"/usr/bin/env {sys.executable} main.py {{data}} {{out}}/bin/ls {tmp_path}/trial.yaml /dev/null"
    words += f" / /tmp /dev/stdout {tmp_path}/absent {tmp_path}/empty"
    (tmp_path / "empty").mkdir()
    assert not {"named_files", "seed_files"} & recipe(code, command=words).content()["parameters"].keys()


def test_seeds_with_their_own_weights_stay_one_family(code, tmp_path, monkeypatch):
    def seeds():
        return [recipe(code, command=f"{COMMAND} ~/net-{{seed}}.pt", seed=seed) for seed in (0, 1)]

    monkeypatch.setenv("HOME", str(tmp_path))
    for seed in (0, 1):
        (tmp_path / f"net-{seed}.pt").write_text(str(seed))
    first, second = seeds()
    assert first.unseeded == second.unseeded
    (tmp_path / "net-1.pt").write_text("other")
    assert [each.digest in (first.digest, second.digest) for each in seeds()] == [True, False]


@pytest.mark.parametrize(
    ("command", "strict"),
    [
        ("bash run.sh", "bash -e -o pipefail run.sh"),
        ("env A=1 /bin/bash --login run.sh --fast", "env A=1 /bin/bash --login -e -o pipefail run.sh --fast"),
        ("sh run.sh", "sh -e run.sh"),
        ("./run.sh", "bash -e -o pipefail ./run.sh"),
        ("python main.py bash", "python main.py bash"),
    ],
)
def test_a_shell_script_stops_at_an_error(command, strict):
    assert with_strict_shell(command.split()) == strict.split()


def test_its_own_package_need_not_be_installed(code):
    (code / "src/mine").mkdir(parents=True)
    (code / "src/mine/__init__.py").write_text("import absent\n")
    (code / "main.py").write_text("import mine\n")
    assert required_modules(code / "main.py", code) == ("absent",)


def test_only_certain_imports_are_required(code):
    (code / "main.py").write_text("import parts.net\ntry: import maybe\nexcept: pass\nimport paths, added\n")
    (code / "parts").mkdir()
    (code / "parts/net.py").write_text("from .layers import *\ndef plot(): import later\n")
    (code / "parts/layers.py").write_text("from certain.sub import name\n")
    (code / "paths.py").write_text("import sys\nsys.path.append('..')\n")
    assert required_modules(code / "main.py", code) == ("certain",)
    assert "pip install certain," in recipe(code)._software_problem()


@pytest.mark.parametrize(
    ("start", "problem"),
    [
        ("python3 -u main.py", "pip install absent,"),
        ("./main.py", "write its interpreter"),
        ("main.py", "write its interpreter"),
        ("absent-program", "needs the program"),
        ("env A=1 python main.py", ""),
    ],
)
def test_a_command_that_cannot_start(code, start, problem):
    (code / "main.py").write_text("import absent\n")
    found = recipe(code, command=f"{start} {{data}} {{out}}")._software_problem()
    assert problem in found and bool(found) == bool(problem)


def test_only_a_script_without_test_labels_is_ranked(code):
    assert recipe(code)._pretraining_caveats == recipe(code, layout="xd", test_labels=False)._pretraining_caveats == ()
    for options in ({"inputs": ["poses", "person_labels"]}, *({"layout": name} for name in TRAINER_BY_LAYOUT)):
        assert saw_test_labels(recipe(code, **options)._pretraining_caveats)


@pytest.mark.parametrize("layout", TRAINER_BY_LAYOUT)
def test_the_caveat_names_the_option_wherever_that_is_accepted(code, layout):
    labelled = recipe(code, layout=layout)
    assert "test_labels" not in labelled.content()["parameters"]  # so earlier keys stay
    if "test_labels: false" in labelled._pretraining_caveats[0]:
        assert recipe(code, layout=layout, test_labels=False).digest != labelled.digest
    else:
        with pytest.raises(ConfigError, match="cannot be written without the test labels"):
            recipe(code, layout=layout, test_labels=False)


def test_there_are_no_test_labels_without_a_layout(code):
    assert recipe(code, test_labels=False).digest == recipe(code).digest
    with pytest.raises(ConfigError, match="only a 'layout' has the test labels"):
        recipe(code, test_labels=True)


def test_further_options_fill_their_placeholders(code):
    filled = recipe(code, command=f"{COMMAND} --k={{k}} {{centre}} {{title}}", k=4, centre=True, title="a b")
    assert filled.digest == recipe(code, command=f"{COMMAND} --k=4 true 'a b'").digest
    for options in ({"k": 4}, {"command": f"{COMMAND} {{k}}"}):  # an unused option, and an unset one
        with pytest.raises(ConfigError, match="'k'"):
            recipe(code, **options)


@pytest.mark.parametrize("value", ["plain", "two words", "it's", 'a "b"', "", "a {label}", "{seed}", ">5", ";", "a\\"])
@pytest.mark.parametrize("word", ["{t}", "'{t}'", '"{t}"', """--t="{t}" """, """'"'{t}""", '"a \\" {t} {t}"'])
def test_a_value_arrives_as_it_is_whatever_quotes_surround_it(code, word, value):
    command = recipe(code, command=f"""{COMMAND} "it's" {word}""", t=value).command
    words = job_words(command, {"data": "/my data", "out": "/it's {seed}", "seed": "7"})
    assert words[2:] == ["/my data", "/it's {seed}", "7", "it's", shlex.split(word)[0].replace("{t}", value)]


@pytest.mark.parametrize(
    ("value", "word", "field"),
    [
        (True, "true", True),
        (None, "null", None),
        ("1e-4", "1e-4", 0.0001),  # as YAML leaves it
        (math.inf, "inf", "Infinity"),
        (["é", 2], '["é", 2]', ["é", 2]),
        (date(2026, 3, 1), "2026-03-01", "2026-03-01"),
    ],
)
def test_an_option_is_a_word_of_the_command_and_a_field_of_the_tables(code, value, word, field):
    made = recipe(code, command=f"{COMMAND} {{options}}", options=value)
    assert shlex.split(made.command)[-1] == word and unfreeze_recipe(made.frozen()) == made
    manifest = SimpleNamespace(frozen={"models": {"mine": made.frozen()}})
    assert model_options(manifest, "mine")["options"] == field
    assert "options" not in made.content()["parameters"] | recipe(code).frozen()["parameters"]


@pytest.mark.parametrize(
    ("options", "message"),
    [
        ({"options": {"k": 4}}, "write each option beside"),
        ({"command": f"{COMMAND} {{classes}}", "classes": ["a"]}, "give yours another name"),
        ({"command": f"{COMMAND} >{{log}}", "log": "a b"}, "no shell reads"),
    ],
)
def test_a_misplaced_option_is_rejected(code, options, message):
    with pytest.raises(ConfigError, match=message):
        recipe(code, **options)


def test_a_config_outside_the_code_must_exist(code, tmp_path):
    with pytest.raises(ConfigError, match=r"metrics\.json, which does not exist"):
        recipe(code, command=f"{COMMAND} --log {tmp_path}/metrics.json")
    for path in ("{out}/metrics.json", f"{tmp_path}/metrics-{{seed}}.json"):
        recipe(code, command=f"{COMMAND} --log {path}")
