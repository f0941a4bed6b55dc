"""The report's Features section: its graph, its tiles, and the Python lines below them."""

import html
import re
import shutil

import cv2
import numpy as np
import pytest
import yaml

from features.cli import main
from features.config.resolve import resolve
from features.config.schema import read_config
from features.errors import SourceError
from features.exchange.view.videos import scoring_models
from features.extract.flow.dis import DisBackend
from features.pipeline.jobs.job import Job
from features.pipeline.planning.run_loader import open_run
from features.pipeline.steps import feature_tiles
from features.pipeline.steps.feature_tiles import representative_frame
from features.pipeline.steps.report import write_report
from features.pipeline.steps.reporting import feature_section
from features.report.feature_data import FeatureNode
from features.report.media import feature_images
from features.report.media.footage import Footage
from features.report.sections import feature_graph
from features.store.library import Library
from tests.support.lab import Lab, write_video
from tests.support.pages import Page
from tests.support.shipped import demo_config

pytestmark = pytest.mark.integration

PLAZA = {"dataset": {"name": "plaza", "clips": 1, "frames": 18, "size": "160x120"}, "root": None, "models": []}
CHAIN = {
    "frames": "jpeg",
    "flow": "dis",
    "motion": "dis",
    "boxes": "motion",
    "poses": "import",
    "tracks": "import",
    "cubes": "lbrspr",
    "clips": {"preset": "mist", "weights": "random", "resize": {"size": [64, 64]}},
    "objects": {"look": "off"},
}
MOTION = {"features": {"motion": "dis"}, "models": []}


@pytest.fixture(scope="module")
def chain(tmp_path_factory) -> Lab:
    """A finished run of every stage on two synthetic videos, without a model."""
    lab = Lab(tmp_path_factory.mktemp("chain"))
    with pytest.MonkeyPatch.context() as patch:
        patch.chdir(lab.folder)
        lab.run(**PLAZA, features=CHAIN)
    return lab


@pytest.fixture
def lab(tmp_path, monkeypatch) -> Lab:
    """A project with one video."""
    monkeypatch.chdir(tmp_path)
    write_video(tmp_path / "videos/test/moving.mp4")
    return Lab(tmp_path)


def page_of(lab: Lab) -> str:
    return (lab.folder / "work/report.html").read_text(encoding="utf-8")


def run_lines(page: str) -> dict[str, np.ndarray]:
    """Execute the page's Python snippets and return the value of each line."""
    names: dict = {}
    exec(html.unescape(re.findall(r'<pre class="setup"[^>]*>(.*?)</pre>', page, re.DOTALL)[0]), names)
    lines = map(html.unescape, re.findall(r'<code class="read">(.*?)</code>', page))
    return {line: eval(line, names) for line in lines}


def instant(lab: Lab, **config):
    run = open_run(lab.config(**config))
    return feature_section.feature_section(run, [], [], lab.folder / "work/films").instants[0]


def test_without_a_model_the_page_shows_only_features(chain):
    page = Page(page_of(chain))
    assert [section["id"] for section in page.all("section")] == ["features", "more-facts"]
    shown = [image["alt"].partition(" of train/1 ")[0] for image in page.all("img") if "train/1" in image["alt"]]
    assert shown == ["frames", "flow", "motion", "boxes", "poses and tracks", "cubes", "clips", "objects"]
    assert all(image["src"].startswith("data:image/jpeg") for image in page.all("img"))
    assert "17 × 2 × 120 × 160 float32" in page.text and "poses without a track" in page.text
    assert page.text.index("Arrows point from") < page.text.index("Untrained: the values of clips")


def test_graph_shows_the_origin_of_values(chain):
    nodes = re.findall(r'<g class="node ([\w-]+)"[^>]*>\s*<title>(\w+): ([^;]+); computed 2', page_of(chain))
    origins = {name: (backend, origin) for origin, name, backend in nodes}
    assert origins.keys() == CHAIN.keys()
    assert origins["motion"] == origins["flow"] == ("dis", "weight-free")
    assert origins["poses"] == ("import", "ground-truth") and origins["clips"][1] == "untrained"
    assert origins["objects"] == ("attributes", "weight-free")


def test_every_line_reads_what_its_tile_shows(chain, monkeypatch):
    monkeypatch.chdir(chain.folder)
    values = {line.split('"')[5]: value for line, value in run_lines(page_of(chain)).items() if "train/1" in line}
    assert values.keys() == CHAIN.keys()
    assert values["frames"].shape == (120, 160, 3) and values["flow"].shape == (2, 120, 160)
    assert len(values["tracks"]) == len(values["poses"]) > 0
    assert values["cubes"].shape[1:] == (5, 32, 32, 3) and values["clips"].ndim == 2


def test_view_draws_the_clips(chain, monkeypatch):
    monkeypatch.chdir(chain.folder)
    assert main(["view", "plaza/test/1", "--kind", "clips", "--store", "store"]) == 0
    image = cv2.imread("plaza-test-1-clips.png")
    assert image.shape == (620, 1168, 3) and image[100:500, 200:1000].std() > 10


def test_the_summary_of_the_demo_names_its_ground_truth_and_the_real_chain(chain):
    text = (chain.folder / "work/summary.txt").read_text(encoding="utf-8")
    assert "Ground truth: the poses come from the renderer" in text
    assert text.endswith("  features run /my/videos --config-file chain\n")


