"""Training and scoring of LBR-SPR, from `cubes`.

Scoring follows yuguangnudt/LBR_SPR @420d334, test.py.
"""

from collections.abc import Iterator, Mapping, Sequence
from dataclasses import dataclass
from pathlib import Path
from typing import Any

import numpy as np
import torch

from features.errors import DatasetError, FeaturesError, SourceError
from features.models.bags import sort_by_digest
from features.models.base import Features, Model, ProgressCallback
from features.models.history import loss_history
from features.models.lbrspr.network import AutoEncoderRunner, AutoEncoders
from features.models.lbrspr.pretrained.networks import pretrained_blocks
from features.models.lbrspr.recipe import LbrsprRecipe
from features.models.lbrspr.samples import CubeSamples, iter_samples, load_samples
from features.models.lbrspr.train import BlockResult, evaluate_errors, train_block
from features.models.networks import read_parameters
from features.models.progress import training_part
from features.models.scores import ScoresWriter
from features.store.arrays.specs import ArraySpec
from features.store.artifact import Artifact, ArtifactWriter
from features.store.digest import digest
from features.utils.text.formatting import format_count

BlockIndex = tuple[int, int]


@dataclass(frozen=True)
class ErrorStatistics:
    """Mean and population standard deviation of one block's training errors. A deviation of 0 is replaced by 1."""

    mean: float
    deviation: float

    @classmethod
    def of(cls, scores: np.ndarray) -> ErrorStatistics:
        """Compute the statistics of training errors (n,)."""
        mean = float(scores.mean(dtype=np.float64))
        deviation = float(scores.std(dtype=np.float64))
        return cls(mean, deviation if deviation > 0 else 1.0)

    def standardised(self, scores: np.ndarray) -> np.ndarray:
        """Return the z-scores of errors (n,), as float64."""
        return (scores.astype(np.float64) - self.mean) / self.deviation


@dataclass(frozen=True)
class BlockModel:
    """One block's network, with the error statistics for frames (`raw`) and optical flow (`of`, None if unused)."""

    engine: AutoEncoderRunner
    raw: ErrorStatistics
    of: ErrorStatistics | None


def block_name(block: BlockIndex) -> str:
    """Return the prefix of a block's array names, such as `block_0_0`."""
    return f"block_{block[0]}_{block[1]}"


def load_models(model: Artifact, recipe: LbrsprRecipe, device: torch.device) -> dict[BlockIndex, BlockModel]:
    """Load the network of each block from a model artifact. Blocks without training cubes are absent."""
    return {
        (entry["row"], entry["column"]): _load_block(model, entry, recipe, device)
        for entry in model.meta["statistics"]["blocks"]
    }


def _load_block(model: Artifact, entry: Mapping[str, Any], recipe: LbrsprRecipe, device: torch.device) -> BlockModel:
    """Load the autoencoders and training error statistics of one spatial block of the frame."""
    prefix = block_name((entry["row"], entry["column"]))
    network = AutoEncoders(recipe.use_flow)
    network.load_state_dict(read_parameters(model, network, f"{prefix}."))

    return BlockModel(
        engine=AutoEncoderRunner(network, device, recipe.precision),
        raw=ErrorStatistics(**entry["raw"]),
        of=ErrorStatistics(**entry["of"]) if recipe.use_flow else None,
    )


def cube_scores(models: Mapping[BlockIndex, BlockModel], samples: CubeSamples, recipe: LbrsprRecipe) -> np.ndarray:
    """Score cubes by their weighted, standardised reconstruction errors, float32 (cubes,).

    Cubes in a block without a model get `big_number`.
    """
    scores = np.full(len(samples), recipe.big_number, np.float32)
    for block, model in models.items():
        rows = samples.rows_of(block)
        if len(rows) == 0:
            continue

        frame_errors, flow_errors = evaluate_errors(model.engine, samples, rows, recipe.batch)
        appearance = model.raw.standardised(frame_errors)
        if flow_errors is None or model.of is None:
            scores[rows] = appearance
        else:
            motion = model.of.standardised(flow_errors)
            scores[rows] = recipe.w_raw * appearance + recipe.w_of * motion
    return scores


def frame_scores(frames: int, frame_of_cube: np.ndarray, scores: np.ndarray, big_number: float) -> np.ndarray:
    """Return the maximum cube score of each frame, float32 (frames,); `-big_number` for frames without cubes.

    This equals the reference code, which paints the scores into a pixel map and takes its maximum.
    """
    highest = np.full(frames, -big_number, np.float32)
    np.maximum.at(highest, frame_of_cube, scores)
    return highest


