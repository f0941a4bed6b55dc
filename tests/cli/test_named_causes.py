"""A message names the cause of a failure, not only its effect."""

import io
import re
from pathlib import Path

import av
import numpy as np
import pytest

import features
from tests.support.typed_commands import typed as typed
from tests.support.typed_commands import write_videos

UNDECODABLE_KEYFRAME = b"\0\0\1\x65\x88\x01\xff\xff"  # it refers to a parameter set that does not exist


def write_labels(row):
    Path("v/labels").mkdir()
    Path("v/labels/t.csv").write_text(f"Video,Start,End\n{row}\n")


@pytest.mark.integration
@pytest.mark.parametrize(
    "settings", ["models: [rtfm]", "models: [], dataset: {name: folder, scored: validation, holdout: 0.5}"]
)
def test_a_faulty_table_is_named_before_the_missing_labels(typed, settings):
    write_videos("v/train/a", "v/train/b", "v/test/c")
    write_labels("deleted,0:00,0:01")
    Path("config.yaml").write_text(f"{{root: v, features: {{clips: 'idea.py:one'}}, {settings}}}")
    assert re.search(r"t.csv row 2.*'deleted'", typed("plan", status=2))


@pytest.mark.integration
def test_weights_without_a_backend_are_marked_before_and_after_their_download(typed):
    import torch

    from features.errors import WeightsError
    from features.extract.runtime.networks import load_parameters

    name, note = "FlowNet2-S_checkpoint.pth.tar", "no built-in backend loads it"
    assert typed("weights ls").count(note) == 8 and note not in typed("weights ls FlowNet2_")
    write_videos("v/test/a")
    Path("config.yaml").write_text(
        f"{{root: v, features: {{flow: {{backend: flownet2, weights: {name}}}}}, models: []}}"
    )
    assert note in typed("plan")
    with pytest.raises(WeightsError, match=note):
        load_parameters(torch.nn.Linear(1, 1), {}, name, "FlowNet2")


def raw_h264(width, height):
    """Encode two seconds. Like a browser's recording, such a stream states no length."""
    with av.open(data := io.BytesIO(), "w", "h264") as container:
        stream = container.add_stream("libx264", rate=25, width=width, height=height)
        for level in range(50):
            container.mux(
                stream.encode(av.VideoFrame.from_ndarray(np.full((height, width, 3), level, np.uint8), "rgb24"))
            )
        container.mux(stream.encode())
    return data.getvalue()


@pytest.mark.integration
@pytest.mark.parametrize(("split", "status"), [("test", 0), ("train", 1)])
@pytest.mark.parametrize(
    ("name", "text"),
    [
        ("t.csv", "Video,Start,End\na,0:03,0:03.5\nb,0:00.2,0:00.4\n"),
        ("t.csv", "Video,Start frame,End frame\na,40,70\nb,5,9\n"),
        (
            "intervals.json",
            '{"first_frame": 0, "last_included": true, "videos": {"a": {"abnormal": [[40, 70]]}, '
            '"b": {"abnormal": [[5, 9]]}}}',
        ),
    ],
    ids=["times", "frames", "json"],
)
def test_a_range_in_the_lost_part_of_a_video_costs_only_that_video(typed, split, status, name, text):
    write_videos("v/test/b", "v/train/c")
    Path(f"v/{split}/a.h264").write_bytes(raw_h264(64, 48) + UNDECODABLE_KEYFRAME)
    Path("v/labels").mkdir()
    Path("v/labels", name).write_text(text)
    Path("config.yaml").write_text("{root: v, features: {clips: 'idea.py:one'}, models: [], report: table}")
    screen = " ".join(typed("run", status).split())
    assert re.search(f"{split}/a.*only partly usable", screen)
    assert ("Nothing failed" in screen, "failure" in screen) == (status == 0, status == 1)
    assert "Micro AUC" in Path("work/summary.txt").read_text()


@pytest.mark.integration
def test_a_recording_that_changes_size_is_read_whole(typed):
    Path("v/test").mkdir(parents=True)
    Path("v/test/a.h264").write_bytes(raw_h264(64, 48) + raw_h264(128, 72))
    write_labels("a,0:03,0:03.5")
    Path("config.yaml").write_text("{root: v, features: {frames: lossless}, models: []}")
    assert "partly usable" not in typed("run")
    frames = features.open("store").read("v", "test/a", "frames")["frames"][:]
    assert frames.shape == (100, 48, 64, 3)
    np.testing.assert_allclose(frames.mean((1, 2, 3)), [*range(50)] * 2, atol=4)


@pytest.mark.integration
def test_a_run_without_features_names_an_unreadable_video(typed):
    write_videos("v/test/a")
    Path("v/test/bad.avi").write_bytes(b"x" * 999)
    Path("config.yaml").write_text("{root: v, features: {}, models: [], report: table}")
    for _ in range(2):
        output = typed("run", status=1)
        assert "test/bad" in output and "Nothing failed" not in output
