"""Paths of the repository and of the test data."""

import os
from pathlib import Path

TESTS = Path(__file__).resolve().parents[1]
PROJECT = TESTS.parent
GOLDEN_DIR = TESTS / "golden"
SHARED = Path(os.environ.get("FEATURES_SHARED", PROJECT.parent / "shared"))
