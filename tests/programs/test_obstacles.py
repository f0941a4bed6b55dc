"""What would stop a training is said before any video is indexed, and an ordinary dataset is never refused."""

import shutil
import sys
from pathlib import Path

import pytest
import yaml

from features.cli import main
from features.errors import ConfigError
from features.exchange.trainers.layouts import TRAINER_BY_NAME
from features.extract.pretrained.weights import allow_missing_weights
from features.pipeline.checks.trainers import trainer_problems
from features.pipeline.commands.weights_prompt import get_missing_weights
from features.pipeline.planning.run_loader import open_run
from tests.programs.project import EVENTS, OWN, REPOSITORY

pytestmark = pytest.mark.integration

POSES = {"boxes": "yolo", "poses": "rtmpose", "tracks": "bytetrack"}
CUBES = {"flow": {"backend": "dis", "pairing": "hf2vad"}, "boxes": "motion", "cubes": "hf2vad"}


def problems(project, trainer, features=None, **options):
    """Return the problems of the dataset, without those of the packages."""
    changes = {"features": features} if features else {}
    with allow_missing_weights():
        run = open_run(project.config(models=[REPOSITORY | {"trainer": trainer, **options}], **changes))
    return " ".join(trainer_problems(run, in_this_environment=False))


def test_every_trainer_takes_a_dataset_that_suits_it(project):
    special = {
        "AnomalyCLIP": {"clips": "anomalyclip"},
        "LBR-SPR": {"flow": {"backend": "dis", "pairing": "lbrspr"}, "boxes": "motion", "cubes": "lbrspr"},
    }
    usual = {"clips": {"clips": "vadclip"}, "poses": POSES, "cubes": CUBES}
    for name in TRAINER_BY_NAME.keys() - {"LaGoVAD", "HL-Net"}:
        kind = TRAINER_BY_NAME[name].kind
        options = {"crop": 0} if kind == "clips" else {}
        assert problems(project, name, special.get(name, usual[kind]), **options) == "", name


@pytest.mark.parametrize(
    ("trainer", "features", "events", "message"),
    [
        ("HL-Net", None, {}, "exactly the normal videos must contain _label_A"),
        ("RTFM", None, {"train/slip": None}, "the training split has 0 and 2"),
        ("RTFM", {"clips": {"backend": "embed.py:embed", "stride": 8}}, {}, "not consecutive clips of 16 frames"),
        ("VadCLIP", {"clips": "i3d"}, {}, "have 512 channels, but these have 1024"),
        ("AnomalyCLIP", None, {}, "one vector per frame"),
        ("AR-Net", {"clips": "rtfm"}, {}, "crop: 0 in a model's entry"),
        ("STG-NF", POSES, {"train/calm": (0, 9)}, "it needs normal training videos"),
        ("MoCoDAD", POSES, {"test/corridor": (0, 47), "test/fall": (0, 47)}, "both normal and abnormal test frames"),
        ("LBR-SPR", CUBES, {}, "set cubes: lbrspr"),
    ],
)
def test_a_dataset_that_a_trainer_cannot_take(project, trainer, features, events, message):
    project.label(EVENTS | events)
    assert message in problems(project, trainer, features)


def test_a_crop_that_the_clips_lack(project):
    assert "10 crops, so 'crop: 10' is out of range" in problems(project, "RTFM", {"clips": "rtfm"}, crop=10)


def test_plan_names_packages_clones_and_clip(project, capsys, monkeypatch):
    monkeypatch.setenv("HOME", str(project.folder))
    Path(OWN["code"], "main.py").write_text("import absent_package\n")
    models = [OWN, REPOSITORY | {"trainer": "DSANet", "python": "no/python"}]
    config = project.config(models=models).model_dump(mode="json", exclude_defaults=True)
    Path("config.yaml").write_text(yaml.safe_dump(config))
    assert main(["plan"]) == 0
    printed = capsys.readouterr().out
    assert f"{sys.executable} -m pip install absent_package" in printed
    assert "no/python does not run" in printed
    assert "github.com/lessiYin/DSANet" in printed and "ViT-B-16.pt" in printed


def test_a_copy_of_the_code_without_its_history(project):
    shutil.rmtree("weights/github.com/mock/RTFM/.git")
    assert "put a clone of https://github.com/mock/RTFM there" in problems(project, "RTFM")


def test_nothing_is_downloaded_for_a_trainer_that_cannot_run(project):
    run = open_run(project.config(models=[REPOSITORY | {"trainer": "HL-Net"}]))
    with pytest.raises(ConfigError, match="HL-Net cannot run on this dataset"):
        get_missing_weights(run, agreed=False)


def test_a_stored_training_needs_no_packages(project):
    project.run(models=[OWN])
    assert trainer_problems(open_run(project.config(models=[OWN | {"python": "no/python"}]))) == []


def test_folds_are_refused(project):
    with pytest.raises(ConfigError, match="in one command; remove 'folds'"):
        open_run(project.config(models=[OWN | {"folds": 2}]))
