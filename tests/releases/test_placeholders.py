"""In a release's store, the keys that a colleague planned without the weights make no name ambiguous."""

import shutil

import pytest

import features as package
from features.config.trained.loading import find_training_manifest
from features.errors import NotStored
from features.store.store import Store
from tests.releases.samples import release_samples
from tests.support.one_folder import shell

NAMES = {"clips": "test/walk/clips", "scores": "brightness/scores", "evaluation": "evaluation"}


@pytest.fixture(params=release_samples("placeholders"))
def stored(request, tmp_path, monkeypatch):
    """Kind -> the key of the store's only artifact of that kind. The current folder is no project's."""
    monkeypatch.chdir(shutil.copytree(request.param, tmp_path / "reader"))
    return {file.kind: file.key for file in Store("store").artifacts()}


def test_a_third_reader_gets_the_stored_results(stored, capsys):
    shell(capsys)("pull store videos --store pulled")
    for store in ("store", "pulled"):
        library = package.open(store)
        for kind, name in NAMES.items():
            assert library.locate(f"videos/{name}") == (kind, stored[kind])
        assert find_training_manifest(library, "videos").named["model"] == {"videos/brightness": stored["model"]}

        (video,) = library.inputs("videos", "test")
        with video.open("clips") as clips:
            assert clips.key == stored["clips"]


def test_the_colleague_is_told_that_nothing_is_computed(stored):
    colleague = package.open("store").projects()[0]
    with pytest.raises(NotStored, match="not been computed"):
        package.open("store", colleague).read("videos", "test/walk", "clips")


@pytest.mark.parametrize("command", ["show", "why", "provenance"])
@pytest.mark.parametrize("kind", ["clips", "scores"])
def test_a_name_without_its_video_is_not_called_a_missing_dataset(stored, capsys, command, kind):
    assert "name a video or a model" in shell(capsys)(f"{command} videos/{kind} --store store", status=2)
