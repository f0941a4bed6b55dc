"""The command `features`: one file per command, imported when it is called.

To add a command, write its file and add a line to COMMANDS. The file's docstring is the command's help. The file has

    EXAMPLE: str                                        shown at the end of --help
    add_arguments(parser: argparse.ArgumentParser)      its options
    run(args: argparse.Namespace) -> int                the exit code; FeaturesError becomes one line and exit code 2
"""

import argparse
import difflib
import importlib
import keyword
import os
import re
import signal
import sys
from collections.abc import Sequence
from contextlib import suppress
from typing import NoReturn

from features.errors import FeaturesError, PackageMissing
from features.installation import install_pipeline
from features.utils.paths import typed_option
from features.utils.telemetry import disable_telemetry
from features.utils.urls import redact

# Command -> what it does. If the name is a keyword of Python, its file ends with `_`: `import_.py`.
COMMANDS = {
    "run": "from a folder of videos to a page that says where to look",
    "score": "new videos by what a model has learned before",
    "watch": "a camera, a stream or a growing file: alarms as they happen",
    "normal": "an alarm was nothing unusual: such things are none from now on",
    "find": "videos searched in words: a person with a backpack, a red car",
    "ls": "data sets, videos and features in a store",
    "runs": "the results of all configs side by side; two of them compared",
    "matrix": "each model on the data set that it has learned from, and on all others",
    "show": "an artifact's recipe, inputs, statistics and arrays",
    "why": "what distinguishes an artifact from its nearest kin",
    "provenance": "from what an artifact was made, back to the videos and the weights",
    "plan": "what a run would compute, how long it would take, and how much room",
    "view": "a video as a clip: what is unusual in it and when; or its features as pictures",
    "explore": "a video in the viewer Rerun: pictures, flow, tracks and scores on one timeline",
    "import": "published poses and clip features into the store",
    "export": "any feature, scores and labels as files that other programs read",
    "match": "by which recipe published features were made: a set says it, of files a few are computed again",
    "diff": "what distinguishes two artifacts, or two sets of clip features",
    "audit": "what anyone's scores reach, and what is wrong with them",
    "verify": "find damaged artifacts",
    "pull": "copy features of another store into this one",
    "push": "copy features of this store into another one",
    "publish": "features as a set that anybody can use: a folder, on S3, or on the Hugging Face hub",
    "du": "bytes by data set and kind",
    "gc": "delete artifacts that no config names any more",
    "pin": "keep the results of a data set, whatever happens to its config",
    "weights": "published weights: list, download and check them",
    "workflow": "the folder with the Snakefile, the profiles and the configs",
    "doctor": "check the packages, video decoding, GPUs and disk of this machine",
}
MISTAKE, INTERRUPTED, TERMINATED = 2, 130, 143
# What an option takes, by the function that reads it.
EXPECTED = {
    "int": "a whole number",
    "natural": "a whole number from 0 on",
    "positive": "a whole number from 1 on",
    "float": "a number",
    "above_zero": "a number above 0",
    "day": "a date, e.g. 2026-03-01",
}


def main(argv: Sequence[str] | None = None) -> int:
    """Run one command and return its exit code. A mistake of the user is one line on stderr, exit code 2."""
    with suppress(ValueError):  # only the main thread may say what a signal does
        signal.signal(signal.SIGTERM, lambda *_: sys.exit(TERMINATED))  # ends what was started, and removes its files
    disable_telemetry()
    words = list(sys.argv[1:] if argv is None else argv)
    if not words or words[0] in ("-h", "--help", "help"):
        print(_overview())
        return 0
    if words[0] == "--version":
        from features import __version__

        print(f"features {__version__}")
        return 0
    name = words[0]
    if name not in COMMANDS:
        alike = difflib.get_close_matches(name, COMMANDS, n=1)
        meant = f"; did you mean {alike[0]!r}?" if alike else ""
        print(f"features: no command {redact(name)!r}{meant} (features --help lists them)", file=sys.stderr)
        return MISTAKE
    return _run(name, words[1:])


def _run(name: str, words: Sequence[str]) -> int:
    try:
        return _parsed_and_run(name, words)
    except ModuleNotFoundError as error:
        package = (error.name or "").partition(".")[0]
        if package in ("", "features") or "--debug" in words:
            raise
        return _fail(name, PackageMissing(f"{package} is not installed; {install_pipeline()}"))


def _parsed_and_run(name: str, words: Sequence[str]) -> int:
    module = importlib.import_module(f"{__name__}.{name}{'_' if keyword.iskeyword(name) else ''}")
    parser = Parser(
        prog=f"features {name}",
        description=(module.__doc__ or COMMANDS[name]).strip(),
        epilog=f"example:\n{_indented(module.EXAMPLE)}",
        formatter_class=argparse.RawDescriptionHelpFormatter,
        allow_abbrev=False,
    )
    module.add_arguments(parser)
    parser.add_argument("--debug", action="store_true", help="show where in the code an error comes from")
    args = parser.parse_args(words)
    try:
        # A shell leaves `~` alone in `--out=~/flow`.
        args = argparse.Namespace(**{option: typed_option(option, value) for option, value in vars(args).items()})
        return int(module.run(args))
    except BrokenPipeError:  # `features ls | head` closes the pipe early
        os.dup2(os.open(os.devnull, os.O_WRONLY), sys.stdout.fileno())
        return 0
    except KeyboardInterrupt:
        return INTERRUPTED
    except (FeaturesError, OSError) as error:
        if args.debug:
            raise
        return _fail(name, error)


class Parser(argparse.ArgumentParser):
    """Tells a mistake in one line, as commands do, without the usage before it."""

    def error(self, message: str) -> NoReturn:
        """End with the status of a mistake."""
        if found := re.fullmatch("(.*: )invalid (.*) value: (.*)", message, re.DOTALL):
            option, kind, value = found.groups()
            point = re.fullmatch(r"'([+-]?\d*),(\d+)'", value) if kind in ("float", "above_zero") else None
            advice = f"; write {point[1]}.{point[2]}" if point else ""
            message = f"{option}expected {EXPECTED.get(kind, kind)}; found {value}{advice}"
        self.exit(MISTAKE, f"{self.prog}: {redact(message)} (--help shows how it is used)\n")


def _fail(name: str, error: Exception) -> int:
    from features.utils.formatting import printable

    message = str(error)
    if isinstance(error, OSError) and error.filename:
        message = f"{error.filename}: {error.strerror}; check the path and its rights"
    # Our own errors are one line, unless they are lists, such as that of all errors in a config.
    lines = message.splitlines() if isinstance(error, FeaturesError) else [" ".join(message.split())]
    print(f"features {name}:", "\n".join(printable(redact(line)) for line in lines), file=sys.stderr)
    return MISTAKE


def _overview() -> str:
    width = max(map(len, COMMANDS)) + 2
    listed = "\n".join(f"  {name:{width}}{what}" for name, what in COMMANDS.items())
    return (
        "usage: features COMMAND [options]\n\nVideo features: computed once, kept under the digest of how they were "
        f"made.\n\ncommands:\n{listed}\n\n`features COMMAND --help` explains one, with an example.\n"
        "The store is --store, or $FEATURES_STORE, or `store` in config.yaml, or ./store."
    )


def _indented(text: str) -> str:
    return "\n".join(f"  {line}" for line in text.strip().splitlines())
