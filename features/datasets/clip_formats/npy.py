"""Clip features in npy files: one for each video, each crop or each stream. Files are mapped, never loaded whole."""

import re
from collections.abc import Iterator, Sequence
from dataclasses import replace
from pathlib import Path

import numpy as np

from features.datasets.clip_formats.base import ClipFile, CropAxis, FilesPerVideo, of_array
from features.datasets.files import write_blocks
from features.errors import ConfigError, SourceError
from features.utils.safe_read import reading

# Numbers of crops in published files: one view; four corners and the centre; these and their mirror images.
CROPS = (1, 5, 10)
FEATURE = "feature.npy"
STREAMS = ("_rgb.npy", "_flow.npy")
_CROP = re.compile(r".+?__?(?P<number>[0-9])\.npy", re.IGNORECASE)
# A name like `01_3.npy` may be a video's own; this one cannot.
_SURELY_CROP = re.compile(r".+__[0-9]\.npy", re.IGNORECASE)


class Rtfm(FilesPerVideo):
    """A file for each video, with all its crops: RTFM, MGFN, the extractor of gowtham, UR-DMU before splitting.

    `<video>_i3d.npy` or `<video>.npy`; written as float32 (clips, crops, channels), tianyu0207/RTFM @cf938f4.
    """

    name = "rtfm"
    suffixes = ("_i3d.npy", ".npy")

    def fits(self, paths: Sequence[Path]) -> bool:
        """Whether it is one npy file that is named neither like its folder nor like a crop."""
        name = paths[0].name.lower()
        return len(paths) == 1 and name.endswith(".npy") and name != FEATURE and not _SURELY_CROP.fullmatch(name)

    def parse(self, paths: Sequence[Path], video: str, crop_axis: CropAxis) -> ClipFile:
        """The features of the file: an array of two axes has one view, an array of three has crops."""
        return of_array(paths[0].name, by_clip(paths[0], crop_axis))

    def write_video(self, folder: Path, video: str, found: ClipFile) -> list[Path]:
        """One file with all crops."""
        return [write_npy(folder / f"{video}_i3d.npy", found, flat=False)]


class OneView(Rtfm):
    """`<video>.npy`, (clips, channels): LaGoVAD, AnomalyCLIP, CLIP-TSA. It is read as `rtfm` is.

    half  whether numbers are written in half precision
    """

    def __init__(self, half: bool = False) -> None:
        self.half = half

    def write_video(self, folder: Path, video: str, found: ClipFile) -> list[Path]:
        """One file with one crop."""
        return [write_npy(folder / f"{video}.npy", found.one_view(video, "the trainer"), flat=True, half=self.half)]


class ArNet(FilesPerVideo):
    """A folder for each video: AR-Net, LAD2000.

    `<video>/feature.npy`, float32 (clips, channels), wanboyang/Anomaly_AR_Net_ICME_2020 @82e18e1.
    """

    name = "arnet"
    suffixes = (f"_{FEATURE}",)
    by_video = False

    def fits(self, paths: Sequence[Path]) -> bool:
        """Whether it is one file `feature.npy`."""
        return len(paths) == 1 and paths[0].name.lower() == FEATURE

    def parse(self, paths: Sequence[Path], video: str, crop_axis: CropAxis) -> ClipFile:
        """The features of the file."""
        return of_array(f"{paths[0].parent.name}/{paths[0].name}", by_clip(paths[0], crop_axis))

    def write_video(self, folder: Path, video: str, found: ClipFile) -> list[Path]:
        """One file in a folder of the video's name."""
        return [write_npy(folder / video / FEATURE, found.one_view(video, self.name), flat=True)]


class CropFiles(FilesPerVideo):
    """A file for each crop, (clips, channels): DeepMIL, XD-Violence, VadCLIP `<video>__3.npy`; UR-DMU `<video>_3.npy`.

    The first one may be called `<video>.npy` (Roc-Ng/DeepMIL issue 7).

    separator  what is written between a video's name and the number of the crop
    half       whether numbers are written in half precision, as VadCLIP's are
    """

    name = "crop-files"
    suffixes = (".npy",)

    def __init__(self, separator: str = "__", half: bool = False) -> None:
        self.separator, self.half = separator, half

    def fits(self, paths: Sequence[Path]) -> bool:
        """Whether there are several npy files, or one that is named like a crop."""
        npy = all(path.suffix.lower() == ".npy" for path in paths)
        return npy and (len(paths) > 1 or _SURELY_CROP.fullmatch(paths[0].name) is not None)

    def parse(self, paths: Sequence[Path], video: str, crop_axis: CropAxis) -> ClipFile:
        """The features of all crops.

        Raises SourceError where a crop is missing, or has another length than the others.
        """
        matches = [_CROP.fullmatch(path.name) for path in paths]
        numbers = [int(match["number"]) if match else 0 for match in matches]
        missing = set(range(max(numbers) + 1)) - set(numbers)
        if missing:
            raise SourceError(f"{video} has crops {numbers}, but not {min(missing)}; get that file, too")
        crops = [by_clip(path) for path in paths]
        for path, crop in zip(paths, crops, strict=True):
            if crop.shape[1] != 1:
                raise SourceError(
                    f"{path.name} has {crop.shape[1]} crops, expected one in each file; name another format"
                )
            if crop.shape != crops[0].shape:
                raise SourceError(
                    f"{path.name} has shape {crop[:, 0].shape}, {paths[0].name} {crops[0][:, 0].shape}; all crops of a "
                    "video are alike; get them again"
                )
        return replace(
            of_array(paths[0].name, crops[0]),
            crops=len(crops),
            block=lambda first, after: np.concatenate([crop[first:after] for crop in crops], axis=1),
        )

    def write_video(self, folder: Path, video: str, found: ClipFile) -> list[Path]:
        """One file for each crop."""
        return [
            write_npy(folder / f"{video}{self.separator}{number}.npy", found.crop(number), flat=True, half=self.half)
            for number in range(found.crops)
        ]


