"""The `cells` model: gradient-boosted trees that classify each foreground grid cell. Runs on the CPU.

sudhir5595/Anomaly_Detection uses a single decision tree on isolated cells. This model adds the spatio-temporal
neighbourhood, because a cart and a pedestrian differ less in one cell than in a 3x3 block.
"""

from collections.abc import Iterator, Mapping, Sequence
from pathlib import Path
from typing import Any, ClassVar, Self

import numpy as np
from pydantic import Field
from scipy.ndimage import uniform_filter

from features.errors import DatasetError
from features.extract.cells.recipe import COLUMNS
from features.models.base import Features, Model, ProgressCallback, ScoreContext, Supervision
from features.models.cell_regions import find_regions, label_cells
from features.models.classical import ClassicalModelRecipe
from features.models.scores import CELL_SCORES, ScoresWriter
from features.recipe import Context, omitted_at_default
from features.store.arrays.lazy import LazyArray
from features.store.arrays.specs import ArraySpec
from features.store.artifact import Artifact, ArtifactWriter

FOREGROUND = COLUMNS.index("foreground")
# Number of frames processed at a time.
CHUNK_FRAMES = 500
# Neighbourhood sizes (frames, rows, columns) over which cell features are averaged.
NEIGHBOURHOODS = ((5, 3, 3), (11, 7, 7))
_MARGIN_FRAMES = max(frames for frames, _, _ in NEIGHBOURHOODS) // 2
# A frame's score is the mean of its top-k cells, because a single cell is noisy.
TOP_K_CELLS = 5
NODE_COLUMNS = ("feature", "limit", "left", "right", "leaf", "value")


class CellsModelRecipe(ClassicalModelRecipe):
    """Gradient-boosted trees on the `cells` feature.

    share          fraction of anomalous pixels at which a cell is labelled anomalous
    trees          number of trees
    leaves         maximum number of leaves per tree
    smallest       minimum number of cells per leaf
    learning_rate  shrinkage applied to each tree
    by_place       add each cell's position as a feature. The trees then memorise where anomalies occurred in the
                   training videos, and may miss them elsewhere
    """

    backend: ClassVar[str] = "cells"
    reads: ClassVar[tuple[str, ...]] = ("cells",)
    taught: ClassVar[Supervision] = "pixels"
    worker: ClassVar[str] = "features.models.cells:CellsModel"

    share: float = Field(0.5, gt=0, le=1)
    trees: int = Field(200, ge=1, le=10_000)
    leaves: int = Field(15, ge=2, le=1000)
    smallest: int = Field(100, ge=1)
    learning_rate: float = Field(0.05, gt=0, le=1)
    # Stored recipes without this field mean True, so True is omitted to keep their keys.
    by_place: bool = omitted_at_default(True)

    @property
    def _context(self) -> ScoreContext:
        """The frames of the largest neighbourhood."""
        return ScoreContext(_MARGIN_FRAMES, _MARGIN_FRAMES)

    @property
    def _uses_video_order(self) -> bool:
        """scikit-learn takes its bins from a sample of the concatenated cells."""
        return True

    @classmethod
    def resolve(cls, choice: Mapping[str, Any], context: Context) -> Self:
        """Build the recipe from a config entry, where `by_place` defaults to False."""
        return super().resolve({"by_place": False, **choice}, context)


class CellsModel(Model[CellsModelRecipe]):
    """A cell classifier that is supervised by pixel masks."""

    def train(self, videos: Sequence[Features], out: ArtifactWriter, resume: Path, progress: ProgressCallback) -> None:
        """Fit the trees and write `nodes` (all nodes, 6) and `roots` (trees,). Too fast to need checkpoints."""
        inputs, targets = [], []
        for video in videos:
            assert video.truth is not None
            if video.truth.masks is None and (self.recipe.by_place or video.truth.labels.any()):
                progress(f"{video.name} has frame labels but no masks; it is not used for training")
                continue
            with video.open("cells") as artifact:
                grid = artifact["cells"].shape[1:3]
                abnormal = label_cells(video.truth, (grid[0], grid[1]), self.recipe.share)
                for start, foreground, rows in iter_chunks(artifact["cells"], self.recipe.by_place):
                    inputs.append(rows)
                    targets.append(abnormal[start : start + len(foreground)][foreground])
        labels = np.concatenate([np.zeros(0, bool), *targets])
        if labels.all() or not labels.any():
            raise DatasetError(
                "model 'cells' needs both normal and abnormal cells, but the masks contain only one class; "
                "if only the test videos have masks, set folds: 4"
            )
        progress(f"training on {len(labels):,} cells, {labels.sum():,} of them abnormal")
        nodes, roots, base = fit_trees(np.concatenate(inputs), labels, self.recipe)
        out.add(ArraySpec("nodes", "float64", (len(NODE_COLUMNS),), 4096, ("node", "number"), columns=NODE_COLUMNS))
        out.append("nodes", nodes)
        out.add(ArraySpec("roots", "int64", (), 4096, ("tree",)))
        out.append("roots", roots)
        out.note(start=base, cells=len(labels), abnormal=int(labels.sum()))

    def score(
        self, model: Artifact, videos: Sequence[Features], out: ArtifactWriter, progress: ProgressCallback
    ) -> None:
        """Write anomaly probabilities for cells, regions and frames (the mean of the top five cells)."""
        trees = model["nodes"][:], model["roots"][:], float(model.meta["statistics"]["start"])
        writer = ScoresWriter(out, cells=[CELL_SCORES])
        for number, video in enumerate(videos, start=1):
            with video.open("cells") as artifact:
                scores = predict_cells(artifact["cells"], *trees, by_place=self.recipe.by_place)
            frame_scores = np.sort(scores.reshape(len(scores), -1), axis=1)[:, -TOP_K_CELLS:].mean(axis=1)
            boxes = find_regions(scores, video.height, video.width)
            writer.video(video.source, frame_scores, boxes, cells={CELL_SCORES: scores})
            progress(f"video {number} of {len(videos)}: {video.frames} frames")
        writer.close()


