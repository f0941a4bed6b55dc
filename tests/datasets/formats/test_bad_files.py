"""Invalid pose files raise a one-line error with the problem, its location and a remedy."""

import json
import pickle
from itertools import product
from pathlib import Path
from typing import Any

import numpy as np
import pytest

from features.datasets.formats import detect, pose_format
from features.errors import ConfigError, SourceError
from tests.datasets.formats.crowds import pose, tracked


def person(**entry: Any) -> dict[str, Any]:
    return {"3": {"0012": {"keypoints": pose(), "scores": 2.0} | entry}}


def listed(*more: dict[str, Any]) -> list[dict[str, Any]]:
    base = {"image_id": 12, "track_id": 3, "keypoints": pose(), "score": 0.9, "s_area": 4.0}
    return [base | entry for entry in more]


TRACKED: list[tuple[Any, str]] = [
    (person(keypoints=pose()[:50]), "person 3, frame 12: keypoints .* has 50 values, expected 51"),
    (person(keypoints=[*pose()[:50], True]), "person 3, frame 12: keypoints .* contains True, expected numbers"),
    (person(keypoints=[*pose()[:50], None]), "contains None, expected numbers"),
    (person(keypoints=[*pose()[:50], "7"]), "contains '7', expected numbers"),
    (person(keypoints=[*pose()[:50], 10**400]), "contains a number that is not finite"),
    (
        person(keypoints=[1e300, *pose()[1:]]),
        r"person 3, frame 12: keypoints .* contains 1e\+300, beyond the limit of 1000",
    ),
    (person(keypoints=[-1.1e6, *pose()[1:]]), r"person 3, frame 12: keypoints .* contains -1.1e\+06, beyond the limit"),
    (person(scores=10**17), r"person 3, frame 12: score contains 1e\+17, beyond the limit"),
    ({"3": tracked([10_000_000])}, "person 3, frame 10000000 is beyond the limit of 10000000 frames"),
    (person(keypoints=[*pose()[:50], [1]]), "contains a list of 1, expected numbers"),
    (person(keypoints="none"), "keypoints .* is 'none', expected 51 numbers"),
    (person(scores="high"), "score contains 'high'"),
    (person(scores=True), "score contains True"),
    ({"3": {"0012": []}}, "person 3, frame 12 has no keypoints"),
    ({"3": {"frame_12": {}}}, "person 3: frame 'frame_12' is not a whole number"),
    ({"3": {"-1": {}}}, "frame '-1' is not a whole number"),
    ({"3": {"1" * 30: {}}}, "is not a whole number"),
    ({"[0.0]": {}}, r"person '\[0.0\]' is not a whole number"),
    ({"3": {}, "03": {}}, "person 3 appears twice"),
    ({"3": tracked(["1", "01"])}, "person 3: frame 1 appears twice"),
    ({"3": [tracked([1]), tracked([1])]}, "person 3: frame 0001 appears twice"),
    ({"3": 7}, "person 3 is 7, expected an object of frames"),
    ([], "a list of 0, expected an object of people"),
]
LISTS: list[tuple[str, Any, str]] = [
    ("njust", listed({}, {}), "person 3, frame 12 appears twice"),
    ("njust", listed({"image_id": 1.5}), "entry 0: image_id is 1.5, expected a non-negative integer"),
    ("njust", listed({"image_id": -1}), "image_id is -1"),
    ("njust", listed({"image_id": True}), "image_id is True"),
    ("njust", listed({"track_id": 10**30}), "track_id is a huge number"),
    ("njust", listed({"track_id": None}), "track_id is None"),
    ("njust", [7], "entry 0 is 7, expected an object"),
    ("njust", {}, "contains an object, expected a list of poses"),
    ("njust", listed({"center": [1], "w": 1, "h": 1}), "center has 1 value, expected 2"),
    ("njust", listed({"center": [1, 1e300], "w": 1, "h": 1}), r"entry 0: center contains 1e\+300, beyond the limit"),
    ("njust", listed({"image_id": 2**31 - 1}), "frame 2147483647 is beyond the limit of 10000000 frames"),
    ("alphapose", listed({"image_id": "cover.jpg"}), "image 'cover.jpg' has no number at its end"),
    ("alphapose", listed({"image_id": "a_1.jpg"}, {"image_id": "b_1.jpg"}), "are the same frame"),
    ("alphapose", listed({"image_id": "a_1.jpg"}, {"image_id": "b_2.jpg"}), "images of two videos"),
    ("alphapose", listed({"idx": "2"}), "'idx' is '2', expected a track ID"),
    ("alphapose", listed({"idx": 2, "box": [1, 2, 3]}), "box .* has 3 values, expected 4"),
    ("alphapose", {"0.jpg": {"version": "0.3", "bodies": []}}, "OpenPose's 18 joints; run AlphaPose without --format"),
    ("coco", {"images": []}, "has no 'annotations'"),
    ("coco", {"images": [], "annotations": [{"image_id": 5}]}, "annotation 0 refers to image 5, which is not listed"),
]
RAW: list[tuple[bytes, str]] = [
    (b"", "is empty"),
    (b"  \n", "is empty"),
    (b"\xef\xbb\xbf \n", "is empty"),
    (b'{"1": {"0000": {"keypoints": [1.0, 2', "is not valid JSON, or is truncated"),
    (b'{"1": {}, "1": {}}', "'1' appears twice in one object"),
    (b'{"1": "\xff\xfe"}', "is not UTF-8 text .byte 7."),
    (b'{"1": ' + b"[" * 100_000, "is nested too deeply"),
    (b'{"1": {"0": {"keypoints": [' + b"9" * 5000 + b"]}}}", "is not valid JSON"),
]


