"""The manual's definitions of the metrics, as slow loops that share no code with the package. Undefined is None."""

import math
from fractions import Fraction
from itertools import groupby, pairwise, permutations, product
from statistics import mean, median

import numpy as np


def average(values):
    defined = [float(value) for value in values if value is not None]
    return mean(defined) if defined else None


def runs(flags):
    """Return the set of indices of each run of true values."""
    return [set(run) for flag, run in groupby(range(len(flags)), lambda index: bool(flags[index])) if flag]


def area(points):
    return sum((x2 - x1) * (y1 + y2) / 2 for (x1, y1), (x2, y2) in pairwise(points))


# Samples are lists of (label, score), for frames, videos or cells.


def pool(videos):
    return [sample for samples in videos for sample in samples]


def by_class(samples):
    return [np.array([score for label, score in samples if label == wanted]) for wanted in (0, 1)]


def auc(samples):
    normal, abnormal = by_class(samples)
    wins = (abnormal[:, None] > normal) + (abnormal[:, None] == normal) / 2
    return wins.mean() if wins.size else None


def curve_metrics(samples):
    normal, abnormal = by_class(samples)
    if not len(normal) or not len(abnormal):
        return dict.fromkeys(["ap", "ap_trapezoid", "f1", "eer", "eer_nearest_fpr", "eer_nearest_fnr"])
    counts = [((normal >= level).sum(), (abnormal >= level).sum()) for level in sorted({*normal, *abnormal})[::-1]]
    curve = [(0, 1), *((true / len(abnormal), true / (true + false)) for false, true in counts)]
    fpr, tpr = np.divide([(0, 0), *counts], (len(normal), len(abnormal))).T
    # LBR-SPR takes scikit-learn's curve, which drops a point between two equal steps.
    steps = [None, *np.diff(counts, axis=0).tolist(), "end"]
    kept = [0, *(point for point, (before, after) in enumerate(pairwise(steps), 1) if before != after)]
    nearest = min(kept, key=lambda point: abs(fpr[point] - (1 - tpr[point])))
    return {
        "ap": sum((recall - before) * precision for (before, _), (recall, precision) in pairwise(curve)),
        "ap_trapezoid": area(curve),
        "f1": max(2 * true / (true + false + len(abnormal)) for false, true in counts),
        "eer": np.interp(1, fpr + tpr, fpr),
        "eer_nearest_fpr": fpr[nearest],
        "eer_nearest_fnr": 1 - tpr[nearest],
    }


def held_out_f1(videos):
    """Give each video the lowest threshold that is best on the others."""

    def f1(labels, flagged):
        return 2 * (labels * flagged).sum() / max(1, labels.sum() + flagged.sum())

    if len(videos) < 2 or auc(pool(videos)) is None:
        return None
    labels, scores = np.array(pool(videos), float).T
    owners = np.repeat(range(len(videos)), [len(video) for video in videos])
    flagged = []
    for number in range(len(videos)):
        others = owners != number
        by_level = {level: f1(labels[others], scores[others] >= level) for level in sorted(set(scores))}
        flagged += list(scores[~others] >= max(by_level, key=by_level.get))
    return f1(labels, np.array(flagged))


