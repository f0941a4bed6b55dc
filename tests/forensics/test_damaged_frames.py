"""The audit aligns labels with scores that leave out an undecodable frame, as the run does."""

import json

import numpy as np
from PIL import Image

from features.cli import main


def test_scores_without_a_damaged_frame_are_evaluated(tmp_path, capsys):
    labels = (np.arange(20) >= 10).astype(np.int8)
    (tmp_path / "data/labels/test").mkdir(parents=True)
    for name in "ab":
        (folder := tmp_path / "data/test" / name).mkdir(parents=True)
        np.save(tmp_path / f"data/labels/test/{name}.npy", labels)
        for number in range(20):
            Image.fromarray(np.full((32, 32), number + ord(name), np.uint8)).save(folder / f"{number:03d}.tif")
    (damaged := folder / "005.tif").write_bytes(damaged.read_bytes()[:20])
    np.savez(tmp_path / "scores.npz", a=labels + 0.5, b=np.delete(labels, 5) + 0.5)
    main(["audit", str(tmp_path / "scores.npz"), "--dataset", "folder", "--root", str(tmp_path / "data"), "--json"])
    result = json.loads(capsys.readouterr().out)
    assert (result["videos"], result["frames"], result["abnormal_frames"]) == (2, 39, 20)
    assert result["scorers"][0]["figures"]["micro_auc"]["value"] == 1
