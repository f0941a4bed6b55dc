"""Print the workflow folder, which contains `Snakefile`, `profiles/` and the bundled configs in `config/`.

Use it to run Snakemake from any folder.
"""

import argparse

from features.installation import workflow_folder

EXAMPLE = """
snakemake --snakefile "$(features workflow)/Snakefile" --cores 4
snakemake --snakefile "$(features workflow)/Snakefile" --profile "$(features workflow)/profiles/slurm"
cp "$(features workflow)/config/ucsdped2.yaml" .
"""


def add_arguments(parser: argparse.ArgumentParser) -> None:
    """Add nothing: the command has no options."""


def run(args: argparse.Namespace) -> int:
    """Print the path of the Snakemake workflow folder."""
    print(workflow_folder())
    return 0
