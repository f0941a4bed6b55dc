"""The steps of RTFM, MGFN, UR-DMU, DeepMIL, CLIP-TSA and HL-Net carry the export's numbers, and only those needed."""

from dataclasses import replace

import pytest

from tests.exchange.trainers.clips.test_clip_layouts import video
from tests.exchange.trainers.exports import printed_steps, replacements, training_videos

SMALL = training_videos(abnormal=3, normal=5)


def command(text):
    return next(line.strip() for line in text.splitlines() if line.strip().startswith("python "))


def test_rtfm_gets_copies_since_it_ignores_its_options(tmp_path):
    text = printed_steps("rtfm", tmp_path, SMALL, crops=2)
    assert "cp ../yard-i3d-train-10crop.list list/shanghai-i3d-train-10crop.list" in text
    assert "cp ../gt-yard.npy list/gt-sh.npy" in text
    assert command(text) == "python main.py --feature-size 24 --batch-size 3"
    assert {"[:63]": "[:3]", "[63:]": "[3:]", "batch_size*10": "batch_size*2"}.items() <= replacements(text).items()
    assert "cp /out/gt-yard.csv order.csv" in text


@pytest.mark.parametrize(
    ("layout", "abnormal", "normal", "crops", "channels", "expected"),
    [
        ("rtfm", 63, 175, 10, 2048, ["return rec_auc"]),
        ("mgfn", 810, 800, 10, 2048, ["args.batch_size, shuffle=False", "return rec_auc"]),
        ("deepmil", 810, 800, 10, 4096, ["return rec_auc"]),
        ("cliptsa", 810, 800, 1, 512, ["return rec_auc"]),
        ("urdmu", 810, 800, 10, 1024, ["_data, _label =", "auc_score ="]),
        ("xd", 3, 5, 5, 1152, ["return pr_auc"]),
    ],
)
def test_the_authors_own_setting_needs_no_numbers(layout, abnormal, normal, crops, channels, expected, tmp_path):
    text = printed_steps(layout, tmp_path, training_videos(abnormal, normal), crops, channels)
    assert [old for old in replacements(text) if not old.startswith("step > ")] == expected
    assert "size" not in command(text)


@pytest.mark.parametrize(
    ("layout", "expected", "options"),
    [
        ("mgfn", {"[810:]": "[3:]", "batch_size * 10": "batch_size * 2", "2048": "24"}, "--batch_size 3"),
        ("urdmu", {"[8100:]": "[6:]", "% 10": "% 2", "1024": "24", "batch_size = 64": "batch_size = 6"}, "ucf_main.py"),
        ("deepmil", {"[810:]": "[3:]"}, "--feature-size 24 --batch-size 3 --gpus 0"),
        ("cliptsa", {"[810:]": "[3:]", "== 810": "==3", "== 800": "==5", "f > 512": "f == 24"}, "--batch_size 3"),
        ("xd", {"batch_size=5": "batch_size=2"}, "--gt /out/gt.npy --feature-size 24"),
    ],
)
def test_a_small_dataset_gets_its_numbers(layout, expected, options, tmp_path):
    text = printed_steps(layout, tmp_path, SMALL, crops=2)
    assert expected.items() <= replacements(text).items()
    assert command(text).endswith(options)


@pytest.mark.parametrize(("abnormal", "crops", "pairs"), [(7, 1, 6), (7, 5, 6), (7, 10, 7), (1, 1, 1), (1, 5, 1)])
def test_mgfn_can_halve_its_batch(abnormal, crops, pairs, tmp_path):
    text = printed_steps("mgfn", tmp_path, training_videos(abnormal, 9), crops)
    assert command(text).endswith(f"--batch_size {pairs}")
    assert ("[int(seperate):]" in replacements(text)) == (pairs == 1)


@pytest.mark.parametrize("layout", ["rtfm", "mgfn", "cliptsa"])
def test_one_pair_and_a_short_test_video_need_further_edits(layout, tmp_path):
    assert "bs == 1" not in (usual := printed_steps(layout, tmp_path, SMALL))
    assert "min(" not in usual
    assert "bs == 1" in printed_steps(layout, tmp_path, training_videos(abnormal=1, normal=5))
    assert "min(" in printed_steps(layout, tmp_path, [*SMALL, video("short", frames=40)])


@pytest.mark.parametrize("layout", ["rtfm", "cliptsa", "urdmu"])
def test_a_shortened_training_ends_with_a_test(layout, tmp_path):
    assert " or step == " in printed_steps(layout, tmp_path, SMALL)


@pytest.mark.parametrize("layout", ["rtfm", "mgfn", "cliptsa", "deepmil"])
def test_a_test_video_of_one_clip_keeps_its_axis(layout, tmp_path):
    assert "squeeze" not in printed_steps(layout, tmp_path, SMALL)
    assert "squeeze" in printed_steps(layout, tmp_path, [*SMALL, video("short", frames=20)])


def test_urdmu_is_told_about_spaces_and_the_normal_names_of_xd_violence(tmp_path):
    edits = replacements(printed_steps("urdmu", tmp_path, [*SMALL, video("a film_label_A", "train")]))
    assert {"line.split()", '"Normal" in'} <= edits.keys()


def test_hlnet_keeps_the_axes_of_a_single_crop_and_of_a_last_batch_of_one(tmp_path):
    assert "squeeze(logits2)" in replacements(printed_steps("xd", tmp_path, SMALL, crops=1))
    assert "logits.squeeze()" in replacements(printed_steps("xd", tmp_path, training_videos(40, 3), crops=3))
    assert "squeeze" not in printed_steps("xd", tmp_path, SMALL, crops=3)
    assert "--modality FLOW --flow-list /out/flow.list" in printed_steps("xd", tmp_path, SMALL, modality="flow")


@pytest.mark.parametrize("layout", ["rtfm", "mgfn", "urdmu", "deepmil", "cliptsa", "xd"])
def test_no_steps_are_printed_without_the_ground_truth(layout, tmp_path):
    text = printed_steps(layout, tmp_path, [*SMALL, replace(video("unlabelled"), labels=None)])
    assert "cannot run on this export: it needs gt" in text
