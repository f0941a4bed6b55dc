"""`features weights verify`: comparing a sample video's features with reference features."""

import json

import cv2
import numpy as np
import pytest

from features.cli import main
from features.errors import ConfigError, WeightsError
from features.extract.clips.networks.references import (
    REFERENCES,
    SAMPLE_VIDEO,
    ReferenceFeatures,
    compare_features,
    compute_features,
    reference_recipe,
    verify_weights,
)
from features.extract.feature import Machine
from tests.extract.clips.tiny import VIEW


@pytest.fixture
def reference(tmp_path, monkeypatch):
    """A folder with a sample video and the tiny network's reference features for it."""
    monkeypatch.setitem(REFERENCES, "tiny", ReferenceFeatures("tiny.pt", {"backend": "tiny", **VIEW}, "tiny.npz"))
    (tmp_path / "tiny.pt").write_bytes(b"numbers")
    out = cv2.VideoWriter(str(tmp_path / SAMPLE_VIDEO), cv2.VideoWriter.fourcc(*"mp4v"), 25, (64, 48))
    for number in range(9):
        out.write(np.full((48, 64, 3), 20 * number, np.uint8))
    out.release()
    np.savez(tmp_path / "tiny.npz", rgb=np.zeros((2, 9), np.float32))
    np.savez(tmp_path / "tiny.npz", rgb=reference_features(tmp_path))
    return tmp_path


def reference_features(folder) -> np.ndarray:
    return compute_features(folder / SAMPLE_VIDEO, reference_recipe(REFERENCES["tiny"], folder), Machine())


def command(folder, *words):
    return main(["weights", "verify", "tiny", "--weights", str(folder), "--reference", str(folder), *words])


def test_matching_features_pass(reference, capsys):
    assert command(reference) == 0
    assert "tiny: 2 clips, smallest cosine 1.000000, largest difference 0 at a" in capsys.readouterr().out


def test_different_features_fail(reference, capsys):
    np.savez(reference / "tiny.npz", rgb=reference_features(reference) + np.linspace(0, 1, 9, dtype=np.float32))
    assert command(reference, "--json") == 1
    result = json.loads(capsys.readouterr().out)
    assert not result["same"] and result["largest"] == pytest.approx(1, abs=1e-6) and result["cosine"] < 1


def test_clip_count_mismatch_is_reported(reference, capsys):
    np.savez(reference / "tiny.npz", rgb=np.zeros((5, 9), np.float32))
    assert command(reference) == 1
    assert "tiny: 2 clips, but the reference has 5: different recipe or video" in capsys.readouterr().out


@pytest.mark.parametrize(
    ("name", "lost", "error", "message"),
    [
        ("tinny", None, ConfigError, r"no reference for weights 'tinny' \(did you mean 'tiny'\?\)"),
        ("tiny", "tiny.pt", WeightsError, "weights 'tiny.pt' not found in"),
        (
            "tiny",
            SAMPLE_VIDEO,
            ConfigError,
            f"{SAMPLE_VIDEO} does not exist; pass the directory of the reference features",
        ),
        ("tiny", "tiny.npz", ConfigError, "tiny.npz does not exist"),
    ],
)
def test_missing_input_is_reported(reference, name, lost, error, message):
    if lost:
        (reference / lost).unlink()
    with pytest.raises(error, match=message):
        verify_weights(name, reference, reference, Machine())


def test_all_zero_features_can_be_compared():
    assert compare_features("i3d_rgb", np.zeros((1, 4)), np.zeros((1, 4))).largest == 0