def assert_one_line(error: pytest.ExceptionInfo[SourceError], path: Path) -> None:
    assert "\n" not in str(error.value)
    assert str(path) in str(error.value)


@pytest.mark.parametrize(("content", "message"), TRACKED)
def test_tracked_person_json(content: Any, message: str, tmp_path: Path) -> None:
    check("tracked-person", json.dumps(content).encode(), message, tmp_path)


@pytest.mark.parametrize(("name", "content", "message"), LISTS)
def test_lists_of_persons(name: str, content: Any, message: str, tmp_path: Path) -> None:
    check(name, json.dumps(content).encode(), message, tmp_path)


@pytest.mark.parametrize("name", ["tracked-person", "alphapose", "njust", "coco"])
@pytest.mark.parametrize(("data", "message"), RAW)
def test_invalid_json(name: str, data: bytes, message: str, tmp_path: Path) -> None:
    check(name, data, message, tmp_path)


def check(name: str, data: bytes, message: str, folder: Path) -> None:
    path = folder / "clip.json"
    path.write_bytes(data)
    with pytest.raises(SourceError, match=message) as error:
        pose_format(name).load(path)
    assert_one_line(error, path)


ROW = ",".join(["0"] * 3 + ["5.5"] * 32)
CSV: list[tuple[str, bytes, str]] = [
    ("0001.csv", b"", "is empty"),
    ("0001.csv", b"\xef\xbb\xbf \n", "is empty"),
    ("0001.csv", b"1,2,3\n", "has 3 columns, expected 35"),
    ("0001.csv", b"frame,x,y\n", "is not a valid table of numbers"),
    ("0001.csv", b"\xff\xfe\n", "is not a valid table of numbers"),
    ("0001.csv", ROW.replace("5.5", "nan").encode(), "row 1 contains a number that is not finite"),
    ("0001.csv", ROW.replace("5.5", "1e999").encode(), "row 1 contains a number that is not finite"),
    ("0001.csv", ROW.replace("5.5", "1e300").encode(), r"person 1, frame 0 contains 1e\+300, beyond the limit"),
    ("0001.csv", f"10000000{ROW[1:]}".encode(), "the first column has values that are not frame numbers"),
    ("0001.csv", f"{ROW}\n{ROW}".encode(), "lists a frame twice"),
    ("0001.csv", f"0.5{ROW[1:]}".encode(), "the first column has values that are not frame numbers"),
    ("0001.csv", f"-1{ROW[1:]}".encode(), "the first column has values that are not frame numbers"),
    ("walker.csv", ROW.encode(), "the name is not a person ID"),
]


@pytest.mark.parametrize(("name", "data", "message"), CSV)
def test_trajectories(name: str, data: bytes, message: str, tmp_path: Path) -> None:
    (tmp_path / name).write_bytes(data)
    with pytest.raises(SourceError, match=message) as error:
        pose_format("trajectories").load(tmp_path)
    assert_one_line(error, tmp_path / name)


@pytest.mark.parametrize("row", [1, 2], ids=["middle", "last"])
@pytest.mark.parametrize(
    ("columns", "values", "message"),
    [
        ([1, 2, 34], [1e9, -1e9], "person 1, frame {frame} contains .* beyond the limit"),
        ([0, 1, 34], [np.nan, np.inf, -np.inf], "row {line} contains a number that is not finite"),
        ([0], [-1, 0.5, 1e7], "not frame numbers"),
        ([0], [10], "lists a frame twice"),
    ],
)
def test_a_bad_value_is_found_anywhere_in_a_trajectory(tmp_path, row, columns, values, message):
    for column, value in product(columns, values):
        table = np.column_stack([[10, 11, 12], np.full((3, 34), 50.0)])
        table[row, column] = value
        np.savetxt(tmp_path / "0001.csv", table, delimiter=",")
        with pytest.raises(SourceError, match=message.format(frame=10 + row, line=row + 1)):
            pose_format("trajectories").load(tmp_path)


