"""Several imports of clips, each from its own folder, as XD-Violence's I3D and VGGish features are released."""

import json
from pathlib import Path

import numpy as np
import pytest

from features.errors import ConfigError, DatasetError
from features.evaluate.scores import Scores
from features.pipeline.dry_run.of_models import UNDECIDED
from features.pipeline.dry_run.reasons import find_reasons
from features.pipeline.dry_run.summary import reason_lines
from features.pipeline.planning.inspection import inspect_run
from features.pipeline.planning.run_loader import open_run
from features.pipeline.state.training.model_data import ModelData
from features.store.library import Library
from tests.support.lab import Lab, computed
from tests.support.mock_trainer import commit_all

pytestmark = pytest.mark.integration

NAMES = {"RGB": ["a_label_A", "b_label_G-0-0"], "RGBTest": ["c_label_A", "d_label_B1-0-0"]}
RGB = {"backend": "import", "provenance": "xd"}
AUDIO = {"backend": "import", "label": "audio", "provenance": "VGGish of XD-Violence"}
TEXT = {"backend": "import", "label": "text", "provenance": "CLIP of each frame", "length": 1, "stride": 1}
PUBLISHED = {"clips-audio": "vggish", "clips-text": "clip"}
# The key of the first video's I3D features, from before a config could have several imports.
RELEASED_KEY = "ecf9ac0ed070b777047610443edaaa746fd3c48461bb43f7091255cc9ac7832c"
# Both score a clip with its I3D value minus ten times its sound.
CLASS = """
class Both:
    reads = ("clips", "clips-audio")
    def score(self, state, video):
        return video.open("clips")["features"][:, 0, 0] - 10 * video.open("clips-audio")["features"][:, 0, 0]
"""
SCRIPT = """
import csv, pathlib, sys
import numpy as np
data, out = map(pathlib.Path, sys.argv[1:3])
scores = {}
for row in csv.DictReader((data / "test.csv").open()):
    rgb, audio = (np.load(data / name / f"{row['video']}_features.npy") for name in ("clips", "clips-audio"))
    assert row["frames"] == "64" and (data / "clips-text" / f"{row['video']}_clips.csv").exists()
    scores[row["video"]] = rgb[:, 0, 0] - 10 * audio[:, 0, 0]
np.savez(out / "scores.npz", **scores)
"""
MODELS = [
    {"name": "both.py:Both"},
    {
        "name": "script",
        "code": "mine",
        "command": "python main.py {data} {out}",
        "inputs": ["clips", "clips-audio", "clips-text"],
    },
]


@pytest.fixture
def lab(tmp_path, monkeypatch):
    monkeypatch.chdir(tmp_path)
    random = np.random.default_rng(0)
    for (folder, names), split in zip(NAMES.items(), ("train", "test"), strict=True):
        for name in names:
            shapes = {
                f"i3d/{folder}/{name}__0": (4, 5),
                f"vggish/{split}/{name}__vggish": (4, 3),
                f"clip/{name}": (70, 2),
            }
            for path, shape in shapes.items():
                Path(path).parent.mkdir(parents=True, exist_ok=True)
                np.save(path, random.random(shape, np.float32))
    Path("rgb.list").write_text("\n".join(NAMES["RGB"]))
    Path("rgb_test.list").write_text("\n".join(NAMES["RGBTest"]))
    Path("annotations.txt").write_text("d_label_B1-0-0 16 40\n")
    Path("both.py").write_text(CLASS)
    Path("mine").mkdir()
    Path("mine/main.py").write_text(SCRIPT)
    commit_all(Path("mine"))
    return Lab(tmp_path)


def settings(clips=(RGB, AUDIO, TEXT), published=PUBLISHED, models=MODELS):
    dataset = {"dataset": {"name": "xd_violence", "clips": "i3d"}, "root": Path.cwd(), "report": "table"}
    return dataset | {"features": {"clips": list(clips)}, "published": published, "models": models}


def test_a_class_and_a_script_read_them_by_name(lab):
    lab.run(**settings([RGB], {}, []))
    plan = lab.run(**settings())
    assert "clips" not in computed(plan)
    assert open_run(plan.config).keys["clips"][0] == RELEASED_KEY
    assert [stage.label for stage in plan.stages.models] == ["both", "mine"]

    library = Library("store")
    for name in NAMES["RGBTest"]:
        expected = np.load(f"i3d/RGBTest/{name}__0.npy")[:, 0] - 10 * np.load(f"vggish/test/{name}__vggish.npy")[:, 0]
        for model in ("both", "mine"):
            with library.read_named(f"xd_violence/{model}", "scores") as artifact:
                scores = Scores(artifact).frames(library.source("xd_violence", f"test/{name}"))
            np.testing.assert_allclose(scores, np.repeat(expected, 16), rtol=1e-5)
        with library.read("xd_violence", f"test/{name}", "clips-text") as text:
            assert text["start"][:].tolist() == [*range(64), *[63] * 6]


def test_a_new_test_video_is_not_announced_as_a_training(lab):
    models = [MODELS[1] | {"command": "python -c pass {data} {out}", "score": MODELS[1]["command"]}]
    lab.run(**settings(models=models))
    for path in ("i3d/RGBTest/{}__0.npy", "vggish/test/{}__vggish.npy", "clip/{}.npy"):
        np.save(path.format("e_label_A"), np.load(path.format("c_label_A")) + 1)
    Path("rgb_test.list").write_text("\n".join([*NAMES["RGBTest"], "e_label_A"]))
    lines = reason_lines(find_reasons(inspect_run(lab.config(**settings(models=models)), "config.yaml")))
    assert f"mine: {UNDECIDED}" in lines


