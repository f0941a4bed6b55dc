"""What the benchmarks against real ground truth share: their command line, and a run of the product's commands."""

import argparse
import json
import tempfile
from collections.abc import Iterable
from importlib.metadata import PackageNotFoundError, version
from pathlib import Path
from typing import Any

from bench.support.scale_runs import run_command


def parse_data_folder(description: str, needs: Iterable[str]) -> Path:
    """Return the folder that the command line names. Exits if it lacks one of the paths in `needs`."""
    parser = argparse.ArgumentParser(description=description, formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("folder", type=Path, help="the data, as described in bench/README.md")
    folder = parser.parse_args().folder.absolute()
    require_files(folder / name for name in needs)
    return folder


def require_files(paths: Iterable[Path]) -> None:
    """Exit if a path is missing, since results on partial data cannot be compared."""
    for path in paths:
        if not path.exists():
            raise SystemExit(f"missing benchmark data: {path}; see bench/README.md")


def require_evaluator(package: str) -> str:
    """Return an evaluator's name and version. Exits if it is not installed."""
    try:
        return f"{package} {version(package)}"
    except PackageNotFoundError:
        raise SystemExit(f"this benchmark needs {package}; run pip install --no-deps {package}") from None


def run_and_export(videos: Path, features: dict[str, Any], exported: str, format_name: str, weights: Path) -> Path:
    """Compute features in the parent folder of `videos`, export one of them, and return the export's new folder."""
    project = videos.parent
    settings = [f"{name}={json.dumps(entry)}" for name, entry in features.items()]
    run_command(project, "run", videos.name, "--cores", "1", "--weights", str(weights), "--config", *settings)

    out = tempfile.mkdtemp(prefix=exported, dir=project)
    run_command(project, "export", exported, "--format", format_name, "--out", out)
    return Path(out)
