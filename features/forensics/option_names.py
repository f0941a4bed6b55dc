"""The words of the advice on reading scores, so that it fits a command, a config's `import` or a script."""

from dataclasses import dataclass


@dataclass(frozen=True)
class OptionNames:
    """The words with which a message advises an option.

    verb           what the user does to give one
    numbered_verb  the same for a table with frame numbers
    column         the option that selects a table's column; "" if there is none
    list           the option that gives the order of a row
    scores_from    the option that gives the frame of the first score; "" if there is none
    assignment     what puts each video's first score on the frame `{}`
    unscored_end   what leaves the last frames unscored
    counted_list   what states the videos' lengths in a row
    export_list    how to use the order of an export
    """

    verb: str
    numbered_verb: str
    column: str
    list: str
    scores_from: str
    assignment: str
    unscored_end: str
    counted_list: str
    export_list: str

    def start(self, frame: int) -> str:
        """Return the setting that puts each video's first score on this frame."""
        return self.assignment.format(frame)


FLAGS = OptionNames(
    verb="pass",
    numbered_verb="pass",
    column="--column",
    list="--list",
    scores_from="--scores-from",
    assignment="--scores-from {}",
    unscored_end="--scores-from 0",
    counted_list="the matching --ground-truth and a --list",
    export_list="pass the .csv list of an export, with that export's config",
)
CONFIG_KEYS = OptionNames(
    verb="give",
    numbered_verb="give",
    column="'column'",
    list="'list'",
    scores_from="'scores_from'",
    assignment="scores_from: {}",
    unscored_end="scores_from: 0",
    counted_list="a 'list'",
    export_list="give the .csv list of an export, with that export's config",
)
# A script has no options for its scores, so it must write them differently.
SCRIPT_FILES = OptionNames(
    verb="write",
    numbered_verb="leave out the frame numbers, and write",  # NaN in frame 0 would look like numbers from 1
    column="",
    list="{out}/scores.list",
    scores_from="",
    assignment="{} NaN before each video's scores",
    unscored_end="NaN after them",
    counted_list="{out}/scores.list",
    export_list="copy the .csv list of test videos from {data}",
)
