"""The recipe of LAD2000's network, with the published settings of each data set."""

from collections.abc import Mapping
from typing import Any, ClassVar, Literal, Self

from pydantic import Field

from features.extract.parameters import checked
from features.models.base import BagModelRecipe, Taught, parameters_of, published_settings
from features.recipe import Context

# wanboyang/anomaly_detection_LAD2000 @ca51f97, the scripts *_i3d.sh, as far as they differ from LAD2000's.
PRESETS: dict[str, dict[str, Any]] = {
    "shanghaitech": {"max_seqlen": 10},
    "ucf_crime": {"max_seqlen": 10},
    "avenue": {"max_seqlen": 10, "sample_size": 4, "max_epoch": 300, "learning_rate": 5e-5},
    "ucsdped2": {"max_seqlen": 10, "sample_size": 4, "max_epoch": 300, "learning_rate": 5e-5},
    "lad2000": {},
}


class LadRecipe(BagModelRecipe):
    """Training and scoring of LAD2000's network. Defaults are the published settings of LAD2000.

    max_seqlen            clips of a window; 10 except for LAD2000
    class_weight, score_weight  factors of cross entropy of the classes, and of smooth L1 of the scores; published as
                          `--Lambda 1_10`
    sample_size           windows of each kind in a step, each of another video; 4 for Avenue and Ped2
    tries                 draws of a window of an abnormal video, until it shows an abnormal frame
    max_epoch, max_steps  whichever ends first; an epoch has as many steps as there are training videos; 300 epochs for
                          Avenue and Ped2
    windows               of scored videos: `ordered`; `published` mixes up the clips of different windows
    unknown               abnormal training videos of which nobody says when: `refuse` them, or take all their frames as
                          `abnormal`
    """

    backend: ClassVar[str] = "lad"
    taught: ClassVar[Taught] = "frames"
    worker: ClassVar[str] = "features.models.lad.model:Lad"

    max_seqlen: int = Field(5, ge=1)
    class_weight: float = Field(1.0, ge=0)
    score_weight: float = Field(10.0, ge=0)
    sample_size: int = Field(30, ge=1)
    tries: int = Field(11, ge=1)
    max_epoch: int = Field(100, ge=1)
    max_steps: int = Field(12_000, ge=1)
    learning_rate: float = Field(1e-4, gt=0)
    weight_decay: float = Field(5e-4, ge=0)
    windows: Literal["ordered", "published"] = "ordered"
    unknown: Literal["refuse", "abnormal"] = "refuse"

    @classmethod
    def resolve(cls, choice: Mapping[str, Any], context: Context) -> Self:
        """The recipe for a config entry such as `{name: lad, windows: published}` on a data set.

        The published settings are those of the entry's preset, or else those of the data set, or else those of LAD2000.

        Raises ConfigError with the wrong parameter, its value, and the nearest valid name.
        """
        published = published_settings(
            "lad", PRESETS, choice.get("preset"), lambda name: name in context.dataset.lower()
        )
        entry = parameters_of(choice, "preset")
        recipe = checked(cls, "model lad", {**published, **entry})
        return cls.model_construct(set(entry), **dict(recipe))  # a preset's values are defaults, not explicit settings

    @property
    def needs_normal_videos(self) -> bool:
        """False: without normal videos, windows of both kinds are drawn from the abnormal ones."""
        return False

    @property
    def needs_frame_labels(self) -> bool:
        """True unless all frames of a video without frame labels count as abnormal."""
        return self.unknown == "refuse"