def test_the_advice_for_other_videos_lists_every_import(lab):
    trained = settings([RGB, AUDIO], {"clips-audio": "vggish"}, MODELS[:1])
    lab.run(**trained)
    Path("config.yaml").write_text(json.dumps(trained, default=str))
    other = {"dataset": {"name": "xd_violence", "clips": "i3d", "as": "other"}, "root": Path.cwd()}
    with pytest.raises(ConfigError, match=r"published: \{clips: FOLDER, clips-audio: FOLDER\}"):
        open_run(lab.config(**other, learned="config.yaml"))


def test_swapped_folders_train_again_but_import_nothing(lab):
    for file in Path("vggish").rglob("*.npy"):
        np.save(f"clip/{file.name.removesuffix('__vggish.npy')}", np.load(file) + 1)
    clips = [RGB, AUDIO, AUDIO | {"label": "text"}]
    lab.run(**settings(clips, models=[]))
    swapped = dict(zip(PUBLISHED, reversed(PUBLISHED.values()), strict=True))
    first, second = (open_run(lab.config(**settings(clips, each))) for each in (PUBLISHED, swapped))
    assert first.keys["clips-audio"] == second.keys["clips-text"] != first.keys["clips-text"]
    assert (
        ModelData(first, first.stages.model("mine")).model_key
        != ModelData(second, second.stages.model("mine")).model_key
    )


def test_an_import_of_another_length_stops_the_run_before_any_feature(lab):
    np.save("vggish/test/d_label_B1-0-0__vggish.npy", np.zeros((9, 3), np.float32))
    np.save("clip/c_label_A.npy", np.zeros((200, 2), np.float32))
    message = "clips-audio does not fit 1 video, such as test/d_label_B1-0-0: .* cover 144 frames, but the first .* 64"
    message += ".*; clips-text does not fit 1 video either"
    with pytest.raises(DatasetError, match=message):
        lab.run(**settings())
    assert not [*Path("store").rglob("*.clips.*"), *Path("store").rglob("*.model.*")]


SEGMENTS = {"backend": "import", "provenance": "my segments", "layout": "segments"}


def with_segments(clips):
    """Return settings whose first import has 32 segments."""
    for file in Path("i3d").rglob("*.npy"):
        np.save(file, np.resize(np.load(file), (32, 5)))
    return settings(
        [SEGMENTS, *clips], {f"clips-{each['label']}": PUBLISHED[f"clips-{each['label']}"] for each in clips}, []
    )


@pytest.mark.parametrize(("clips", "frames"), [([AUDIO, TEXT], 64), ([TEXT, AUDIO], 70)])
def test_beside_segments_the_first_import_of_clips_gives_the_length(lab, clips, frames):
    run = open_run(lab.run(**with_segments(clips)).config)
    assert run.videos.frames.tolist() == [frames] * 4 and not run.has_failures
    assert np.flatnonzero(run.dataset.labels("test/d_label_B1-0-0") == 1)[0] in (15, 16)

    library = Library("store")
    with library.read("xd_violence", "test/c_label_A", "clips") as segments:
        assert segments["stop"][-1] == frames
    with library.read("xd_violence", "test/c_label_A", "clips-audio") as audio:
        assert audio["start"][:].tolist() == [0, 16, 32, 48]


def test_beside_segments_the_clips_must_still_agree(lab):
    np.save("clip/c_label_A.npy", np.zeros((200, 2), np.float32))
    with pytest.raises(DatasetError, match="cover 200 frames, but the first import of clips covers 64"):
        lab.run(**with_segments([AUDIO, TEXT]))


def test_a_video_with_only_segments_gets_no_length_from_them(lab, caplog):
    Path("vggish/train/a_label_A__vggish.npy").unlink()
    run = open_run(lab.run(**with_segments([AUDIO])).config)
    assert [bool(key) for key in run.keys["clips"]] == [False, True, True, True]
    assert "train/a_label_A: it has no precomputed clips-audio, which gives its length" in caplog.text


def test_a_video_without_sound_does_not_get_its_other_features_instead(lab):
    Path("vggish/test/c_label_A__vggish.npy").unlink()
    config = settings(published=PUBLISHED | {"clips": "vggish"}, models=[])
    lab.run(**config)
    run = open_run(lab.config(**config))
    (failure,) = run.failed["clips-audio"].values()
    assert "c_label_A has no precomputed clips-audio" in failure.reason


@pytest.mark.parametrize(
    ("clips", "published", "message"),
    [
        ([RGB, AUDIO], {}, "would read the same files; give each further one a 'label', and its own folder"),
        ([RGB], {}, "model 'both' reads 'clips-audio', but the config has only clips; list a further variant"),
        ([RGB, AUDIO], PUBLISHED, "no configured feature reads 'clips-text'"),
    ],
)
def test_a_wrong_config_gets_one_line(lab, clips, published, message):
    with pytest.raises(ConfigError, match=message):
        open_run(lab.config(**settings(clips, published, MODELS[:1])))
