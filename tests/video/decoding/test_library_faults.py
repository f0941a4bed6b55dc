"""A fault of the installation is not remembered as a fault of the video, but damage is."""

from pathlib import Path

import av
import pytest

from features.errors import SourceError
from features.utils.fixed_failures import is_fixed_failure
from features.video.decoding.worker import _error_message
from features.video.scan import ScanCache
from tests.support.lab import Lab, computed, write_video

LIBRARY_ERRORS = [
    TypeError("open() got an unexpected keyword argument 'metadata_errors'"),
    AttributeError("'AVRational' object has no attribute 'as_integer_ratio'"),
    ValueError("numpy.dtype size changed"),
    NotImplementedError(),
    OSError(5, "Input/output error"),
]
VIDEOS_ERRORS = [
    av.InvalidDataError(1094995529, "Invalid data found when processing input"),
    av.ArgumentError(22, "Invalid argument"),
    SourceError("a.mp4: not a video, it has no video stream; replace or remove it"),
]
FLOW = {"features": {"flow": "dis"}, "models": []}


def recorded_by_0_4_0(error):
    return f"a.mp4: cannot be decoded ({type(error).__name__}: {error})"


@pytest.mark.parametrize("error", LIBRARY_ERRORS, ids=repr)
def test_a_librarys_error_is_transient(error):
    message = _error_message(Path("a.mp4"), error)
    assert "cannot be decoded" in message["transient"] and "features doctor" in message["remedy"]
    assert is_fixed_failure(recorded_by_0_4_0(error))


@pytest.mark.parametrize("error", VIDEOS_ERRORS, ids=repr)
def test_damage_is_remembered(error):
    assert not is_fixed_failure(_error_message(Path("a.mp4"), error)["refused"])


@pytest.mark.parametrize(
    "reason",
    [
        "clip: 001.tif cannot be decoded: AttributeError: 'TiffImageFile' object has no attribute 'tile'",
        "a.npy is not a valid array, or is damaged (TypeError: load() got an unexpected keyword argument); copy it",
        "a.json is not a valid file, or is damaged (it contains NaN, which is not a finite number); download it again",
    ],
)
def test_other_readers_are_tried_again(reason):
    assert is_fixed_failure(reason)


@pytest.mark.integration
def test_a_store_that_0_4_0_has_marked(tmp_path):
    lab = Lab(tmp_path)
    write_video(lab.videos / "a.mp4", frames=3)
    lab.plan(**FLOW)
    ScanCache(tmp_path / "store/sources").add_problem(lab.videos / "a.mp4", recorded_by_0_4_0(LIBRARY_ERRORS[0]))
    assert computed(lab.run(**FLOW))["flow"] == ["a"]


@pytest.mark.integration
def test_a_remembered_failure_says_so(tmp_path):
    lab, messages = Lab(tmp_path), []
    lab.videos.mkdir()
    (lab.videos / "a.mp4").write_bytes(b"no video")
    for retry in ("", "", "failed"):
        with pytest.raises(SourceError, match="none of 1 video can be used") as error:
            lab.run(**FLOW, retry=retry)
        messages.append(str(error.value))
    assert ["remembered" in text and "retry=failed" in text for text in messages] == [False, True, False]
    # Snakemake would drop the user's own --config for a second one, and a profile's `config` for any.
    assert "add retry=failed to --config, or on a cluster to the config file" in messages[1]
