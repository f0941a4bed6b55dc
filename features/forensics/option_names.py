"""What the options for reading scores are called, so that a reader's advice fits the command or the config."""

from dataclasses import dataclass


@dataclass(frozen=True)
class OptionNames:
    """The words with which a message advises an option.

    verb          what the user does to give one
    column        the option that selects a table's column
    list          the option that gives the order of a row
    scores_from   the option that gives the frame of the first score
    assignment    that option with `{}` for its value
    counted_list  what states the videos' lengths in a row
    """

    verb: str
    column: str
    list: str
    scores_from: str
    assignment: str
    counted_list: str

    def start(self, frame: int) -> str:
        """Return the setting that puts each video's first score on this frame."""
        return self.assignment.format(frame)


FLAGS = OptionNames(
    verb="pass",
    column="--column",
    list="--list",
    scores_from="--scores-from",
    assignment="--scores-from {}",
    counted_list="the matching --ground-truth and a --list",
)
CONFIG_KEYS = OptionNames(
    verb="give",
    column="'column'",
    list="'list'",
    scores_from="'scores_from'",
    assignment="scores_from: {}",
    counted_list="a 'list'",
)
