"""Image resizing, padding and cropping that reproduce the arithmetic of Pillow, OpenCV or torch."""

from dataclasses import dataclass, replace

import numpy as np
from PIL import Image

from features.extract.clips.preprocessing.view import CropOrder, Resize

PILLOW_FILTERS = {
    "pil-bilinear": Image.Resampling.BILINEAR,
    "pil-bicubic": Image.Resampling.BICUBIC,
    "pil-lanczos": Image.Resampling.LANCZOS,
}


def target_size(resize: Resize, height: int, width: int) -> tuple[int, int, float | None]:
    """Return the resized height and width, and the scale factor (None if the rule has none).

    `shorter` rounds the longer side down, like torchvision and video_features. `at-least` rounds to the nearest
    integer, like OpenCV with a scale factor.
    """
    if isinstance(resize.size, tuple):
        return *resize.size, None
    shorter = min(height, width)
    if resize.size is None or shorter == resize.size or (resize.rule == "at-least" and shorter > resize.size):
        return height, width, None
    scale = resize.size / shorter
    if resize.rule == "at-least":
        return round(height * scale), round(width * scale), scale
    if height <= width:
        return resize.size, resize.size * width // height, scale
    return resize.size * height // width, resize.size, scale


def resize_image(picture: np.ndarray, resize: Resize) -> np.ndarray:
    """Resize a uint8 or float32 image (height, width, channels). The dtype is kept, but torch gives float32."""
    height, width, scale = target_size(resize, *picture.shape[:2])
    if (height, width) == picture.shape[:2]:
        return picture
    if resize.filter in PILLOW_FILTERS:
        return _resize_pillow(picture, height, width, PILLOW_FILTERS[resize.filter])
    if resize.filter == "torch-bilinear":
        return _resize_torch(picture, height, width, scale)
    if resize.filter == "torch-antialiased":
        return _resize_torch(picture, height, width, None, antialias=True)
    return _resize_opencv(picture, height, width, scale if resize.rule == "at-least" else None)


def resize_threads(resize: Resize) -> int:
    """Return how many images to resize at once: the job's thread count for Pillow, which is single-threaded, else 1."""
    import cv2

    return max(1, cv2.getNumThreads()) if resize.filter in PILLOW_FILTERS else 1


def _resize_opencv(image: np.ndarray, height: int, width: int, scale: float | None) -> np.ndarray:
    """Resize bilinearly without antialiasing, in fixed point for uint8. `scale` works as in `_resize_torch`."""
    import cv2

    if scale is not None:
        return np.asarray(cv2.resize(image, None, fx=scale, fy=scale, interpolation=cv2.INTER_LINEAR))
    return np.asarray(cv2.resize(image, (width, height), interpolation=cv2.INTER_LINEAR))


def _resize_pillow(image: np.ndarray, height: int, width: int, resample: Image.Resampling) -> np.ndarray:
    """Resize with antialiasing. Pillow accepts three uint8 channels, or one uint8 or float32 channel."""
    if image.dtype == np.uint8 and image.shape[2] == 3:
        return np.asarray(Image.fromarray(image).resize((width, height), resample))
    planes = [np.ascontiguousarray(image[:, :, channel]) for channel in range(image.shape[2])]
    return np.stack([np.asarray(Image.fromarray(plane).resize((width, height), resample)) for plane in planes], axis=2)


def _resize_torch(
    image: np.ndarray, height: int, width: int, scale: float | None, antialias: bool = False
) -> np.ndarray:
    """Resize bilinearly. If `scale` is given, it determines the sampling positions instead of the size ratio."""
    import torch

    planes = torch.from_numpy(np.ascontiguousarray(image)).permute(2, 0, 1).float()[None]
    size_options = (
        {"size": (height, width)} if scale is None else {"scale_factor": scale, "recompute_scale_factor": False}
    )
    output = torch.nn.functional.interpolate(
        planes, mode="bilinear", align_corners=False, antialias=antialias, **size_options
    )
    return output[0].permute(1, 2, 0).numpy()


