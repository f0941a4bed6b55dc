"""Input that could give a wrong result is rejected, or read in the one way that is right."""

import json
import re
import shutil
from pathlib import Path

import numpy as np
import pytest

import features
from tests.support.image_folders import image_folder
from tests.support.lab import write_video
from tests.support.typed_commands import typed as typed
from tests.support.typed_commands import write_videos

pytestmark = pytest.mark.integration
EVENT = np.arange(16) // 4 == 1
STILL = """
import numpy as np

class Still:
    reads = ("motion",)

    def fit(self, videos):
        return {}

    def score(self, state, video):
        return np.arange(video.frames, dtype=float)
"""


def configure(text, name="config.yaml", root="v"):
    Path(name).write_text(f"{{root: {root}, report: table, device: cpu, {text}}}", encoding="utf-8")


def write_labels(*names):
    Path("v/labels").mkdir()
    np.savez("v/labels/gt.npz", **dict.fromkeys(names, EVENT))


@pytest.mark.parametrize(("trained", "scored"), [("files", "images"), ("images", "files")])
def test_a_model_of_motion_needs_both_rates_or_none(typed, trained, scored):
    write_videos("files/train/a", "files/test/b")
    for seed, name in enumerate(("images/train/a", "images/test/b")):
        image_folder(Path(name), seed)
    Path("still.py").write_text(STILL)
    configure("features: {motion: dis}, models: still.py:Still", root=trained)
    typed("run")
    shutil.rmtree("store/sources")  # as in a copy of the model
    for root, status in ((trained, 0), (scored, 2)):
        configure("learned: config.yaml", "new.yaml", f"{root}/test")
        assert ("without a frame rate" in typed("plan --config-file new.yaml", status)) == bool(status)


@pytest.mark.parametrize(("twin", "status"), [("other", 2), ("longer", 0), ("copy", 0)])
def test_bare_names_must_fit_one_part_of_the_dataset(typed, twin, status):
    write_videos("v/test/0", "v/val/0")
    if twin == "copy":
        shutil.copy("v/test/0.mp4", "v/val/0.mp4")
    elif twin == "longer":
        write_video(Path("v/val/0.mp4"), 17)
    write_labels("test/0")
    np.savez("bare.npz", **{"0": EVENT + np.arange(16) / 99})
    np.savez("full.npz", **{"test/0": EVENT + np.arange(16) / 99})
    configure("features: {frames: native}, models: [{name: import, file: bare.npz}]")
    assert ("fit both test/0 and val/0" in typed("audit bare.npz --config-file config.yaml", status)) == bool(status)
    typed("audit full.npz --config-file config.yaml")


def test_a_list_takes_the_names_that_the_audit_suggests(typed):
    write_videos("v/test/cam 2", "v/test/door")
    Path("v/labels").mkdir()
    np.savez("v/labels/gt.npz", **{"cam 2": EVENT, "door": EVENT[::-1]})
    np.save("row.npy", np.r_[EVENT, EVENT[::-1]] + np.arange(32) / 99)
    configure("features: {frames: native}, models: [{name: import, file: row.npy, list: order.txt}]")
    Path("order.txt").touch()
    refusal = typed("audit row.npy --config-file config.yaml", status=2)
    Path("order.txt").write_text(re.search("such as (.*?), or", refusal)[1].replace(", ", "\n"))

    audit = json.loads(typed("audit row.npy --config-file config.yaml --list order.txt --json"))
    assert audit["scorers"][0]["figures"]["micro_auc"]["value"] == 1
    assert next(row for row in features.run("config.yaml").rows if row["model"] == "import")["micro_auc"] == 1


def test_an_audit_rejects_labels_with_another_rate_than_the_videos_beside_them(typed):
    write_videos("v/a")
    Path("v/labels").mkdir()
    intervals = {"unit": "seconds", "fps": 7, "videos": {"a": {"frames": 16, "abnormal": [[0.2, 0.4]]}}}
    Path("v/labels/intervals.json").write_text(json.dumps(intervals))
    np.savez("s.npz", a=np.arange(16.0))
    assert "states 7 fps" in typed("audit s.npz --ground-truth v/labels", status=2)


def test_stored_boxes_that_an_import_would_reject_stop_the_run(typed, monkeypatch):
    write_videos("v/a")
    configure("features: {boxes: {backend: import, files: ./boxes.npz}}, models: []")
    np.savez("boxes.npz", a_boxes=[[20, 20, 4, 6]] * 16, a_offsets=np.arange(17))
    with monkeypatch.context() as released:
        released.setattr("features.extract.boxes.imported.require_pixel_corners", lambda *_: None)
        typed("run")
    assert "reversed corners" in typed("run", status=2)

    np.savez("boxes.npz", a_boxes=[[20, 20, 24, 26]] * 16, a_offsets=np.arange(17))
    typed("run")
    typed("plan")


def test_no_layout_takes_a_line_break(typed):
    write_videos("v/train/normal/a\nb", "v/train/abnormal/c", "v/test/normal/d")
    configure("features: {clips: 'idea.py:one'}, models: []")
    typed("run")
    for layout in ("rtfm", "arnet"):
        assert "line break" in typed(f"export clips --layout {layout} --out out", status=2)
    assert not Path("out").exists()


def test_seeds_share_a_row_under_each_form_of_a_label(typed):
    write_videos("v/test/a")
    write_labels("test/a")
    for seed in (0, 1):
        np.savez(f"{seed}.npz", a=np.arange(16.0) % (9 + seed))
    for label in ("e\u0301te\u0301", "\xe9t\xe9"):
        entry = f"{{name: import, label: {label}, file: '{{seed}}.npz', seeds: [0, 1]}}"
        configure(f"features: {{frames: native}}, models: [{entry}]")
        assert f"{label}, 2 seeds" in typed("run")
        assert [row["model"] for row in features.run("config.yaml").rows].count(label) == 1


def test_a_list_alone_can_name_videos_whose_names_end_in_numbers(typed):
    truth = np.r_[EVENT, EVENT[::-1], np.zeros(8)]
    np.save("gt.npy", truth)
    np.save("row.npy", truth + np.arange(40) / 99)
    Path("order.txt").write_text("cam 1 16\ncam 2 16\ncam 8\n")
    audit = json.loads(typed("audit row.npy --ground-truth gt.npy --list order.txt --json"))
    assert audit["scorers"][0]["figures"]["micro_auc"]["value"] == 1
