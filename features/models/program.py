"""What a model that another program trains declares, beyond the facts of every model."""

from typing import ClassVar

from features.models.base import ModelRecipe


class ProgramRecipe(ModelRecipe):
    """A model that gets all videos in `trains_on` as files, but fits only the first of those splits.

    `features.programs` has the two such models.
    """

    _gets_model_data: ClassVar[bool] = True
    _computes_in_subprocess: ClassVar[bool] = True
    # The least time that a training requests. Few trainers resume, and many take a fixed number of steps on any data.
    _min_minutes: ClassVar[int] = 1440

    @property
    def _gets_test_labels(self) -> bool:
        """Whether it gets the names and labels of the whole dataset, and not only the training videos' classes."""
        return True

    @property
    def _has_own_environment(self) -> bool:
        """Whether it trains with another Python, so that our build of torch says nothing about its GPU."""
        return False

    @property
    def _names_paths(self) -> bool:
        """Whether it starts a command that names a path outside its job's folders, and may write there."""
        return False

    def _further_classes(self, video: str) -> list[str]:
        """Return what it reads in a training video's ID, besides its class."""
        return []
