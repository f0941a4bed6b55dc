"""A store keeps the 25 fps at which 0.14.0 read a raw stream, until the changelog's step corrects that video alone."""

import json
import shutil
from pathlib import Path

import numpy as np
import pytest

import features as package
from features.datasets.base import Video
from features.exchange.export.frames import decodable_frames
from features.pipeline.commands import launcher
from features.pipeline.state.receipts import read_receipts
from features.video.scan_cache.signature import signature_of
from features.video.source import source_digest
from tests.releases.samples import install_sample, release_samples
from tests.support.in_process import in_this_process

pytestmark = pytest.mark.integration

STREAM = Path("yard/test/stream.h264")
ADVICE = "an earlier release indexed 1 raw stream at 25 fps"


@pytest.fixture(autouse=True, params=release_samples("raw_stream"))
def _project(request, tmp_path, monkeypatch):
    """Install the sample with its scan cache, whose lines get the signatures of the copied files."""
    monkeypatch.chdir(install_sample(request.param, tmp_path / "project"))
    monkeypatch.setattr(launcher, "run_workflow", in_this_process)
    signatures = {source_digest(file): signature_of(file).value.hex() for file in STREAM.parent.iterdir()}
    lines = [json.loads(line) for file in Path("scan-cache").iterdir() for line in file.read_bytes().splitlines()]

    Path("store/sources").mkdir()
    renewed = (json.dumps(line | {"signature": signatures[line["digest"]]}) + "\n" for line in lines)
    Path("store/sources/release.jsonl").write_text("".join(renewed))


def run(features):
    """Run the config, and return the videos whose flow was computed, and the notes."""
    status, _, notes = features("run", "--cores", 1)
    assert status == 0
    receipts = read_receipts(max(Path("work/plans").iterdir()))
    return [video for receipt in receipts if receipt.rule == "flow" for video in receipt.computed], notes


def stored(video):
    """Return the key of a video's flow, its values, and the video's labels."""
    library = package.open("store")
    with library.read("yard", f"test/{video}", "flow") as flow:
        return flow.key, flow["flow"][:], np.asarray(library.dataset("yard")[f"test/{video}"].labels)


def test_the_old_store_stays_consistent_and_names_the_step(features):
    key, flow, labels = stored("stream")
    computed, notes = run(features)
    assert computed == [] and ADVICE in notes and "`touch`" in notes

    assert stored("stream")[0] == key and stored("stream")[2].tolist() == labels.tolist()
    assert len(flow) + 1 == len(labels) == 10
    assert features("verify", "--recompute", 1)[0] == 0


def test_touching_the_stream_recomputes_it_alone(features):
    former_key, twin_key = stored("stream")[0], stored("twin")[0]
    STREAM.touch()
    computed, notes = run(features)
    assert computed == ["test/stream"] and "raw stream" not in notes

    key, flow, labels = stored("stream")
    assert key != former_key and stored("twin")[0] == twin_key
    # The sampled frame at 0:01 is the source's frame at 0.96 s.
    assert np.flatnonzero(labels).tolist() == [6, 7, 8, 9] and len(labels) == 20
    np.testing.assert_array_equal(flow, stored("twin")[1])
    np.testing.assert_array_equal(labels, stored("twin")[2])


def test_a_copy_of_the_store_without_the_scan_cache_shows_the_frames_of_its_flow(features):
    view = ("view", "yard/test/stream", "--kind", "flow", "--source", STREAM, "--out")
    assert features(*view, "cached.png")[0] == 0
    shutil.rmtree("store/sources")
    assert features(*view, "derived.png")[0] == 0
    assert Path("derived.png").read_bytes() == Path("cached.png").read_bytes()


def test_an_export_without_the_scan_cache_counts_the_frames_of_the_stored_features():
    video = Video("test/stream", STREAM, "test")
    as_stored = decodable_frames(None, video, package.open("store").source("yard", video.id)).index()
    assert (as_stored.seconds[25], decodable_frames(None, video).index().seconds[25]) == (1.0, 2.0)