class Streams(FilesPerVideo):
    """`<video>_rgb.npy` and `<video>_flow.npy`, (clips, channels) each, side by side: Inception I3D of video_features.

    v-iashin/video_features @a2f61b7, `on_extraction=save_numpy`. One of the two alone is a file like any other.
    """

    name = "video-features"
    suffixes = (".npy",)

    def fits(self, paths: Sequence[Path]) -> bool:
        """Whether they are the files of both streams."""
        return len(paths) == 2 and len(_streams(paths)) == 2

    def parse(self, paths: Sequence[Path], video: str, crop_axis: CropAxis) -> ClipFile:
        """The features of both streams.

        Raises SourceError where there are other files, or one has more clips than the other.
        """
        if not self.fits(paths):
            raise SourceError(f"{video} has {paths[0].name}, expected {video}_rgb.npy and {video}_flow.npy")
        both = _streams(paths)
        rgb, flow = (by_clip(path, crop_axis) for path in both)
        if rgb.shape[:2] != flow.shape[:2]:
            raise SourceError(
                f"{both[0].name} has shape {rgb.shape}, {both[1].name} {flow.shape}; both are of the same clips; get "
                "them again"
            )
        return replace(
            of_array(both[0].name, rgb),
            channels=rgb.shape[2] + flow.shape[2],
            block=lambda first, after: np.concatenate([rgb[first:after], flow[first:after]], axis=2),
        )

    def write_video(self, folder: Path, video: str, found: ClipFile) -> list[Path]:
        """Two files. Raises ConfigError where the number of channels is odd."""
        found.one_view(video, self.name)
        half, odd = divmod(found.channels, 2)
        if odd:
            raise ConfigError(f"{video} has {found.channels} channels, which are no two streams; choose another format")
        halves = (_channels(found, slice(0, half)), _channels(found, slice(half, None)))
        return [
            write_npy(folder / f"{video}{ending}", stream, flat=True)
            for ending, stream in zip(STREAMS, halves, strict=True)
        ]


def _streams(paths: Sequence[Path]) -> list[Path]:
    """The file of the pictures, then that of the flow, as far as they are there."""
    found = {ending: path for path in paths for ending in STREAMS if path.name.lower().endswith(ending)}
    return [found[ending] for ending in STREAMS if ending in found]


def _channels(found: ClipFile, half: slice) -> ClipFile:
    """Half of the channels."""
    return replace(found, channels=found.channels // 2, block=lambda first, after: found.block(first, after)[..., half])


def by_clip(path: Path, crop_axis: CropAxis = "auto") -> np.ndarray:
    """The array of an npy file as (clips, crops, channels), of floating-point numbers; they are read when sliced.

    Published are (clips, channels); (clips, 1, 1, channels) by piergiaj's I3D; (clips, crops, channels) by RTFM;
    (crops, clips, channels) by UR-DMU before the files are split.

    Raises SourceError where it is no such file, is cut short, or has another shape; and for three axes where either of
    the first two may be the crops.
    """
    with reading(path, "npy file of plain numbers"):
        found = np.lib.format.open_memmap(path, mode="r")
    if found.dtype.kind != "f":
        raise SourceError(f"{path} holds {found.dtype}, expected floating-point features; is it another file?")
    if found.ndim == 2 or (found.ndim == 4 and found.shape[1:3] == (1, 1)):
        return found.reshape(len(found), 1, found.shape[-1])
    if found.ndim != 3:
        raise SourceError(
            f"{path} has shape {found.shape}, expected (clips, channels), (clips, crops, channels) or (crops, clips, "
            "channels); is it another file?"
        )
    return found.swapaxes(0, 1) if _crops_first(path, found.shape, crop_axis) else found


def _crops_first(path: Path, shape: tuple[int, ...], crop_axis: CropAxis) -> bool:
    if crop_axis != "auto":
        return crop_axis == "first"
    # One crop never stands first: such files would be (clips, channels).
    first, second = shape[0] in CROPS[1:], shape[1] in CROPS
    if first == second:
        why = "either may be the crops" if first else f"neither axis has {', '.join(map(str, CROPS))} crops"
        raise SourceError(f"{path} has shape {shape}, and {why}; say crop_axis: first or crop_axis: second")
    return first


def write_npy(path: Path, found: ClipFile, flat: bool, half: bool = False) -> Path:
    """Write features block by block as (rows, crops, channels); `flat`: one crop as (rows, channels).

    They are float32, or float16 if `half`. Raises ConfigError for numbers that are too large for that.
    """
    shape = (found.rows, found.channels) if flat else (found.rows, found.crops, found.channels)
    write_blocks(path, shape, np.dtype(np.float16 if half else np.float32), _fitting(found, half))
    return path


def _fitting(found: ClipFile, half: bool) -> Iterator[np.ndarray]:
    """The blocks of a file. Raises ConfigError for numbers that are too large for half precision, if `half`."""
    for _, block in found.blocks():
        if half and np.abs(block).max() > np.finfo(np.float16).max:
            raise ConfigError(f"{found.name} has numbers beyond 65504, which half precision cannot hold")
        yield block
