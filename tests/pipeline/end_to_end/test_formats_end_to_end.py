"""Both file formats end to end, alone and mixed, and reading from another process."""

import os
import subprocess
import sys

import pytest

from features.pipeline.planning.run_loader import open_run
from features.store.inspection.verify import verify_artifact
from tests.support.lab import Lab, computed, planned, write_video

pytestmark = pytest.mark.integration

HEAVY = ("torch", "snakemake", "cv2", "pydantic", "rfc8785", "av", "matplotlib", "sklearn")

READER = f"""
import sys
import features

library = features.open(sys.argv[1])
for dataset in library.datasets():
    for video in library.videos(dataset):
        with library.read(dataset, video, "flow") as flow, library.read(dataset, video, "boxes") as boxes:
            print(video, *flow["flow"][3:5].shape, flow["flow"].dtype, boxes.table("boxes").frames)
print([name for name in {HEAVY} if name in sys.modules])
"""


def suffixes(lab: Lab) -> set[str]:
    return {path.name.split(".", 2)[2] for path in (lab.folder / "store" / "objects").glob("*/*")}


def test_hdf5_store_serves_a_full_run_and_a_rerun_computes_nothing(lab: Lab) -> None:
    first = lab.run(format="hdf5")
    assert set(computed(first)) == {"index", "flow", "boxes", "cubes", "train", "score", "evaluate"}
    assert suffixes(lab) == {"h5"}
    assert (lab.folder / "work" / "report.html").exists()
    assert planned(lab.plan(format="hdf5")) == {}
    assert [
        finding for stored in open_run(lab.config()).store.artifacts() for finding in verify_artifact(stored.path)
    ] == []


def test_the_content_of_an_artifact_is_the_same_in_both_formats(finished: Lab) -> None:
    elsewhere = {"store": finished.folder / "other", "format": "hdf5"}
    finished.run(**elsewhere, models=[])
    zarr, hdf5 = open_run(finished.config()), open_run(finished.config(**elsewhere))
    for kind, keys in zarr.keys.items():
        assert list(hdf5.keys[kind]) == list(keys)
        for key in keys:
            with zarr.store.open(kind, key) as one, hdf5.store.open(kind, key) as other:
                assert one.meta["digest"] == other.meta["digest"], kind


def test_changed_format_applies_only_to_new_artifacts(finished: Lab) -> None:
    assert planned(finished.plan(format="hdf5")) == {}
    write_video(finished.videos / "test" / "läufer.mp4", speed=1, seed=9)
    again = computed(finished.run(format="hdf5"))
    assert again["cubes"] == ["test/läufer"]
    assert suffixes(finished) == {"zarr.zip", "h5"}
    assert planned(finished.plan()) == {}


@pytest.mark.parametrize("form", ["zarr", "hdf5"])
def test_another_process_reads_by_name_and_loads_nothing_heavy(lab: Lab, form: str) -> None:
    lab.run(format=form, features={"flow": "dis", "boxes": "motion"}, models=[])
    command = [sys.executable, "-c", READER, str(lab.folder / "store")]
    result = subprocess.run(command, cwd="/", env={**os.environ, "PYTHONUTF8": "1"}, capture_output=True, text=True)
    assert result.returncode == 0, result.stderr
    *videos, heavy = result.stdout.splitlines()
    assert heavy == "[]"
    assert videos == [
        f"{video} 2 2 72 96 float32 14" for video in ("train/walk 0", "train/walk 1", "test/fußgänger", "test/läufer")
    ]
