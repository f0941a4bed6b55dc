"""The files and steps of VadCLIP, DSANet, LaGoVAD and AnomalyCLIP, which prompt CLIP with the export's classes."""

import json
import re
from dataclasses import replace

import numpy as np
import pytest
import yaml

from features.datasets.base import Annotation
from features.datasets.benchmarks.ucf_crime import CLASSES as UCF_CLASSES
from features.exchange.trainers.clips.table import TRAINERS
from tests.exchange.trainers.clips.test_clip_layouts import VIDEOS, lines, video
from tests.exchange.trainers.exports import printed_steps, replacements, training_videos

XD_VIDEOS = [
    video("a_label_B1-G-0", "train", "fighting"),
    video("b_label_A", "train"),
    video("c_label_G-0-0", category="explosion"),
    video("d_label_A"),
]


def steps(layout, folder, videos=VIDEOS, **fields):
    return printed_steps(layout, folder, videos, channels=512, **fields)


def with_intervals(name, category, count):
    runs = tuple((5 * n, 5 * n + 2) for n in range(count))
    return replace(video(name, category=category), annotation=Annotation(category, runs))


def objects(path):
    return np.load(path, allow_pickle=True).tolist()


@pytest.mark.parametrize("layout", ["vadclip", "lagovad", "anomalyclip"])
class TestObstacles:
    def test_other_features_than_clips_get_the_preset(self, layout, tmp_path):
        text = printed_steps(layout, tmp_path, channels=2048)
        assert f"but these have 2048; set 'clips: {layout}'" in text
        assert "git clone" not in text

    def test_an_auc_needs_an_abnormal_test_video(self, layout, tmp_path):
        assert "no test video is abnormal" in steps(layout, tmp_path, VIDEOS[:4])

    def test_unknown_labels_name_their_video(self, layout, tmp_path):
        unknown = replace(video("a4", labels=None), annotation=Annotation("Arson"))
        assert re.search(
            r"it needs \S+, but the (labels|abnormal frames) of a4 are not", steps(layout, tmp_path, [*VIDEOS, unknown])
        )


@pytest.mark.parametrize("layout", ["vadclip", "lagovad"])
def test_a_video_without_clips_is_named(layout, tmp_path):
    assert "but brief is too short" in steps(layout, tmp_path, [*VIDEOS, video("brief", frames=9)])