def test_two_trajectories_of_one_person(tmp_path: Path) -> None:
    for name in ("1.csv", "0001.csv"):
        (tmp_path / name).write_text(ROW)
    with pytest.raises(SourceError, match="two files for one person"):
        pose_format("trajectories").load(tmp_path)


def test_trajectories_are_not_mixed_with_those_of_another_video(tmp_path: Path) -> None:
    (tmp_path / "0007.csv").write_text(ROW)
    with pytest.raises(ConfigError, match="already contains tracks"):
        pose_format("trajectories").write(pose_format("trajectories").read(tmp_path), tmp_path)


def doubled(depth: int, inside: list[Any]) -> list[Any]:
    """Nest a list twice per level: a few bytes per level, but 2^depth lists when expanded."""
    for _ in range(depth):
        inside = [inside, inside]
    return inside


PICKLES: list[tuple[Any, str]] = [
    (doubled(40, [1.0]), "person 3, frame 12: keypoints .* contains a list of 2, expected numbers|has 8 values"),
    (doubled(40, []), "has 8 values, expected 51"),
    ([[[[]] * 1000] * 1000] * 1000, "has 510 values, expected 51"),
    ([0.5] * 68, "has 68 values, expected 51"),
    ([], "has 0 values, expected 51"),
]


@pytest.mark.parametrize(("keypoints", "message"), PICKLES, ids=["nested", "hollow", "wide", "68", "none"])
def test_pickle_with_invalid_keypoints_is_rejected_quickly(keypoints: Any, message: str, tmp_path: Path) -> None:
    path = tmp_path / "clip.pkl"
    path.write_bytes(pickle.dumps({12: {3: [[0.0, 0.0, 9.0, 9.0], keypoints]}}))
    assert path.stat().st_size < 20_000
    with pytest.raises(SourceError, match=message) as error:
        pose_format("chad").load(path)
    assert_one_line(error, path)


@pytest.mark.parametrize("data", [b"hello", b"\x89PNG", b'{"a": 1}', b'"text"', b"[[1, 2]]", b'[{"a": 1}]'])
def test_unrecognized_file_error_lists_known_formats(data: bytes, tmp_path: Path) -> None:
    (tmp_path / "clip.json").write_bytes(data)
    with pytest.raises(
        SourceError, match=r"is not in a known pose format \(tracked-person, alphapose, .*\); check .* convert"
    ):
        detect(tmp_path / "clip.json")


@pytest.mark.parametrize("data", [b"", b" \n\t", b"\xef\xbb\xbf", b"\xef\xbb\xbf\n"])
def test_missing_or_empty_file_is_reported(data: bytes, tmp_path: Path) -> None:
    with pytest.raises(SourceError, match="no such file or folder"):
        detect(tmp_path / "clip.json")
    (tmp_path / "clip.json").write_bytes(data)
    with pytest.raises(SourceError, match=r"is empty; download it again \(a video without people is {} or \[\]\)"):
        detect(tmp_path / "clip.json")


def test_unknown_format_suggests_closest_name() -> None:
    with pytest.raises(ConfigError, match="did you mean 'tracked-person'"):
        pose_format("tracked_person")


_MMPOSE = [{"frame_id": 0, "instances": [{"keypoints": [[1.0, 2.0]] * 17, "keypoint_scores": [0.9] * 17}]}]
OTHER_FORMATS = {
    "mmpose": json.dumps(_MMPOSE),
    "mmpose demo": json.dumps({"meta_info": {"dataset_name": "coco"}, "instance_info": _MMPOSE}),
    "openpose": json.dumps({"version": 1.3, "people": [{"person_id": [-1], "pose_keypoints_2d": [1.0] * 75}]}),
    "ultralytics": json.dumps([{"name": "person", "box": {"x1": 1}, "keypoints": {"x": [1.0] * 17, "y": [2.0] * 17}}]),
    "by frame": json.dumps({"0": {"0": {"joints": [1.0] * 51}}}),
    "lines": f"{json.dumps(_MMPOSE)}\n" * 2,
    "yolo text": "0 0.5 0.5 0.1 0.2" + " 0.5 0.5 0.9" * 17,
}


@pytest.mark.parametrize("stated", [None, "coco", "alphapose", "tracked-person", "njust", "chad"])
@pytest.mark.parametrize("name", OTHER_FORMATS)
def test_a_sound_file_of_another_format_is_not_called_a_bad_download(tmp_path, name, stated):
    path = tmp_path / "a.json"
    path.write_text(OTHER_FORMATS[name])
    with pytest.raises(SourceError) as error:
        (pose_format(stated) if stated else detect(path)).load(path)
    assert "download" not in str(error.value).replace(str(path), "")
    assert stated or "convert the poses to COCO results" in str(error.value)
