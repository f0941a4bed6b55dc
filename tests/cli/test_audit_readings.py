"""`features audit` on what trainers save: it gives their own AUC, or it says what it had to assume."""

import json
from pathlib import Path

import numpy as np
import pytest

from features.cli import main
from tests.forensics.saved_scores import (
    ABNORMAL_FIRST,
    AS_TEXT,
    AT_10_FPS,
    FORMS,
    VIDEOS,
    Form,
    labels_of,
    scores_of,
    write_dataset,
)


@pytest.fixture(scope="module")
def root(tmp_path_factory):
    root = tmp_path_factory.mktemp("audit") / "videos"
    write_dataset(root)
    return root


@pytest.fixture
def audit(root, tmp_path, monkeypatch, capsys):
    monkeypatch.chdir(tmp_path)
    Path("native.yaml").write_text(json.dumps({"root": str(root)}))
    Path("sampled.yaml").write_text(json.dumps({"root": str(root), "features": {"frames": {"fps": 10}}}))

    def run(*words, file, **options):
        flags = [f"--{name.replace('_', '-')}={value}" for name, value in options.items()]
        code = main(["audit", file, *flags, *words])
        captured = capsys.readouterr()
        return captured.err if code == 2 else captured.out

    return run


def auc_and_warnings(out):
    result = json.loads(out)
    return result["scorers"][0]["figures"]["micro_auc"]["value"], [each["name"] for each in result["warnings"]]


@pytest.mark.parametrize(("config", "step"), [("native", 1), ("sampled", AT_10_FPS), ("sampled", 1)])
@pytest.mark.parametrize("form", FORMS.values(), ids=list(FORMS))
def test_the_audit_gives_the_trainers_own_auc(audit, form, config, step):
    out = audit("--json", config_file=f"{config}.yaml", **form.save(step))
    assert auc_and_warnings(out) == (pytest.approx(form.own_auc(step), abs=1e-12), [])
    assert json.loads(out)["dataset"] == ("videos (sampled frames)" if step > 1 else "videos")
    assert not Path("store").exists()


@pytest.mark.parametrize("form", [form for form in FORMS.values() if form.order and form.tail])
def test_the_list_and_ground_truth_of_an_export_suffice(audit, form):
    np.save("gt.npy", np.concatenate([form.on_frames(name, AT_10_FPS)[1] for name in form.order]))
    out = audit("--json", ground_truth="gt.npy", **form.save(AT_10_FPS))
    assert auc_and_warnings(out) == (pytest.approx(form.own_auc(AT_10_FPS)), [])


@pytest.mark.parametrize("form", FORMS.values(), ids=list(FORMS))
def test_sampled_scores_do_not_pass_for_those_of_all_frames(audit, form):
    out = audit(config_file="native.yaml", **form.save(AT_10_FPS))
    assert out.startswith("features audit: ")


def test_a_start_that_sampled_scores_do_not_have_is_not_explained_by_all_frames(audit):
    assert "pass a smaller --scores-from" in audit(config_file="sampled.yaml", scores_from=4, **Form().save(AT_10_FPS))


def test_alarms_count_time_at_the_sampled_rate(audit):
    for step, seconds in ((1, 15.9), (AT_10_FPS, 16.0)):
        out = audit("--json", config_file="sampled.yaml", fps=25, **Form().save(step))
        assert f"in {seconds} s of normal test videos" in json.loads(out)["alarms"]["rule"]


@pytest.mark.parametrize("truth", [{"config_file": "native.yaml"}, {"ground_truth": "labels.npz"}])
def test_a_row_needs_a_list(audit, truth):
    np.savez("labels.npz", **{name: labels_of(name, 1) for name in VIDEOS})
    assert "pass --list" in audit(file=Form(tuple(VIDEOS)).save(1)["file"], **truth)


@pytest.mark.parametrize(("config", "step"), [("native", 1), ("sampled", AT_10_FPS)])
@pytest.mark.parametrize("listed", [Form(AS_TEXT, "drop"), Form(AS_TEXT, "repeat")], ids=["drop", "repeat"])
@pytest.mark.parametrize("form", [form for form in FORMS.values() if form.order and form.tail])
def test_a_list_that_counts_other_clips_than_the_row_is_named(audit, form, listed, config, step):
    other = Path(listed.save(step)["list"]).rename("other.csv")
    out = audit("--json", config_file=f"{config}.yaml", **form.save(step) | {"list": other})
    assert out.startswith("features audit: ") or form.tail == listed.tail


def test_a_single_video_has_no_order(audit):
    np.save("Robbery2.npy", scores_of("Robbery2", 1))
    assert auc_and_warnings(audit("--json", file="Robbery2.npy", config_file="native.yaml"))[1] == []


@pytest.mark.parametrize("name", ["urdmu", "rtfm", "mocodad"])
def test_the_counts_of_a_list_are_not_taken_for_a_benchmarks_lengths(audit, root, name):
    Path("ucf").mkdir()
    entries = []
    for video, (frames, start, stop) in VIDEOS.items():
        Path(f"ucf/{video}.mp4").symlink_to(root / "test" / f"{video}.mp4")
        intervals = [[start + 1, stop]] if stop else []
        entries.append(
            {"name": video, "class": "Robbery" if stop else "Normal", "intervals": intervals, "frames": frames}
        )
    Path("ucf/test_annotation.json").write_text(json.dumps(entries))
    Path("ucf/Anomaly_Train.txt").write_text("Abuse/Abuse001_x264.mp4\n")
    Path("ucf.yaml").write_text("{dataset: ucf_crime, root: ucf, features: {frames: {fps: 10}}}")
    form = FORMS[name]

    out = audit("--json", config_file="ucf.yaml", **form.save(AT_10_FPS))
    assert auc_and_warnings(out) == (pytest.approx(form.own_auc(AT_10_FPS)), [])
    out = audit("--json", dataset="ucf_crime", root="ucf", **form.save(1))
    assert auc_and_warnings(out) == (pytest.approx(form.own_auc(1)), [])
    out = audit("--json", dataset="ucf_crime", root="ucf", **Form(ABNORMAL_FIRST).save(2))
    assert out.startswith("features audit: ")

    Path("ucf/Normal_Videos_10.mp4").unlink()
    out = audit("--json", config_file="ucf.yaml", **form.save(1))
    assert auc_and_warnings(out) == (pytest.approx(form.own_auc(1)), ["videos not read"])
