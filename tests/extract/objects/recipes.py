"""The recipes of the features that `objects` reads."""

from features.extract.boxes.motion import GradientRecipe
from features.extract.boxes.recipe import BoxesRecipe
from features.extract.flow.dis import DisRecipe
from features.extract.frames.recipe import FramesRecipe
from features.extract.poses.imported import PoseImportRecipe
from features.extract.poses.recipe import PosesRecipe
from features.extract.tracks.recipe import TracksRecipe
from features.recipe import Context, Recipe

FRAMES = FramesRecipe()
POSES = PosesRecipe(frames=FRAMES, estimator=PoseImportRecipe())
RECIPES: dict[str, Recipe] = {
    "frames": FRAMES,
    "flow": DisRecipe(frames=FRAMES),
    "boxes": BoxesRecipe(
        frames=FRAMES, detector=None, motion=GradientRecipe(threshold=9, blur=3, min_area=9), keep=None
    ),
    "poses": POSES,
    "tracks": TracksRecipe.resolve("bytetrack", Context("folder", (), {"frames": FRAMES, "poses": POSES})),
}
