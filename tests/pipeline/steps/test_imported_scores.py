"""Where a script's scores land, and what it is told if they fit nothing."""

from pathlib import Path

import numpy as np
import pytest

from features.config.corrections import placement_markers
from features.errors import UserCodeError
from features.evaluate.scores import Scores
from features.pipeline.planning.run_loader import open_run
from features.pipeline.state.training.model_data import ModelData
from tests.programs.project import OWN, project  # noqa: F401
from tests.video.numbered import write_video

pytestmark = pytest.mark.integration

TEST_VIDEOS = ("test/corridor", "test/fall")
# A row's score is its number plus a feature, which differs between the videos.
CLASS = """
import numpy as np
class Rows:
    reads = ("clips",)
    def score(self, state, video):
        features = video.open("clips")["features"][:, 0, 0]
        return np.arange(len(features)) + features.astype(float)
"""
# `names` is against the order of the dataset if the variable ORDER is one of 1 and -1.
SCRIPT = """
frames = {{row["video"]: int(row["frames"]) for row in csv.DictReader(open(data / "test.csv"))}}
names = [*frames][:: int(os.environ.get("ORDER", 1))]
features = {{name: np.load(data / f"clips/{{name}}_features.npy")[:, 0, 0].astype(float) for name in names}}
rows = {{name: np.arange(len(each)) + each for name, each in features.items()}}
short = {{name: np.sin(np.arange(frames[name] - 4)) for name in names}}
def table(head, lines):
    (out / "scores.csv").write_text("\\n".join([head, *(",".join(map(str, line)) for line in lines)]))
def joined(scores):
    np.save(out / "scores.npy", np.hstack([*scores.values()]))
    (out / "scores.list").write_text("\\n".join(names))
{save}
sys.exit()
"""
BY_NAME = "np.savez(out / 'scores.npz', **rows)"
NUMBERED = "table('video,frame,score', [(name, *each) for name in names for each in enumerate(rows[name])])"


def clips(length, stride, tail):
    return {"clips": {"backend": "embed.py:embed", "length": length, "stride": stride, "tail": tail}}


@pytest.fixture
def run_script(project, monkeypatch):  # noqa: F811
    """Run a script that saves its scores in this way beside the class, and return each model's frame scores."""
    Path("rows.py").write_text(CLASS)

    def run(save, **changes):
        monkeypatch.setenv("DEED", SCRIPT.format(save=save))
        changes["models"] = [OWN, "rows.py:Rows"]
        project.run(**changes)
        run = open_run(project.config(**changes))
        sources = [run.videos.digests[row] for row, video in enumerate(run.videos) if video.id in TEST_VIDEOS]
        results = []
        for stage in run.stages.models:
            with run.store.open("scores", ModelData(run, stage).scores_key) as artifact:
                results.append(np.hstack([Scores(artifact).frames(source) for source in sources]))
        return results

    return run


@pytest.mark.parametrize(
    ("features", "save"),
    [
        (clips(32, 16, "repeat"), BY_NAME),  # as many rows as `drop-last` gives clips of 16
        (clips(32, 16, "repeat"), NUMBERED),
        (clips(8, 16, "repeat-extra"), BY_NAME),
        (clips(16, 16, "repeat-extra"), BY_NAME),  # the last frame is in two rows
        (clips(16, 16, "drop"), BY_NAME),
    ],
)
def test_scores_per_row_land_where_those_of_a_class_do(run_script, features, save):
    of_script, of_class = run_script(save, features=features)
    np.testing.assert_array_equal(of_script, of_class)


@pytest.mark.parametrize("order", ["1", "-1"])
def test_one_array_of_rows_is_split_in_the_order_of_its_list(project, run_script, monkeypatch, order):  # noqa: F811
    write_video(project.videos / "test/corridor.mp4", range(100, 180), size=(64, 48), rate=30)
    monkeypatch.setenv("ORDER", order)
    of_script, of_class = run_script("joined(rows)", features=clips(32, 16, "repeat"))
    np.testing.assert_array_equal(of_script, of_class)


