"""A read gives the values that its reader means, and what is shared names no folder."""

import shutil
import subprocess
import sys
from contextlib import chdir
from pathlib import Path

import numpy as np
import pytest

import features
from features.errors import StoreError
from features.store.arrays.unpacked import UnpackedArtifact
from tests.exchange.publish.test_privacy import MARKER, leaks
from tests.support.typed_commands import typed as typed
from tests.support.typed_commands import write_videos

pytestmark = pytest.mark.integration

GAIN = """
import numpy as np

def embed(clips, k=1, file="{file}"):
    return np.full((len(clips), 2), k * np.loadtxt(file))
"""
MEAN = """
class Mean:
    reads = ("clips",)

    def fit(self, videos):
        return {"mean": videos[0].open("clips")["features"][:].mean()}

    def score(self, state, video):
        return video.open("clips")["features"][:].mean((1, 2)) - state["mean"]
"""


@pytest.fixture
def gain(typed, tmp_path_factory):
    """A file outside the project, by which the function in `gain.py` scales its features."""
    file = tmp_path_factory.mktemp(MARKER) / "gain.txt"
    file.write_text("1")
    Path("gain.py").write_text(GAIN.format(file=file))
    write_videos("yard/a")
    return file


def configure(options="", name="c.yaml"):
    clips = f"{{backend: 'gain.py:embed', {options}}}"
    Path(name).write_text(f"{{root: yard, features: {{clips: {clips}}}, models: [], report: table}}")


def read_mean(library):
    return library.read("yard", "a", "clips")["features"][:].mean()


def test_a_colleagues_config_does_not_stand_for_another_of_its_name(typed, gain, tmp_path, tmp_path_factory):
    configure("k: 2")
    typed("run --config-file c.yaml")
    with chdir(tmp_path_factory.mktemp("ben")):
        assert read_mean(features.open(tmp_path / "store", config="c.yaml")) == 2
        configure("k: 2")
        assert read_mean(features.open(tmp_path / "store", config="c.yaml")) == 2
        configure("k: 7")
        with pytest.raises(StoreError, match=f"c.yaml has not run; .* pass --project {tmp_path} "):
            read_mean(features.open(tmp_path / "store", config="c.yaml"))
        assert read_mean(features.open(tmp_path / "store", config="c.yaml", project=tmp_path)) == 2


def test_a_store_stays_open_in_another_folder(typed, gain):
    configure("k: 2")
    typed("run --config-file c.yaml")
    libraries = [features.open("store"), features.open(["store"], config="c.yaml")]
    with chdir(gain.parent):
        assert [*map(read_mean, libraries)] == [2, 2]


def test_an_unpacked_copy_follows_a_replaced_artifact(typed, gain):
    configure()
    for value in (1, 5):
        gain.write_text(str(value))
        shutil.rmtree("store", ignore_errors=True)
        stored = features.compute("yard/a.mp4", clips="gain.py:embed")["clips"]
        with stored, UnpackedArtifact(stored.address, Path("unpacked")) as unpacked:
            assert np.unique(unpacked["features"][:]).tolist() == [value]
    assert len({file.name.partition(".")[0] for file in Path("unpacked").rglob("*.npy")}) == 1


@pytest.mark.parametrize("options", ["", "file: {gain}", "files: [{gain}]", "files: ['{gain.parent}/*.txt']"])
@pytest.mark.parametrize("portable", ["", "--portable"])
def test_a_published_set_names_no_folder(typed, gain, options, portable):
    configure(options.format(gain=gain))
    typed("run --config-file c.yaml")
    typed(f"publish set yard {portable}")
    assert leaks(Path("store")) and leaks(Path("set")) == []

    published, stored = features.open("set"), features.open("store")
    assert published.key("yard", "a", "clips") == stored.key("yard", "a", "clips") and read_mean(published) == 1
    typed("verify --store set")


def test_new_videos_are_not_scored_with_another_feature_than_the_training_had(typed, gain):
    def train(options):
        clips = f"{{backend: 'gain.py:embed', {options}}}"
        Path("c.yaml").write_text(f"{{root: v, features: {{clips: {clips}}}, models: 'm.py:Mean', report: table}}")
        typed("run --config-file c.yaml")

    write_videos("v/train/a", "v/test/b", "new/c")
    Path("m.py").write_text(MEAN)
    train("")
    gain.write_text("5")
    assert "restore it, or train c.yaml again" in typed("score new --model c.yaml", status=2)
    assert "restore it, or train c.yaml again" in typed("watch new/c.avi --model c.yaml --threshold 1", status=2)
    assert "gain.txt changed" in typed("plan --json --config-file c.yaml", status=2)
    train(f"files: {gain}")
    typed("score new --model c.yaml")
    assert np.unique(features.open("store").read_named("new/mean", "scores")["scores"][:]).tolist() == [0]


def test_later_runs_on_the_same_videos_keep_the_normal_ones(typed):
    def train(options):
        typed(f"run yard --name lobby {options} report=table")
        library = features.open("store")
        return library.videos("lobby"), library.named_key("lobby/unusual", "model")

    write_videos("yard/a", "quiet/n")
    with_normal = train("--normal quiet --config")
    assert with_normal[0] == ["normal/n", "a"]
    assert train("--config") == with_normal
    assert train("--config dataset.normal=null")[0] == ["a"]


def test_scoring_names_a_model_that_failed_in_the_training_run(typed, gain, caplog):
    write_videos("v/train/a", "v/test/b", "new/c")
    Path("m.py").write_text(
        f"{MEAN}\nclass Broken(Mean):\n    def fit(self, videos):\n        raise ValueError('no')\n"
    )
    models = "['m.py:Broken', 'm.py:Mean']"
    Path("c.yaml").write_text(f"{{root: v, features: {{clips: 'gain.py:embed'}}, models: {models}, report: table}}")
    command = [Path(sys.executable).with_name("features"), "run", "--config-file", "c.yaml", "--cores", "1"]
    assert subprocess.run(command, capture_output=True, check=False).returncode == 1
    output = typed("score new --model c.yaml")
    assert "they failed in the run of c.yaml: broken" in output + caplog.text
