"""Features from an untrained network require an explicit opt-in, and are marked wherever users see them."""

import json
import shutil
from contextlib import chdir
from functools import cache
from pathlib import Path

import pytest

from features import installation
from features.config.resolve import resolve
from features.config.schema import read_config
from features.errors import WeightsError
from features.extract.clips.presets import PRESETS
from features.extract.clips.recipe import ClipsRecipe
from features.extract.pretrained.catalog import load_catalog
from features.pipeline.planning.planner import make_plan
from features.recipe import Context
from tests.extract.clips.tiny import VIEW
from tests.support.commands import Run, commands
from tests.support.lab import Lab

BY_DIS = {"flow": {"backend": "dis"}}
UNSCALED = {"flow": {"backend": "dis", "max_side": None}}  # the preset's flow in recipes stored up to 0.17.0
TINY = {"backend": "tiny", **VIEW, "weights": "random"}
# Released recipe digests, which must not change; a.bin contains "a" and b.bin contains "b".
DIGESTS = {
    "rtfm": (
        {"preset": "rtfm", "weights": "a.bin"},
        "62e1a49c90c31cc35d657ce78010e9df77d7350e2003c2c439e2e56cc2fd3857",
    ),
    "a seed": (
        {"preset": "urdmu", "weights": "a.bin", "seed": 3},
        "d2728708926aa90a8288b3b8a3eb773e5dd45caf609dc103a77637746e4b974d",
    ),
    "both streams": (
        {"preset": "arnet-fixed", **UNSCALED, "weights": "a.bin", "flow_weights": "b.bin"},
        "60922cab42edd8c5e5cea78f4ec4d9cada3de993b51f947086ad5fbdee00bf8a",
    ),
    "flow": (
        {"preset": "urdmu", "stream": "flow", **BY_DIS, "flow_weights": "b.bin"},
        "0dc6864cab2148f28a71a94e0d7e19017d24960ad70f024e7eaa134c76e006a4",
    ),
    "s3d": (
        {"preset": "s3d", "weights": "a.bin", "resampling": "previous"},
        "4122b1743d200dd9e7ff8622bfc959f92144ea02de1f75da5e7ff21207d45df5",
    ),
    "clip": (
        {"preset": "clip", "weights": "a.bin"},
        "5ff061850d8cf167273efc2e84a50fe7aea2d6740362ed36e4d489ee394de8a1",
    ),
    "random": (
        {"preset": "arnet-fixed", **UNSCALED, "weights": "random", "seed": 7},
        "2411388d86ce3b14e2b7ad3f1ab69a1d34f31f6701ae43355fd926adabc6d549",
    ),
    "scaled flow": (
        {"preset": "arnet-fixed", **BY_DIS, "weights": "random", "seed": 7},
        "90a40d32b6b8f915e62fe7351c9be913a6c69c30ebd0670ab1279de22cb923e6",
    ),
}
RANDOM_WEIGHTS = "3de950bd4dcb700562d138cb4bc0ec84e50ca6676d2027c5d5246ac2270783c6"


