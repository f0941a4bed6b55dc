"""The two ways from a scene to a trainer's row: the model `repository`, and the exported script with `import`.

Each returns the repository's own results and ours, in per cent.
"""

import json
import re
import shlex
import shutil
import sys
from pathlib import Path
from typing import Any

import yaml

from bench.support.trainers.driver import Driver
from bench.support.trainers.workspace import StepFailed, Workspace

# For scores that are smoothed in a way of their own. Our table must not apply it to them.
OTHER_SMOOTHING = "gaussian-per-video"
SAVE_ROWS = "import features, json, sys; json.dump(features.run(sys.argv[1], cores=1).rows, open(sys.argv[2], 'w'))"

Results = dict[str, float]


def run_repository(space: Workspace, project: Path) -> Results:
    """Run a config with the trainer's entry, and then again, which must train nothing."""
    driver = space.driver
    entry = {"name": "repository", "trainer": driver.name, "python": str(space.python), "edits": driver.entry_edits}
    if driver.crop is not None:
        entry["crop"] = driver.crop
    protocol = "raw" if driver.trainer.kind == "clips" else OTHER_SMOOTHING
    config = _write_config(space, project, entry, [protocol])
    space.train(f"features run --config-file {config} --cores 1", project)
    output = "".join(
        log.read_text(errors="replace") for log in (project / space.name).glob("work/plans/*/logs/train/*")
    )

    space.starts.write_text("")
    space.run_in_job(_save_rows(space, config), project)
    if space.starts.read_text():
        raise StepFailed("a second run has trained again")
    return _compare(driver, output, _read_row(space, project))


def run_script(space: Workspace, project: Path) -> Results:
    """Follow what the export prints: further exports, the script, the entry for `import` and the audit."""
    driver = space.driver
    folder = driver.trainer.repository.folder_name
    out = project / "exports" / space.name
    shutil.rmtree(out, ignore_errors=True)
    printed = space.run(f"features export {driver.export} --config-file config.yaml --out {_quote(out)}", project)
    instructions = _instructions_for(driver.name, printed)
    *exports, audit = re.findall(r"(?m)^ {6}(features .*)", instructions)
    for command in exports:
        space.run(command, project)

    (out / folder).symlink_to(space.clone)
    script, log = _quote(out / f"run-{folder}.sh"), _quote(out / "script.log")
    output = space.train(f"set -o pipefail; {script} 2>&1 | tee {log}", project)

    (entry,) = yaml.safe_load(re.findall(r"- \{name: import.*", instructions)[0])
    unnamed = OTHER_SMOOTHING if entry.get("smoothed") else "raw"
    protocols = re.findall(r"'protocols: \[(.+?)\]'", instructions) or [unnamed]
    space.run(_save_rows(space, _write_config(space, project, entry, protocols)), project)
    return _compare(driver, output, _read_row(space, project)) | {"audit": _audited_auc(space, audit, project)}


def _instructions_for(name: str, printed: str) -> str:
    """Return what an export has printed for one repository."""
    section = printed.partition(f"To run {name} on this export:\n")[2].partition("\n\n")[0]
    if not section:
        raise StepFailed(printed.splitlines()[-1])
    return section


def _write_config(space: Workspace, project: Path, entry: dict[str, Any], protocols: list[str]) -> str:
    """Write the scene's config with one model, and return its name. Its store is new, so that the model trains."""
    shutil.rmtree(project / space.name, ignore_errors=True)
    config = json.loads((project / "config.yaml").read_text())
    config |= {"models": [entry], "protocols": protocols, "report": "table", "weights": str(space.work / "weights")}
    config |= {"work": f"{space.name}/work", "store": [f"{space.name}/store", "store"]}
    (project / f"{space.name}.yaml").write_text(json.dumps(config))
    return f"{space.name}.yaml"


def _save_rows(space: Workspace, config: str) -> str:
    """Return the command that runs a config and saves its table."""
    return shlex.join([sys.executable, "-c", SAVE_ROWS, config, f"{space.name}/rows.json"])


def _read_row(space: Workspace, project: Path) -> dict[str, Any]:
    rows = json.loads((project / space.name / "rows.json").read_text())
    return next(row for row in rows if row["model"] == space.driver.name)


def _compare(driver: Driver, output: str, row: dict[str, Any]) -> Results:
    """Return the results in a repository's output, and those in its row."""
    results = {"own": _own_auc(driver, output)} if driver.auc else {}
    results["table"] = round(100 * row[driver.metric], 2)
    if driver.class_map and "class_map_published" in row:
        results["own_class_map"] = float(re.findall(driver.class_map, output)[-1])
        results["table_class_map"] = round(100 * row["class_map_published"], 2)
    return results


def _own_auc(driver: Driver, output: str) -> float:
    if not (aucs := re.findall(driver.auc, output)):
        raise StepFailed("it printed no AUC")
    is_fraction = round(float(aucs[-1]), 4) <= 1  # in float32, a perfect AUC can exceed 1
    return round(float(aucs[-1]) * (100 if is_fraction else 1), 2)


def _audited_auc(space: Workspace, command: str, project: Path) -> float:
    """Run the printed audit. Its status is 1 if a check fails, as some do on so few videos."""
    tolerant = f"{command} --json 2>audit.log || [ $? = 1 ] || {{ cat audit.log; false; }}"
    figures = json.loads(space.run(tolerant, project))["scorers"][0]["figures"]
    return round(100 * figures[space.driver.metric]["value"], 2)


def _quote(path: Path) -> str:
    return shlex.quote(str(path))
