"""Look-up and identification of OpenMMLab (mmdet, mmpose) configs, without importing the packages."""

import ast
from collections.abc import Mapping, Sequence
from pathlib import Path
from typing import Any, ClassVar, Self

from features.errors import ConfigError, WeightsError
from features.extract.adapters.openmmlab_config import (
    CONFIGS_DIR,
    INSTALL_COMMAND,
    assigned_name,
    config_dependencies,
    inherited_files,
    package_folder,
    syntax_tree,
)
from features.extract.feature import BackendRecipe
from features.extract.pretrained.search_path import candidate_paths
from features.extract.pretrained.weights import RANDOM_WEIGHTS, find_weights
from features.extract.runtime.precision import Float32Precision
from features.recipe import Context, Weights
from features.registry import did_you_mean
from features.store.digest import digest, file_digest

__all__ = ["CONFIGS_DIR", "INSTALL_COMMAND", "OpenMMLabRecipe", "config_path", "find_config", "model_type"]


class OpenMMLabRecipe(BackendRecipe):
    """Base class for the recipe of an OpenMMLab model. The backend is named after the package.

    The input size and colour order come from the model's config.

    config   name of one of the package's configs, without `.py`, or a `.py` file in a `weights` directory
    weights  checkpoint file; `random` initialises the network randomly, for testing a pipeline only
    seed     seed for random weights
    precision  `auto` is `tf32` on a GPU, and `float32` on a CPU; or `float32` or `tf32`
    """

    uses_gpu: ClassVar[bool] = True

    config: Weights
    weights: Weights | None = None
    seed: int = 0
    precision: Float32Precision = "auto"

    @classmethod
    def configured(cls, parameters: Mapping[str, Any], context: Context) -> Self:
        """Build the recipe, resolving `config` and `weights`. Raises PackageMissing if the package is not installed."""
        if missing := [name for name in ("config", "weights") if name not in parameters]:
            raise ConfigError(
                f"{cls.kind} backend {cls.backend!r} needs {missing[0]!r}; "
                f"set 'config' to the name of one of {cls.backend}'s "
                f"configs or a .py file, and 'weights' to its checkpoint; "
                f"for an untrained network set weights: {RANDOM_WEIGHTS}"
            )
        config = find_config(parameters["config"], cls.backend, context.weights)
        weights = (
            None if parameters["weights"] == RANDOM_WEIGHTS else find_weights(parameters["weights"], context.weights)
        )
        return super().configured({**parameters, "config": config, "weights": weights}, context)

    @property
    def untrained(self) -> bool:
        """Whether this recipe or an upstream recipe has random weights."""
        return self.weights is None or super().untrained


def find_config(name: Any, package: str, folders: Sequence[Path]) -> Weights:
    """Find a config, either a `.py` file or one of the package's, and hash it with its dependencies.

    Raises ConfigError if it is not found, and PackageMissing if the package is not installed.
    """
    configs_dir = package_folder(package) / CONFIGS_DIR
    if isinstance(name, str) and name.endswith(".py"):
        path = next(filter(Path.is_file, candidate_paths(name, folders)), None)
        if path is None:
            raise ConfigError(f"config {name!r} not found in {', '.join(map(str, folders)) or '.'}; put it there")
    else:
        builtin = {path.stem: path for path in configs_dir.glob("*/**/*.py") if "_base_" not in path.parts}
        path = builtin.get(str(name))
        if path is None:
            raise ConfigError(
                f"{package} has no config {name!r}{did_you_mean(str(name), builtin)}; use a config name or a .py file"
            )
    return Weights(name=str(name), sha256=_config_digest(path), path=path.absolute())


def config_path(config: Weights) -> Path:
    """Return a config's path. Raises WeightsError if it has changed since planning."""
    if config.path is None or not config.path.is_file() or _config_digest(config.path) != config.sha256:
        raise WeightsError(f"config {config.path or config.name} has changed since the plan was made; start again")
    return config.path


def model_type(path: Path) -> str:
    """Return the model class, such as `YOLOX`, from a config or the nearest config that it inherits from."""
    for file in inherited_files(path):
        for node in syntax_tree(file).body:
            if isinstance(node, ast.Assign) and isinstance(node.value, ast.Call) and assigned_name(node) == "model":
                for keyword in node.value.keywords:
                    if keyword.arg == "type":
                        return ast.unparse(keyword.value).strip("'").rpartition(".")[2]
    raise ConfigError(f"config {path} does not specify a model type; add model = dict(type=...)")


def _config_digest(path: Path) -> str:
    """Return a digest of a config file and all files that it depends on."""
    return digest("config", [file_digest(file) for file in config_dependencies(path)])
