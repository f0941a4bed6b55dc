"""Waste at the size of a full benchmark, as ratios of CPU time on one core.

    python -m bench.scale [--only lengths growth clips idle chain]

lengths  UCF-Crime's 1,900 names and lengths with tiny features, from the import to the report, against the same videos
         at a hundredth of their lengths
growth   the same run with 19,000 videos of those lengths against 1,900
clips    importing 1 GB of ten-crop features, and reading random clips through `Windows`
idle     a run with nothing to do, against importing the libraries
chain    the host's time for the features of `chain` with networks that cost nothing, and their forecast against their
         stored size

Needs external data (docs/development/testing.md) and 3 GB of temporary disk space. Writes
bench/results/scale.json, unless --only is given.
"""

import argparse
import tempfile
from pathlib import Path

from bench.support.machine import save, shared
from bench.support.scale_chain import measure_chain
from bench.support.scale_clips import measure_clips
from bench.support.scale_runs import Results, measure_growth, measure_idle, measure_lengths

MEASUREMENTS = {
    "lengths": measure_lengths,
    "clips": measure_clips,
    "idle": measure_idle,
    "chain": measure_chain,
    "growth": measure_growth,
}


def main() -> None:
    """Measure, print and save."""
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("--only", nargs="+", choices=MEASUREMENTS, help="run only these, and do not save the results")
    args = parser.parse_args()
    shared("data")
    results: dict[str, Results] = {}
    for name in args.only or MEASUREMENTS:
        with tempfile.TemporaryDirectory() as folder:
            for title, values in MEASUREMENTS[name](Path(folder)).items():
                results.setdefault(title, {}).update({label: round(value, 3) for label, value in values.items()})
                print(title, *(f"  {label:52}{value:16,.2f}" for label, value in values.items()), sep="\n", flush=True)
    if not args.only:
        save("scale", results)


if __name__ == "__main__":
    main()
