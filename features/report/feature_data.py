"""Plain records for the report's Features section: the feature graph, and a sample frame of each video."""

from collections.abc import Sequence
from dataclasses import dataclass
from typing import Literal

Origin = Literal["pretrained", "weight-free", "imported", "ground truth", "untrained", "model", "skipped", "failed"]


@dataclass(frozen=True)
class FeatureNode:
    """A feature or model in the graph.

    backend  backend name, such as `raft`
    origin   source of its values; for a model, whether it was trained
    status   outcome in this run, such as `computed 2, reused 1`
    inputs   names of its input features
    weights  names of its weight files
    """

    name: str
    backend: str
    origin: Origin
    status: str = ""
    inputs: tuple[str, ...] = ()
    weights: tuple[str, ...] = ()
    is_model: bool = False


@dataclass(frozen=True)
class ArtifactFacts:
    """One feature of one video.

    arrays   name, shape and dtype of its main arrays
    bytes    size in the store; 0 if it is not stored
    code     the Python expression that reads the values shown; "" if it is not stored
    health   a statistic that reveals a bad result, such as boxes per frame
    warning  whether `health` needs attention
    """

    node: FeatureNode
    arrays: Sequence[tuple[str, tuple[int, ...], str]] = ()
    bytes: int = 0
    code: str = ""
    health: str = ""
    warning: bool = False


@dataclass(frozen=True)
class FeatureTile:
    """An image and the features it shows. `image` is a path relative to the page, or "" with the reason in `note`."""

    artifacts: Sequence[ArtifactFacts]
    image: str = ""
    note: str = ""


@dataclass(frozen=True)
class SampleFrame:
    """The features of one video at a sample frame.

    seconds  timestamp of the frame; None if the source has no timestamps
    size     height and width of the images
    problem  why the video is unusable, in which case it has no tiles
    row      index of the frame in the stored arrays, if sampling makes it differ from the source's `frame`
    """

    video: str
    split: str
    frame: int = 0
    frames: int = 0
    seconds: float | None = None
    size: tuple[int, int] = (0, 0)
    tiles: Sequence[FeatureTile] = ()
    problem: str = ""
    row: int | None = None

    @property
    def _needs_attention(self) -> bool:
        """Whether the video is unusable, or one of its features has a warning."""
        return bool(self.problem) or any(facts.warning for tile in self.tiles for facts in tile.artifacts)


@dataclass(frozen=True)
class FeatureSection:
    """The Features section. `setup` is the code to run before the tiles' snippets; `videos` is the dataset size."""

    nodes: Sequence[FeatureNode]
    instants: Sequence[SampleFrame]
    setup: str
    videos: int

    @property
    def images(self) -> list[str]:
        """The paths of all images."""
        return [tile.image for instant in self.instants for tile in instant.tiles if tile.image]
