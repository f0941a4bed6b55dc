"""Reads published poses from a file."""

import logging
from collections.abc import Iterator, Mapping
from dataclasses import replace
from pathlib import Path
from typing import Any, ClassVar, Literal, Self

import numpy as np
from pydantic import Field, field_validator

from features.datasets.formats import detect, pose_format
from features.datasets.people import People, check_against, counted_from_zero
from features.errors import SourceError
from features.extract.feature import VideoInput, published_files
from features.extract.frames.alignment import Coordinates, position_to_apply, upright_boxes
from features.extract.poses.backend import FramePoses, PoseBackend, PoseBackendRecipe, sampled_people
from features.recipe import Context
from features.registry import require_name
from features.utils.formatting import count
from features.video.rate import at_constant_rate
from features.video.source import list_images

AUTO = "auto"
# Logs what is unusual in a file that is imported nevertheless.
REMARKS = logging.getLogger(f"{__name__}.remarks")

# How published poses were made, as far as it is documented: by the publisher's name.
PROVENANCE = {
    "gepc": "AlphaPose with PoseFlow (amirmk89/gepc; the skeletons of STG-NF's ShanghaiTech)",
    "stgnf": "AlphaPose: FastPose-DUC SE-ResNet152, OSNet-AIN tracker, YOLOX-X for UBnormal (orhir/STG-NF)",
    "njust": "CenterNet, DeepSORT, PPNet (NJUST-Anomaly, README)",
    "njust-hrnet": "CenterNet, DeepSORT, HRNet (NJUST-Anomaly, earlier README)",
    "trajectories": "AlphaPose, tracks by sparse optical flow (Morais et al., CVPR 2019)",
    "poselift": "YOLOv8, ByteTrack, HRNet, interpolated and smoothed (TeCSAR-UNCC/PoseLift)",
}


class ImportRecipe(PoseBackendRecipe):
    """Published poses, from one file or folder of CSV files for each video. Their numbers do not change.

    format       the name of a format, or `auto`: found by the beginning of the file
    provenance   how the poses were made, in your words; or `gepc`, `stgnf`, `njust`, `njust-hrnet`, `trajectories` or
                 `poselift`, which stand for the documented words
    first_frame  the number of a video's first frame in the files, 0 or 1; not used if they name the images of a folder
    counted      what the files count: the `frames` of the video, or pictures that FFmpeg wrote of it at a `constant
                 rate`
    unpadded     frame keys that sort in another way as text than as numbers: `refuse` the file, or `sort` them as
                 numbers
    coordinates  for images with an EXIF orientation: the poses refer to the `upright` or to the `stored` image; `auto`:
                 upright, unless they fit the stored image better
    """

    backend: ClassVar[str] = "import"
    roles: ClassVar[tuple[str, ...]] = ("poses",)
    decodes: ClassVar[bool] = False
    dtype: ClassVar[str] = "float64"
    third_party: ClassVar[bool] = True
    identified: ClassVar[bool] = True
    worker: ClassVar[str] = "features.extract.poses.imported:Imported"

    format: str = AUTO
    provenance: str = ""
    first_frame: Literal[0, 1] = 0
    counted: Literal["frames", "constant rate"] = Field("frames", exclude_if=lambda counted: counted == "frames")
    unpadded: Literal["refuse", "sort"] = "refuse"
    coordinates: Coordinates = Field("auto", exclude_if=lambda coordinates: coordinates == "auto")

    @field_validator("provenance")
    @classmethod
    def _in_words(cls, value: str) -> str:
        return PROVENANCE.get(value, value)

    @classmethod
    def configured(cls, parameters: Mapping[str, Any], context: Context) -> Self:
        """The recipe for the parameters of a config entry."""
        found = super().configured(parameters, context)
        if found.format != AUTO:
            require_name("format", found.format)
        return found


class Imported(PoseBackend):
    """The published poses of each video, with their ids."""

    recipe: ImportRecipe

    def poses(self, video: VideoInput) -> Iterator[FramePoses]:
        """float64 (k, 57) rows and int64 (k,) ids for each frame of the video."""
        path = published_files(video, "poses", "_alphapose_tracked_person.json")[0]
        return sampled_people(self._read(path, video), video)

    def _read(self, path: Path, video: VideoInput) -> People:
        chosen = detect(path) if self.recipe.format == AUTO else pose_format(self.recipe.format)
        file = chosen.load(path, _image_names(video))
        if file.permuted and self.recipe.unpadded == "refuse":
            raise SourceError(
                f"{path.name}: {file.permuted}; pad the keys, or say unpadded: sort to sort them by number"
            )
        first = 0 if file.matched else self.recipe.first_frame
        found = counted_from_zero(file.people, first, path.name)
        index, said = video.index, ""
        if not (file.matched or index.rate):
            found, said = self._counted(found, at_constant_rate(np.asarray(index.seconds)), path.name)
        found = self._upright(found, video)
        remarks = (said, *check_against(found, index.frames, *index.unstretched_size, path.name))
        for remark in filter(None, (*file.remarks, file.permuted, *remarks)):
            REMARKS.warning("%s: %s", video.names[0], remark)
        return found

    def _upright(self, found: People, video: VideoInput) -> People:
        """People in pixels of the upright frames. Missing joints stay at 0."""
        index, points = video.index, found.keypoints[..., :2]
        position = position_to_apply(points, index, self.recipe.coordinates, video.names[0])
        if not any(position):
            return found
        keypoints, boxes = found.keypoints.copy(), found.boxes.copy()
        present = found.keypoints.any(axis=-1)
        keypoints[present, :2] = position.orient_points(points[present], index.height, index.width)
        boxes[:, :4] = upright_boxes(boxes[:, :4], position, index)
        return replace(found, keypoints=keypoints, boxes=boxes)

    def _counted(self, found: People, pictures: np.ndarray, name: str) -> tuple[People, str]:
        """People by the frames of a video, and what to say if it leaves some out.

        pictures  the number of each frame among those that FFmpeg writes

        Raises SourceError if the file has more pictures than the video gives.
        """
        left_out = int(pictures[-1]) + 1 - len(pictures)
        if self.recipe.counted == "frames" and left_out > 0:
            return found, (
                f"the video leaves out {count(left_out, 'frame')}; if {name} counts pictures that FFmpeg wrote at a "
                "constant rate, its poses lie late: then say counted: constant rate"
            )
        if self.recipe.counted == "frames" or left_out <= 0:
            return found, ""
        if len(found) and found.frames.max() > pictures[-1]:
            raise SourceError(
                f"{name} has poses of picture {found.frames.max()}, and FFmpeg writes pictures 0 to {pictures[-1]} of "
                "the video; they are of another video, or counted otherwise: leave out counted"
            )
        kept = found.only(np.isin(found.frames, pictures))  # others repeat a frame
        return replace(kept, frames=np.searchsorted(pictures, kept.frames)), ""


def _image_names(video: VideoInput) -> list[str]:
    """The names of the images in a folder, one for each frame, in order of decoding; [] for a video file."""
    return [image.name for image in list_images(video.path)] if video.index.reader == "images" else []
