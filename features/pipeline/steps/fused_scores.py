"""The model `fusion`, which reads the stored scores of its members."""

from collections.abc import Sequence
from contextlib import ExitStack
from pathlib import Path

from features.evaluate.scores import Scores
from features.models.base import Features, ProgressCallback
from features.models.fusion import FusionRecipe, write_sum
from features.pipeline.state.run_model import RunModel
from features.store.artifact import Artifact, ArtifactWriter


class Fusion(RunModel[FusionRecipe]):
    """Sums the scores of other models of the run."""

    def train(self, videos: Sequence[Features], out: ArtifactWriter, resume: Path, progress: ProgressCallback) -> None:
        """Store no parameters: the recipe has the weights."""

    def score(
        self, model: Artifact, videos: Sequence[Features], out: ArtifactWriter, progress: ProgressCallback
    ) -> None:
        """Write the weighted sum of each frame's scores."""
        store = self.data.run.store
        with ExitStack() as stack:
            members = {
                name: Scores(stack.enter_context(store.open("scores", member.scores_key))).frames
                for name, member in self.data.members.items()
            }
            write_sum(self.recipe, members, videos, out)
