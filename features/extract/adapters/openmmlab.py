"""Configs of OpenMMLab's packages (mmdet, mmpose), found and identified without importing the packages."""

import ast
from collections.abc import Mapping, Sequence
from pathlib import Path
from typing import Any, ClassVar, Self

from features.errors import ConfigError, WeightsError
from features.extract.adapters.openmmlab_config import (
    CONFIGS,
    INSTALL,
    files_read,
    inherited_files,
    package_folder,
    syntax_tree,
    target,
)
from features.extract.feature import BackendRecipe
from features.extract.pretrained.weights import RANDOM, find_weights
from features.recipe import Context, Weights
from features.registry import nearest
from features.store.digest import digest, file_digest

__all__ = ["CONFIGS", "INSTALL", "OpenMMLabRecipe", "config_path", "find_config", "model_type"]


class OpenMMLabRecipe(BackendRecipe):
    """The recipe of a network. The backend has the name of its package. Sizes and colours are those of the config.

    config   the name of one of the package's configs, without `.py`; or a `.py` file in the folders `weights`
    weights  its checkpoint; `random`: `seed` draws one, to try a pipeline, and the results mean nothing
    seed     draws random weights
    """

    uses_gpu: ClassVar[bool] = True

    config: Weights
    weights: Weights | None = None
    seed: int = 0

    @classmethod
    def configured(cls, parameters: Mapping[str, Any], context: Context) -> Self:
        """The recipe, with `config` and `weights` by name. Raises PackageMissing without the package."""
        if missing := [name for name in ("config", "weights") if name not in parameters]:
            raise ConfigError(
                f"{cls.kind} backend {cls.backend!r} needs {missing[0]}: config is the name of one of {cls.backend}'s "
                f"configs or a .py file, weights its checkpoint; for an untrained network set weights: {RANDOM}"
            )
        config = find_config(parameters["config"], cls.backend, context.weights)
        weights = None if parameters["weights"] == RANDOM else find_weights(parameters["weights"], context.weights)
        return super().configured({**parameters, "config": config, "weights": weights}, context)

    @property
    def untrained(self) -> bool:
        """True if the weights are random, or those of a recipe that it stands on."""
        return self.weights is None or super().untrained


def find_config(name: Any, package: str, folders: Sequence[Path]) -> Weights:
    """A config with the digest of all files that it stands on: a `.py` file in one of the folders, or a package's own.

    Raises ConfigError where there is none of this name, PackageMissing without the package.
    """
    own = package_folder(package) / CONFIGS
    if isinstance(name, str) and name.endswith(".py"):
        path = next((folder / name for folder in folders or [Path()] if (folder / name).is_file()), None)
        if path is None:
            raise ConfigError(f"config {name!r} is in none of {', '.join(map(str, folders)) or '.'}; put it there")
    else:
        known = {path.stem: path for path in own.glob("*/**/*.py") if "_base_" not in path.parts}
        path = known.get(str(name))
        if path is None:
            raise ConfigError(f"{package} has no config {name!r}{nearest(str(name), known)}; name one, or a .py file")
    return Weights(name=str(name), sha256=_digest(path), path=path.absolute())


def config_path(config: Weights) -> Path:
    """Where the config lies. Raises WeightsError where it has changed since it was found."""
    if config.path is None or not config.path.is_file() or _digest(config.path) != config.sha256:
        raise WeightsError(f"config {config.path or config.name} has changed since the plan was made; start again")
    return config.path


def model_type(path: Path) -> str:
    """The class of the config's model, e.g. `YOLOX`, as the file itself or the next one that it stands on says."""
    for file in inherited_files(path):
        for node in syntax_tree(file).body:
            if isinstance(node, ast.Assign) and isinstance(node.value, ast.Call) and target(node) == "model":
                for keyword in node.value.keywords:
                    if keyword.arg == "type":
                        return ast.unparse(keyword.value).strip("'").rpartition(".")[2]
    raise ConfigError(f"config {path} does not say the type of its model; add model = dict(type=...)")


def _digest(path: Path) -> str:
    return digest("config", [file_digest(file) for file in files_read(path)])