def iter_chunks(cells: LazyArray | np.ndarray, by_place: bool = True) -> Iterator[tuple[int, np.ndarray, np.ndarray]]:
    """Iterate over a video in chunks of frames, to bound memory use.

    Yields the first frame, the foreground mask bool (frames, rows, columns), and the features of the foreground cells.
    """
    for start in range(0, cells.shape[0], CHUNK_FRAMES):
        before = min(start, _MARGIN_FRAMES)
        padded = np.asarray(cells[start - before : start + CHUNK_FRAMES + _MARGIN_FRAMES])
        chunk = slice(before, before + CHUNK_FRAMES)
        foreground = padded[chunk, ..., FOREGROUND] > 0
        yield start, foreground, cell_features(padded, by_place)[chunk][foreground]


def cell_features(cells: np.ndarray, by_place: bool = True) -> np.ndarray:
    """Build the classifier input: each cell's values, their neighbourhood means, and its position in 0..1.

    Maps the stored feature (frames, rows, columns, 11) to float32 (frames, rows, columns, 35). Without `by_place`, the
    last two channels are omitted.
    """
    channels = [cells, *(uniform_filter(cells, (*size, 1), mode="nearest") for size in NEIGHBOURHOODS)]
    if by_place:
        rows, columns = cells.shape[1:3]
        position = np.stack(np.meshgrid(np.arange(rows) / rows, np.arange(columns) / columns, indexing="ij"), axis=-1)
        channels.append(np.broadcast_to(position, (len(cells), *position.shape)))
    return np.concatenate(channels, axis=-1, dtype=np.float32)


def fit_trees(seen: np.ndarray, labels: np.ndarray, recipe: CellsModelRecipe) -> tuple[np.ndarray, np.ndarray, float]:
    """Fit boosted trees to samples (n, features). Returns nodes (all nodes, 6), roots (trees,) and the base logit."""
    from sklearn.ensemble import HistGradientBoostingClassifier

    model = HistGradientBoostingClassifier(
        max_iter=recipe.trees,
        max_leaf_nodes=recipe.leaves,
        min_samples_leaf=recipe.smallest,
        learning_rate=recipe.learning_rate,
        early_stopping=False,
        random_state=0,
    ).fit(seen, labels)
    # scikit-learn's only public export of these trees is a pickle, which can execute arbitrary code.
    inner: Any = model
    trees = [predictor.nodes for (predictor,) in inner._predictors]
    roots = np.cumsum([0, *(len(tree) for tree in trees[:-1])])
    rows = []
    for tree, root in zip(trees, roots, strict=True):
        children = tree["left"] + root, tree["right"] + root
        rows.append(
            np.column_stack([tree["feature_idx"], tree["num_threshold"], *children, tree["is_leaf"], tree["value"]])
        )
    return np.concatenate(rows), roots, float(inner._baseline_prediction.item())


def predict_cells(
    cells: LazyArray | np.ndarray, nodes: np.ndarray, roots: np.ndarray, start: float, by_place: bool = True
) -> np.ndarray:
    """Predict each cell's anomaly probability, float32 (frames, rows, columns). Cells without foreground get 0."""
    scores = np.zeros(cells.shape[:3], np.float32)
    feature, limit, left, right, leaf, value = nodes.T
    splits = feature.astype(np.int64), limit, left.astype(np.int64), right.astype(np.int64)
    for first, foreground, samples in iter_chunks(cells, by_place):
        logits = np.full(len(samples), start)
        for root in roots:
            logits += value[_leaves(samples, int(root), leaf.astype(bool), *splits)]
        with np.errstate(over="ignore"):  # the probability is then 0
            scores[first : first + len(foreground)][foreground] = 1 / (1 + np.exp(-logits))
    return scores


def _leaves(
    samples: np.ndarray,
    root: int,
    leaf: np.ndarray,
    feature: np.ndarray,
    limit: np.ndarray,
    left: np.ndarray,
    right: np.ndarray,
) -> np.ndarray:
    """Return the leaf of one tree that each sample (n, features) reaches, int64 (n,)."""
    current = np.full(len(samples), root)
    while len(active := np.flatnonzero(~leaf[current])):
        node = current[active]
        current[active] = np.where(samples[active, feature[node]] <= limit[node], left[node], right[node])
    return current
