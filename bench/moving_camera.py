"""What a moving camera costs AI-VAD's velocity, and how much of it flow's `stabilise` restores, on simulated flights.

    python -m bench.moving_camera
    python -m bench.moving_camera --folder /tmp/kept  # resumes if it is interrupted

Runs the pipeline on Ped2's training clips 1 to 4 and test clips 1 to 8, with DIS and VEC's boxes. Needs external data
(docs/development/testing.md). Writes bench/results/moving_camera.json.
"""

import argparse
import tempfile
from pathlib import Path

from bench.support import flights
from bench.support.comparison import micro_auc, read_evaluation
from bench.support.machine import save
from bench.unusual import run
from features.config.files.writer import write_config
from features.store.library import Library

GAINS = {"still": 0.0, "moving": 1.0}
MODELS = [
    {"name": "attributes", "label": "default"},
    {"name": "attributes", "label": "published", "preset": "published"},
]


def main() -> None:
    """Run the benchmark, then print and save the results."""
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("--folder", type=Path, help="keep the videos and the store in this folder")
    args = parser.parse_args()
    columns = {}
    with tempfile.TemporaryDirectory() as scratch:
        folder = Path(args.folder or scratch).absolute()
        for camera, gain in GAINS.items():
            root = flights.write_dataset(folder / camera, gain)
            columns[camera] = measure(root, stabilise=False)
            columns[f"{camera}, stabilised"] = measure(root, stabilise=True)
    print("| simulated flights |", " | ".join(columns), f"|\n{'|---' * (len(columns) + 1)}|")
    for system in columns["still"]:
        print("|", system, "|", " | ".join(f"{aucs[system]:.1f}" for aucs in columns.values()), "|")
    save("moving_camera", {"micro_auc": columns})


def measure(root: Path, stabilise: bool) -> dict[str, float]:
    """Return the micro AUC in percent of each model and baseline."""
    store = root.parent / "store"
    work = root.parent / "work" / root.name / ("stabilised" if stabilise else "plain")
    features = {
        "flow": {"backend": "dis", "stabilise": stabilise},
        "boxes": {"backend": "import", "files": list(flights.BOX_FILES.values())},
        "objects": {"look": "off"},
    }
    paths = {"root": str(root), "weights": [str(root)], "store": str(store), "work": str(work)}
    keys = {"features": features, "models": MODELS, "protocols": ["aivad"], "report": "table"}
    write_config(work / "config.yaml", {"dataset": {"name": "ucsd", "part": "ped2"}, **paths, **keys})
    run(work / "config.yaml", cores=1)
    rows = read_evaluation(Library(store, project=work)).rows
    return {row.system: round(micro_auc(row), 2) for row in rows if row.role != "oracle"}


if __name__ == "__main__":
    main()
