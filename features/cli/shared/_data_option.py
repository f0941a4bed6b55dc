"""The option --get-data of `features run` and `features plan`."""

import argparse


def add_get_data(parser: argparse.ArgumentParser) -> None:
    parser.add_argument(
        "--get-data", action="store_true", help="download and unpack a benchmark's missing files without asking"
    )
