"""The model `repository`: what its key covers, and what a plan learns before any job."""

import hashlib
import shlex
import sys
from random import Random

import pytest

from features.errors import ConfigError
from features.evaluate.caveats import saw_test_labels
from features.exchange.trainers.layouts import TRAINER_BY_NAME
from features.extract.pretrained.missing import can_download, missing_weights
from features.extract.pretrained.weights import allow_missing_weights
from features.installation import PACKAGE_DIR
from features.programs.packages import missing_packages
from features.programs.repository.recipe import RepositoryRecipe, _list_chained
from features.recipe import Context

STEPS_DIGEST = "2b1d254673a5039f"


def recipe(folder, trainer="RTFM", **options):
    entry = {"name": "repository", "trainer": trainer, **options}
    with allow_missing_weights():
        return RepositoryRecipe.resolve(entry, Context("", (folder,), {}))


def test_a_change_of_the_steps_has_been_judged():
    folder = PACKAGE_DIR / "exchange"
    files = sorted(folder.glob("trainers/**/*.py"))
    files += [folder / f"export/{kind}.py" for kind in ("clips", "cubes", "labels", "poses")]
    found = hashlib.sha256(b"".join(path.read_bytes() for path in files)).hexdigest()[:16]
    assert found == STEPS_DIGEST, "raise `revision` of each trainer whose scores can change, then update this digest"


def test_a_trainer_that_only_tests_is_left_to_its_script(tmp_path):
    with pytest.raises(ConfigError, match="features export clips --layout lagovad"):
        recipe(tmp_path, "LaGoVAD")


@pytest.mark.parametrize("change", [{"seed": 1}, {"args": "-x"}, {"edits": {"a": {"b": "c"}}}, {"crop": 0}])
def test_the_key_covers_each_option(tmp_path, change):
    assert recipe(tmp_path, **change).digest != recipe(tmp_path).digest


def test_the_key_ignores_where_the_clone_and_python_are(tmp_path):
    assert recipe(tmp_path / "a", python="/envs/x/bin/python").digest == recipe(tmp_path).digest


def test_a_missing_clone_is_fetched_like_weights(tmp_path):
    (missing,) = missing_weights(recipe(tmp_path))
    assert can_download(missing)
    (tmp_path / "github.com/tianyu0207/RTFM").mkdir(parents=True)
    assert missing_weights(recipe(tmp_path)) == []


def test_other_code_is_left_to_the_model_script(tmp_path):
    with pytest.raises(ConfigError, match="'script'"):
        recipe(tmp_path, code=str(tmp_path))


def test_a_missing_module_has_its_name_for_pip():
    assert f"{shlex.quote(sys.executable)} -m pip install absent," in missing_packages(sys.executable, ("os", "absent"))


def test_a_trainer_of_python_2_is_not_sent_to_pip_in_ours(tmp_path):
    problem = recipe(tmp_path, "Sultani et al.")._software_problem()
    assert "python=2.7" in problem
    assert sys.executable not in problem


def test_every_trainer_is_ranked(tmp_path):
    names = TRAINER_BY_NAME.keys() - {"LaGoVAD"}
    assert len(names) == 18
    assert not [name for name in names if saw_test_labels(recipe(tmp_path, name)._pretraining_caveats)]


@pytest.mark.parametrize(
    ("texts", "keys"),
    [
        ({"lr=1": "lr=2", "epochs=5": "epochs=9"}, 1),  # independent
        ({"lr=1": "lr=2", "lr=2": "lr=3"}, 2),  # the second finds what the first wrote
        ({"lr=1": "lr=2", "lr=10": "lr=30"}, 2),  # both find the same text
        ({"lr=1, wd": "lr=2, wd", "wd=0": "decay=0"}, 2),  # both find a part of it
        ({"Adam": "SGD", "SGD(lr=1": "SGD(lr=2"}, 2),  # the second finds what the first wrote, and what follows
        ({"# ": "", "x=1": "y=2"}, 2),  # a deletion joins its neighbours
    ],
)
def test_the_order_of_edits_is_in_the_key_if_it_matters(tmp_path, texts, keys):
    orders = texts, dict(reversed(texts.items()))
    assert len({recipe(tmp_path, edits={"main.py": each}).digest for each in orders}) == keys


def test_edits_without_an_order_in_the_key_give_one_file_in_either_order():
    random = Random(0)

    def text(shortest, longest):
        return "".join(random.choices("abcd", k=random.randint(shortest, longest)))

    pairs = [{text(1, 3): text(0, 3), text(1, 3): text(0, 3)} for _ in range(3000)]
    independent = [[*texts.items()] for texts in pairs if len(texts) == 2 and not _list_chained(texts)]
    assert len(independent) > 100
    for first, second in independent:
        file = text(500, 500)
        assert file.replace(*first).replace(*second) == file.replace(*second).replace(*first)
