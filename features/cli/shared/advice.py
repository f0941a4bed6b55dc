"""Commands that a message advises."""

import argparse

from features.cli.shared.arguments import DEFAULT_CONFIG
from features.utils.text.quoting import quote_shell, shell_command


def format_command(args: argparse.Namespace, command: str, *names: str) -> str:
    """Format a command that selects the same stores and names as this one."""
    return shell_command(" ".join(["features", command, *lookup_options(args)]), *names)


def lookup_options(args: argparse.Namespace) -> list[str]:
    """Return the quoted options with which this command selects stores and names."""
    options = [("--project", args.project), ("--store", args.store), *(("--config", each) for each in args.config)]
    if args.config_file is not DEFAULT_CONFIG:
        options.append(("--config-file", args.config_file))
    return [f"{option}={quote_shell(str(value))}" for option, value in options if value]
