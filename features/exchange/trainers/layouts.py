"""The trainers and their layouts of all kinds, by name."""

import re
from collections.abc import Mapping
from dataclasses import dataclass
from typing import Any

from features.errors import ConfigError
from features.exchange.trainers.clips.shared.layout import TrainerLayout
from features.exchange.trainers.clips.table import TRAINERS
from features.exchange.trainers.cubes.table import CUBE_TRAINERS, CubeTrainer
from features.exchange.trainers.poses.layout import PoseLayout
from features.exchange.trainers.poses.table import POSE_LAYOUTS
from features.exchange.trainers.steps import Repository

LAYOUTS: Mapping[str, Mapping[str, TrainerLayout | PoseLayout | CubeTrainer]] = {
    "clips": TRAINERS,
    "poses": POSE_LAYOUTS,
    "cubes": CUBE_TRAINERS,
}
_FEATURES_READ = {"clips": ("clips",), "poses": ("poses", "tracks"), "cubes": ("cubes", "boxes")}


@dataclass(frozen=True)
class Trainer:
    """A repository, with the `kind` and `layout` of the export that it reads."""

    kind: str
    layout: str
    repository: Repository[Any]

    @property
    def reads(self) -> tuple[str, ...]:
        """The features that its export reads."""
        return _FEATURES_READ[self.kind]


TRAINER_BY_NAME: Mapping[str, Trainer] = {
    repository.name: Trainer(kind, name, repository)
    for kind, layouts in LAYOUTS.items()
    for name, layout in layouts.items()
    for repository in layout.repositories
}
# The first, where several read one layout.
TRAINER_BY_LAYOUT: Mapping[str, Trainer] = {each.layout: each for each in reversed([*TRAINER_BY_NAME.values()])}


def reject_other_layout(kind: str, name: str) -> None:
    """Raise ConfigError if `name` is another kind's layout, or a trainer whose layout has another name."""
    if name in LAYOUTS.get(kind, CUBE_TRAINERS):  # the trainers of cubes also read frames, flow, boxes and labels
        return
    for its_kind, layouts in LAYOUTS.items():
        for its_name, layout in layouts.items():
            spellings = [its_name, *(text for each in layout.repositories for text in (each.name, each.folder_name))]
            if _plain(name) in map(_plain, spellings):
                command = f"features export {its_kind} --layout {its_name}"
                raise ConfigError(f"there is no layout {name!r} of {kind}; for that trainer, run `{command}`")


def _plain(name: str) -> str:
    return re.sub(r"[\W_]", "", name).casefold()
