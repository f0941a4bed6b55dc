"""Steps for trainers that take a video's label from its line number, and compare scores with one concatenated row."""

from collections.abc import Iterator
from dataclasses import dataclass
from pathlib import Path
from typing import NamedTuple

from features.exchange.trainers.clips.shared.lists import (
    ClipExport,
    CropSelector,
    all_crops,
    ordered_list_writer,
)
from features.exchange.trainers.clips.shared.requirements import (
    require_both_kinds,
    require_file,
    shortest_test_video,
)
from features.exchange.trainers.steps import Obstacle, Replace


def keep_clip_axis(export: ClipExport, file: str) -> Iterator[Replace]:
    """Yield the edit of DeepMIL's test, which RTFM, MGFN and CLIP-TSA have taken over."""
    if shortest_test_video(export) == 1:
        yield Replace("Its test drops the axis of a single clip", file, {"torch.squeeze(logits, 1)": "logits"})


def always_test_last_step(file: str, condition: str, last: str) -> Replace:
    """Return the edit for a trainer that tests before its training, and then whenever a `condition` holds."""
    reason = "It must also test its last step, or a shortened training would leave the untrained network's scores"
    return Replace(reason, file, {condition: f"{condition} or step == {last}"})


class ListPaths(NamedTuple):
    """The absolute paths of both lists, of the test videos' frame labels, and of the order of those."""

    train: Path
    test: Path
    truth: Path
    order: Path


@dataclass(frozen=True)
class OrderedLists:
    """The names of a trainer's lists and ground truth, in which `{}` is the dataset's, and the crops that it lists."""

    train: str
    test: str
    truth: str
    crops: CropSelector = all_crops

    def write(self, export: ClipExport) -> list[str]:
        """Write the files, and return a summary line for each."""
        return ordered_list_writer(self.train, self.test, self.truth, self.crops, use="")(export)

    def paths(self, export: ClipExport) -> ListPaths:
        """Fill in the dataset's name, and return where these files are in the export's folder."""
        train, test, truth = (export.out / name.format(export.dataset) for name in (self.train, self.test, self.truth))
        return ListPaths(train, test, truth, truth.with_suffix(".csv"))

    def obstacles(self, export: ClipExport) -> Iterator[Obstacle]:
        """Yield an obstacle if training lacks normal or abnormal videos, or the ground truth was not exported."""
        yield from require_both_kinds(export)
        yield from require_file(export, self.truth.format(export.dataset))

    def count_lines(self, export: ClipExport, abnormal: bool) -> int:
        """Return the number of abnormal or of normal lines in the training list."""
        videos = [video for video in export.of_split("train") if video.annotation.abnormal == abnormal]
        return sum(len(self.crops(export.files[video.name])) for video in videos)

    def batch_size(self, export: ClipExport, usual: int) -> int:
        """Return how many lines of each kind a batch can have. The trainers drop incomplete batches."""
        return min(usual, self.count_lines(export, abnormal=True), self.count_lines(export, abnormal=False))

    def replace_boundary(self, export: ClipExport, file: str, assumed: int) -> Replace:
        """Return the step that corrects the slices `[:assumed]` and `[assumed:]` of the training list."""
        first_normal = self.count_lines(export, abnormal=True)
        texts = {f"[:{assumed}]": f"[:{first_normal}]", f"[{assumed}:]": f"[{first_normal}:]"}
        return Replace("It takes the label from the line number", file, texts)
