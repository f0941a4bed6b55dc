"""Earlier commits of this repository, as baselines."""

import subprocess
from pathlib import Path

PROJECT = Path(__file__).resolve().parents[2]
BASELINE = "243e31c1"  # 0.7.0


def clone(commit: str, folder: Path) -> str:
    """Check out a commit in a new folder, and return its short hash."""
    name = subprocess.check_output(["git", "rev-parse", "--short", commit], cwd=PROJECT, text=True).strip()
    subprocess.run(["git", "clone", "--quiet", "--shared", "--no-checkout", PROJECT, folder], check=True)
    subprocess.run(["git", "checkout", "--quiet", "--detach", name], cwd=folder, check=True)
    return name
