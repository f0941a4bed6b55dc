"""A mock of UCF-Crime that has only feature files."""

import numpy as np

from features.config.schema import read_config


def ucf_crime(folder, shape, models, videos=32):
    """Write a UCF-Crime of feature files with this shape, and return its config."""
    train = [f"{kind}{number:03}_x264" for kind in ("Abuse", "Normal_Videos") for number in range(videos)]
    (folder / "features").mkdir()
    for name in [*train, "Normal_Videos_900_x264"]:
        np.save(folder / "features" / f"{name}_i3d.npy", np.ones(shape, np.float32))
    (folder / "Anomaly_Train.txt").write_text("".join(f"{name}.mp4\n" for name in train))
    (folder / "Temporal_Anomaly_Annotation.txt").write_text("Normal_Videos_900_x264.mp4  Normal  -1  -1  -1  -1\n")
    clips = {"backend": "import", "provenance": "rtfm-ucf"}
    places = {"root": folder, "store": folder / "store", "work": folder / "work"}
    return read_config(
        {"dataset": "ucf_crime", **places, "device": "cpu", "features": {"clips": clips}, "models": models}
    )
