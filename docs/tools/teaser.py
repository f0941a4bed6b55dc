"""Draws the README's picture from the store of `make demo`: an anomaly, its features and a model's scores."""

import tempfile
from pathlib import Path

import numpy as np
from matplotlib.axes import Axes
from matplotlib.figure import Figure
from matplotlib.image import imread

import features
from features.cli import main as run_command

VIDEO, MODEL = "test/1", "stgnf"
NORMAL, ABNORMAL = 14, 42  # the sampled frames that are shown
# Title, frame, and `--kind` of `features view`.
PANELS = (
    ("Normal: people walk", NORMAL, "poses"),
    ("Anomaly: a cyclist", ABNORMAL, "poses"),
    ("Its optical flow", ABNORMAL, "flow"),
)
OUTPUT = Path(__file__).parents[1] / "images" / "teaser.jpg"


def render(frame: int, kind: str) -> np.ndarray:
    """Return the picture that `features view` makes of one sampled frame. The demo samples every second one."""
    with tempfile.TemporaryDirectory() as folder:
        options = ["--kind", kind, "--frames", f"{2 * frame}:{2 * frame + 1}", "--out", f"{folder}/frame.png"]
        if run_command(["view", f"plaza/{VIDEO}", *options]):
            raise SystemExit("run `make demo` first")
        image = imread(f"{folder}/frame.png")
    return image[:, image.shape[1] // 2 :] if kind == "flow" else image  # flow is drawn beside the frame


def plot_scores(axes: Axes) -> None:
    """Plot the model's scores over the labelled anomaly, and mark the frames that are shown."""
    store = features.open("store")
    video = store.dataset("plaza")[VIDEO]
    with store.read_named(f"plaza/{MODEL}", "scores") as artifact:
        scores = features.Scores(artifact).frames(store.source("plaza", VIDEO))
    seconds = np.arange(len(scores)) / video.fps
    first, last = seconds[video.labels == 1][[0, -1]]
    axes.axvspan(first, last, color="#d55e00", alpha=0.15, linewidth=0)
    axes.text((first + last) / 2, scores.min(), "labelled anomaly", color="#a84a00", ha="center", va="bottom")
    axes.plot(seconds, scores, color="#0072b2", linewidth=2.5, marker="o", markevery=[NORMAL, ABNORMAL], markersize=8)
    axes.set(xlabel="seconds", ylabel="STG-NF's score", xlim=(0, seconds[-1]), yticks=[])
    axes.spines[["top", "right"]].set_visible(False)


def main() -> None:
    """Write the picture."""
    figure = Figure(figsize=(10, 4.1), layout="constrained")
    grid = figure.add_gridspec(2, len(PANELS), height_ratios=[2.3, 1])
    for column, (title, frame, kind) in enumerate(PANELS):
        axes = figure.add_subplot(grid[0, column], title=title, xticks=[], yticks=[])
        axes.imshow(render(frame, kind))
        axes.spines[:].set_color("#cccccc")
    plot_scores(figure.add_subplot(grid[1, :]))
    figure.savefig(OUTPUT, dpi=130, pil_kwargs={"quality": 88})


if __name__ == "__main__":
    main()
