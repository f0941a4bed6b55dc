"""The prompt before a run or plan that offers to add a dataset's missing files."""

import sys

from features.config.schema import Config
from features.datasets.missing_files import MissingData
from features.errors import DatasetError
from features.pipeline.commands.weights_prompt import can_ask, confirm
from features.pipeline.planning.inspection import inspect_run
from features.pipeline.state.run import Run
from features.utils.text.formatting import printable


def inspect_with_data(config: Config, agreed: bool) -> Run:
    """Inspect a run, after adding the files that its dataset lacks. It prompts unless the user has `agreed`."""
    if config.root is None and (root := config.find_root()) not in (None, config.default_root):
        print(f"using {root}, the folder of another split of this dataset's archive", file=sys.stderr)
    while True:  # a file that has been added is not offered again
        try:
            return inspect_run(config)
        except MissingData as missing:
            if not missing.automatic or not (agreed or can_ask()):
                raise
            sources, folder = missing.automatic, missing.folder
            advice = missing.own_videos_advice
        from features.pipeline.commands.get_data.fetch import add_source  # imports requests

        heading = [printable(f"{folder} has other files. {line}") for line in advice]
        heading.append(printable(f"{folder} lacks these files:"))
        print(*heading, *(f"- {each}" for each in sources), sep="\n", file=sys.stderr)
        if not agreed and not confirm("Download and unpack them there? [y/N] "):
            raise DatasetError("nothing was downloaded; add --get-data, or set 'root' to your copy of the dataset")
        for source in sources:
            add_source(source, folder)
