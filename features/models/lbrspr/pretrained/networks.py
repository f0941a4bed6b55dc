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
from features.models.lbrspr.network import AutoEncoders
from features.models.lbrspr.pretrained.errors import Block, by_block, read_training_errors
from features.models.lbrspr.recipe import LbrsprRecipe
from features.models.lbrspr.train import BlockResult
from features.recipe import Weights
from features.utils.readers.safe_read import reading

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
            parameters = _parameters(state, recipe.use_flow, path)
            yield block, BlockResult(parameters, losses=[], raw_scores=raw[block], of_scores=flow.get(block))


def read_state_dicts(path: Path) -> dict[Block, dict[str, Any]]:
    """Read each block's state dict without running pickled code; empty for a block without a model."""
    with reading(path, "model file of LBR-SPR", WeightsError):
        cells = by_block(load_checkpoint(path))
        well_formed = all(isinstance(cell, list) and len(cell) < 2 for cell in cells.values())
        if not well_formed or not any(cells.values()):
            raise ValueError("expected a list with one state dict for each block")
        return {block: extract_state_dict(cell[0], path) if cell else {} for block, cell in cells.items()}


def _errors_of(states: dict[Block, dict[str, Any]], scores: Weights | None, model: Path) -> dict[Block, np.ndarray]:
    errors = read_training_errors(weights_path(scores)) if scores else {}
    has_errors = {block: len(values) > 0 for block, values in errors.items()}
    has_model = {block: bool(state) for block, state in states.items()}
    if has_errors != has_model:
        raise WeightsError(f"{model} and its training scores have different blocks; use the files of one training")
    return errors


def _parameters(state: dict[str, Any], use_flow: bool, path: Path) -> dict[str, Tensor]:
    """Check a state dict against the network, and return the parameters that are used."""
    frames_only = {name: value for name, value in state.items() if not name.startswith("of_ae.")}
    has_flow = len(frames_only) < len(state)
    if use_flow and not has_flow:
        raise WeightsError(f"{path} was trained without flow; set use_flow: false")
    if has_flow and not use_flow:
        LOGGER.warning("%s also predicts flow, which is not scored; that needs use_flow and of_training_scores", path)

    used = state if use_flow else frames_only
    network = load_parameters(AutoEncoders(use_flow), used, path.name, "LBR-SPR's network")
    return network.state_dict()
