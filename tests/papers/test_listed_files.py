"""Every shipped config plans on only the files that its own error lists, and no archive is needed twice."""

import json
import shlex
import shutil
from pathlib import Path

import pytest

from features.config.schema import read_config_keys
from tests.papers.downloads import dataset_of
from tests.papers.trees import TREES
from tests.support.paths import PROJECT
from tests.support.shipped import shipped_configs

pytestmark = pytest.mark.integration
SHIPPED = [(path.stem,) for path in shipped_configs() if read_config_keys(path)["dataset"] not in ("folder", "plaza")]
GUIDE = [
    shlex.split(row["command"]) for row in json.loads((PROJECT / "bench/results/reproduce.json").read_text())["rows"]
]
OTHERS = [
    ("unusual-poses", "dataset=poselift"),
    ("unusual-poses", "dataset=njust"),
    ("unusual-poses", "dataset={name: trajectories, part: avenue}"),
    ("unusual", "dataset=ubnormal"),
]
EXPERIMENTS = sorted({*SHIPPED, *OTHERS, *((words[3], *words[5:]) for words in GUIDE)})


def flow_of(dataset):
    return "unusual", f"dataset={TREES[dataset][0]}", "features={flow: dis}", "models=[]"


@pytest.mark.parametrize("experiment", EXPERIMENTS, ids=" ".join)
def test_the_listed_files_are_enough(follow_error, experiment):
    assert follow_error(*experiment)


@pytest.mark.parametrize("step", [1, -1])
@pytest.mark.parametrize(
    "splits",
    [
        ("shanghaitech", "shanghaitech-hr", "shanghaitech-weak", "lad2000-shanghaitech"),
        ("shanghaitech-hr", "shanghaitech", "shanghaitech-weak"),
        ("ucsdped2", "lad2000-ucsdped2"),
        ("avenue", "lad2000-avenue"),
        ("ucf_crime", "lad2000-ucf_crime"),
    ],
    ids=" ".join,
)
def test_the_splits_of_an_archive_share_one_download(follow_error, splits, step):
    listed = [source for dataset in splits[::step] for source in follow_error(*flow_of(dataset))]
    assert len(listed) == len(set(listed))


def test_a_splits_own_folder_and_the_root_come_before_a_shared_one():
    for folder in ("data/shanghaitech", "data/shanghaitech-hr"):
        Path(folder).mkdir(parents=True)
        assert dataset_of(*flow_of("shanghaitech-hr")).root == Path(folder)
        assert dataset_of(*flow_of("shanghaitech-hr"), "root=mine").root == Path("mine")


def test_lad_takes_the_publishers_videos_from_a_folder_that_anomalib_has_used(follow_error):
    follow_error(*(experiment := flow_of("lad2000-shanghaitech")))
    before, videos = dataset_of(*experiment).videos(), next(Path("data").rglob("training/videos"))
    shutil.copytree(videos, videos.with_name("converted_videos"))
    assert dataset_of(*experiment).videos() == before