class TestOptIn:
    @pytest.mark.parametrize("preset", [name for name, preset in PRESETS.items() if not preset.missing])
    def test_missing_preset_weights_error_gives_their_source(
        self, context: Context, preset: str, tmp_path: Path, monkeypatch: pytest.MonkeyPatch
    ) -> None:
        monkeypatch.setattr(installation, "SHARED_WEIGHTS_DIR", tmp_path / "none")
        with pytest.raises(WeightsError) as raised:
            ClipsRecipe.resolve(preset, context)
        message = str(raised.value)
        name = message.split("'")[3]
        entry = load_catalog()[name]
        assert f"weights '{name}' ({entry.size}, " in message
        assert f"; run features weights get {name} --weights {context.weights[0]}; or, for" in message
        assert entry.size and entry.licence in message and entry.url in message
        assert message.endswith("; or, for an untrained network, set weights: random under clips")

    def test_run_is_rejected_at_planning(self, tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
        monkeypatch.chdir(tmp_path)
        config = read_config({"dataset": "plaza", "features": {"clips": "video_features"}})
        with pytest.raises(WeightsError, match=r"(?s)i3d_rgb\.pt +51 MB +MIT .*features weights get i3d_rgb\.pt\n"):
            make_plan(config, cores=1)
        assert not (tmp_path / "work").exists()

    def test_pretrained_weights_are_found_by_default(self, context: Context, tmp_path: Path) -> None:
        for name in ("i3d_rgb.pt", "i3d_flow.pt"):
            (tmp_path / name).write_text(name)
        source = ClipsRecipe.resolve("arnet-fixed", context).source
        assert (source.weights.name, source.flow_weights.name) == ("i3d_rgb.pt", "i3d_flow.pt")
        assert not source.untrained
        assert ClipsRecipe.resolve("urdmu", context).source.flow_weights is None

    def test_random_applies_to_all_streams(self, context: Context) -> None:
        recipe = ClipsRecipe.resolve({"preset": "video_features", "stream": "both", "weights": "random"}, context)
        assert recipe.untrained and (recipe.source.weights, recipe.source.flow_weights) == (None, None)


class TestKeys:
    @pytest.mark.parametrize("name", DIGESTS)
    def test_recipes_keep_their_digests(self, tmp_path: Path, name: str) -> None:
        for letter in "ab":
            (tmp_path / f"{letter}.bin").write_text(letter)
        choice, digest = DIGESTS[name]
        config = read_config({"weights": tmp_path, "features": {"flow": "dis", "clips": choice}})
        assert resolve(config, "plaza").recipes["clips"].digest == digest

    def test_features_of_random_weights_keep_their_keys(self) -> None:
        choice = {"preset": "arnet-fixed", "stream": "rgb", "weights": "random"}
        stages = resolve(read_config({"features": {"clips": choice}}), "plaza")
        assert stages.recipes["clips"].digest == RANDOM_WEIGHTS
        assert [name for name, recipe in stages.features.items() if recipe.untrained] == ["clips"]


@cache  # a module's fixture would run before the backend `tiny` is registered
def finished_project(folder: Path) -> Path:
    """Run a project with four videos, untrained features and no model."""
    lab = Lab(folder).film()
    with chdir(folder):
        lab.run(features={"flow": "dis", "clips": TINY}, models=[])
    text = json.dumps({"dataset": "folder", "root": "videos", "store": "store", "features": {"clips": TINY}})
    (folder / "config.yaml").write_text(text)
    return folder


class TestMarking:
    @pytest.fixture
    def finished(self, tmp_path_factory: pytest.TempPathFactory) -> Path:
        return finished_project(tmp_path_factory.getbasetemp() / "untrained")

    @pytest.fixture
    def features(self, finished: Path, monkeypatch: pytest.MonkeyPatch, capsys: pytest.CaptureFixture[str]) -> Run:
        """A command runner in that project, without earlier exports."""
        monkeypatch.chdir(finished)
        shutil.rmtree("out", ignore_errors=True)
        return commands(capsys)

    def test_the_summary_marks_the_feature(self, features: Run, finished: Path) -> None:
        lines = (finished / "work" / "summary.txt").read_text(encoding="utf-8").splitlines()
        marked = [line.split("  ")[0] for line in lines if line.startswith(("flow", "clips"))]
        assert marked == ["flow", "clips, untrained"]

    def test_ls_marks_the_feature_and_each_video(self, features: Run) -> None:
        assert "flow 4, clips 4 untrained" in features("ls")[1]
        (row,) = json.loads(features("ls", "--json")[1])["datasets"]
        assert (row["features"], row["untrained"]) == ({"flow": 4, "clips": 4}, ["clips"])
        assert features("ls", "videos")[1].count("untrained") == 4

    @pytest.mark.integration
    @pytest.mark.parametrize(
        ("name", "ending"), [("rtfm", "_i3d.npy"), ("crop-files", "__0.npy"), ("sultani", "_C.txt")]
    )
    def test_exported_file_names_are_marked(self, features: Run, finished: Path, name: str, ending: str) -> None:
        code, out, _ = features("export", "clips", "videos/test", "--format", name, "--out", "out")
        assert code == 0 and f"läufer_untrained{ending}" in out
        written = {path.name for path in (finished / "out").iterdir()}
        assert written == {f"{video}_untrained{ending}" for video in ("fußgänger", "läufer")}

    @pytest.mark.integration
    @pytest.mark.parametrize(
        "layout", [["videos", "--format", "arnet"], ["videos", "--format", "mist"], ["--layout", "rtfm"]]
    )
    def test_formats_with_fixed_names_are_not_exported(self, features: Run, finished: Path, layout: list[str]) -> None:
        code, _, err = features("export", "clips", *layout, "--out", "out")
        assert code == 2 and "come from an untrained network, which file names cannot show" in err
        assert not (finished / "out").exists()

    def test_match_rejects_untrained_features(self, features: Run) -> None:
        features("export", "clips", "videos/test", "--out", "out")
        code, out, err = features("match", "out")
        assert (code, out) == (
            2,
            "",
        ) and "_untrained is from an untrained network, so no recipe can match" in err
