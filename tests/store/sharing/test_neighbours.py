"""In a store that several projects push to, one project does not hide another's results."""

import json
import re
import shlex
from contextlib import chdir
from pathlib import Path

import pytest

import features as package
from features.errors import StoreError
from features.store.store import Store
from features.torch import Windows
from tests.support.lab import Lab
from tests.support.typed_commands import typed as typed
from tests.support.typed_commands import write_videos

pytestmark = pytest.mark.integration

MEDIUM = {"flow": {"backend": "dis"}}
FAST = {"flow": {"backend": "dis", "quality": "fast"}}
WITH_VIDEOS = "run ../yard --config-file config.yaml"


@pytest.fixture
def inside(typed):
    """A function that types a command in a project's folder."""
    write_videos("yard/a", "gate/b")
    Path("config.yaml").unlink()
    Path("lab").mkdir()

    def command(project, line, status=0):
        Path(project).mkdir(exist_ok=True)
        with chdir(project):
            return typed(line, status)

    return command


def configure(project, features, file="config.yaml", **keys):
    Path(project).mkdir(exist_ok=True)
    Path(project, file).write_text(json.dumps({"features": features, "models": [], "report": "table", **keys}))


def quality(dataset="yard", video="a", store="lab", **selection):
    with package.open(store, **selection).read(dataset, video, "flow") as flow:
        return flow.meta["recipe"]["parameters"]["quality"]


def kinds(store):
    return sorted(file.kind for file in Store(store).artifacts() if file.kind in ("flow", "boxes"))


@pytest.fixture
def lab(inside):
    """`first` has medium flow and boxes of `yard`, `second` its fast flow, and `third` that of `gate`."""
    configure("first", MEDIUM | {"boxes": "gradient"}, root="../yard")
    configure("second", FAST)
    configure("third", FAST)
    for project, line, dataset in [
        ("second", WITH_VIDEOS, "yard"),
        ("third", WITH_VIDEOS.replace("yard", "gate"), "gate"),
        ("first", "run", "yard"),
    ]:
        inside(project, line)
        inside(project, f"push ../lab {dataset}")
    return inside


def test_a_name_that_only_another_project_has_names_it(lab):
    first = Path("first").resolve()
    for project, name in [("third", "yard"), ("second", "yard/boxes")]:
        message = lab(project, f"pull ../lab {name}", status=2)
        assert "matches nothing" in message and str(first) in message and "--project" in message
    assert "--project" not in lab("third", "pull ../lab hall", status=2)

    lab("third", f"pull ../lab yard --project {first}")
    assert quality(store="third/store", project=first) == "medium"


def test_a_narrowed_pull_names_the_project_that_has_more(lab):
    printed = lab("second", "pull ../lab yard --json")
    note, result = printed.split("\n", 1)
    assert json.loads(result)["copied"] == 0 and kinds("second/store") == ["flow"]
    assert "third" not in note

    for options in ("--project .", "--config-file config.yaml"):
        assert "note:" not in lab("second", f"pull ../lab yard {options}")
    assert "note:" not in lab("first", "pull ../lab yard/boxes")

    (advice,) = re.findall(r"add (--project \S+)$", note)
    assert "note:" not in lab("second", f"pull ../lab yard {advice}")
    assert kinds("second/store") == ["boxes", "flow", "flow"]
    assert "note:" not in lab("second", "pull ../lab yard")


def test_results_that_the_source_only_lists_get_no_note(lab):
    for file in Store("lab").artifacts():
        if not Store("second/store").has(file.kind, file.key):
            file.path.unlink()
    assert "note:" not in lab("second", "pull ../lab yard")


def test_a_config_that_only_another_project_has_names_it(lab):
    configure("first", MEDIUM, "idea.yaml", root="../yard")
    lab("first", "run --config-file idea.yaml")
    lab("first", "push ../lab yard")
    message = lab("second", "pull ../lab yard --config-file idea.yaml", status=2)
    assert str(Path("first").resolve()) in message and "--project all" in message
    lab("second", "pull ../lab yard --config-file idea.yaml --project all")
    assert quality(store="second/store", project="first") == "medium"


def test_a_dataset_of_one_project_is_read_by_the_files_name(lab):
    assert quality("gate", "b", config="config.yaml") == "fast"
    assert "gate" in lab(".", "ls --store lab --config-file config.yaml")


@pytest.mark.parametrize(
    ("features", "line"),
    [
        (FAST, "run"),
        (FAST, "run --config device=cpu"),
        (FAST, "run --config root=../gate/../yard/"),
        (FAST, f"{WITH_VIDEOS} --name yard"),
        (MEDIUM, "run --config flow.quality=fast"),
        (FAST, "run --config limit=1"),
        (FAST, "snakemake"),
    ],
)
@pytest.mark.parametrize("first", ["run", "run --config device=cpu"])
def test_two_files_of_one_name_are_ambiguous_however_they_ran(inside, first, features, line):
    configure("first", MEDIUM, root="../yard", store="../lab")
    configure("second", features, root="../yard", store="../lab")
    if line == "snakemake":  # it generates no file, so its overrides are part of the config's name
        with chdir("second"):
            keys = json.loads(Path("config.yaml").read_text())
            Lab(Path.cwd()).run("config.yaml features={flow: {backend: dis, quality: fast}}", **keys)
    else:
        inside("second", line)
    inside("first", first)

    with pytest.raises(StoreError, match="differs between the projects"):
        quality(config="config.yaml")
    with pytest.raises(StoreError, match="differs between the projects"):
        Windows(package.open("lab", config="config.yaml"), "yard", ["flow"], length=4)
    for command in ("show yard/a/flow", "export flow yard/a --out flow"):
        assert "projects" in inside(".", f"{command} --store lab --config-file config.yaml", status=2)
    assert quality(config="config.yaml", project="first") == "medium"
    assert quality(project="second") == "fast"


def test_a_run_without_a_file_is_no_rival_of_a_file(inside):
    configure("first", MEDIUM, root="../yard", store="../lab")
    inside("first", "run")
    inside("second", "run ../yard --store ../lab --config flow=dis flow.quality=fast")
    assert quality(config="config.yaml") == "medium"


def test_the_guide_frees_a_pulled_dataset(lab):
    lab("second", "pull ../lab gate --project all")
    lab("second", "pin gate --project all")
    listed = json.loads(lab("second", "ls --project all --json"))
    (root,) = (row["root"] for row in listed["datasets"] if row["dataset"] == "gate")
    for file in Path("second/store").glob(f"roots/{root}*.json"):
        file.unlink()
    lab("second", "gc --days 0 --delete")
    assert kinds("second/store") == ["flow"] and quality(store="second/store") == "fast"


def test_a_loader_can_follow_the_advice_on_another_project(lab):
    with chdir("third"), pytest.raises(StoreError) as raised:
        Windows("../lab", "yard", ["boxes"])
    (advice,) = re.findall(r"in Python, project=(\S+) in features.open", str(raised.value))
    with chdir("third"):
        assert len(Windows(package.open("../lab", project=shlex.split(advice)[0]), "yard", ["boxes"])) == 1