@pytest.mark.parametrize(
    ("count", "expected"),
    [(48, np.arange(48)), (3, np.repeat([0, 1, 2], 16))],
    ids=["per frame", "per 16 frames"],
)
def test_other_counts_are_not_taken_for_rows(run_script, count, expected):
    save = f"np.savez(out / 'scores.npz', **dict.fromkeys(names, np.arange({count})))"
    of_script, _ = run_script(save, features=clips(32, 16, "repeat"))
    np.testing.assert_array_equal(of_script, np.tile(expected, 2))


PADDED = "padded = {name: np.r_[[np.nan] * 4, each] for name, each in short.items()}; "
ONE_SHORT = "[(name, frame, np.sin(frame)) for name in names for frame in range({}, {})]"
UNNUMBERED = "table('video,score', [(name, np.sin(n) if n else 'nan') for name in names for n in range(48)])"


@pytest.mark.parametrize(
    ("wrong", "advice", "advised"),
    [
        (
            "np.savez(out / 'scores.npz', **short)",
            "write 4 NaN before each video's scores if they are missing at the start, or NaN after them",
            PADDED + "np.savez(out / 'scores.npz', **padded)",
        ),
        (
            "np.savez(out / 'scores.npz', **dict.fromkeys(names, np.arange(7)))",
            "one score per row of the features fits too, which is ",
            "np.savez(out / 'scores.npz', **rows)",
        ),
        ("joined(short)", "write 4 NaN before each video's scores if the first 4", PADDED + "joined(padded)"),
        (
            f"table('video,frame,score', {ONE_SHORT.format(1, 48)})",
            "leave out the frame numbers, and write 1 NaN before",
            UNNUMBERED,
        ),
        (
            f"table('video,frame,score', {ONE_SHORT.format(0, 47)})",
            "leave out the frame numbers, and write 1 NaN before",
            UNNUMBERED,
        ),
        (
            "table('video,rgb_score,flow_score', [(name, n % 5, n % 7) for name in names for n in range(48)])",
            "rename one to 'score'",
            "table('video,score,flow_score', [(name, n % 5, n % 7) for name in names for n in range(48)])",
        ),
        ("joined(rows); os.remove(out / 'scores.list')", "names in that order to {out}/scores.list", "joined(rows)"),
        ("names = ['a', 'b']; joined(rows)", "{out}/scores.list names a, which", "joined(rows)"),
    ],
)
def test_the_advice_names_no_option_of_import_and_works(run_script, wrong, advice, advised):
    with pytest.raises(UserCodeError) as error:
        run_script(wrong)
    message = str(error.value).replace(str(Path.cwd()), "")
    assert advice in message
    assert not [option for option in ("scores_from", "'list'", "'column'", "select it", "--") if option in message]

    of_script, _ = run_script(advised)
    assert len(of_script) == 96 and np.isfinite(of_script).all()


IMPORTED = {"backend": "import", "provenance": "my own"}


@pytest.mark.parametrize(
    ("features", "is_read_again"),
    [
        (clips(16, 16, "drop"), False),
        (clips(16, 16, "repeat") | {"frames": {"every": 2}}, False),
        ({"clips": IMPORTED}, False),
        (clips(32, 16, "repeat"), True),
        (clips(8, 16, "drop"), True),
        (clips(16, 16, "repeat-extra"), True),
        ({"clips": IMPORTED | {"counts": "spread"}}, True),
        ({"clips": IMPORTED | {"layout": "segments"}}, True),
        ({"clips": IMPORTED, "frames": {"fps": 1}}, True),  # several rows share a frame
    ],
)
def test_only_scores_that_may_have_been_misplaced_have_a_new_key(project, features, is_read_again):  # noqa: F811
    Path("rows.py").write_text(CLASS)
    for video in project.videos.rglob("*.mp4"):
        np.save(video.stem, np.zeros((3, 4), np.float32))
    published = {"clips": "."} if features["clips"]["backend"] == "import" else {}
    models = [OWN, OWN | {"label": "apart", "score": OWN["command"]}, "rows.py:Rows"]
    stages = open_run(project.config(models=models, features=features, published=published)).stages
    is_marked = [bool(placement_markers(stages, stage)) for stage in stages.models]
    assert is_marked == [is_read_again, is_read_again, False]
