"""Opt-out of the usage reporting that dependencies enable by default. See docs/guides/install.md."""

import os

# Each library reads its variable when it is imported. Child processes and cluster jobs inherit them.
OPT_OUT = {"ORT_DISABLE_TELEMETRY": "1", "HF_HUB_DISABLE_TELEMETRY": "1"}


def disable_telemetry() -> None:
    """Opt out for libraries that are imported later. A variable that the user has set is kept."""
    for name, value in OPT_OUT.items():
        os.environ.setdefault(name, value)
