"""Classes without `fit`, class names and text embeddings."""

import json
import shutil
from pathlib import Path

import numpy as np
import pytest

import features as api
from features.errors import ConfigError
from features.extract.adapters.huggingface import import_transformers
from features.pipeline.commands import launcher
from tests.support.commands import commands
from tests.support.hub_folders import WORDS, saved
from tests.support.in_process import in_this_process
from tests.support.lab import write_video
from tests.support.paths import PROJECT

pytestmark = pytest.mark.integration

IDEA = """
import abc
import numpy as np

def embed(clips):
    return clips.mean((2, 3, 4))

class Short:
    reads = ("clips",)
    def score(self, video):
        return np.full(video.frames, 2.0)

class Long(abc.ABC):
    reads = ("clips",)
    def score(self, state, video):
        return np.full(video.frames, 3.0 if state is None else 0.0)

class Idle(Long):
    def fit(self, videos):
        pass

class Labelled(Short):
    supervision = "videos"

class Late(Short):
    def __init__(self):
        self.fit = print

class Named(Labelled):
    def fit(self, videos):
        return {"right": sorted(video.annotation.category for video in videos) == ["fire", "normal"]}
    def score(self, state, video):
        return np.full(video.frames, float(state["right"] and video.annotation is None))
"""
RUN = ("run", "videos", "--config", "clips=idea.py:embed", "report=table")
EXAMPLE = ("videos", "--config-file", PROJECT / "examples/zero_shot/fights.yaml")


@pytest.fixture
def features(tmp_path, monkeypatch, capsys):
    monkeypatch.chdir(tmp_path)
    monkeypatch.setattr(launcher, "run_workflow", in_this_process)
    Path("idea.py").write_text(IDEA)
    write_video(tmp_path / "videos/a.mp4", 16)
    return commands(capsys)


def scores(label):
    with api.open("store").read_named(f"videos/{label}", "scores") as artifact:
        stored = api.Scores(artifact)
        return stored.frames(stored.sources[0])


def test_a_class_without_fit_needs_no_training_videos(features):
    status, _, errors = features(*RUN, "models=[idea.py:Short, idea.py:Long]")
    assert status == 0, errors
    assert (set(scores("short")), set(scores("long"))) == ({2}, {3})
    Path("idea.py").write_text(IDEA.replace("2.0", "4.0"))
    assert features(*RUN, "models=idea.py:Short")[0] == 0 and set(scores("short")) == {4}


@pytest.mark.parametrize(
    ("name", "advice"), [("Idle", "or remove fit"), ("Labelled", "add fit"), ("Late", "define it in the class's body")]
)
def test_an_unclear_class_gets_advice(features, name, advice):
    status, output, errors = features(*RUN, f"models=idea.py:{name}")
    assert status and advice in " ".join((output + errors).split())


@pytest.mark.parametrize("report", ["table", "page"])
def test_every_plan_and_run_names_the_untrained_models(features, report):
    write_video(Path("videos/train/b.mp4"), 16, seed=1)
    write_video(Path("videos/test/c.mp4"), 16, seed=2)
    for command in ("plan", "run", "run", "plan"):
        _, output, _ = features(command, *RUN[1:-1], f"report={report}", "models=[idea.py:Long, idea.py:Idle]")
        assert "long: not trained, because the class has no method fit" in output and "idle: not" not in output


def test_both_signatures_of_score_work_with_fit(features):
    values = {
        "video": "self.level",
        "clip, seed": "self.level",
        "video, scale=1": "self.level * scale",
        "video, **options": "self.level",
        "state, video=None": "state['level']",
        "*arguments": "arguments[0]['level']",
    }
    classes = [
        f"class S{number}(Short):\n"
        "    def fit(self, videos):\n        self.level = 5.0\n        return {'level': 7.0}\n"
        f"    def score(self, {parameters}):\n        return np.full(16, {value})\n"
        for number, (parameters, value) in enumerate(values.items())
    ]
    Path("idea.py").write_text(IDEA + "".join(classes))
    write_video(Path("videos/train/b.mp4"), 16, seed=1)
    write_video(Path("videos/test/c.mp4"), 16, seed=2)
    assert features(*RUN, f"models={[f'idea.py:S{number}' for number in range(6)]}")[0] == 0
    assert [scores(f"s{number}")[0] for number in range(6)] == [5, 5, 5, 5, 7, 7]


def test_only_fit_gets_class_names(features, tmp_path):
    shutil.rmtree("videos")
    for seed, name in enumerate(["train/normal/a", "train/fire/b", "test/fire/c"]):
        write_video(tmp_path / f"videos/{name}.mp4", 16, seed=seed)
    assert features(*RUN, "models=[idea.py:Named, idea.py:Short]")[0] == 0 and set(scores("named")) == {1}
    assert "one-class" not in Path("work/videos-clips/summary.txt").read_text()


def test_the_hub_model_of_a_class_is_planned_as_a_download(features):
    _, output, _ = features("plan", *EXAMPLE, "--json", "--config", "models.prompts.weights=hf-hub:owner/name")
    assert "hf-hub:owner/name" in json.loads(output)["missing_weights"]


@pytest.mark.slow
def test_the_example_gives_the_similarities_of_transformers(features):
    folder, prompts = saved(Path("weights"), "siglip"), list(WORDS)[-2:]
    options = zip(("weights", "abnormal", "normal"), ("hf-hub:tiny/siglip", *prompts), strict=True)
    status, _, errors = features(
        "run",
        *EXAMPLE,
        "--config",
        "clips=tiny/siglip",
        *(f"models.prompts.{name}={value}" for name, value in options),
    )
    assert status == 0, errors
    library = import_transformers()
    tokens = library.AutoTokenizer.from_pretrained(folder)(prompts, padding="max_length", return_tensors="pt")
    text = library.AutoModel.from_pretrained(folder).get_text_features(tokens.input_ids).pooler_output.detach().numpy()
    with api.open("store").read("videos", "a", "clips") as artifact:
        clips = artifact["features"][:][:, 0]
    cosines = clips @ text.T / np.outer(np.linalg.norm(clips, axis=1), np.linalg.norm(text, axis=1))
    np.testing.assert_allclose(scores("prompts"), cosines[:, 0] - cosines[:, 1], atol=1e-6)
    page = Path("work/videos-fights/report.html").read_text()
    assert ">siglip</text>" in page and ">needs no training</text>" in page


@pytest.mark.parametrize(
    ("prompts", "weights", "message"),
    [([], ".", "no prompts"), ("a", "owner/name", "set the option 'weights'"), ("a", __file__, "name its network")],
)
def test_embed_text_explains_its_arguments(prompts, weights, message):
    from features.extract.clips.text import embed_text

    with pytest.raises(ConfigError, match=message):
        embed_text(prompts, weights)
