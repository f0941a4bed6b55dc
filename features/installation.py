"""Locations of the files installed with the package: the workflow, bundled configs and shared weights."""

import json
import sys
from importlib.metadata import distributions
from pathlib import Path

PACKAGE_DIR = Path(__file__).parent
# Every run searches this folder in addition to its config's.
SHARED_WEIGHTS_DIR = Path(sys.prefix, "share", "vad-features", "weights")
DEFAULT_CONFIG_FILE = Path("config.yaml")


def workflow_folder() -> Path:
    """Return the folder with `Snakefile`, `profiles/` and `config/`.

    This is the repository root in a source checkout, and a subfolder of the package otherwise.
    """
    packaged = PACKAGE_DIR / "workflow"
    return packaged if packaged.is_dir() else PACKAGE_DIR.parent


def snakemake_command(profile: str = "") -> str:
    """Return the start of a command that runs the workflow from the current folder, optionally with a profile."""
    if Path.cwd() == workflow_folder():
        return f"snakemake --profile profiles/{profile}" if profile else "snakemake"
    chosen = f' --profile "$(features workflow)/profiles/{profile}"' if profile else ""
    return f'snakemake --snakefile "$(features workflow)/Snakefile"{chosen}'


def config_names() -> list[str]:
    """Return the names of the bundled configs."""
    # config/config.yaml is snakedeploy's template. It must not stand in for a user's missing config.yaml.
    return sorted({path.stem for path in (workflow_folder() / "config").glob("*.yaml")} - {DEFAULT_CONFIG_FILE.stem})


def find_config_file(name: str) -> Path:
    """Resolve a config name to an existing file, or else to a bundled config (`ucsdped2`, `config/ucsdped2.yaml`)."""
    path = Path(name)
    if path.is_file() or path.parent not in (Path(), Path("config")):
        return path
    stem = path.name.removesuffix(".yaml")
    return workflow_folder() / "config" / f"{stem}.yaml" if stem in config_names() else path


def default_config() -> Path:
    """Return the default config file: `config.yaml`, or the demo config if the current folder has none."""
    return DEFAULT_CONFIG_FILE if DEFAULT_CONFIG_FILE.exists() else workflow_folder() / DEFAULT_CONFIG_FILE


def pipeline_install_command() -> str:
    """Return the pip command that installs the `pipeline` extra from the source of this installation.

    The package is not on a public index, so its name alone would resolve to nothing or to an unrelated package.
    """
    # Building a wheel leaves an egg-info folder in the checkout. It can come first on the path, and records no origin.
    records = (each.read_text("direct_url.json") for each in distributions(name="vad-features"))
    origin = json.loads(next(filter(None, records), "{}"))
    url, version = origin.get("url"), origin.get("vcs_info")
    if not url:
        return "pip install 'FOLDER[pipeline]', where FOLDER is the project folder"
    if origin.get("dir_info", {}).get("editable"):
        return f"pip install --editable '{url}[pipeline]'"
    source = f"{version['vcs']}+{url}@{version['commit_id']}" if version else url
    return f"pip install 'vad-features[pipeline] @ {source}'"
