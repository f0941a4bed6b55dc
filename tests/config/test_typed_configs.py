"""Configs as users type them. `tests/golden/cases/files` has a file for each mistake."""

import shutil
from collections.abc import Mapping
from datetime import date
from pathlib import Path
from types import SimpleNamespace
from typing import Any

import pytest

from features.cli import main
from features.cli.shared.configs import config_values, parse_overrides
from features.cli.shared.stores import store_paths
from features.config.files import yaml_loader
from features.config.files.writer import write_config
from features.config.resolve import resolve
from features.config.schema import load_config, read_config
from features.errors import ConfigError
from features.pipeline.planning.run_loader import open_dataset
from features.pipeline.snakemake.snakemake_config import reparse_config
from features.pipeline.workflow import (
    HUGE_PAGES_ENV,
    PIP_NO_DEPS_ENV,
    PLAN_VARIABLE,
    default_config_file,
    load_workflow,
)
from features.utils.files.paths import expand_option, expand_path
from tests.support.commands import commands
from tests.support.lab import write_video
from tests.support.paths import GOLDEN_DIR

FILES = GOLDEN_DIR / "cases/files"
LOBBY = ("folder", Path("/data/lobby"), {"flow": "dis", "boxes": "motion"})


@pytest.fixture(autouse=True)
def _at_home(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    """Set a home folder and an environment variable, and change into a project folder."""
    monkeypatch.setenv("HOME", "/home/ann")
    monkeypatch.setenv("SCRATCH", "/scratch/ann")
    monkeypatch.delenv("NOWHERE", raising=False)
    monkeypatch.chdir(tmp_path)


@pytest.mark.parametrize(
    ("name", "expected"),
    [
        ("utf16", LOBBY),
        ("folder_01_0014", ("folder", Path("01_0014"), {"flow": "dis", "boxes": "motion"})),
        ("no_dataset", ("folder", Path("VIDEOS"), {"flow": "dis"})),
    ],
)
def test_config_is_read_as_intended(name: str, expected: tuple[object, ...]) -> None:
    config = load_config(FILES / f"config_{name}.yaml")
    assert (config.dataset, config.root, config.features) == expected


@pytest.mark.parametrize(
    ("name", "message"),
    [
        ("block_twice", "'features' appears twice, in lines 3 and 6"),
        ("tab", "line 5 begins with a tab"),
        ("decimal_comma", "line 6: write 12.5 with a decimal point"),
    ],
)
def test_ambiguous_yaml_is_reported_with_its_line(name: str, message: str) -> None:
    for read in (load_config, config_values, lambda file: reparse_config({}, [file], None)):
        with pytest.raises(ConfigError, match=rf"config_{name}\.yaml.*{message}"):
            read(FILES / f"config_{name}.yaml")


def test_snakemake_exits_with_the_same_message(monkeypatch: pytest.MonkeyPatch) -> None:
    """With `--configfile`, Snakemake has already dropped the first block; `config.yaml` is checked earlier."""
    for variable in (PLAN_VARIABLE, HUGE_PAGES_ENV[0], PIP_NO_DEPS_ENV[0]):
        monkeypatch.setenv(variable, "")  # so that monkeypatch restores them
    monkeypatch.delenv(PLAN_VARIABLE)
    named = FILES / "config_block_twice.yaml"
    settings, modifier = SimpleNamespace(config_args=None), SimpleNamespace(skip_configfile=False)
    run = SimpleNamespace(configfiles=[named], config_settings=settings, modifier=modifier)
    with pytest.raises(SystemExit, match=r"^features: .*'features' appears twice, in lines 3 and 6"):
        load_workflow({"dataset": "folder", "features": {"objects": "corrected"}}, main=True, run=run)
    for name, message in {"tab": "line 5 begins with a tab", "utf16": "which Snakemake requires; save it"}.items():
        shutil.copy(FILES / f"config_{name}.yaml", "config.yaml")
        with pytest.raises(SystemExit, match=f"^features: config.yaml .*{message}"):
            default_config_file()


def test_tilde_expands_to_the_home_folder() -> None:
    config = load_config(FILES / "config_tilde.yaml")
    assert (config.store, config.work) == ((Path("/home/ann/our-store"),), Path("/home/ann/our-work"))


def test_dataset_options_without_a_name_imply_folder() -> None:
    config = read_config({"dataset": {"as": "lobby"}, "root": "x"})
    assert (config.dataset_name, config.given_name) == ("folder", "lobby")
    assert read_config({}).dataset_name == "plaza", "the demo needs no folder"


class TestPaths:
    @pytest.mark.parametrize(
        ("text", "path"),
        [
            ("~", "/home/ann"),
            ("~/a b", "/home/ann/a b"),
            ("$SCRATCH/store", "/scratch/ann/store"),
            ("${SCRATCH}/store", "/scratch/ann/store"),
            ("/data/$SCRATCH", "/data//scratch/ann"),
            *(
                (same, same)
                for same in ("s3://$SCRATCH/~", "https://x/~ann/store", "a~", "~no such user/x", "$5", "./~")
            ),
        ],
    )
    def test_paths_expand_as_in_a_shell(self, text: str, path: str) -> None:
        assert expand_path(text) == path

    def test_unset_variable_is_rejected_unless_the_literal_path_exists(self) -> None:
        for text in ("$NOWHERE/store", "${NOWHERE}", "/data/${NOWHERE:-x}/y"):
            with pytest.raises(ConfigError, match=r"the variable \$.?NOWHERE.* is not set"):
                expand_path(text)
        Path("a$NOWHERE").mkdir()
        assert expand_path("a$NOWHERE/new") == "a$NOWHERE/new"

    def test_every_path_in_a_config_is_expanded(self) -> None:
        values: dict[str, Any] = {
            "dataset": {"name": "folder", "as": "$5 lobby", "normal": "~/normal"},
            "root": "~/videos",
            "store": ["$SCRATCH/store", "~/store"],
            "work": "${SCRATCH}/work",
            "weights": "~/weights",
            "published": {"poses": "$SCRATCH/poses"},
            "features": {"boxes": {"preset": "motion", "detector": {"weights": "~/yolox.onnx"}}, "clips": "vadclip"},
            "models": [{"name": "sentences", "abnormal": ["a thief takes $NOWHERE money and/or runs"]}],
            "only": {"folder": {"features": {"flow": {"backend": "raft", "weights": "$SCRATCH/raft.pth"}}}},
        }
        config = read_config(values)
        assert config.dataset_options == {"normal": "/home/ann/normal"}
        assert (config.root, config.work) == (Path("/home/ann/videos"), Path("/scratch/ann/work"))
        assert config.store == (Path("/scratch/ann/store"), Path("/home/ann/store"))
        assert config.weights == (Path("/home/ann/weights"),)
        assert config.published == {"poses": Path("/scratch/ann/poses")}
        assert config.features["boxes"] == {"preset": "motion", "detector": {"weights": "/home/ann/yolox.onnx"}}
        assert config.features["flow"] == {"backend": "raft", "weights": "/scratch/ann/raft.pth"}
        assert config.models[0]["abnormal"] == values["models"][0]["abnormal"], "a sentence is no path"

    @pytest.mark.parametrize(
        ("work", "expected"),
        [
            ("runs/{today}/{}/{", "runs/{today}/{}/{"),
            ("{dataset}/work", "plaza/work"),
            ("$PROJECT/work", "{dataset}/work"),
            ("$PROJECT/work/{dataset}", "{dataset}/work/plaza"),
        ],
    )
    def test_only_the_written_placeholder_is_replaced(self, monkeypatch, work: str, expected: str) -> None:
        Path("{dataset}").mkdir()
        monkeypatch.setenv("PROJECT", str(Path("{dataset}").absolute()))
        assert read_config({"work": work}).work.absolute() == Path(expected).absolute()

    def test_folder_named_like_a_variable_round_trips(self) -> None:
        for name in ("a$HOME", "${HOME} $$", "$NOWHERE"):
            path = f"{Path.cwd()}/{name}"
            write_config(Path("config.yaml"), {"dataset": "folder", "root": path, "store": f"{path}/new"})
            config = load_config(Path("config.yaml"))
            assert (config.root, config.store) == (Path(path), (Path(path, "new"),))
            Path(path).mkdir()
            assert expand_path(path) == path and expand_option("videos", Path(name)) == Path(name)

    @pytest.mark.parametrize(
        ("words", "root", "work"),
        [
            (["my $HOME videos"], "my $HOME videos", "work/my $HOME videos"),
            (["--config-file", "utf16.yaml"], "my $HOME videos", "work"),
            (["--config", "root=my $HOME videos", "work=$SCRATCH/w"], "my $HOME videos", "scratch/w"),
        ],
    )
    def test_saved_run_config_names_the_same_paths(
        self, words: list[str], root: str, work: str, monkeypatch: pytest.MonkeyPatch, tmp_path: Path
    ) -> None:
        monkeypatch.setenv("SCRATCH", str(tmp_path / "scratch"))
        monkeypatch.setattr("features.pipeline.commands.launcher.run_workflow", lambda file, folder, cores: iter(()))
        write_video(Path("my $HOME videos/test/a.mp4"))
        Path("utf16.yaml").write_text("root: my $HOME videos\nfeatures: {flow: dis}\n", encoding="utf-16")
        main(["run", *words, "--cores", "1"])  # the workflow is mocked, so there is no summary
        config = load_config(Path(work, "config.yaml"))
        assert config.root is not None
        assert (config.root.absolute(), config.work.absolute()) == (tmp_path / root, tmp_path / work)

    def test_path_objects_are_not_expanded(self) -> None:
        assert read_config({"root": Path("~/$NOWHERE")}).root == Path("~/$NOWHERE")

    def test_command_line_options_are_expanded(
        self, monkeypatch: pytest.MonkeyPatch, capsys: pytest.CaptureFixture[str], tmp_path: Path
    ) -> None:
        default = Path("config.yaml")
        assert expand_option("config_file", default) is default, "commands ask whether it is this very one"
        assert expand_option("weights", [Path("~/w"), "~"]) == [Path("/home/ann/w"), "~"]
        assert [expand_option("store", text) for text in ("~/x", "s3://~/x")] == ["/home/ann/x", "s3://~/x"]
        monkeypatch.setenv("HOME", str(tmp_path / "home"))
        write_video(tmp_path / "home/videos/test/a.mp4")
        (tmp_path / "home/c.yaml").write_text("{root: ~/videos, store: ~/store, features: {flow: dis}}")
        code, out, _ = commands(capsys)("plan", "--config-file=~/c.yaml", "--config", "work=~/work")
        assert code == 0 and ["flow", "1"] in [line.split()[:2] for line in out.splitlines()]
        assert sorted(path.name for path in (tmp_path / "home").iterdir()) == ["c.yaml", "videos"]
        assert f"store {tmp_path}/home/store" in out
        assert commands(capsys)("ls", "--store=$NOWHERE/x")[2].count("\n") == 1

    def test_command_uses_the_configs_store(self, monkeypatch: pytest.MonkeyPatch) -> None:
        args = type("Args", (), {"store": None, "config": [], "config_file": FILES / "config_tilde.yaml"})
        assert store_paths(args) == [Path("/home/ann/our-store")]  # type: ignore[arg-type]


def test_null_on_the_snakemake_command_line_is_none() -> None:
    loaded = {"features": {"frames": {"max_side": "null", "codec": "null"}}, "store": "~"}
    overrides = ["features={frames: {max_side: null, codec: 'null'}}", "store=~"]
    assert reparse_config(loaded, [], overrides) == {
        "features": {"frames": {"max_side": None, "codec": "null"}},
        "store": "~",
    }


@pytest.mark.parametrize("name", ["{x}", "{}", "{", "{{a}}", "{dataset}/a"])
def test_a_folder_on_the_command_line_may_start_with_a_brace(name: str) -> None:
    assert parse_overrides([f"work={name}"]) == {"work": name}
    assert reparse_config({"work": {"x": ""}}, [], [f"work={name}"]) == {"work": name}


@pytest.mark.parametrize("key", ["root", "store", "work"])
def test_a_name_in_braces_in_a_file_gets_a_hint_to_quote(key: str) -> None:
    Path("config.yaml").write_text(f"{key}: {{x}}")
    with pytest.raises(ConfigError, match="put it in quotes"):
        load_config(Path("config.yaml"))
    Path("config.yaml").write_text(f"{key}: '{{x}}'")
    assert "Path('{x}')" in repr(getattr(load_config(Path("config.yaml")), key))


def test_a_root_alone_replaces_the_demo_dataset() -> None:
    loaded = {"dataset": "plaza", "root": "videos"}
    assert reparse_config(loaded, [default_config_file()], ["root=videos"])["dataset"] == "folder"
    assert reparse_config(loaded, [default_config_file()], ["root=videos", "dataset=plaza"])["dataset"] == "plaza"


class TestNumbersThatAreNames:
    @pytest.mark.parametrize("typed", ["01_0014", "0123", "2024", "2024-05-01", "12:30", "no", "1e3", "0x10"])
    def test_a_folder_has_the_name_that_was_typed(self, typed: str) -> None:
        Path("config.yaml").write_text(
            f"{{root: {typed}, weights: [{typed}], dataset: {{name: folder, as: x{typed}}}}}"
        )
        config = load_config(Path("config.yaml"))
        assert (config.root, config.weights) == (Path(typed), (Path(typed),))
        assert parse_overrides([f"root={typed}"]) == {"root": typed}

    @pytest.mark.parametrize(("read", "typed"), [(4108, "01_0014"), (date(2024, 5, 1), "2024-05-01"), (False, "no")])
    def test_names_parsed_as_numbers_by_snakemake_are_restored(self, read: object, typed: str) -> None:
        Path("config.yaml").write_text(f"root: {typed}\nbatch: 3\n")
        config: Mapping[str, Any] = {"root": read, "batch": 3, "features": {"flow": "dis"}}
        assert reparse_config(config, ["config.yaml"], None) == {**config, "root": typed}
        assert reparse_config(config, [], [f"root={typed}", "device=a: b: c"]) == {**config, "root": typed}

    def test_hash_sign_may_be_part_of_a_name(self) -> None:
        Path("vids #1").mkdir()
        Path("config.yaml").write_text("root: vids #1  # ours\nweights: [vids #1\n]\nwork: work  # new\n")
        config = load_config(Path("config.yaml"))
        assert (config.root, config.weights, config.work) == (Path("vids #1"), (Path("vids #1"),), Path("work"))
        assert parse_overrides(["root=vids #1", "store=new #2"]) == {"root": "vids #1", "store": "new #2"}
        read: Mapping[str, Any] = {"root": "vids", "weights": ["vids"], "work": "of another Snakefile"}
        typed = {**read, "root": "vids #1", "weights": ["vids #1"]}
        assert reparse_config(read, ["config.yaml"], None) == typed
        assert reparse_config(read, [], ["root=vids #1", "weights=[vids]"]) == {**read, "root": "vids #1"}

    def test_other_numeric_names_get_a_hint_to_quote(self) -> None:
        with pytest.raises(ConfigError, match=r"expected a path; found 4108; if this is a name, put it in quotes"):
            read_config({"root": 4108})
        dataset = {"name": "folder", "normal": 2024}
        with pytest.raises(ConfigError, match="put it in quotes"):
            open_dataset(read_config({"root": "x", "dataset": dataset}))


@pytest.mark.parametrize(
    ("text", "message"),
    [
        ("a:\tb\n", "line 1 has a tab, where YAML requires spaces"),
        ("a: 1\nb: [1, 2\nc: 3\n", "line 3: expected .* in the block that starts in line 2"),
        ("features: {flow: {size: 0,05}}", "line 1: write 0.05"),
        ("only:\n  plaza: {}\n  plaza: {}\n", "'plaza' appears twice, in lines 2 and 3"),
        ("a: 1\nb: \x07\n", "line 2 has a non-printable character"),
        ("- a\n", "contains list, expected a mapping"),
        ("work: out #2\n", "line 1: YAML reads #2 as a comment; put 'out #2' in quotes"),
        (
            "a: 1\nbatch: 010\n",
            "line 2: YAML reads 010 as 8; quote a name, or write a number without colons or leading",
        ),
        ("features: {frames: {max_side: 0640}}", "line 1: YAML reads 0640 as 416"),
        ("features: {frames: {fps: 1:30}}", "line 1: YAML reads 1:30 as 90"),
        ("models:\n- name: gru\n  label: 01_02\n", "line 3: YAML reads 01_02 as 66"),
        ("models: [{name: gru, label: on}]", "line 1: YAML reads on as True"),
        ("models:\n- name: gru\n  label: cam #1\n", "line 3: YAML reads #1 as a comment; put 'cam #1' in quotes"),
        ("batch: yes", "config key 'batch': expected a number; found yes, on or true"),
        ("root:../vids", r"line 1: add a space after the colon: root: \.\./vids"),
        ("root:../vids\nwork: x\n", r"line 1: add a space after the colon: root: \.\./vids"),
        ("work: x\nfeatures:\n  flow:dis\n", "line 3: add a space after the colon: flow: dis"),
        ("{work: x, root:y}", "line 1: add a space after the colon: root: y"),
    ],
)
def test_other_mistakes_are_reported_with_their_line(text: str, message: str) -> None:
    Path("config.yaml").write_text(text)
    with pytest.raises(ConfigError, match=message):
        load_config(Path("config.yaml"))


def test_decimal_comma_is_reported_as_typed() -> None:
    config = read_config({"dataset": "plaza", "features": {"frames": {"fps": "12,5"}}})
    with pytest.raises(ConfigError, match=r"expected a number; found '12,5'; write 12\.5"):
        resolve(config, "plaza")


def test_booleans_are_not_numbers_and_a_null_label_is_the_default() -> None:
    for features in ({"frames": {"fps": True}}, {"flow": "dis", "clips": {"preset": "mobilenet", "length": True}}):
        with pytest.raises(ConfigError, match=r"(fps|length): expected a number; found yes, on or true"):
            resolve(read_config({"features": features}), "plaza")
    with pytest.raises(ConfigError, match="expected a number; found no, off or false"):
        open_dataset(read_config({"dataset": {"name": "plaza", "seed": False}}))
    config = read_config({"features": {"objects": {"look": "off"}, "flow": "dis", "boxes": "motion"}})
    assert resolve(config.model_copy(update={"models": ({"name": "attributes", "label": None},)}), "x").models[0].label


def test_long_config_without_aliases_is_accepted(monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr(yaml_loader, "MAX_ENTRIES", 5)
    Path("samples.yaml").write_text("".join(f"s{number}: {{}}\n" for number in range(9)))
    assert reparse_config({"root": 5}, ["samples.yaml"], None) == {"root": 5}, (
        "another project's config, with us as a module"
    )


def test_json_with_tabs_is_accepted_as_by_snakemake() -> None:
    Path("config.json").write_text('{\n\t"dataset": "folder",\n\t"batch": 3\n}')
    assert load_config(Path("config.json")).batch == 3


def test_demo_is_not_generated_among_the_users_videos(tmp_path: Path) -> None:
    write_video(tmp_path / "mine/a/b.mp4")
    with pytest.raises(ConfigError, match=r"your own file .*mine/a/b\.mp4, .*set dataset: folder"):
        open_dataset(read_config({"dataset": "plaza", "root": "mine"}))
    shutil.rmtree("mine")
    write_video(tmp_path / "mine/plaza-v1-1x52/train/videos/1.mp4")
    assert len(open_dataset(read_config({"dataset": "plaza", "root": "mine"})).videos()) == 12
