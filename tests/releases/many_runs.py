"""A project with trials, pins, a moved folder and a colleague, and what a release reads from it and keeps of it."""

import json
import shutil
from contextlib import chdir
from pathlib import Path

import features
from features.cli import main
from features.store.store import Store
from tests.support.edited_project import EditedProject

FILE = "config.yaml"
CONFIGS = [FILE, *(f"{FILE} {words}" for words in ("models.distance.power=3", "models.distance.power=4", "limit=1"))]
CONFIGS += [f"{FILE} features.clips.gain=5", f"{FILE} features.boxes=motion", f"{FILE} features.boxes=gradient"]


def keep_runs(folder: Path) -> None:
    """Record the project, with the release's own answers."""

    def typed(line):
        assert main(line.split()) == 0

    project = EditedProject(folder)
    project.run()
    typed("pin v")
    project.model_option()
    project.run()
    typed("run --cores 1 --config models.distance.power=3")
    typed(f"pin v --config-file {FILE} --config models.distance.power=3")
    for words in ("models.distance.power=4", "clips.gain=5", "limit=1"):
        typed(f"run --cores 1 --config {words}")
    typed("run v --cores 1 --config boxes=motion")
    typed("run v --cores 1 --config boxes=gradient")

    Path("disk").mkdir()
    shutil.move("v", "disk")
    Path(FILE).write_text(json.dumps(project.config | {"protocols": ["gaussian-per-video"]}))
    typed("run --cores 1 --config root=disk/v")

    Path("colleague").mkdir()
    with chdir("colleague"):
        Path(FILE).write_text(json.dumps({"root": "../disk/v", "store": "../store", "features": {"flow": "dis"}}))
        for quality in ("fast", "ultrafast"):
            typed(f"run --cores 1 --config report=table flow.quality={quality}")

    Path("observed.json").write_text(json.dumps({"reads": read_keys(), "kept": kept_keys()}, indent=1))
    for name in ("work", "colleague", "disk"):
        shutil.rmtree(name)


def read_keys() -> dict[str, list[str | None]]:
    """Return the keys that each config gives to some names."""

    def keys(library):
        of_video = [library.key("v", "test/ea", kind) for kind in ("clips", "boxes", "flow")]
        return [*of_video, library.named_key("v/distance", "scores"), library.named_key("v", "evaluation")]

    libraries = {config: features.open("store", config=config) for config in CONFIGS}
    (colleague,) = (path for path in features.open("store").projects() if path.endswith("colleague"))
    project = next(run.project for run in Store("store").manifests() if run.path == colleague)
    libraries["colleague"] = features.open("store", project)
    libraries["colleague's first"] = features.open("store", project, f"{FILE} features.flow.quality=fast")
    pins = sorted(pin.named["scores"]["v/distance"] for pin in features.open("store").pins().values())
    return {name: keys(library) for name, library in libraries.items()} | {"pins": pins}


def kept_keys() -> list[str]:
    """Return the artifacts that `gc --changed` leaves in a copy of the store."""
    shutil.copytree("store", "collected")
    assert main(["gc", "--changed", "--days", "0", "--delete", "--store", "collected"]) == 0
    kept = sorted(file.key for file in Store("collected").artifacts())
    shutil.rmtree("collected")
    return kept
