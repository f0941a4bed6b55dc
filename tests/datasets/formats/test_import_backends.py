"""The `import` backends for poses and tracks, which turn precomputed files into artifacts."""

import json
import logging
from pathlib import Path
from typing import Any

import numpy as np
import pytest

from features.datasets.base import Recording
from features.datasets.formats import pose_format
from features.datasets.people import NO_TRACK_ID, People, make_people
from features.errors import ConfigError, SourceError
from features.extract.feature import FeatureRecipe, Machine
from features.extract.frames.recipe import FramesRecipe
from features.extract.poses import imported
from features.extract.poses.recipe import PosesRecipe
from features.extract.poses.table import read_people
from features.extract.tracks.recipe import TracksRecipe
from features.recipe import Context
from features.store.artifact import Artifact
from features.store.store import Store
from features.video.index import VideoIndex
from tests.datasets.formats.crowds import crowd, same, tracked
from tests.datasets.formats.mock_video import PrecomputedVideo


def recipe(**parameters: Any) -> PosesRecipe:
    context = Context("shanghaitech", (), {"frames": FramesRecipe()})
    return PosesRecipe.resolve({"backend": "import", **parameters}, context)


def no_progress(_: int) -> None:
    """Ignore progress."""


@pytest.fixture
def store(tmp_path: Path) -> Store:
    return Store(tmp_path / "store", create=True)


def store_artifact(store: Store, video: Any, feature_recipe: FeatureRecipe) -> Artifact:
    key = f"{feature_recipe.kind:0<64}".encode().hex()[:64]
    with store.create(feature_recipe.kind, key, recipe=feature_recipe, inputs={"source": video.digest}) as out:
        feature_recipe.load(Machine()).extract(video, out, no_progress)
    return store.open(feature_recipe.kind, key)


def import_poses(store: Store, video: PrecomputedVideo, **parameters: Any) -> People:
    with store_artifact(store, video, recipe(**parameters)) as artifact:
        return read_people(artifact)


def write_precomputed(folder: Path, people: People, name: str = "tracked-person") -> dict[str, Path]:
    path = folder / pose_format(name).file_name("01_0014")
    pose_format(name).write(people, path)
    return {"poses": path}


@pytest.mark.parametrize("name", ["tracked-person", "alphapose", "njust", "coco"])
def test_artifact_holds_the_file_values(name: str, store: Store, tmp_path: Path) -> None:
    people = crowd(boxes=name == "njust")
    same(import_poses(store, PrecomputedVideo(write_precomputed(tmp_path, people, name))), people, boxes=1e-9)


def test_values_are_kept_as_float64(store: Store, tmp_path: Path) -> None:
    with store_artifact(store, PrecomputedVideo(write_precomputed(tmp_path, crowd())), recipe()) as artifact:
        assert artifact.table("poses").values.dtype == np.float64
        assert artifact["ids"].shape == (10,)


def test_video_without_people_has_empty_frames(store: Store, tmp_path: Path) -> None:
    with store_artifact(store, PrecomputedVideo(write_precomputed(tmp_path, People.nobody())), recipe()) as artifact:
        assert artifact.table("poses").frames == 5
        assert len(read_people(artifact)) == 0


def test_poses_follow_frame_sampling_and_resizing(store: Store, tmp_path: Path) -> None:
    original = crowd(persons=1, boxes=True)
    video = PrecomputedVideo(write_precomputed(tmp_path, original, "njust"), np.array([0, 2, 4]), height=240, width=428)
    people = import_poses(store, video)
    assert people.frames.tolist() == [0, 1, 2]
    np.testing.assert_allclose(people.keypoints[..., :2], original.keypoints[[0, 2, 4], :, :2] / 2)
    np.testing.assert_array_equal(people.keypoints[..., 2], original.keypoints[[0, 2, 4], :, 2])
    np.testing.assert_allclose(people.boxes[:, :4], original.boxes[[0, 2, 4], :4] / 2)
    np.testing.assert_array_equal(people.scores, original.scores[[0, 2, 4]])


