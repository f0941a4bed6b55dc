"""The census's project, and the steps that change it.

Each distinct config is computed once, from a plain file, which gives the true keys. A step then links those artifacts
into the store, and the package generates the config, names the run, checks the weights and writes the manifest.
"""

import argparse
import json
import os
import shutil
import subprocess
from contextlib import suppress
from dataclasses import dataclass, field, replace
from functools import cache
from importlib import import_module
from pathlib import Path

import features
from features.cli.shared.configs import parse_overrides
from features.cli.shared.running.run_setup import describe_origin, prepare_config
from features.config.files.file_values import read_file_values
from features.config.files.writer import write_config
from features.config.schema import load_config
from features.errors import WeightsUnavailable
from features.installation import workflow_folder
from features.pipeline.checks.required_weights import require_weights
from features.pipeline.planning.inspection import inspect_run
from features.pipeline.planning.other_runs import with_manifest_name
from features.pipeline.planning.planner import make_plan
from features.pipeline.state.dataset.ground_truth import video_metadata_json
from features.pipeline.state.evaluation.key import stored_evaluation
from features.pipeline.state.manifest import write_manifest
from features.pipeline.state.scope import WHOLE_PLAN, Scope
from features.pipeline.steps.reporting.feature_section import setup_code
from features.store.lookup.manifest_cache import ManifestCache
from features.store.lookup.naming import config_name
from features.store.retention.roles import role_of
from tests.store.census.oracle import DETECTOR, DETECTOR_TRIAL, LIMIT, OWN
from tests.support.edited_project import CODE, write_video
from tests.support.lab import do_all

FEATURE, MODEL = "clips.stride=2", "models.distance.power=3"
FILE = Path("config.yaml")
# Step -> its override. Each `edit` gives the feature a value that it has not had. `snakemake` runs the file, and
# `unweighted` is `snakemake boxes` while the weights of `clips` are away.
STEPS = {"run": "", "snakemake": "", "edit+run": "", "feature": FEATURE, "model": MODEL, "limit": LIMIT}
STEPS |= {"device": "device=cpu", "retry": "retry=failed", "edit+device": "device=cpu", "unweighted": "", "gc": ""}
# These run the default detector on the same videos, and read no config file.
DETECTOR_STEPS = {DETECTOR: "report=table", DETECTOR_TRIAL: "report=table frames.fps=5"}
GC = "gc --changed --days 0 --delete"
BOXES = Scope(["index", "survey", "boxes"], [])
FOLDERS = ("store/roots", "work", "work/v", ".snakemake/features-runs")
INSPECTED = {}


@dataclass(frozen=True)
class State:
    """The project's files, and what its user knows. `snippet` is the code in the report of the latest own run."""

    files: dict = field(default_factory=dict)
    artifacts: frozenset = frozenset()
    edits: int = 0
    runs: dict = field(default_factory=dict)
    snippet: str = ""


def configure(edits, trial=OWN):
    clips = {"backend": "idea.py:embed", "weights": "own.pth", "length": 4, "gain": 1 + edits}
    clips["stride"] = 2 if trial == FEATURE else 4
    config = {"root": "v", "report": "table", "features": {"boxes": "gradient", "clips": clips}}
    config["models"] = [{"name": "idea.py:Distance", "power": 3 if trial == MODEL else 2}]
    FILE.write_text(json.dumps(config | ({"limit": 1} if trial == LIMIT else {})))


def create_project():
    for seed, video in enumerate(["train/a", "train/b", "test/c"]):
        write_video(Path(f"v/{video}.avi"), seed)
    Path("v/labels").mkdir()
    Path("v/labels/anomalies.csv").write_text("Video,Start frame,End frame\nc.avi,5,12\n")
    Path("idea.py").write_text(CODE.format(embed=1, fit=1, score=1).replace("gain=1", "weights, gain=1"))
    Path("own.pth").write_text("1")
    Path("pool").mkdir()


def stored_artifacts(place="store"):
    paths = (f"{folder}/{name}" for folder, _, names in os.walk(f"{place}/objects") for name in names)
    return frozenset("store" + path.removeprefix(place) for path in paths)


def mutable_files():
    folders = [folder for folder in FOLDERS if Path(folder).is_dir()]
    paths = (entry.path for folder in folders for entry in os.scandir(folder) if entry.is_file())
    return {path: Path(path).read_bytes() for path in paths if path.endswith(".yaml") or not path.startswith("work")}


def link(artifacts):
    for path in artifacts:
        with suppress(FileExistsError):
            Path(path).parent.mkdir(parents=True, exist_ok=True)
            os.link(f"pool/{Path(path).name}", path)


def restore(state):
    files, artifacts = mutable_files(), stored_artifacts()
    for path in [*(path for path in files if files[path] != state.files.get(path)), *(artifacts - state.artifacts)]:
        Path(path).unlink()
    for path, content in state.files.items() - files.items():
        Path(path).write_bytes(content)
    link(state.artifacts - artifacts)
    configure(state.edits)