def pad_to_multiple(picture: np.ndarray, multiple: int) -> np.ndarray:
    """Edge-pad an image until both sides are divisible by `multiple`, with any odd line at the right or bottom.

    Matches RAFT's InputPadder (princeton-vl/RAFT, core/utils/utils.py).
    """
    padding = [-side % multiple for side in picture.shape[:2]]
    if not any(padding):
        return picture
    return np.pad(picture, (*((amount // 2, amount - amount // 2) for amount in padding), (0, 0)), mode="edge")


@dataclass(frozen=True)
class Crop:
    """The rectangle from (`top`, `left`) to (`bottom`, `right`), taken after a horizontal flip if `mirrored`."""

    top: int
    left: int
    bottom: int
    right: int
    mirrored: bool = False

    @property
    def height(self) -> int:
        """The height in pixels."""
        return self.bottom - self.top

    @property
    def width(self) -> int:
        """The width in pixels."""
        return self.right - self.left

    def of(self, picture: np.ndarray) -> np.ndarray:
        """Crop an array (..., height, width) to (..., bottom - top, right - left) without copying."""
        source = picture[..., ::-1] if self.mirrored else picture
        return source[..., self.top : self.bottom, self.left : self.right]


def make_crops(order: CropOrder, height: int, width: int, side: int | None) -> tuple[Crop, ...]:
    """Return the crops of a `height` x `width` image in the given order.

    whole           the whole image
    centre          offsets rounded down (v-iashin/video_features @a2f61b7, models/transforms.py)
    centre-rounded  offsets rounded half to even (torchvision; piergiaj/pytorch-i3d @05783d1, videotransforms.py)
    torchvision     top left, top right, bottom left, bottom right, centre, then the same of the flipped image (TenCrop)
    gowtham         top left, top right, centre, bottom left, bottom right, then the same of the flipped image
                    (GowthamGottimukkala/I3D_Feature_Extraction_resnet @4cd6a1d; henrryzh1/UR-DMU @40cfdf5)
    centre-first    centre, top left, top right, bottom left, bottom right, then the same of the flipped image
    (Roc-Ng/DeepMIL @f11b964)
    vadclip         like centre-first, but the crops are flipped, not the image: crop 6 is the flipped top left corner
                    (nwpu-zxr/VadCLIP issue 2; measured by ApStatsm/vad-frame-sampling @faeee55)
    centre-corners  centre, top left, top right, bottom left, bottom right (Roc-Ng/XDVioDet @f846d8c)

    Raises ValueError if the image is smaller than a crop.
    """
    if side is None:
        return (Crop(0, 0, height, width),)
    if min(height, width) < side:
        raise ValueError(f"a crop of {side} x {side} does not fit an image of {width} x {height}")
    down, right = height - side, width - side
    centre = _square_crop(round(down / 2), round(right / 2), side)
    centre_floor = _square_crop(down // 2, right // 2, side)
    if order == "centre":
        return (centre_floor,)
    if order == "centre-rounded":
        return (centre,)
    corners = tuple(_square_crop(top, left, side) for top in (0, down) for left in (0, right))
    if order == "vadclip":
        return (centre_floor, *corners, *(_flip_in_place(crop, width) for crop in (centre_floor, *corners)))
    five = {
        "torchvision": (*corners, centre),
        "gowtham": (*corners[:2], centre, *corners[2:]),
        "centre-first": (centre, *corners),
        "centre-corners": (centre, *corners),
    }[order]
    return five if order == "centre-corners" else five + tuple(replace(crop, mirrored=True) for crop in five)


def _square_crop(top: int, left: int, side: int) -> Crop:
    return Crop(top, left, top + side, left + side)


def _flip_in_place(crop: Crop, width: int) -> Crop:
    """Return the crop that shows the same region flipped. It is on the opposite side of the flipped image."""
    return replace(crop, left=width - crop.right, right=width - crop.left, mirrored=True)