def test_repeated_frame_repeats_its_poses(store: Store, tmp_path: Path) -> None:
    people = import_poses(store, PrecomputedVideo(write_precomputed(tmp_path, crowd(persons=1)), np.array([1, 1, 3])))
    assert people.frames.tolist() == [0, 1, 2]
    np.testing.assert_array_equal(people.keypoints[0], people.keypoints[1])


def test_one_based_file_requires_first_frame(store: Store, tmp_path: Path) -> None:
    original = crowd(persons=1)
    late = make_people(original.frames + 1, original.ids, original.keypoints, original.scores)
    video = PrecomputedVideo(write_precomputed(tmp_path, late))
    with pytest.raises(SourceError, match="so the file counts from 1; set first_frame: 1"):
        import_poses(store, video)
    same(import_poses(store, video, first_frame=1), original)


@pytest.mark.parametrize("first_frame", [0, 1])
@pytest.mark.parametrize("name", ["alphapose", "coco"])
def test_image_names_determine_frames_regardless_of_first_frame(
    name: str, first_frame: int, store: Store, tmp_path: Path
) -> None:
    images = [tmp_path / "01_0014" / f"{number}.jpg" for number in (1, 2, 9, 10, 100)]
    images[0].parent.mkdir()
    for image in images:
        image.touch()
    original = crowd(boxes=True)
    people = original.only(original.frames > 0)
    path = tmp_path / "poses.json"
    pose_format(name).write(people, path, [image.name for image in images])
    video = PrecomputedVideo({"poses": path}, reader="images", path=images[0].parent)
    same(import_poses(store, video, first_frame=first_frame), people, boxes=1e-9)


def test_unpadded_keys_that_reorder_frames_require_sort(store: Store, tmp_path: Path) -> None:
    path = tmp_path / "clip.json"
    path.write_text(json.dumps({"1": tracked(["10", "9"])}))
    video = PrecomputedVideo({"poses": path}, np.arange(20))
    video.index = VideoIndex("0" * 64, "pyav", 20, 480, 856, 0, tuple(np.arange(20) / 25), (0,))
    with pytest.raises(SourceError, match=r"sort differently as text \('10' before '9'\).* set 'unpadded: sort'"):
        import_poses(store, video)
    assert import_poses(store, video, unpadded="sort").frames.tolist() == [9, 10]


def test_remarks_are_logged_with_the_video_name(store: Store, tmp_path: Path, caplog: pytest.LogCaptureFixture) -> None:
    path = tmp_path / "clip.json"
    path.write_text(json.dumps({"1": tracked(["10", "9"])}))
    video = PrecomputedVideo({"poses": path})
    video.index = VideoIndex("0" * 64, "pyav", 20, 480, 856, 0, tuple(np.arange(20) / 25), (0,))
    with caplog.at_level(logging.WARNING):
        import_poses(store, video, unpadded="sort")
    assert "test/01_0014: 1 of 1 tracks have frame keys that sort differently" in caplog.text
    assert {record.name for record in caplog.records} == {imported.REMARKS.name}


def test_missing_file_error_says_where_to_put_it(store: Store) -> None:
    with pytest.raises(
        SourceError, match=r"test/01_0014 has no precomputed poses; put a file such as 01_0014_alphapose_tracked"
    ):
        import_poses(store, PrecomputedVideo({}))


def test_deleted_file_fails_only_its_video(store: Store, tmp_path: Path) -> None:
    for parameters in ({}, {"format": "tracked-person"}):
        with pytest.raises(SourceError, match=r"gone.json"):
            import_poses(store, PrecomputedVideo({"poses": tmp_path / "gone.json"}), **parameters)


def test_recording_reads_its_source_file(store: Store, tmp_path: Path) -> None:
    path = write_precomputed(tmp_path, crowd())["poses"]
    same(import_poses(store, PrecomputedVideo({}, reader="none", path=path)), crowd())