def key_of(library, kind):
    return (library.read("v", "test/c", kind) if kind == "clips" else library.read_named("v/distance", kind)).key


@cache
def truth(edits, trial):
    """Run these settings alone, as a plain file in an empty store. Return their keys and artifacts."""
    record = Path(f"pool/{edits} {trial}.json")
    if not record.exists():
        restore(State())
        if trial in DETECTOR_STEPS:
            FILE.write_text(json.dumps(prepare_config(parsed(run_line(trial))[1])[1]))
        else:
            configure(edits, trial)
        do_all(make_plan(load_config(FILE), 1, str(FILE)))
        for path in stored_artifacts():
            shutil.copyfile(path, "pool/new")
            Path("pool/new").replace(f"pool/{Path(path).name}")
        library = features.open("store")
        if trial in DETECTOR_STEPS:
            keys = {kind: library.named_key("v/unusual", kind) for kind in ("model", "scores")}
            keys["motion"] = library.key("v", "test/c", "motion")
        else:
            keys = {kind: key_of(library, kind) for kind in ("clips", "model", "scores")}
        record.write_text(json.dumps(keys | {"artifacts": sorted(stored_artifacts())}))
    return json.loads(record.read_text())


@cache
def parsed(line):
    name, *words = line.split()
    module, parser = import_module(f"features.cli.{name}"), argparse.ArgumentParser()
    module.add_arguments(parser)
    return module, parser.parse_args(words)


def command(line):
    module, args = parsed(line)
    return module.run(argparse.Namespace(**vars(args)))


def run_line(step):
    if step in DETECTOR_STEPS:
        return f"run v --cores 1 --config {DETECTOR_STEPS[step]}"
    return "run --cores 1" + (f" --config {STEPS[step]}" if STEPS[step] else "")


def run_without_jobs(step, results):
    """Do all that a run does to names, without its jobs."""
    is_target = step == "unweighted"
    file = FILE
    link(path for path in results["artifacts"] if ".boxes." in path or not is_target)
    if step not in ("snakemake", "unweighted"):
        _, args = parsed(run_line(step))
        file, values = prepare_config(args)
        if values is not None:
            origin = describe_origin(args, parse_overrides(args.config))
            file.parent.mkdir(parents=True, exist_ok=True)
            if step in DETECTOR_STEPS:
                write_config(file, values, origin, "no")
            else:
                write_config(file, values, origin, "yes", read_file_values(str(FILE)))
    if (key := (file.read_text(), is_target)) not in INSPECTED:  # it finds the same artifacts each time
        run = inspect_run(load_config(file), config_name([file], {}))
        INSPECTED[key] = run, stored_evaluation(run), video_metadata_json(run)
    run, evaluation, facts = INSPECTED[key]
    run = with_manifest_name(replace(run, manifests=ManifestCache()))
    require_weights(run, BOXES if is_target else WHOLE_PLAN)
    write_manifest(run, evaluation, facts)
    return setup_code(run)


def run_commands(step, results):
    snakemake = ["snakemake", "--snakefile", str(workflow_folder() / "Snakefile"), "--cores", "1"]
    words = {"snakemake": snakemake, "unweighted": [*snakemake, "boxes"]}.get(step)
    done = subprocess.run(words or ["features", *run_line(step).split()], capture_output=True, text=True, check=False)
    assert done.returncode == 0 or (step == "unweighted" and "own.pth" in done.stderr), done.stderr


def run_name(step):
    if step in DETECTOR_STEPS:
        return step
    return STEPS[step] if STEPS[step] in (FEATURE, MODEL, LIMIT) else OWN


def advance(state, step, execute=run_without_jobs):
    name = run_name(step)
    state = replace(state, edits=state.edits + step.startswith("edit"))
    results = truth(0 if name in DETECTOR_STEPS else state.edits, name)
    restore(state)
    if step == "gc":
        command(GC)
    elif step == "unweighted":
        Path("own.pth").rename("away")
        try:
            with suppress(WeightsUnavailable):  # the guard may refuse it
                execute(step, results)
        finally:
            Path("away").rename("own.pth")
    else:
        snippet = execute(step, results)
        runs = {each: state.runs[each] for each in state.runs if each != name} | {name: results}
        state = replace(state, runs=runs, snippet=snippet if name == OWN else state.snippet)
    return replace(state, files=mutable_files(), artifacts=stored_artifacts())


def fingerprint(state):
    """Identify a state. Times count only by their order, and `config_digest` differs between `device` and `retry`."""
    manifests = [(json.loads(text), Path(path).stem) for path, text in state.files.items() if "roots" in path]
    manifests.sort(key=lambda pair: pair[0]["time"])
    for content, _ in manifests:
        del content["time"], content["config_digest"]
    known = [(name, results["scores"]) for name, results in state.runs.items()]
    return repr(
        ([(each, role_of(name)) for each, name in manifests], known, state.edits, state.snippet)
    ), state.artifacts
