"""`features export` writes the run that was asked for, and says which."""

import random
from contextlib import chdir
from functools import cache
from pathlib import Path

import pytest

from features.config.schema import load_config
from features.pipeline.planning.planner import make_plan
from tests.support.typed_commands import NETWORKS, read_files, write_videos
from tests.support.typed_commands import typed as typed

pytestmark = pytest.mark.integration
EXPORT = "export clips --format plain"


def write_config(file, root, network):
    keys = f"root: {root}\nwork: work/{Path(file).stem}/{{dataset}}\nreport: table\n"
    Path(file).write_text(keys + f"features: {{clips: 'idea.py:{network}'}}\n")


def draw_request(generator, files):
    """Return the options of a run and its export, and the dataset and network that they mean."""
    file = generator.choice(sorted(files))
    root, network = generator.choice([None, None, "A", "B"]), generator.choice([None, None, "one", "two"])
    if root and network and generator.random() < 0.5:
        clips = f"--config clips=idea.py:{network}"
        return f"{root} {clips}", (root, network)
    overrides = [*([f"root={root}"] if root else []), *([f"clips=idea.py:{network}"] if network else [])]
    options = " ".join(["--config-file", file, *(["--config", *overrides] if overrides else [])])
    return options, (root or files[file][0], network or files[file][1])


@pytest.mark.parametrize("seed", range(3))
def test_each_export_equals_that_of_its_request_in_an_empty_folder(typed, seed):
    @cache
    def in_empty_folder(root, network):
        Path(root + network).mkdir()
        with chdir(root + network):
            Path("idea.py").write_text(NETWORKS)
            write_config("config.yaml", f"../{root}", network)
            typed("run")
            typed(f"{EXPORT} --out out")
            return read_files("out")

    write_videos("A/a", "B/b")
    generator, history, finished = random.Random(seed), [], {}
    files = {"config.yaml": ("A", "one"), "other.yaml": ("B", "two")}
    for step in range(10):
        if generator.random() < 0.25:
            edited = generator.choice(sorted(files))
            files[edited] = generator.choice("AB"), generator.choice(["one", "two"])
            finished = {options: meaning for options, meaning in finished.items() if edited not in options}
        for file, content in files.items():
            write_config(file, *content)
        repeats = finished and generator.random() < 0.3
        options, meaning = generator.choice([*finished.items()]) if repeats else draw_request(generator, files)
        typed(f"run {options}")
        finished[options] = meaning
        history.append((dict(files), options))
        for number, (request, (root, network)) in enumerate([("", meaning), *finished.items()]):
            typed(f"export clips {request} --format plain --out out/{step}-{number}")
            assert read_files(f"out/{step}-{number}") == in_empty_folder(root, network), (request, history)


def test_a_stated_dataset_is_exported_or_reported_missing(typed):
    write_videos("A/normal/a", "B/normal/b", "elsewhere/A/c")
    write_config("sets.yaml", "B", "one")
    typed("run --config-file sets.yaml --config root=A dataset.as=first")
    typed("run --config-file sets.yaml")
    for number, options in enumerate(["root=A", "root=./A/ --config-file sets.yaml", "dataset.as=first"]):
        typed(f"{EXPORT} --config {options} --out {number}")
        assert read_files(str(number)).keys() == {"a.npy"}
    typed("run --config-file sets.yaml --config root=A")
    assert "no run has the videos in elsewhere/A" in typed(f"{EXPORT} --config root=elsewhere/A --out none", 2)


def test_an_idle_plan_of_snakemake_is_the_latest_run(typed):
    write_videos("A/normal/a", "B/normal/b")
    write_config("config.yaml", "A", "one")
    typed("run")
    typed("run B --config clips=idea.py:two")
    assert not make_plan(load_config(Path("config.yaml")), 1, "config.yaml").batches
    typed("export clips --layout cliptsa --out out")
    assert read_files("out/features").keys() == {"a.npy"}


def test_the_first_line_names_the_dataset_and_the_network(typed):
    write_videos("A/normal/a")
    typed("run A --config clips=idea.py:one flow=dis")
    typed("run A --config clips=idea.py:missing flow=dis", 2)
    for options in ("--format npy", "A/normal", "--layout cliptsa"):
        assert typed(f"export clips {options} --out out").startswith("exporting clips (idea.py:one) of A, from the run")
    assert typed("export flow --out out").startswith("exporting flow (dis) of A, from the run of --config feat")


def test_leftover_files_are_named_and_kept(typed):
    write_videos("A/a", "A/b")
    typed("run A --config clips=idea.py:one")
    typed(f"{EXPORT} --out out")
    Path("out/notes.txt").touch()
    assert "also has" not in typed(f"{EXPORT} --out out")
    Path("A/b.mp4").unlink()
    typed("run A --config clips=idea.py:two")
    assert "1 file that this export did not write, e.g. out/b.npy" in typed(f"{EXPORT} --out out --replace")
    assert read_files("out").keys() == {"a.npy", "b.npy", "notes.txt"}


def test_an_unreadable_video_is_called_unreadable(typed):
    write_videos("A/a")
    Path("A/b.mp4").write_text("not a video")
    typed("run A --config clips=idea.py:one", 1)
    screen = typed(f"{EXPORT} --out out", 1)
    assert "the video could not be read" in screen and "not been computed" not in screen


def test_a_run_that_has_not_read_the_stated_file_is_not_exported(typed):
    write_videos("A/a", "B/b")
    write_config("config.yaml", "A", "one")
    export = f"{EXPORT} --out out --config-file config.yaml --config root=B"
    typed("run B --config clips=idea.py:two")
    assert "config.yaml has not run" in typed(export, 2)
    typed("run")
    assert "no run has the videos in B" in typed(export, 2)
    typed("run B --config-file config.yaml --config clips=idea.py:two")
    assert "(idea.py:two) of B" in typed(export)


@pytest.mark.parametrize("work", ["w2", "work/B-clips"])
def test_the_work_folder_does_not_tell_whether_a_run_has_read_the_file(typed, work):
    write_videos("B/b")
    write_config("config.yaml", "B", "one")
    export = f"{EXPORT} --out out --config-file config.yaml --config root=B"
    for option, status in (("", 2), ("--config-file config.yaml", 0), ("", 0)):
        typed(f"run B {option} --config clips=idea.py:two work={work}")
        assert ("config.yaml has not run" if status else "(idea.py:two) of B") in typed(export, status)
