"""`make clean`: free the demo's run, and succeed also if there is none to free."""

import sys
from pathlib import Path

from features.cli import main, report_error
from features.errors import FeaturesError, NotStored

STORE = "store"


def free_demo() -> int:
    """Return the exit status. That of `features gc` is the same for a missing run and for a busy or damaged store."""
    if not Path(STORE).exists():
        print(f"nothing to delete: there is no folder {STORE}")
        return 0
    try:
        return main(["gc", "plaza", "--config-file", "config.yaml", "--store", STORE, "--delete", "--debug"])
    except NotStored as error:
        report_error("gc", error)
        print("nothing to delete: this project has no run of the demo")
        return 0
    except (FeaturesError, OSError) as error:
        return report_error("gc", error)


if __name__ == "__main__":
    sys.exit(free_demo())
