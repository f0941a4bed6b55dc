"""The index of precomputed files gives the matches of release 0.13.0, which compares each video with every namesake."""

import random
import re
import subprocess
from pathlib import Path
from types import ModuleType

import pytest

from features.datasets.precomputed.folder_index import FolderIndex
from features.datasets.precomputed.matching import PrecomputedFiles
from features.errors import ConfigError
from tests.support.releases import git

FOLDERS = ("train", "test", "cam1", "cam2", "day")
NAMES = ("v", "v_1", "w")
ENDINGS = {
    "poses": (".json", "_alphapose_tracked_person.json", "/alphapose-results.json", "/1.csv"),
    "clips": (".npy", "_i3d.npy", "__0.npy", "__1.npy", "_1.npy", "_rgb.npy", "_flow.npy", "_swin.npy"),
    "flow": (".npy", "/flow_x_00001.jpg", "/0.npy", "/0.jpg"),
}


@pytest.fixture(scope="module")
def released():
    try:
        source = git("show", "bf6d7eb0:features/datasets/precomputed/matching.py")
    except OSError, subprocess.CalledProcessError:
        pytest.skip("release 0.13.0 is not in the Git history")
    module = ModuleType("released_matching")
    exec(re.sub(rb"(?m)(^from features[\w.]*\.)_", rb"\1", source), vars(module))  # its helpers have underscores
    return module.PrecomputedFiles


def random_name(generator, folders):
    return "/".join([*generator.choices(folders, k=generator.randint(0, 3)), generator.choice(NAMES)])


def outcome(files, video):
    try:
        return files.of(video)
    except ConfigError as error:
        return str(error)


@pytest.mark.integration
@pytest.mark.parametrize("role", ENDINGS)
def test_matches_and_errors_are_those_of_the_release(released, tmp_path, role):
    generator = random.Random(role)
    kinds = set()
    for trial in range(150):
        root = tmp_path / str(trial) / generator.choice(["files", "test"])
        endings = generator.sample(ENDINGS[role], generator.randint(1, 3))
        for _ in range(generator.randint(1, 10)):
            file = root / (random_name(generator, (*FOLDERS, "other")) + generator.choice(endings))
            file.parent.mkdir(parents=True, exist_ok=True)
            file.touch()
        if generator.random() < 0.2:
            (root / "linked").symlink_to(file.parent)

        videos = [random_name(generator, FOLDERS) for _ in range(generator.randint(0, 6))]
        old, new = released(role, root, videos), PrecomputedFiles(role, root, videos)
        assert new.entries == old.entries
        for video in (*videos, random_name(generator, FOLDERS)):
            expected = outcome(old, video)
            assert outcome(new, video) == expected, (trial, video)
            kinds.add((type(expected), bool(expected)))
    assert kinds == {(list, True), (list, False), (str, True)}


class CountedFolder(str):
    """A folder name that counts how often it is hashed or compared."""

    uses = 0

    def __hash__(self):
        CountedFolder.uses += 1
        return super().__hash__()

    def __eq__(self, other):
        CountedFolder.uses += 1
        return super().__eq__(other)


def test_a_lookup_does_not_grow_with_the_namesakes():
    def work_of_lookup(size):
        index = FolderIndex()
        for camera in range(size):
            for day in range(size):
                index.add("video", Path(f"{camera}/{day}"), map(CountedFolder, ["all", f"cam{camera}", f"day{day}"]))
        CountedFolder.uses = 0
        assert index.nearest("video", map(CountedFolder, ["day2", "all", "cam1"])) == [Path("1/2")]
        return CountedFolder.uses

    assert work_of_lookup(30) == work_of_lookup(3)
