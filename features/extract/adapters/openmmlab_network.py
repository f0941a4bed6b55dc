"""Networks of OpenMMLab's packages: built from a config, with weights from our own reader, on any PyTorch.

The packages are made for mmcv with compiled operators, which no package index has. Where `mmcv._ext` cannot be
imported a stand-in takes its place. It has the one operator that one-stage networks need: the suppression of
overlapping boxes.
"""

import importlib
import importlib.util
import io
import sys
import warnings
from collections.abc import Callable, Iterator, Mapping, Sequence
from contextlib import contextmanager, redirect_stdout
from functools import cache
from importlib.machinery import ModuleSpec
from types import ModuleType
from typing import Any

import cv2
import numpy as np
import torch
from torch import Tensor, nn

from features.errors import PackageMissing, WeightsError
from features.extract.adapters.openmmlab import INSTALL, config_path
from features.extract.pretrained.checkpoints import surplus_parameters
from features.extract.pretrained.weights import load_torch
from features.extract.runtime.devices import inference
from features.extract.runtime.networks import drawn
from features.extract.runtime.torchvision_shim import torchvision
from features.recipe import Weights
from features.utils.safe_read import error_text


class OpenMMLabNetwork:
    """A network with its own preparation of pictures.

    package   `mmdet` or `mmpose`
    settings  the whole config, as mmengine reads it

    Raises WeightsError where the package cannot build it or the weights are of another network, PackageMissing where
    the package is not installed.
    """

    def __init__(self, package: str, config: Weights, weights: Weights | None, seed: int, device: str) -> None:
        self.package, self.name, self.device = package, config.name, device
        path = config_path(config)
        with self.explained("build"):
            registry = packages(package)
            self.settings = importlib.import_module("mmengine.config").Config.fromfile(path)
            _forget_downloads(self.settings.model)
            with _scope(package):
                model = drawn(lambda: registry.MODELS.build(self.settings.model), seed)
            model = importlib.import_module("mmengine.model").revert_sync_batchnorm(model)
        if weights is not None:
            _fill(model, weights, config.name)
        self.model: nn.Module = model.to(device).eval()

    def preparation(self, load: str) -> Callable[[Mapping[str, Any]], dict[str, Any]]:
        """What the config does with a test picture. `load` is the step that takes an array in place of a file."""
        dataset = self.settings.test_dataloader.dataset
        while "pipeline" not in dataset:  # a wrapper of data sets
            dataset = dataset.dataset if "dataset" in dataset else dataset.datasets[0]
        steps = [{"type": load}, *dataset.pipeline[1:]]
        with self.explained("prepare pictures for"), _scope(self.package):
            datasets = importlib.import_module("mmengine.dataset")
            prepare: Callable[[Mapping[str, Any]], dict[str, Any]] = datasets.Compose(steps)
        return prepare

    def run(self, pictures: Sequence[Mapping[str, Any]]) -> list[dict[str, np.ndarray]]:
        """What is found in each prepared picture, by the package's names. All go through the network together."""
        batch = {key: [picture[key] for picture in pictures] for key in ("inputs", "data_samples")}
        with inference(self.device), self.explained("run"):
            found = [sample.pred_instances for sample in self.model.test_step(batch)]  # type: ignore[operator]
        return [{name: _array(values) for name, values in instances.items()} for instances in found]

    def joints(self) -> dict[str, Any]:
        """What mmpose knows of the joints that the network gives: names, mirror images, sigmas."""
        with self.explained("find the joints of"):
            inference = importlib.import_module("mmpose.apis.inference")
            known: dict[str, Any] = inference.dataset_meta_from_config(self.settings)
        return known

    @contextmanager
    def explained(self, what: str) -> Iterator[None]:
        """Turn errors of the packages into one line: that they cannot do `what`, and why.

        The packages also warn of torch's future, and print what they lack. Both is left out.
        """
        try:
            with warnings.catch_warnings(), redirect_stdout(io.StringIO()):
                warnings.simplefilter("ignore")
                yield
        except PackageMissing as error:
            raise PackageMissing(f"{self.name} {error}") from None
        except Exception as error:
            raise WeightsError(f"{self.package} cannot {what} {self.name}: {error_text(error)}") from error


