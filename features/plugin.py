"""Everything that a plug-in needs: base classes for datasets, features, flow backends and models, and their helpers.

Importing this module loads no network library, so plug-ins can be imported at planning time.
"""

from features.datasets.annotations.labels import FrameLabels, IntervalLabels
from features.datasets.base import Dataset, Video
from features.extract.feature import Extractor, FeatureRecipe, PlainRecipe, Progress, VideoInput
from features.extract.flow.backend import PairBackend
from features.extract.flow.recipe import FlowRecipe
from features.extract.parameters import validate_options
from features.models.base import Features, Model, ModelRecipe, ProgressCallback
from features.models.scores import ScoresWriter
from features.models.smoothing import Smoothing
from features.recipe import Context, Recipe, Weights
from features.store.arrays import ArraySpec
from features.store.artifact import Artifact, ArtifactWriter
from features.utils.safe_read import reading
from features.validation import require_known

__all__ = [
    "ArraySpec",
    "Artifact",
    "ArtifactWriter",
    "Context",
    "Dataset",
    "Extractor",
    "FeatureRecipe",
    "Features",
    "FlowRecipe",
    "FrameLabels",
    "IntervalLabels",
    "Model",
    "ModelRecipe",
    "PairBackend",
    "PlainRecipe",
    "Progress",
    "ProgressCallback",
    "Recipe",
    "ScoresWriter",
    "Smoothing",
    "Video",
    "VideoInput",
    "Weights",
    "reading",
    "require_known",
    "validate_options",
]
