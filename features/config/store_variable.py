"""The warning of commands that write to their config's store although $FEATURES_STORE names another."""

import logging
import os
from pathlib import Path

from features.config.schema import Config
from features.utils.files.paths import expand_path


def warn_of_ignored_variable(config: Config) -> None:
    """Warn if the commands that read a store, which follow the variable, would not find this config's results."""
    variable = os.environ.get("FEATURES_STORE")
    store = config.store[0]
    if variable and Path(expand_path(variable)).resolve() != store.resolve():
        logging.getLogger("features").warning(
            "results go to the config's store %s, but `features ls` and others read $FEATURES_STORE (%s); "
            "set 'store' to that folder, or unset the variable",
            store,
            variable,
        )