@cache
def packages(package: str) -> ModuleType:
    """`mmdet.registry` or `mmpose.registry`, with everything registered.

    Raises PackageMissing where a package is not installed.
    """
    torchvision()
    try:
        _compiled_or_not()
        if package == "mmpose":
            _coco_tools()
        for part in ("models", "datasets.transforms"):
            importlib.import_module(f"{package}.{part}")
        return importlib.import_module(f"{package}.registry")
    except ImportError as error:
        raise PackageMissing(f"needs {error.name or error}, which is not installed; {INSTALL}") from error


def _array(values: Any) -> np.ndarray:
    """Results come as tensors or arrays, depending on the network."""
    return values.float().cpu().numpy() if isinstance(values, Tensor) else np.asarray(values)


def suppress(boxes: Tensor, scores: Tensor, iou_threshold: float, offset: int) -> Tensor:
    """int64 (kept,): the rows that greedy suppression leaves of boxes (n, 4: x1, y1, x2, y2), best score first.

    `offset` 1 counts both border pixels (mmcv/ops/nms.py).
    """
    order = torch.argsort(scores, descending=True, stable=True).cpu()
    corners = boxes.cpu().double()[order]
    places = torch.cat([corners[:, :2], corners[:, 2:] - corners[:, :2] + offset], dim=1).tolist()
    # OpenCV sorts by score itself: ranks keep the order of equal ones.
    kept = cv2.dnn.NMSBoxes(places, list(range(len(places), 0, -1)), 0.0, iou_threshold) if places else []
    return order[torch.as_tensor(np.asarray(kept, np.int64))].to(boxes.device)


class _Operators(ModuleType):
    """Stands for `mmcv._ext`. mmcv asks for the names of all its operators, but calls few."""

    nms = staticmethod(suppress)

    def __getattr__(self, name: str) -> Callable[..., Any]:
        if name.startswith("__"):
            raise AttributeError(name)

        def missing(*_: Any, **__: Any) -> Any:
            raise PackageMissing(
                f"needs mmcv's compiled operator {name}, as two-stage networks do; compile mmcv, or name another"
            )

        return missing


def _compiled_or_not() -> None:
    """Import mmcv with its compiled operators, or with the stand-in."""
    importlib.import_module("mmcv")
    try:
        importlib.import_module("mmcv._ext")
    except ImportError:
        operators = _Operators("mmcv._ext")
        operators.__spec__ = ModuleSpec("mmcv._ext", None)  # mmengine looks for it
        sys.modules["mmcv._ext"] = operators


def _coco_tools() -> None:
    """mmpose imports xtcocotools, whose wheels are for numpy 1. pycocotools has what it needs."""
    try:
        importlib.import_module("xtcocotools.mask")
    except (ImportError, ValueError):
        for part in ("", ".coco", ".cocoeval", ".mask"):
            sys.modules[f"xtcocotools{part}"] = importlib.import_module(f"pycocotools{part}")


def _scope(package: str) -> Any:
    """Names in the config are those of this package."""
    return importlib.import_module("mmengine.registry").DefaultScope.overwrite_default_scope(package)


def _forget_downloads(settings: Any) -> None:
    """Take the addresses of pretrained parts out of a model's config."""
    if isinstance(settings, dict):
        settings.pop("init_cfg", None)
        for value in settings.values():
            _forget_downloads(value)
    elif isinstance(settings, list | tuple):
        for value in settings:
            _forget_downloads(value)


def _fill(model: nn.Module, weights: Weights, config: str) -> None:
    """Load the checkpoint. Tensors that only training uses, such as moving averages, are ignored.

    Raises WeightsError if parameters are missing, have other shapes, or belong to layers that the network lacks.
    """
    try:
        missing, unexpected = model.load_state_dict(load_torch(weights), strict=False)
    except RuntimeError as error:
        missing, unexpected = [" ".join(str(error).split())[:200]], []
    missing = [name for name in missing if not name.endswith("num_batches_tracked")]
    for problem, names in (("missing", missing), ("unused", surplus_parameters(unexpected))):
        if names:
            raise WeightsError(
                f"{weights.name} is not of the network {config}: {len(names)} {problem}, e.g. {names[0]}; name the "
                "config that it was trained with"
            )