def segment_ap(videos, least_iou):
    proposals, total = [], 0
    for samples in filter(None, videos):
        labels, scores = zip(*samples, strict=True)
        free, level = runs(labels), max(scores) - 0.6 * (max(scores) - min(scores))
        total += len(free)
        of_video = 0.7 * mean(sorted(scores)[-max(1, len(scores) // 16) :])
        own = [(max(scores[i] for i in run) + of_video, run) for run in runs(np.greater(scores, level)) if len(run) > 1]
        for confidence, run in sorted(own, key=lambda proposal: -proposal[0]):
            ious = [len(run & anomaly) / len(run | anomaly) for anomaly in free]
            hit = max(ious, default=0) >= least_iou
            proposals.append((hit, confidence))
            if hit:
                free.pop(np.argmax(ious))
    precisions = [average(hit for hit, other in proposals if other >= level) for found, level in proposals if found]
    return sum(precisions) / total if total else None


def frame_metrics(labels, scores, classes, cameras):
    """Return the metrics of frames, segments and videos. Each argument is by video."""
    known = {
        video: [each for each in zip(labels[video], scores[video], strict=True) if each[0] >= 0] for video in labels
    }
    videos, frames = list(known.values()), pool(known.values())
    normal = pool(known[video] for video in known if classes[video] == "normal")
    are_probabilities = all(0 <= score <= 1 for _, score in frames)
    segments = {f"segment_map_{iou}": segment_ap(videos, iou) for iou in (0.1, 0.2, 0.3, 0.4, 0.5)}
    of_cameras = [auc(pool(known[video] for video in known if cameras[video] == name)) for name in {*cameras.values()}]
    return {
        **curve_metrics(frames),
        **segments,
        "segment_map": average(segments.values()),
        "micro_auc": auc(frames),
        "macro_auc": average(map(auc, videos)),
        "padded_macro_auc": average(auc([(0, 0), *samples, (1, math.inf)]) for samples in videos if samples),
        "f1_elsewhere": held_out_f1(videos),
        "auc_abnormal": auc(pool(known[video] for video in known if classes[video] != "normal")),
        "video_level_auc": auc([(classes[video] != "normal", max(row)) for video, row in scores.items() if len(row)]),
        "far": average(by_class(frames)[0] >= 0.5) if are_probabilities else None,
        "far_normal": average(by_class(normal)[0] >= 0.5) if are_probabilities else None,
        **({"camera_auc": average(of_cameras)} if len(of_cameras) - of_cameras.count(None) > 1 else {}),
    }


def moving_mean(scores):
    return [float(mean(map(Fraction, scores[max(0, i - 5) : i + 5]))) for i in range(len(scores))]


# Alarms


def alarm_metrics(labels, scores, fps, threshold):
    """Return the false alarms per hour, the fraction of anomalies detected, and the delay in seconds."""
    counted = [video for video in labels if set(labels[video]) == {0}] or list(labels)
    false, hours, found, delays = 0, 0, [], []
    for video, truth in labels.items():
        half = round(fps[video] / 4)
        padded = np.pad(scores[video], half, "symmetric")
        above = [frame for frame in range(len(truth)) if median(padded[frame : frame + 2 * half + 1]) > threshold]
        for anomaly in runs(truth == 1):
            found.append(not anomaly.isdisjoint(above))
            delays.append((min(anomaly.intersection(above), default=max(anomaly) + 1) - min(anomaly)) / fps[video])
        if video in counted:
            false += false_alarms(truth, above, fps[video])
            hours += sum(truth == 0) / fps[video] / 3600
    return [false / hours if hours else None, average(found), average(delays)]


def false_alarms(truth, above, fps):
    dips = [frame for last, first in pairwise(above) if first - last - 1 <= fps for frame in range(last, first)]
    count = 0
    for alarm, stretch in product(runs(np.isin(range(len(truth)), above + dips)), runs(truth == 0)):
        minutes = len(alarm & stretch) / (60 * fps)
        count += math.ceil(minutes) if alarm <= stretch or (stretch <= alarm and len(stretch) > fps) else int(minutes)
    return count


# Localisation. A frame has a `video`, a `mask`, its `regions` as (track, box), and scored `objects`.


def iou(one, other, end_pixel=1):
    sides = [max(0, min(one[i + 2], other[i + 2]) - max(one[i], other[i]) + end_pixel) for i in (0, 1)]
    sizes = [(x2 - x1 + end_pixel) * (y2 - y1 + end_pixel) for x1, y1, x2, y2 in (one, other)]
    return math.prod(sides) / (sum(sizes) - math.prod(sides))


def detection_criteria(frames):
    tracks, false = {}, []
    for frame in frames:
        false += [score for box, score in frame.objects if all(iou(box, region) < 0.1 for _, region in frame.regions)]
        for track, region in frame.regions:
            best = max((score for box, score in frame.objects if iou(box, region) >= 0.1), default=-math.inf)
            tracks.setdefault((frame.video, track), []).append(best)
    if not tracks:
        return {"rbdc": None, "tbdc": None}
    curves = {"rbdc": [(0, 0)], "tbdc": [(0, 0)]}
    for level in sorted({score for frame in frames for _, score in frame.objects}, reverse=True):
        rate = sum(score >= level for score in false) / len(frames)
        detected = [[score >= level for score in track] for track in tracks.values()]
        curves["rbdc"].append((rate, np.mean(pool(detected))))
        curves["tbdc"].append((rate, np.mean([10 * sum(track) >= len(track) for track in detected])))
    return {name: area_up_to_one(points) for name, points in curves.items()}


def area_up_to_one(points):
    inside = [point for point in points if point[0] <= 1]
    x1, y1 = inside[-1]
    x2, y2 = next((point for point in points if point[0] > 1), (2, y1))
    return area([*inside, (1, y1 + (y2 - y1) * (1 - x1) / (x2 - x1))])


def paint(frame):
    y, x = np.indices(frame.mask.shape)
    layers = [
        np.where((x1 <= x) & (x < x2) & (y1 <= y) & (y < y2), score, -math.inf)
        for (x1, y1, x2, y2), score in frame.objects
    ]
    return np.max([np.full(x.shape, -math.inf), *layers], axis=0)


def pixel_metrics(frames, images):
    """Return the metrics of pixels, and of cells of 10 x 10 of them. `images` has the scores of each frame's pixels."""
    flagged, cells = [], {}
    for frame, image in zip(frames, images, strict=True):
        inside = image[frame.mask]
        levels = [level for level in np.unique(image) if 10 * (inside >= level).sum() >= 4 * len(inside)]
        flagged.append((frame.mask.any(), max(levels)))
        for y, x in product(*(range(0, side, 10) for side in image.shape)):
            abnormal = frame.mask[y : y + 10, x : x + 10].sum() >= 50
            cells.setdefault(frame.video, []).append((abnormal, image[y + 5, x + 5]))
    return {
        "pixel_auc": auc(flagged),
        "pixel_eer": curve_metrics(flagged)["eer"],
        "cell_ap": curve_metrics(pool(cells.values()))["ap"],
        "cell_f1": held_out_f1(list(cells.values())),
    }


# People


def assignments(people, tracks):
    """Yield every way to pair people with tracks, one to one."""
    for order in set(permutations([*tracks, *[None] * len(people)], len(people))):
        yield {(person, track) for person, track in zip(people, order, strict=True) if track is not None}


def tracking_metrics(truth, found):
    """Return MOTA and IDF1. Both arguments have a mapping of ID to box for each frame."""
    errors, history, close = 0, [], []
    for people, tracks in zip(truth, found, strict=True):
        ious = {(person, track): iou(people[person], tracks[track], 0) for person, track in product(people, tracks)}
        valid = {pair for pair, value in ious.items() if value >= 0.5}
        track_of, owner_of = dict(history), {track: person for person, track in history}
        kept = {
            (person, track) for person, track in valid if (owner_of.get(track), track_of.get(person)) == (person, track)
        }
        options = [each for each in assignments(people, tracks) if kept <= each <= valid]
        *_, matches = max((len(each), sum(map(ious.get, each)), each) for each in options)
        errors += len(people) + len(tracks) - 2 * len(matches)
        errors += sum(track_of.get(person, track) != track for person, track in matches)
        history += matches
        close += valid
    identified = max(sum(pair in each for pair in close) for each in assignments({*pool(truth)}, {*pool(found)}))
    return [1 - errors / len(pool(truth)), 2 * identified / len(pool(truth + found))]
