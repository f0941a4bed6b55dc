"""Ten-crop analysis: detect the crop order of a feature file, and match crops between two files."""

from dataclasses import dataclass

import numpy as np
from scipy.optimize import linear_sum_assignment

from features.extract.clips.segments import l2_normalise
from features.forensics.compare.jackknife import UNKNOWN_ESTIMATE, Estimate, jackknife_mean

# Crop names: t(op) or b(ottom), l(eft) or r(ight), c(entre). A dash marks a crop of the horizontally flipped frame.
CROP_ORDERS = {
    # torchvision's TenCrop, as in RTFM's files (tianyu0207/RTFM, thread 33)
    "torchvision": ("tl", "tr", "bl", "br", "c", "tl-", "tr-", "bl-", "br-", "c-"),
    # GowthamGottimukkala/I3D_Feature_Extraction_resnet @4cd6a1d, extract_features.py; henrryzh1/UR-DMU @40cfdf5
    "gowtham": ("tl", "tr", "c", "bl", "br", "tl-", "tr-", "c-", "bl-", "br-"),
    # Roc-Ng/DeepMIL @f11b964, XDVioDet @f846d8c: the centre, the corners in an unspecified order, then flipped
    "centre-first": ("c", "tl", "tr", "bl", "br", "c-", "tl-", "tr-", "bl-", "br-"),
    # nwpu-zxr/VadCLIP @f643c91: flips each crop instead of the whole frame
    "vadclip": ("c", "tl", "tr", "bl", "br", "c-", "tr-", "tl-", "br-", "bl-"),
}
# An order is reported only if it fits best in at least this fraction of the clips ...
MIN_CLIP_FRACTION = 0.9
# ... and its mirror pairs have at least this similarity. Seven RTFM files score 0.73 to 0.77, and 0.15 in a wrong
# order.
MIN_CROP_SIMILARITY = 0.3


@dataclass(frozen=True)
class CropOrder:
    """The known ten-crop order that best fits a video's features.

    name      key of `CROP_ORDERS`; "" if none fits clearly
    likeness  mean cosine similarity of each order's mirror pairs, -1 to 1
    share     fraction of clips in which the best order wins
    """

    name: str
    likeness: dict[str, float]
    share: float


@dataclass(frozen=True)
class MatchedCrops:
    """The correspondence between the crops of two sets.

    places  for each crop of the second set, the index of the matching crop in the first; -1 if unmatched
    gain    similarity gain over the identity matching, or over the second-best pair for a single crop
    alike   mean cosine similarity of the matched pairs, -1 to 1
    """

    places: tuple[int, ...]
    gain: Estimate
    alike: float

    @property
    def moved(self) -> bool:
        """Whether the crops are clearly in a different order."""
        return self.places != tuple(range(len(self.places))) and self.gain.clear and self.alike >= MIN_CROP_SIMILARITY


def detect_crop_order(features: np.ndarray) -> CropOrder:
    """Detect the order of ten crops (clips, 10, channels) from their mirror pairs.

    A mirror pair shows the same region, once flipped. Its two features are nearly identical, so they deviate from the
    clip's mean crop in the same direction.
    """
    residuals = _crop_residuals(features)
    by_clip = {
        name: np.mean([(residuals[:, one] * residuals[:, two]).sum(axis=1) for one, two in mirror_pairs(order)], axis=0)
        for name, order in CROP_ORDERS.items()
    }
    similarity = {name: float(values.mean()) for name, values in by_clip.items()}
    best = max(similarity, key=lambda name: similarity[name])
    runner_up = np.max([values for name, values in by_clip.items() if name != best], axis=0)
    fraction = float((by_clip[best] > runner_up).mean())
    clear = fraction >= MIN_CLIP_FRACTION and similarity[best] >= MIN_CROP_SIMILARITY
    return CropOrder(best if clear else "", similarity, fraction)


def mirror_pairs(order: tuple[str, ...]) -> list[tuple[int, int]]:
    """Return the index pairs of crops that show the same region. Flipping swaps left and right."""
    swapped = str.maketrans("lr", "rl")
    return [(index, order.index(f"{name.translate(swapped)}-")) for index, name in enumerate(order) if name[-1] != "-"]


def match_crops(one: np.ndarray, other: np.ndarray) -> MatchedCrops:
    """Match the crops of two aligned sets (clips, crops, channels) with the Hungarian algorithm."""
    if min(one.shape[1], other.shape[1]) == 1:
        return _match_single(one, other)
    by_clip = np.einsum("tkc,tlc->tkl", _crop_residuals(one), _crop_residuals(other))
    rows, columns = linear_sum_assignment(by_clip.mean(axis=0), maximize=True)
    assignment = dict(zip(columns.tolist(), rows.tolist(), strict=True))
    matched = by_clip[:, rows, columns].mean(axis=1)
    shared = range(len(assignment))
    identity = by_clip[:, shared, shared].mean(axis=1)
    sources = tuple(assignment.get(crop, -1) for crop in range(other.shape[1]))
    return MatchedCrops(sources, jackknife_mean(matched - identity), float(matched.mean()))


def _match_single(one: np.ndarray, other: np.ndarray) -> MatchedCrops:
    """Match crops when one set has a single crop. `gain` is relative to the second-best crop."""
    by_clip = np.einsum("tkc,tlc->tkl", l2_normalise(one), l2_normalise(other))
    flat = by_clip.reshape(len(by_clip), -1)
    best, *others = np.argsort(-flat.mean(axis=0)).tolist()
    crop, index = divmod(best, other.shape[1])
    sources = tuple(crop if at == index else -1 for at in range(other.shape[1]))
    gain = jackknife_mean(flat[:, best] - flat[:, others[0]]) if others else UNKNOWN_ESTIMATE
    return MatchedCrops(sources, gain, float(flat[:, best].mean()))


def _crop_residuals(features: np.ndarray) -> np.ndarray:
    """Return each L2-normalised crop minus the clip's mean crop, normalised again."""
    directions = l2_normalise(features)
    return l2_normalise(directions - directions.mean(axis=1, keepdims=True))


def explain_permutation(places: tuple[int, ...]) -> str:
    """Explain a crop permutation as a flip or a change between two known orders; "" otherwise."""
    count = len(places)
    if count % 2 == 0 and places == (*range(count // 2, count), *range(count // 2)):
        return "the frames are mirrored"
    for former, names in CROP_ORDERS.items():
        for later, others in CROP_ORDERS.items():
            if places == tuple(names.index(name) for name in others):
                return f"reordered from {former}'s order to {later}'s"
    return ""