def score_video(
    models: Mapping[BlockIndex, BlockModel], video: Features, recipe: LbrsprRecipe
) -> tuple[np.ndarray, np.ndarray]:
    """Score one video. Returns frame scores (frames,) and objects (n, 6): frame, x1, y1, x2, y2, score.

    Raises SourceError if the cubes cover another number of frames, and FeaturesError if a score is not finite.
    """
    with video.open("cubes") as cubes:
        table = cubes.table("boxes")
        frame = table.frame_numbers()
        if table.frames != video.frames:
            raise SourceError(f"video {video.name} has {video.frames} frames, but its cubes cover {table.frames}")
        parts = [cube_scores(models, part, recipe) for part in iter_samples(cubes, recipe, video.source)]

    scores = np.concatenate([np.zeros(0, np.float32), *parts])
    invalid = np.count_nonzero(~np.isfinite(scores))
    if invalid:
        raise FeaturesError(f"lbrspr: {invalid} of {len(scores)} cube scores of video {video.name} are not finite")

    objects = np.column_stack([frame, table.values[:, :4], scores]).astype(np.float32)
    return frame_scores(video.frames, frame, scores, recipe.big_number), objects


class Lbrspr(Model[LbrsprRecipe]):
    """The LBR-SPR model. Unsupervised: it trains on the test cubes (mode `test`) or on all cubes (`merge`)."""

    def train(self, videos: Sequence[Features], out: ArtifactWriter, resume: Path, progress: ProgressCallback) -> None:
        """Train one network per block, with a checkpoint in `resume` after each epoch, or load pretrained ones.

        Raises DatasetError if there are no cubes.
        """
        recipe = self.recipe
        if recipe.weights:
            entries = [_write_block(out, block, loaded) for block, loaded in pretrained_blocks(recipe)]
            out.note(trained=False, weights=recipe.weights.name, mode=recipe.mode, blocks=entries)
            return

        ordered = sort_by_digest(videos)
        samples = load_samples(ordered, recipe, resume)
        if len(samples) == 0:
            raise DatasetError(
                f"lbrspr: there are no cubes to train on in {format_count(len(videos), 'video')}; check the boxes"
            )
        progress(f"{len(samples)} cubes from {format_count(len(videos), 'video')}")

        cube_keys = [video.open("cubes").key for video in ordered]
        trained_blocks = self._train_blocks(samples, cube_keys, resume, progress)
        entries = [_write_block(out, block, trained) for block, trained in trained_blocks]
        out.note(
            cubes=len(samples),
            videos=len(videos),
            epochs=recipe.epochs,
            seed=recipe.seed,
            mode=recipe.mode,
            blocks=entries,
            history=_history(entries),
        )

    def _train_blocks(
        self, samples: CubeSamples, cube_keys: list[str], resume: Path, progress: ProgressCallback
    ) -> Iterator[tuple[BlockIndex, BlockResult]]:
        """Train each block that has cubes, and yield it with its result."""
        recipe = self.recipe
        device = torch.device(self.device)
        done = 0
        for block in np.ndindex(recipe.blocks):
            rows = samples.rows_of(block)
            if len(rows) == 0:
                continue

            path = resume / f"{block_name(block)}.safetensors"
            identity = digest("training", [recipe.digest, list(block), cube_keys])
            with training_part(first=done, count=len(rows), total=len(samples)):
                trained = train_block(samples, rows, recipe, block, device, checkpoint=(path, identity), say=progress)
            done += len(rows)
            yield block, trained

    def score(
        self, model: Artifact, videos: Sequence[Features], out: ArtifactWriter, progress: ProgressCallback
    ) -> None:
        """Score the cubes and frames of each video."""
        models = load_models(model, self.recipe, torch.device(self.device))

        scores = ScoresWriter(out)
        for number, video in enumerate(videos, start=1):
            frames, objects = score_video(models, video, self.recipe)
            scores.video(video.source, frames, objects)
            progress(f"video {number} of {len(videos)}: {video.frames} frames")
        scores.close()
        out.note(transductive=True, score_of_frames_without_boxes=-self.recipe.big_number)


def _write_block(out: ArtifactWriter, block: tuple[int, int], trained: BlockResult) -> dict[str, Any]:
    """Write a block's parameters and training errors, and return its entry for the model's statistics."""
    prefix = block_name(block)
    for name, tensor in trained.parameters.items():
        _write_array(out, f"{prefix}.{name}", np.atleast_1d(tensor.contiguous().numpy()))

    row, column = block
    entry: dict[str, Any] = {"row": row, "column": column, "cubes": len(trained.raw_scores)}
    for kind, scores in (("raw", trained.raw_scores), ("of", trained.of_scores)):
        if scores is not None:
            _write_array(out, f"{prefix}.training_errors_{kind}", scores)
            statistics = ErrorStatistics.of(scores)
            entry[kind] = {"mean": statistics.mean, "deviation": statistics.deviation}
    return {**entry, "losses": trained.losses}


def _history(blocks: Sequence[dict[str, Any]]) -> list[dict[str, Any]]:
    """Return the losses of all blocks as one history."""
    history = []
    for block in blocks:
        rows = [(total, frame, flow) for frame, flow, total in block["losses"]]
        labels = {"block": f"{block['row']},{block['column']}"} if len(blocks) > 1 else {}
        epochs = range(1, len(rows) + 1)
        history += loss_history("epoch", epochs, rows, ("loss", "frame loss", "flow loss"), **labels)
    return history


def _write_array(out: ArtifactWriter, name: str, values: np.ndarray) -> None:
    chunk_rows = max(1, min(len(values), 65536))
    out.add(ArraySpec(name, values.dtype.name, values.shape[1:], chunk_rows))
    out.append(name, values)
