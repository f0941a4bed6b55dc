"""`python -m features.pipeline.commands.direct CONFIG CORES`."""

import signal
import sys
from pathlib import Path

from features.errors import FeaturesError
from features.utils.startup import program_imports

if __name__ == "__main__":
    signal.signal(signal.SIGCHLD, signal.SIG_DFL)  # if the caller ignores it, nobody could wait for a job
    try:
        with program_imports():
            from features.pipeline.commands.direct.program import main
        sys.exit(main(Path(sys.argv[1]), int(sys.argv[2])))
    except (FeaturesError, OSError) as error:
        sys.exit(f"features: {error}")
    except KeyboardInterrupt:
        sys.exit(130)
