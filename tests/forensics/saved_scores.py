"""Videos with known labels, and their scores in the forms in which the papers' repositories save them."""

from dataclasses import dataclass
from pathlib import Path

import numpy as np
from sklearn.metrics import roc_auc_score

from tests.support.lab import write_video

# Frames at 25 fps, and the abnormal ones. The dataset's order, the order as text and that of the exports all differ.
VIDEOS = {
    "Normal_Videos_2": (171, 0, 0),
    "Normal_Videos_10": (226, 0, 0),
    "Robbery2": (200, 120, 200),
    "Robbery10": (259, 20, 110),
}
ABNORMAL_FIRST = ("Robbery2", "Robbery10", "Normal_Videos_2", "Normal_Videos_10")
AS_TEXT = tuple(sorted(VIDEOS))
AT_10_FPS = 2.5  # a `step`: the frames from one sample to the next


def write_dataset(root):
    (root / "labels").mkdir(parents=True)
    for seed, (name, (frames, _, _)) in enumerate(VIDEOS.items()):
        write_video(root / "test" / f"{name}.mp4", frames, seed=seed, size=(32, 32))
        np.save(root / "labels" / f"{name}.npy", labels_of(name, 1))


def labels_of(name, step):
    frames, start, stop = VIDEOS[name]
    numbers = np.arange(0, frames - 0.9, step).astype(int)
    return ((numbers >= start) & (numbers < stop)).astype(np.int8)


def scores_of(name, step):
    labels = labels_of(name, step)
    return labels + np.random.default_rng(len(labels)).normal(0, 0.7, len(labels))


@dataclass(frozen=True)
class Form:
    """How a repository saves scores.

    order     that of its row; empty for one array per video
    tail      `drop` or `repeat` for clips, of which each has `each` scores; "" for one score per frame
    skipped   the first frames, which have no score
    """

    order: tuple = ()
    tail: str = ""
    each: int = 16
    skipped: int = 0

    def on_frames(self, name, step):
        """Return the scores and labels that the repository itself compares."""
        scores, labels = scores_of(name, step), labels_of(name, step)
        if not self.tail:
            return scores[self.skipped :], labels[self.skipped :]
        length = 16 * (len(labels) // 16 if self.tail == "drop" else -(-len(labels) // 16))
        return np.repeat(scores[:length:16], 16), np.pad(labels, (0, 16), "edge")[:length]

    def own_auc(self, step):
        scores, labels = zip(*(self.on_frames(name, step) for name in VIDEOS), strict=True)
        return roc_auc_score(np.concatenate(labels), np.concatenate(scores))

    def save(self, step):
        """Write the scores, and the export's list. Returns the options that read them."""
        rows = {name: self.on_frames(name, step)[0] for name in self.order or VIDEOS}
        saved = {name: row[:: 16 // self.each] for name, row in rows.items()}
        options = {"scores_from": self.skipped} if self.skipped else {}
        if not self.order:
            np.savez("saved.npz", **saved)
            return {"file": "saved.npz", **options}
        np.save("saved.npy", np.concatenate(list(saved.values())))
        lines = [f"test/{name},{len(row) + self.skipped}\n" for name, row in rows.items()]
        Path("order.csv").write_text("".join(["video,frames\n", *lines]))
        return {"file": "saved.npy", "list": "order.csv", **options}


FORMS = {
    "urdmu": Form(ABNORMAL_FIRST, "repeat"),
    "rtfm": Form(ABNORMAL_FIRST, "drop"),
    "vadclip": Form(ABNORMAL_FIRST, "drop", each=1),
    "arnet": Form(tail="drop", each=1),
    "mocodad": Form(AS_TEXT),
    "hf2vad": Form(AS_TEXT, skipped=4),
    "by video": Form(),
    "by video, without four": Form(skipped=4),
}
