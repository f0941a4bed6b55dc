"""A small copy of UBnormal's layout, with generated content."""

from pathlib import Path

import pytest

from tests.datasets import layouts, posed_layouts

TRAIN, ABNORMAL_TRAIN = "normal_scene_3_scenario_1", "abnormal_scene_1_scenario_3"
TEST, FOG = "normal_scene_28_scenario_7", "abnormal_scene_1_scenario_1_fog"
VALIDATION = "abnormal_scene_2_scenario_2"
LISTS = {
    "normal_training": [TRAIN],
    "abnormal_training": [ABNORMAL_TRAIN],
    "abnormal_validation": [VALIDATION],
    "normal_test": [TEST],
    "abnormal_test": [FOG],
}


@pytest.fixture
def archive(tmp_path: Path) -> Path:
    """Five videos from four scenes, with instance masks and split lists."""
    for name in (TRAIN, ABNORMAL_TRAIN, TEST, FOG, VALIDATION):
        scene = tmp_path / f"Scene{name.split('_')[2]}"
        layouts.files(scene, f"{name}.mp4")
        posed_layouts.instances(scene / f"{name}_annotations", name, 6, number=5)
    write_tracks(tmp_path / "Scene1", ABNORMAL_TRAIN, "5,1,2\r\n")
    write_tracks(
        tmp_path / "Scene1", FOG, "5.000000000000000000e+00,2.000000000000000000e+00,3.000000000000000000e+00\r\n9,5,5"
    )
    write_tracks(tmp_path / "Scene2", VALIDATION, "5,0,5\n")
    write_lists(tmp_path / "scripts")
    return tmp_path


def write_tracks(scene: Path, name: str, text: str) -> None:
    (scene / f"{name}_annotations" / f"{name}_tracks.txt").write_bytes(text.encode())


def write_lists(folder: Path) -> None:
    folder.mkdir()
    for kind, names in LISTS.items():
        (folder / f"{kind}_video_names.txt").write_text("\r\n".join(names) + "\r\n")
