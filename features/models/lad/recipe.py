"""The recipe of the LAD2000 model, with the reference settings for each dataset."""

from collections.abc import Mapping
from typing import Any, ClassVar, Literal, Self

from pydantic import Field

from features.extract.parameters import validate_options
from features.models.base import BagModelRecipe, ScoreContext, Supervision, Workload, entry_parameters, preset_settings
from features.recipe import Context

# From the *_i3d.sh scripts of wanboyang/anomaly_detection_LAD2000 @ca51f97, where they differ from the defaults.
PRESETS: dict[str, dict[str, Any]] = {
    "shanghaitech": {"max_seqlen": 10},
    "ucf_crime": {"max_seqlen": 10},
    "avenue": {"max_seqlen": 10, "sample_size": 4, "max_epoch": 300, "learning_rate": 5e-5},
    "ucsdped2": {"max_seqlen": 10, "sample_size": 4, "max_epoch": 300, "learning_rate": 5e-5},
    "lad2000": {},
}


class LadRecipe(BagModelRecipe):
    """Hyperparameters of the LAD2000 model. Defaults are the reference settings for the LAD2000 dataset.

    max_seqlen            clips per window; 10 in every preset but `lad2000`
    class_weight, score_weight  weights of the classification loss (cross-entropy) and the score loss (smooth L1);
                                `--Lambda 1_10` in the reference code
    sample_size           windows in each half of a batch (normal and anomalous), at most one per video; 4 for Avenue
                          and Ped2
    tries                 maximum attempts to sample a window with an anomalous frame from an anomalous video
    max_epoch, max_steps  training stops at whichever comes first; an epoch has one step per training video; 300 epochs
                          for Avenue and Ped2
    windows               how windows are built for scoring: `ordered`, or `published`, which reproduces a reference bug
                          that mixes the clips of different windows
    unknown               how to treat anomalous training videos without complete frame labels: `refuse` raises an
                          error; `abnormal` labels all their frames as anomalous
    """

    backend: ClassVar[str] = "lad"
    taught: ClassVar[Supervision] = "frames"
    worker: ClassVar[str] = "features.models.lad.model:Lad"
    scoring_revision: ClassVar[int] = 1
    published_schedule: ClassVar[Mapping[str, str]] = {"max_epoch": "epochs", "max_steps": "steps"}
    _retries_cheaply: ClassVar[bool] = True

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
        """Build the recipe from a config entry such as `{name: lad, windows: published}`.

        Defaults come from the entry's preset, else from the preset that matches the dataset, else from LAD2000.

        Raises ConfigError for an unknown or invalid parameter.
        """
        defaults = preset_settings("lad", PRESETS, choice.get("preset"), lambda name: name in context.dataset.lower())
        entry = entry_parameters(choice, "preset")
        recipe = validate_options(cls, "model lad", {**defaults, **entry})
        return cls.model_construct(set(entry), **dict(recipe))  # a preset's values are defaults, not explicit settings

    @classmethod
    def _dataset_defaults(cls, dataset: str) -> Mapping[str, Any]:
        return preset_settings("lad", PRESETS, None, lambda name: name in dataset.lower())

    @property
    def needs_normal_videos(self) -> bool:
        """False: without normal videos, both halves of a batch are sampled from the anomalous videos."""
        return False

    @property
    def needs_frame_labels(self) -> bool:
        """True, unless `unknown` treats videos without frame labels as entirely anomalous."""
        return self.unknown == "refuse"

    @property
    def _context(self) -> ScoreContext:
        """All windows that contain the clip. The end is padded to whole windows, and `published` mixes them all."""
        others = self.max_seqlen - 1
        return ScoreContext(others, others, multiple=self.max_seqlen, bounded=self.windows == "ordered")

    def _training_steps(self, workload: Workload) -> float:
        return min(self.max_steps, self.max_epoch * len(workload.frames))

    def estimated_training_seconds(self, workload: Workload) -> float:
        """Estimate the CPU seconds. They hardly depend on the channels, because the recurrent layers dominate."""
        steps = self._training_steps(workload)
        return steps * self.max_seqlen * (0.012 + 0.0015 * self._videos_per_step(workload))

    def estimated_scoring_seconds(self, workload: Workload) -> float:
        """Estimate the CPU seconds of one forward pass over the clips for each snapshot."""
        steps = self.max_seqlen * int(workload.clips.sum())  # a window starts at each clip
        return max(1, self.snapshots) * (0.0006 * steps + 0.01 * len(workload.frames))

    def shorter_schedule(self, fraction: float) -> str:
        """Name fewer epochs and steps, since either may end the training."""
        epochs = max(1, int(self.max_epoch * fraction))
        steps = max(1, int(self.max_steps * fraction))
        return f"max_epoch: {epochs}, max_steps: {steps}"
