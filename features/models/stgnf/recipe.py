"""The recipe of STG-NF, with the published settings of each data set."""

from collections.abc import Mapping
from typing import Any, ClassVar, Literal, Self

from pydantic import Field, model_validator

from features.errors import ConfigError
from features.extract.parameters import checked
from features.extract.pretrained.weights import find_weights
from features.extract.tracks.recipe import TracksRecipe
from features.models.base import ModelRecipe, parameters_of, published_settings
from features.models.stgnf.windows import TRANSFORMS
from features.recipe import Context, Weights

# orhir/STG-NF @edb5f32, README.md and args.py; mininiii/STG-NF-AIHub @38f93f3.
PRESETS: dict[str, dict[str, Any]] = {
    "shanghaitech": {"seg_len": 24, "R": 3.0},
    "ubnormal": {"seg_len": 16, "R": 3.0},
    "ubnormal-supervised": {"seg_len": 16, "R": 10.0, "supervised": True},
    "aihub": {"seg_len": 24, "R": 3.0},
}
# Options of the published code that this network does not have. Each can only have its published value.
FIXED: dict[str, Any] = {
    "L": 1,
    "hidden_dim": 0,
    "flow_permutation": "permute",
    "adj_strategy": "uniform",
    "max_hops": 8,
    "edge_importance": False,
    "temporal_kernel": None,
    "model_confidence": False,
}
# Parameters that only matter if a model is trained.
OF_TRAINING = (
    *("seg_stride", "num_transform", "epochs", "batch_size", "learning_rate", "lr_decay", "seed"),
    *("supervised", "abnormal_joints", "quantile"),
)


class StgnfRecipe(ModelRecipe):
    """Training and scoring of STG-NF. Defaults are the published settings of ShanghaiTech, with the published names.

    windows          how persons are cut into windows: `sound`, or `published` with all its defects
    fill             missing joints are filled in; `sound` always does, `published` only if asked
    frame_order      `integer`; `string` sorts frame numbers as text, as the published code does with unpadded ones;
                     only with `published`
    seg_len          frames of a window, a multiple of 4
    seg_stride       frames from one training window to the next; for scoring, a window begins at every frame
    num_transform    versions of each training window: as it is, flipped, sheared, ...
    K                steps of the flow
    R                training draws normal windows to +R, abnormal ones to -R
    epochs           of the training
    batch_size       windows in a step
    learning_rate    of Adamax, without weight decay; gradients are clipped at 100
    lr_decay         factor of the learning rate after each epoch but the first
    seed             draws the initial parameters and the order of the windows
    supervised       draw windows of abnormal persons in the training videos to -R; needs `person_labels`
    abnormal_joints  a window is abnormal if more of its 18 joints are, in its first frame
    quantile         the threshold is this quantile of the scores of normal training frames with persons
    weights          a published checkpoint: nothing is trained, and no training videos are needed
    """

    backend: ClassVar[str] = "stgnf"
    worker: ClassVar[str] = "features.models.stgnf.model:Stgnf"

    windows: Literal["published", "sound"] = "sound"
    fill: bool = True
    frame_order: Literal["integer", "string"] = "integer"
    seg_len: int = Field(24, ge=4, multiple_of=4)
    seg_stride: int = Field(6, ge=1)
    num_transform: int = Field(2, ge=1, le=TRANSFORMS)
    K: int = Field(8, ge=1)
    R: float = Field(3.0, ge=0)
    epochs: int = Field(8, ge=1)
    batch_size: int = Field(256, ge=1)
    learning_rate: float = Field(5e-4, gt=0)
    lr_decay: float = Field(0.99, gt=0, le=1)
    seed: int = Field(0, ge=0)
    supervised: bool = False
    abnormal_joints: int = Field(9, ge=0, le=17)
    quantile: float = Field(0.99, gt=0, lt=1)
    weights: Weights | None = None

    @model_validator(mode="after")
    def _fitting(self) -> "StgnfRecipe":
        if self.windows == "sound" and not self.fill:
            raise ValueError("fill: windows 'sound' always fills missing joints; use windows 'published' to leave them")
        if self.windows == "sound" and self.frame_order == "string":
            raise ValueError("frame_order: 'string' is a defect of windows 'published'; leave it out")
        return self

    @property
    def window(self) -> int:
        """Of a person it looks at so many frames together."""
        return self.seg_len

    @classmethod
    def resolve(cls, choice: Mapping[str, Any], context: Context) -> Self:
        """The recipe for a config entry such as `{name: stgnf, windows: published, seed: 29}` on a data set.

        The published settings are those of the entry's preset, or else those of the data set, or else of ShanghaiTech.

        Raises ConfigError with the wrong parameter, its value, and the nearest valid name; WeightsError if there is no
        such checkpoint.
        """
        entry, tracks = parameters_of(choice, "preset", "weights"), context.recipes.get("tracks")
        if isinstance(tracks, TracksRecipe) and tracks.rows.kind != "poses":
            raise ConfigError(
                f"model stgnf: the tracks are those of {tracks.rows.kind}; set tracks: {{..., of: poses}}"
            )
        published = published_settings("stgnf", PRESETS, choice.get("preset"), context.dataset.startswith)
        parameters = {**published, **_implemented(entry)}
        if "weights" in choice:
            parameters = {
                **_of_checkpoint(entry, parameters),
                "weights": find_weights(choice["weights"], context.weights),
            }
        if parameters.get("windows") == "published":
            parameters = {"fill": False, **parameters}
        return checked(cls, "model stgnf", parameters)

    @property
    def reads(self) -> tuple[str, ...]:
        """Poses and tracks; for supervised training also the labels of abnormal persons."""
        return ("poses", "tracks", "person_labels") if self.supervised else ("poses", "tracks")

    @property
    def one_class(self) -> bool:
        """Supervised training needs the abnormal training videos."""
        return not self.supervised

    @property
    def trains_on(self) -> tuple[str, ...]:
        """The training videos; none with published weights."""
        return ("train",) if self.weights is None else ()


def _implemented(entry: Mapping[str, Any]) -> dict[str, Any]:
    """The entry without the fixed options. It may name them, but only with their fixed values."""
    for name, value in FIXED.items():
        if name in entry and entry[name] != value:
            raise ConfigError(
                f"model stgnf: {name} is {entry[name]!r}; only the published {name} {value!r} is possible, leave it out"
            )
    return {name: value for name, value in entry.items() if name not in FIXED}


def _of_checkpoint(entry: Mapping[str, Any], parameters: Mapping[str, Any]) -> dict[str, Any]:
    """Parameters of an entry with weights: none for training, and the windows of the weights' own training."""
    for name in OF_TRAINING:
        if name in entry:
            raise ConfigError(f"model stgnf: with weights nothing is trained, so {name} has no effect; leave one out")
    if entry.get("windows", "published") != "published":
        raise ConfigError("model stgnf: published weights need windows 'published'; leave out windows or weights")
    return {"windows": "published", **{name: parameters[name] for name in parameters if name not in OF_TRAINING}}