def test_the_demo_needs_no_weights_and_no_model_reads_its_untrained_feature(project):
    values = yaml.safe_load(demo_config().read_text(encoding="utf-8"))
    stages = resolve(read_config(values), "plaza")
    assert {"frames", "flow", "boxes", "poses", "tracks", "cubes", "clips"} <= stages.features.keys()
    assert "sha256" not in str(stages.frozen())
    assert [(stage.label, stages.untrained(stage)) for stage in stages.models] == [("unusual", ()), ("stgnf", ())]


def test_variants_failures_odd_names_and_no_detections_in_hdf5(lab, monkeypatch):
    write_video(lab.videos / "test" / 'still "{}" \\ <b>.mp4', speed=0, seed=1)
    write_video(lab.videos / "test/single.mp4", frames=1, seed=2)
    write_video(lab.videos / "test/dark.mp4", seed=3)
    (lab.videos / "test/broken.mp4").write_bytes(b"not a video")
    extract = DisBackend.extract

    def fail_in_the_dark(extractor, video, *arguments):
        if video.names == ("test/dark",):
            raise SourceError("too dark")
        extract(extractor, video, *arguments)

    monkeypatch.setattr(DisBackend, "extract", fail_in_the_dark)
    features = {
        "frames": "lossless",
        "flow": ["dis", {"backend": "dis", "quality": "fast"}],
        "boxes": "motion",
        "cubes": {"with_flow": False},
        "cells": {},
    }
    lab.run(features=features, models=[], format="hdf5")
    text = Page(page_of(lab)).text
    for expected in ("failed: too dark", "unusable", "no boxes in this video", "No preview", "A single frame has no"):
        assert expected in text
    assert "Drawing failed" not in text
    leading = re.search(r'<details class="instant" open>\s*<summary><bdi>(.*?)</bdi>', page_of(lab))[1]
    assert leading == "test/moving", "the videos before it lack features"
    lines = run_lines(page_of(lab))
    assert sum("<b>" in line for line in lines) == len(open_run(lab.config(features=features, models=[])).keys)


def test_tracks_of_boxes_share_their_tile(lab):
    config = {"features": {"boxes": "motion", "tracks": {"of": "boxes"}}, "models": []}
    lab.run(**config)
    frames, boxes = instant(lab, **config).tiles
    assert [facts.node.name for facts in boxes.artifacts] == ["boxes", "tracks"] and boxes.image
    assert frames.image and not frames.artifacts[0].code


def test_only_the_start_of_a_video_is_decoded_and_only_once(lab, monkeypatch):
    decoded, frames = [], Footage.frames
    monkeypatch.setattr(feature_tiles, "DECODED_PIXELS", 3 * 96 * 72)
    monkeypatch.setattr(Footage, "frames", lambda *given: decoded.extend(given[1]) or frames(*given))
    lab.run(**MOTION)
    write_report(Job(lab.plan(**MOTION), "report", "report", 1))
    assert len(decoded) == 1 and decoded[0] < 3


def test_a_video_that_cannot_be_decoded_keeps_its_other_tiles(lab, monkeypatch):
    lab.run(**MOTION)
    shutil.rmtree(lab.folder / "work/films")

    def fail(*_):
        raise SourceError("the disk is gone")

    monkeypatch.setattr(Footage, "frames", fail)
    frames, motion = instant(lab, **MOTION).tiles
    assert "the disk is gone" in frames.note and not frames.image and motion.image


@pytest.mark.parametrize(
    ("amounts", "frame"), [([0, 0, 0, 0, 0], 2), ([0, 3, 0, 0, 0], 1), ([2] * 8 + [40] + [2] * 11, 10), ([1], 0)]
)
def test_representative_frame_is_busy_but_not_an_outlier(amounts, frame):
    assert representative_frame(np.array(amounts)) == frame


def test_no_edge_passes_through_a_node():
    inputs = {"frames": "", "flow": "frames", "motion": "frames", "boxes": "frames flow", "poses": "frames boxes"}
    nodes = [FeatureNode(name, "", "weight-free", inputs=tuple(reads.split())) for name, reads in inputs.items()]
    nodes += [FeatureNode("net", "", "model", inputs=("motion", "poses"), is_model=True)]
    nodes += [FeatureNode("arnet", "", "skipped", is_model=True)]
    assert feature_graph.direct_inputs(nodes) == [[], [0], [0], [1], [3], [2, 4], []]
    graph = feature_graph.layout_graph(nodes)
    assert len(graph.edges) == 6
    lanes = [(int(x), int(y)) for edge in graph.edges for y, x in re.findall(r" (\d+)H(\d+)", edge)[1:]]
    assert len(lanes) == 2
    for _, left, top in graph.nodes:
        assert not any(
            x == left + feature_graph.NODE_WIDTH and top <= y <= top + feature_graph.NODE_HEIGHT for x, y in lanes
        )
    assert len({(left, top) for _, left, top in graph.nodes}) == len(nodes)


def test_a_skeleton_is_drawn_where_the_person_is():
    keypoints = np.zeros((1, 17, 3))
    keypoints[0, [5, 6]] = (1000, 600, 1), (1200, 600, 1)  # the shoulders, in pixels of a 4K frame
    size = feature_images.tile_size(2160, 3840)
    image = feature_images.skeletons_image(np.zeros((*size, 3), np.uint8), keypoints, size[1] / 3840, [1])
    assert size == (360, 640) and tuple(image[100, 180]) == (230, 159, 0) and not image[200:].any()


def test_view_shows_the_first_model_of_the_config(lab):
    lab.run(features={"motion": "dis"}, models=[{"name": "unusual", "label": label} for label in ("z", "a")])
    assert scoring_models(Library("store"), "videos", "test/moving") == ["videos/z", "videos/a"]