class TestVadclip:
    def test_ucf_crime_only_keeps_its_last_checkpoint_and_saves_its_scores(self, tmp_path):
        text = steps("vadclip", tmp_path, training_videos(81, 80), crops=10, classes=UCF_CLASSES)
        assert list(replacements(text)) == ["if AP > ap_best", "step % 1280 == 0 and step != 0", "ROC1 =", "ROC2 ="]
        assert text.count("python src/ucf_train.py\n") == 2
        assert "cp ../gt_label_yard.npy list/gt_label_ucf.npy" in text

    def test_xd_violence_gets_its_scripts_and_each_papers_branch(self, tmp_path):
        vadclip, dsanet = steps("vadclip", tmp_path, XD_VIDEOS).split("To run DSANet")
        for text, branch in ((vadclip, "ap2"), (dsanet, "ap1")):
            assert replacements(text)["ROC1 ="] == f"np.save('scores.npy', np.repeat({branch}, 16)); ROC1 ="
            assert "python src/xd_train.py\n" in text
            assert "cp ../gt_yard.npy list/gt.npy" in text
            assert "ucf" not in text

    @pytest.mark.parametrize(
        ("videos", "fields", "classes"),
        [
            (VIDEOS, {}, ["normal", "Arson", "Fighting"]),
            (VIDEOS, {"classes": UCF_CLASSES[::-1]}, ["normal", *UCF_CLASSES]),
            (XD_VIDEOS, {}, ["normal", "fighting", "shooting", "riot", "abuse", "car accident", "explosion"]),
            ([video("a", "train", "abnormal"), video("b", "train"), video("c", category="abnormal")], {}, None),
        ],
    )
    def test_the_entry_has_our_names_for_the_classes_of_its_label_map(self, videos, fields, classes, tmp_path):
        entries = yaml.safe_load("\n".join(re.findall(r"- \{name.*", steps("vadclip", tmp_path, videos, **fields))))
        assert [entry.get("classes") for entry in entries] == [classes] * 2

    def test_without_segments_it_prints_no_map_of_other_videos(self, tmp_path):
        text = steps("vadclip", tmp_path, [*XD_VIDEOS, video("e_label_B1-G-0", category="fighting")])
        assert "np.nan" in replacements(text)["dmap, iou ="]
        assert "gt_segment" not in text

    def test_own_classes_replace_those_of_ucf_crime(self, tmp_path):
        videos = [*VIDEOS, video("a4", "train", 'say "hi"')]
        vadclip, dsanet = steps("vadclip", tmp_path, videos).split("To run DSANet")
        edits = replacements(vadclip)
        code = {}
        exec(f"{edits['label_map = dict(']} the rest\n{edits['classlist = [']} the rest", code)
        assert list(code["label_map"]) == code["classlist"] == ["Normal", "Arson", "Fighting", 'say "hi"']
        assert (edits["range(0, 14)"], edits["loss3 / 13"]) == ("range(0, 4)", "loss3 / 3")
        assert "A perfect detector gets 50.00" in vadclip
        assert replacements(dsanet).keys() - edits.keys() == {"DESCRIPTIONS.items()"}

    @pytest.mark.parametrize(("pairs", "crops", "option"), [(3, 2, " --batch-size 6"), (71, 10, "")])
    def test_each_epoch_saves_its_last_step(self, pairs, crops, option, tmp_path):
        text = steps("vadclip", tmp_path, training_videos(pairs + 9, pairs), crops=crops)
        assert replacements(text)["step % 1280 == 0 and step != 0"].startswith("i + 1 == min(len(")
        assert text.count("'if AP > ap_best' 'if True'") == 2  # also DSANet
        assert f"python src/ucf_train.py{option}\n" in text

    @pytest.mark.parametrize(
        ("classes", "is_edited"), [(["a-b", *"cde"], True), (["a-b", *"cd"], False), ([*"bcde"], False)]
    )
    def test_seven_classes_keep_their_hyphens(self, classes, is_edited, tmp_path):
        assert ("len(label_map) != 7" in steps("vadclip", tmp_path, classes=classes)) == is_edited

    def test_only_vadclip_needs_two_clips(self, tmp_path):
        assert "two clips" not in steps("vadclip", tmp_path)
        assert steps("vadclip", tmp_path, [*VIDEOS, video("brief", frames=20)]).count("two clips") == 1

    def test_names_that_resemble_codes_keep_their_classes(self, tmp_path):
        videos = [video("cam-1-2", category="fall"), video("x_label_G-0-0", category="fire"), video("y_label_2")]
        steps("vadclip", tmp_path, videos)
        assert [line.rpartition(",")[2] for line in lines(tmp_path / "yard_test.csv")[1:]] == ["fall", "fire", "Normal"]
        assert objects(tmp_path / "gt_label_yard.npy") == [["fall"], ["fire"], ["A"]]


