"""Commands find the videos of a run whose `root` was on Snakemake's command line."""

import shutil
from pathlib import Path

import pytest

from features.config.schema import load_config
from features.pipeline.planning.planner import make_plan
from tests.support.lab import do_all, write_video
from tests.support.typed_commands import typed as typed

pytestmark = pytest.mark.integration


def run_with_root(text, root, file="my.yaml"):
    Path(file).write_text(f"{text}\nreport: table\nfeatures: {{flow: {{backend: dis, pairing: lbrspr}}}}\n")
    do_all(make_plan(load_config(Path(file), root=root), cores=1, named=file))


@pytest.mark.parametrize("stated", ["", "root: old/videos"])
def test_view_reads_the_folder_of_the_run(typed, stated):
    write_video(Path("old/videos/fall.mp4"), seed=1)
    write_video(Path("videos/fall.mp4"), seed=2)
    run_with_root(f"dataset: folder\n{stated}", "videos")
    shutil.rmtree("work")

    typed("view fall.mp4 --out a.mp4")
    typed("view fall.mp4 --config-file my.yaml --out b.mp4")

    Path("videos").rename("moved")
    typed("view videos/fall --out c.mp4", status=2)
    typed("view videos/fall --config root=moved --out c.mp4")


def test_view_passes_over_a_namesake_that_the_store_has_scanned(typed):
    write_video(Path("old/fall.mp4"), seed=1)
    write_video(Path("videos/fall.mp4"), seed=2)
    run_with_root("dataset: folder", "old", "old.yaml")
    run_with_root("dataset: folder", "videos")
    shutil.rmtree("work")
    typed("view videos/fall --out before.png")

    run_with_root("dataset: folder\nroot: old", "videos")
    shutil.rmtree("work")
    typed("view videos/fall --out after.png")
    assert Path("after.png").read_bytes() == Path("before.png").read_bytes()


def test_view_takes_the_stored_video_from_any_run_before_a_namesake(typed):
    write_video(Path("first/videos/fall.mp4"), seed=1)
    for seed, name in enumerate(("second", "third"), 3):
        shutil.copytree("first", name)
        write_video(Path(f"{name}/videos/{name}.mp4"), seed=seed)  # configs with equal lists stand in for each other
    for name in ("first", "second", "third"):
        run_with_root("dataset: folder", f"{name}/videos", f"{name}.yaml")
    typed("view videos/fall --out before.png")

    for name in ("first", "third"):
        write_video(Path(f"{name}/videos/fall.mp4"), seed=2)
    typed("view videos/fall --out after.png")
    assert Path("after.png").read_bytes() == Path("before.png").read_bytes()


def test_a_benchmarks_folder_comes_from_the_plan(typed):
    write_video(Path("copy/training_videos/01.avi"), seed=1)
    write_video(Path("copy/testing_videos/01.avi"), seed=2)
    run_with_root("dataset: {name: avenue, labels: none}", "copy")

    typed("view avenue/testing/01 --out a.mp4")
    typed("export flow --layout lbrspr --out out")
    assert Path("out/optical_flow/avenue/testing/frames/01/000000.npy").exists()
