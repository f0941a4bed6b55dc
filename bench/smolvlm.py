"""The example that asks SmolVLM about each clip, on the test clips of the acceptance run.

python -m bench.smolvlm --weights weights
"""

import argparse
import shutil
import tempfile
from contextlib import chdir
from pathlib import Path

from bench.acceptance import run_config
from bench.support.machine import save, shared
from features.extract.pretrained.hub_downloads import download_from_hub
from features.store.digest import file_digest

MODEL = "HuggingFaceTB/SmolVLM-256M-Instruct"
EXAMPLE = Path(__file__).parents[1] / "examples/zero_shot/ask.yaml"


def main() -> None:
    """Run the example, and save its table."""
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("--weights", type=Path, default=Path("weights"), help="where SmolVLM is, or is downloaded to")
    weights = parser.parse_args().weights.absolute()
    fights = shared("cases", "acceptance", "data", "fights", needs=["test", "labels/test"])
    model = download_from_hub(MODEL, weights)
    with tempfile.TemporaryDirectory() as folder, chdir(folder):
        for part in ("test", "labels/test"):  # no training video is needed
            shutil.copytree(fights / part, Path("fights", part))
        _, rows = run_config(Path("fights"), EXAMPLE, weights, cores=1)
    save("smolvlm", {"weights_sha256": file_digest(model / "model.safetensors"), "zero_shot": rows})


if __name__ == "__main__":
    main()
