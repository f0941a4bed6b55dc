"""The base classes of datasets, features, backends and models, and the helpers that most plug-ins need.

A plug-in may also import from other modules: almost every released name without a leading underscore keeps working.
Importing this module loads no network library, so plug-ins can be imported at planning time.
"""

from features.datasets.annotations.labels import FrameLabels, IntervalLabels
from features.datasets.base import Dataset, Video
from features.datasets.sources import DataSource
from features.extract.boxes.backend import DETECTOR, BoxBackend, BoxBackendRecipe, FrameBlock, unscored_rows
from features.extract.clips.backend import ClipBackend, ClipBackendRecipe
from features.extract.clips.table import ClipRows
from features.extract.cuts import Cuts
from features.extract.feature import Extractor, FeatureRecipe, Machine, PlainRecipe, Progress, VideoInput
from features.extract.flow.backend import FlowBackend, PairBackend
from features.extract.flow.recipe import FlowRecipe
from features.extract.parameters import validate_options
from features.extract.poses.backend import FramePoses, PoseBackend, PoseBackendRecipe, pose_rows
from features.extract.pretrained.weights import find_weights, weights_path
from features.extract.tracks.backend import Detections, TrackBackend, TrackBackendRecipe, TrackingResult
from features.extract.tracks.online import canonical_order, has_area
from features.models.base import Features, Model, ModelRecipe, ProgressCallback, Workload
from features.models.scores import ScoresWriter
from features.models.smoothing import Smoothing
from features.recipe import Context, Recipe, Weights
from features.store.arrays import ArraySpec
from features.store.artifact import Artifact, ArtifactWriter
from features.store.invariants import Invariant
from features.store.table import TableWriter
from features.utils.safe_read import reading
from features.validation import require_known

__all__ = [
    "DETECTOR",
    "ArraySpec",
    "Artifact",
    "ArtifactWriter",
    "BoxBackend",
    "BoxBackendRecipe",
    "ClipBackend",
    "ClipBackendRecipe",
    "ClipRows",
    "Context",
    "Cuts",
    "DataSource",
    "Dataset",
    "Detections",
    "Extractor",
    "FeatureRecipe",
    "Features",
    "FlowBackend",
    "FlowRecipe",
    "FrameBlock",
    "FrameLabels",
    "FramePoses",
    "IntervalLabels",
    "Invariant",
    "Machine",
    "Model",
    "ModelRecipe",
    "PairBackend",
    "PlainRecipe",
    "PoseBackend",
    "PoseBackendRecipe",
    "Progress",
    "ProgressCallback",
    "Recipe",
    "ScoresWriter",
    "Smoothing",
    "TableWriter",
    "TrackBackend",
    "TrackBackendRecipe",
    "TrackingResult",
    "Video",
    "VideoInput",
    "Weights",
    "Workload",
    "canonical_order",
    "find_weights",
    "has_area",
    "pose_rows",
    "reading",
    "require_known",
    "unscored_rows",
    "validate_options",
    "weights_path",
]
