"""An error in a workbook counts only in a row that can affect the result. For ranges, see `test_range_table`."""

import pytest

from features.datasets.annotations.frame_tables import read_frame_values
from features.datasets.annotations.video_labels import labels_from_table
from features.datasets.annotations.video_lists import read_video_list
from features.datasets.splits import parts_from_table
from features.errors import DatasetError
from features.utils.readers.tables import LABEL, SPLIT, VIDEO, read_sheet
from tests.support.workbooks import Formula, write_workbook

NA = Formula("#N/A")


def split(path):
    sheet = read_sheet(path, VIDEO, SPLIT)
    labels = labels_from_table(sheet, [])
    return [(video, part, labels[video].abnormal) for video, part in parts_from_table(sheet).items()]


def videos(path):
    return [each.name for each in read_video_list(path)]


def frames(path):
    return read_frame_values(read_sheet(path, LABEL), LABEL)["a"].tolist()


SPLIT_ROWS = [["a", "train", 0], ["b", "test", 1]]
PARTS = [("a", "train", False), ("b", "test", True)]
# A reader, a table, its value, further rows that have no effect, and others that are rejected.
TABLES = {
    "split": (
        split,
        [["Video", "Split", "Label", "Notes"], *SPLIT_ROWS],
        PARTS,
        [[NA], [None, NA, NA], [None, None, Formula(), "Total"], ["# later", NA]],
        [[NA, "test"], ["c", NA], ["c", "test", NA], [NA, NA]],
    ),
    "split without a header": (split, SPLIT_ROWS, PARTS, [[NA], [None, NA, NA]], [[NA, "test"], ["c", NA]]),
    "list": (
        videos,
        [["Video", "Frames", "Notes"], ["a", 3]],
        ["a"],
        [[NA], [None, Formula(), "Total"]],
        [[NA, 3], ["b", NA], [NA, NA]],
    ),
    "plain list": (videos, [["a"], ["b"]], ["a", "b"], [[NA]], [[NA, 3]]),
    "intervals": (
        frames,
        [["Video", "Start", "End", "Label"], ["a", 0, 1, 0], ["a", 2, 4, 1]],
        [0, 0, 1, 1, 1],
        [[NA], [None, None, None, NA]],
        [[NA, NA, NA], ["a", 5, 6, NA]],
    ),
    "frames": (frames, [["Video", "Frame", "Label"], ["a", 0, 1]], [1], [], [[NA], [None, None, NA]]),
}


@pytest.mark.parametrize("name", ["t.xlsx", "t.ods"])
@pytest.mark.parametrize("table", TABLES)
def test_only_errors_in_rows_of_data_count(tmp_path, table, name):
    read, rows, expected, harmless, faulty = TABLES[table]
    assert read(write_workbook(tmp_path / name, [*rows, *harmless])) == expected
    for row in faulty:
        with pytest.raises(DatasetError, match=f"row {len(rows) + 1}: .* is #N/A"):
            read(write_workbook(tmp_path / name, [*rows, row]))


def test_an_error_within_a_plain_list_is_a_lost_video(tmp_path):
    with pytest.raises(DatasetError, match="row 2: column 1 is #N/A"):
        videos(write_workbook(tmp_path / "t.xlsx", [["a"], [NA], ["b"]]))
