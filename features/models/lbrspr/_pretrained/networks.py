"""The model file, in which each block is a list with one state dict, or an empty list."""

import logging
from collections.abc import Iterator
from pathlib import Path
from typing import Any

import numpy as np
from torch import Tensor

from features.errors import WeightsError
from features.extract.pretrained.weights import extract_state_dict, load_checkpoint, weights_path
from features.extract.runtime.networks import load_parameters
from features.models.lbrspr._pretrained.errors import Block, by_block, read_training_errors
from features.models.lbrspr.network import AutoEncoders
from features.models.lbrspr.recipe import LbrsprRecipe
from features.models.lbrspr.train import BlockResult
from features.recipe import Weights
from features.utils.safe_read import reading

LOGGER = logging.getLogger(__name__)


def pretrained_blocks(recipe: LbrsprRecipe) -> Iterator[tuple[Block, BlockResult]]:
    """Yield each block that has a model, as its training would. Raises WeightsError if the files do not fit."""
    assert recipe.weights
    path = weights_path(recipe.weights)
    states = read_state_dicts(path)
    raw = _errors_of(states, recipe.raw_training_scores, path)
    flow = _errors_of(states, recipe.of_training_scores, path) if recipe.use_flow else {}
    for block, state in states.items():
        if state:
            yield block, BlockResult(_parameters(state, recipe.use_flow, path), [], raw[block], flow.get(block))


def read_state_dicts(path: Path) -> dict[Block, dict[str, Any]]:
    """Read each block's state dict without running pickled code; empty for a block without a model."""
    with reading(path, "model file of LBR-SPR", WeightsError):
        cells = by_block(load_checkpoint(path))
        if not all(isinstance(cell, list) and len(cell) < 2 for cell in cells.values()) or not any(cells.values()):
            raise ValueError("expected a list with one state dict for each block")
        return {block: extract_state_dict(cell[0], path) if cell else {} for block, cell in cells.items()}


def _errors_of(states: dict[Block, dict[str, Any]], scores: Weights | None, model: Path) -> dict[Block, np.ndarray]:
    errors = read_training_errors(weights_path(scores)) if scores else {}
    if {block: bool(len(each)) for block, each in errors.items()} != {block: bool(states[block]) for block in states}:
        raise WeightsError(f"{model} and its training scores have different blocks; use the files of one training")
    return errors


def _parameters(state: dict[str, Any], use_flow: bool, path: Path) -> dict[str, Tensor]:
    """Check a state dict against the network, and return the parameters that are used."""
    frames_only = {name: value for name, value in state.items() if not name.startswith("of_ae.")}
    if use_flow and len(frames_only) == len(state):
        raise WeightsError(f"{path} was trained without flow; set use_flow: false")
    if not use_flow and len(frames_only) < len(state):
        LOGGER.warning("%s also predicts flow, which is not scored; that needs use_flow and of_training_scores", path)
    network = load_parameters(
        AutoEncoders(use_flow), state if use_flow else frames_only, path.name, "LBR-SPR's network"
    )
    return network.state_dict()
