"""What each repository is told to save and to read, compared with its code at the named commit."""

import re
import shlex
from pathlib import Path

import pytest
import yaml

from features.exchange.trainers.clips.table import TRAINERS
from features.exchange.trainers.repairs import UNSAFE_LOADING
from tests.exchange.trainers import test_cube_steps, test_pose_trainers
from tests.exchange.trainers.clips.test_clip_layouts import video
from tests.exchange.trainers.exports import printed_steps
from tests.exchange.trainers.test_table import REPOSITORIES

VIDEOS = [
    video(f"{split}_{name}", split, category)
    for split in ("train", "test")
    for name, category in (("fall", "Fall"), ("calm_label_A", "normal"))
]
# Repository -> the file, the text to which the call is attached, and the anomaly scores at that place.
SAVED = {
    "RTFM": ("test_10crop.py", "return rec_auc", "pred"),
    "MGFN": ("test.py", "return rec_auc", "pred"),
    "DeepMIL": ("test.py", "return rec_auc", "pred"),
    "CLIP-TSA": ("test_10crop.py", "return rec_auc", "pred"),
    "UR-DMU": ("ucf_test.py", "auc_score =", "frame_predict"),
    "HL-Net": ("test.py", "return pr_auc", "np.repeat(pred, 16)"),
    "VadCLIP": ("src/ucf_test.py", "ROC1 =", "np.repeat(ap1, 16)"),
    "DSANet": ("src/ucf_test.py", "ROC1 =", "np.repeat(ap1, 16)"),
    "AnomalyCLIP": ("src/models/anomaly_clip_module.py", "f1_scores = {}", "abnormal_scores.cpu().numpy()"),
    "LaGoVAD": ("src/full_length_eval.py", "auroc =", "np.concatenate(_preds)"),
    "AR-Net": ("eval.py", "all_auc_score =", "all_predict_np"),
    "LAD2000": ("eval.py", "all_auc_score =", "all_ano_predict_np"),
    "MIST": ("stage1training/train_MIL_Generator.py", "print('best_AUC", "total_scores"),
    "Sultani et al.": (
        "Test_Anomaly_Detector_public.py",
        "aa=aa[0:-4]",
        "predictions[np.load('../test_segments/' + aa), 0]",
    ),
    "STG-NF": ("train_eval.py", "# Logging and", "-scores"),  # its own are high for normal frames
    "MoCoDAD": ("models/mocodad.py", "(gt,pds)", "pds"),
    "DCMD": ("models/dcmd.py", "(gt,pds)", "pds"),
    "LBR-SPR": ("test.py", "auc = save_", "all_frame_scores"),
    "HF2-VAD": ("utils/eval_utils.py", "return auroc", "preds"),
}
SMOOTHED = {"STG-NF": "stgnf-per-video", "MoCoDAD": "", "DCMD": "", "LBR-SPR": "lbrspr-published", "HF2-VAD": "hf2vad"}
each_repository = pytest.mark.parametrize(("layout", "name"), [(layout, each.name) for layout, each in REPOSITORIES])


def steps_of(layout, name, folder):
    if layout in TRAINERS:
        text = printed_steps(layout, folder, VIDEOS, channels=512)
    elif layout in test_cube_steps.CUBE_TRAINERS:
        text = test_cube_steps.steps(layout, folder)
    else:
        text = test_pose_trainers.steps(name)
    return text.partition(f"To run {name} on")[2].partition("\nTo run ")[0]


@each_repository
def test_it_saves_its_anomaly_scores(layout, name, tmp_path):
    edits = [shlex.split(line)[1:] for line in re.findall(r"(?m)^replace .*", steps_of(layout, name, tmp_path))]
    call = r"np\.save\((?:'scores\.npy'|Results_Path \+ aa), (.*?)\)(?:;|  #|$)"
    assert [(file, old, found[1]) for file, old, new in edits if (found := re.search(call, new))] == [SAVED[name]]


@each_repository
def test_its_entry_says_whether_the_scores_are_smoothed(layout, name, tmp_path):
    text = steps_of(layout, name, tmp_path)
    (entry,) = yaml.safe_load(re.search(r"- \{name: import.*", text)[0])
    assert entry.get("smoothed", False) == (name in SMOOTHED)
    assert "".join(re.findall(r"'protocols: \[(.*)\]'", text)) == SMOOTHED.get(name, "")
    assert "list" not in entry and Path(entry["file"]).is_absolute()


@pytest.mark.parametrize("name", ["VadCLIP", "DSANet"])
def test_it_saves_one_row_of_class_scores_per_clip(name, tmp_path):
    """Both repeat each clip's row 16 times."""
    call = "np.save('class_scores.npy', np.concatenate(element_logits2_stack)[::16]); ROC2 ="
    assert call in steps_of("vadclip", name, tmp_path)


def test_mgfn_is_given_its_lists_and_ground_truth(tmp_path):
    lists = "--rgb-list /out/yard-i3d-train-10crop.list --test-rgb-list /out/yard-i3d-test-10crop.list"
    assert f"python main.py {lists} --gt /out/gt-yard.npy --batch_size 1\n" in steps_of("mgfn", "MGFN", tmp_path)


def test_safe_loading_is_off_only_where_torch_rejects_a_repositorys_own_files():
    assert {each.name for _, each in REPOSITORIES if UNSAFE_LOADING in each.repairs} == {
        "LBR-SPR",
        "HF2-VAD",
        "AnomalyCLIP",
    }