class TestLagovad:
    def test_the_saved_scores_have_one_value_per_listed_frame(self, tmp_path):
        text = steps("lagovad", tmp_path, [replace(each, id=f"test/{each.name}") for each in VIDEOS])
        assert lines(tmp_path / "test.csv") == ["video,frames", "test/a2,50", "test/a3,60", "test/n3,50"]
        assert [entry["frames"] for entry in json.loads((tmp_path / "yard_test_anno.json").read_text())] == [50, 60, 50]
        assert "cp /out/test.csv order.csv" in text

    def test_own_classes_become_the_prompts(self, tmp_path):
        text = steps("lagovad", tmp_path)
        assert "cp ../yard_test_anno.json data/other_datasets/ucf_test_anno.json" in text
        assert replacements(text)["verbalizer(classes)"] == """verbalizer(['Normal']) + ["Arson", "Fighting"]"""

    def test_without_classes_the_prompts_are_named(self, tmp_path):
        text = steps("lagovad", tmp_path, [video("a", category="abnormal")])
        assert "It looks for UCF-Crime's anomalies. To look for others" in text
        assert "verbalizer" not in text

    def test_a_benchmark_keeps_its_prompts(self, tmp_path):
        text = steps("lagovad", tmp_path, XD_VIDEOS, dataset="xd_violence")
        assert "data/other_datasets/xd_test_anno.json" in text
        assert "--dataset xd\n" in text
        assert "verbalizer" not in text

    @pytest.mark.parametrize(("count", "edit"), [(4, None), (5, "self.max_span_num = 5")])
    def test_the_limit_on_intervals_is_raised(self, count, edit, tmp_path):
        text = steps("lagovad", tmp_path, [*VIDEOS, with_intervals("a4", "Arson", count)])
        assert replacements(text).get("self.max_span_num = max_span_num") == edit


class TestAnomalyclip:
    def test_the_seed_0_is_a_seed(self, tmp_path):
        assert replacements(steps("anomalyclip", tmp_path))['if cfg.get("seed"):'] == "if cfg.seed is not None:"

    def test_a_class_is_one_word_and_all_intervals_are_written(self, tmp_path):
        brawl = with_intervals("brawl", "fist fight", 3)
        text = steps("anomalyclip", tmp_path, [*VIDEOS, brawl])
        annotation = lines(tmp_path / "Temporal_Anomaly_Annotation_for_Testing_Videos.txt")
        assert annotation[-1].split() == ["brawl.mp4", "fist_fight", "1", "2", "6", "7", "11", "12"]
        assert lines(tmp_path / "Anomaly_Test.txt")[2].split() == ["/out/features/fist_fight/brawl__0", "1", "3", "2"]
        assert lines(tmp_path / "test.csv") == ["video,frames", "a2,3", "a3,4", "brawl,3", "n3,3"]
        assert "spaces" not in text

    @pytest.mark.parametrize(("category", "folder"), [("../../up", ".._.._up"), ("/root", "_root"), ("a\tb", "a_b")])
    def test_a_class_is_one_folder(self, category, folder):
        assert TRAINERS["anomalyclip"].place(video("a", category=category)) == f"{folder}/a"

    def test_a_small_dataset_gets_its_numbers(self, tmp_path):
        text = steps("anomalyclip", tmp_path, training_videos(5, 3), classes=["Theft"])
        assert "data.num_classes=4 data.normal_id=2 data.batch_size=6\n" in text
        assert {"k=5": "k=3", ":4]": ":2]"}.items() <= replacements(text).items()

    @pytest.mark.parametrize(("dataset", "experiment"), [("ucf_crime", "ucfcrime"), ("xd_violence", "xdviolence")])
    def test_a_benchmark_gets_its_experiment(self, dataset, experiment, tmp_path):
        text = steps("anomalyclip", tmp_path, training_videos(32, 33), dataset=dataset, classes=UCF_CLASSES)
        assert f"experiment={experiment} " in text
        assert "data.num_classes=14 data.normal_id=7\n" in text
        assert "k=5" not in text

    @pytest.mark.parametrize(("split", "edits"), [("train", 1), ("test", 3)])
    def test_a_path_with_a_space_is_named_and_made_readable(self, split, edits, tmp_path):
        text = steps("anomalyclip", tmp_path, [*VIDEOS, video("back door", split)])
        assert "such as '/out/features/Normal/back door__0.npy'" in text
        assert sum("strip()" in old for old in replacements(text)) == edits
