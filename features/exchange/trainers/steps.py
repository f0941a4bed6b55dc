"""The steps from a fresh copy of a paper's repository to its scores on an export, as data.

Paths that are strings are relative to the repository; `Path`s are absolute.
"""

from collections.abc import Callable, Iterable, Mapping, Sequence
from dataclasses import dataclass, field
from pathlib import Path
from typing import Any

from features.exchange.trainers.expected_files import Expected
from features.utils.text.quoting import quote_shell

# Most repositories compute their metric and discard the scores, so a step adds the call that saves them.
SCORES_FILE = "scores.npy"
CLASS_SCORES_FILE = "class_scores.npy"
SAVE_SCORES = "It must save the scores of its latest test"
# The table ranks imported scores as fair, so no script may let the test labels choose among checkpoints.
KEEP_LAST = "As published, it keeps the checkpoint that is best on the test labels; for a fair row, it keeps the last"
USUAL_MODULES = ("torch", "sklearn", "matplotlib", "tqdm")


@dataclass(frozen=True)
class ConfigOptions:
    """The options with which further commands select the export's config.

    audit   those of `features audit`; "" if it cannot select that config
    export  the words after the kind in `features export`, which also select the same run
    on_script  gets each `Script` as soon as it is planned
    """

    audit: str = ""
    export: str = ""
    on_script: Callable[[Any], None] | None = None


NO_OPTIONS = ConfigOptions()


@dataclass(frozen=True)
class FurtherExport:
    """The repository also reads the export of another `kind`. The user runs that, in the project's folder.

    expected  what that export leaves
    replaces  if this path exists, the command needs `--replace`
    """

    kind: str
    layout: str
    out: Path
    expected: Sequence[Expected]
    replaces: Path | None = None

    def is_done(self) -> bool:
        """Return whether all files that this export leaves are already there."""
        return all(each.holds() for each in self.expected)

    def command(self, options: ConfigOptions) -> str:
        """Return the command, without `--replace`."""
        out = quote_shell(str(self.out))
        words = ["features export", self.kind, options.export, "--layout", self.layout, "--out", out]
        return " ".join(filter(None, words))


@dataclass(frozen=True)
class Copy:
    """Copy exported files into the repository. `files` maps each one to its new path."""

    files: Mapping[Path, str]


@dataclass(frozen=True)
class Link:
    """Link an exported folder into the repository. If that has a folder of this name, the link `displaces` it."""

    folder: Path
    target: str
    displaces: bool = False


@dataclass(frozen=True)
class Replace:
    """Replace every occurrence of each text in these files, in order. Texts that stay the same are left out.

    `reason` is a sentence without its full stop.
    """

    reason: str
    files: str | tuple[str, ...]
    texts: Mapping[str, str]


@dataclass(frozen=True)
class Environment:
    """Set an environment variable for all later commands."""

    reason: str
    name: str
    value: str


@dataclass(frozen=True)
class FixedSeed:
    """The repository trains with the seed `value`, which follows `prefix` in a file. The script makes it a variable.

    With None, the repository draws a new seed at each start, and only the model `repository` sets one.
    """

    file: str
    prefix: str
    value: int | None


@dataclass(frozen=True)
class Option:
    """Set an option of the next `Run`. It is left out if `value` is the repository's `default`."""

    name: str
    value: object
    default: object = None


@dataclass(frozen=True)
class Run:
    """Run a shell command, with the preceding options, in a `folder` of the repository.

    `last_words` follow those options, and so override them.
    """

    purpose: str
    command: str
    folder: str = ""
    last_words: str = ""


@dataclass(frozen=True)
class Remark:
    """What the user should know or do, in whole sentences. Both the export and the script print it."""

    text: str


@dataclass(frozen=True)
class Scores:
    """Where the repository leaves its scores, and how to divide them among the videos. It is the last step.

    order     the list of the videos in a concatenated row; None for a folder with one file per video
    first     the frame of each video's first score
    smoothed  whether the repository has smoothed them
    protocol  the protocol that smooths in the same way, if there is one
    zeros     video ID -> frames, for the videos that the row lacks and whose scores are 0
    classes   the names of the columns of `CLASS_SCORES_FILE`, (clips, classes), if the repository saves that too
    """

    path: str
    order: Path | None = None
    first: int = 0
    smoothed: bool = False
    protocol: str = ""
    zeros: Mapping[str, int] = field(default_factory=dict)
    classes: Sequence[str] = ()


@dataclass(frozen=True)
class Obstacle:
    """Why the repository cannot run on this export, and what to do. It replaces all steps, and no later one is read."""

    reason: str


Step = FurtherExport | Copy | Link | Replace | Environment | FixedSeed | Option | Run | Remark | Scores | Obstacle


@dataclass(frozen=True)
class Repository[Export]:
    """A paper's code.

    name     the method's name
    source   the repository on GitHub, as `owner/name`
    commit   all 40 digits, since Git prefers a tag or branch to an abbreviation with the same name
    steps    yields the steps for one export
    repairs  what it needs with today's libraries, whatever the export

    The model `repository` needs the other fields for its plan, before any export exists:

    modules      the libraries that it imports, except those that pip installs with them
    setup        the command that creates its environment, if pip alone cannot
    splits       those that it reads, of which it trains on the first; none if it only tests a given checkpoint
    clip_loader  the file with its copy of OpenAI's `clip.load`, if it needs CLIP ViT-B/16
    revision     incremented whenever a change of its steps or its export can change its scores
    """

    name: str
    source: str
    commit: str
    steps: Callable[[Export], Iterable[Step]]
    repairs: Sequence[Replace | Environment] = ()
    modules: tuple[str, ...] = USUAL_MODULES
    setup: str = ""
    splits: tuple[str, ...] = ("train", "test")
    clip_loader: str = ""
    revision: int = 1

    @property
    def folder_name(self) -> str:
        """The name that `git clone` gives the checkout: `source` without its owner."""
        return self.source.partition("/")[2]
