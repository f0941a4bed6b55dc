"""Commands that a message advises."""

import argparse

from features.cli.shared.arguments import DEFAULT_CONFIG
from features.utils.quoting import quote_shell, shell_command


def format_command(args: argparse.Namespace, command: str, *names: str) -> str:
    """Format a command that selects the same stores and names as this one."""
    options = [("--project", args.project), ("--store", args.store), *(("--config", each) for each in args.config)]
    if args.config_file is not DEFAULT_CONFIG:
        options.append(("--config-file", args.config_file))
    stated = [f"{option}={quote_shell(str(value))}" for option, value in options if value]
    return shell_command(" ".join(["features", command, *stated]), *names)
