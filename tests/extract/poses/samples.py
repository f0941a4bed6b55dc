"""Sample frames and detections for the tests of pose networks."""

from features.extract.boxes.motion import GradientRecipe
from features.extract.boxes.onnx import OnnxDetectorRecipe
from features.extract.boxes.recipe import BoxesRecipe, DetectionFilter
from features.extract.frames.recipe import FramesRecipe
from features.recipe import Weights

FRAMES = FramesRecipe()
DETECTOR_BOXES = BoxesRecipe(
    frames=FRAMES,
    detector=OnnxDetectorRecipe(weights=Weights(name="x", sha256="0")),
    motion=None,
    keep=DetectionFilter(score=0, min_area=0),
)
MOTION_BOXES = BoxesRecipe(
    frames=FRAMES, detector=None, motion=GradientRecipe(threshold=9, blur=3, min_area=1), keep=None
)