def test_a_recording_of_clip_features_lacks_its_poses(store: Store) -> None:
    path = Path("01_0014.npy")
    with pytest.raises(SourceError, match="test/01_0014 has no precomputed poses; put a file"):
        import_poses(store, PrecomputedVideo({"clips": path}, reader="none", path=path))


def with_poses_until(folder: Path, last: int, spare_frames: int) -> PrecomputedVideo:
    """Return a recording of five frames."""
    frames = np.arange(last + 1)
    people = make_people(frames, np.ones_like(frames), np.full((len(frames), 17, 3), 9.0), np.ones(len(frames)))
    recording = Recording(5, 480, 856, 25.0, spare_frames=spare_frames)
    return PrecomputedVideo(write_precomputed(folder, people), reader="none", recording=recording)


def test_poses_just_after_an_inexact_length_are_dropped(store: Store, tmp_path: Path) -> None:
    assert import_poses(store, with_poses_until(tmp_path, 36, 32)).frames.tolist() == [0, 1, 2, 3, 4]


@pytest.mark.parametrize(
    ("last", "spare_frames", "message"),
    [(37, 32, "its list give 5 frames; add the video itself"), (5, 0, "but the video has frames 0 to 4")],
)
def test_later_poses_are_rejected(last: int, spare_frames: int, message: str, store: Store, tmp_path: Path) -> None:
    with pytest.raises(SourceError, match=message):
        import_poses(store, with_poses_until(tmp_path, last, spare_frames))


def test_provenance_is_stored_as_text_and_presets_are_expanded() -> None:
    parameters = recipe(provenance="njust").content()["parameters"]["estimator"]["parameters"]
    assert parameters == {
        "format": "auto",
        "provenance": imported.PROVENANCE["njust"],
        "first_frame": 0,
        "unpadded": "refuse",
    }
    assert "HRNet" in imported.PROVENANCE["njust-hrnet"]
    assert recipe(provenance="by hand").digest != recipe().digest


@pytest.mark.parametrize(
    ("parameters", "message"),
    [
        ({"format": "tracked_person"}, "did you mean 'tracked-person'"),
        ({"first_frame": 2}, "first_frame"),
        ({"formt": "njust"}, "no parameter 'formt' .did you mean 'format'"),
    ],
)
def test_invalid_parameters_are_rejected(parameters: dict[str, Any], message: str) -> None:
    with pytest.raises(ConfigError, match=message):
        recipe(**parameters)


class TestTracks:
    def tracks(self, store: Store, folder: Path, people: People) -> np.ndarray:
        feature_recipe = recipe()
        context = Context("shanghaitech", (), {"frames": FramesRecipe(), "poses": feature_recipe})
        video = PrecomputedVideo(write_precomputed(folder, people, "alphapose"))
        with store_artifact(store, video, feature_recipe) as poses:
            video.upstream = {"poses": poses}
            with store_artifact(store, video, TracksRecipe.resolve("import", context)) as artifact:
                ids: np.ndarray = artifact["ids"][:]
                return ids

    def test_ids_are_those_of_the_file(self, store: Store, tmp_path: Path) -> None:
        people = crowd(persons=3)
        assert self.tracks(store, tmp_path, people).tolist() == people.ids.tolist()

    def test_some_poses_may_be_untracked(self, store: Store, tmp_path: Path) -> None:
        people = crowd(persons=2)
        people.ids[3] = NO_TRACK_ID
        assert self.tracks(store, tmp_path, people).tolist() == people.ids.tolist()

    def test_file_without_track_ids_is_an_error(self, store: Store, tmp_path: Path) -> None:
        people = crowd()
        people.ids[:] = NO_TRACK_ID
        with pytest.raises(SourceError, match="its poses have no ids; import poses with ids, or set tracks: byt"):
            self.tracks(store, tmp_path, people)

    def test_video_without_people_has_no_tracks(self, store: Store, tmp_path: Path) -> None:
        assert self.tracks(store, tmp_path, People.nobody()).tolist() == []
