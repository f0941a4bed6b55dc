"""A single video whose name is not UTF-8, as after unpacking an archive from Windows."""

from argparse import Namespace

import pytest

from features.cli.shared.running.run_setup import location_keys
from features.datasets.discovery.videos import videos_by_id
from features.errors import ConfigError


@pytest.fixture
def video(tmp_path):
    path = tmp_path / "caf\udce9.mp4"
    try:
        path.write_bytes(b"video")
    except OSError:
        pytest.skip("the file system allows only UTF-8")
    return path


def test_it_has_the_same_id_as_in_its_folder(video):
    assert videos_by_id(video) == videos_by_id(video.parent) == {r"caf\xe9": video}


def test_a_run_asks_for_another_name(video):
    with pytest.raises(ConfigError, match="rename it"):
        location_keys(Namespace(), video, None)
