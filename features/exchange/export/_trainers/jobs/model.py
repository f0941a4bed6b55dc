"""The job of the model `repository`, and what it shares with that of `script`: the export, and running a program."""

import os
import re
import shlex
import shutil
import subprocess
import tempfile
from collections.abc import Iterator, Mapping, Sequence
from dataclasses import replace
from pathlib import Path
from typing import TypeVar

import numpy as np

from features._user_code.output import job_log_file
from features.errors import ConfigError, DatasetError, UserCodeError
from features.exchange.export._trainers.cubes.table import CUBE_TRAINERS
from features.exchange.export._trainers.jobs.recipe import JobRecipe, RepositoryRecipe
from features.exchange.export._trainers.jobs.run_library import RunLibrary
from features.exchange.export._trainers.jobs.table import HOSTED, PLACES
from features.exchange.export._trainers.script import Script
from features.exchange.export._trainers.script_text import CLASS_TABLE_SUFFIX, script_text
from features.exchange.export._trainers.steps import ConfigOptions, FixedSeed, FurtherExport, Replace, Run, Scores, Step
from features.exchange.export.clips import export_for_trainer
from features.exchange.export.cubes import export_for_cube_trainer
from features.exchange.export.labels import export_labels
from features.exchange.export.poses import _export_for_pose_trainer
from features.extract.runtime._gpu_order import VARIABLE
from features.models._imported import ScoreImportRecipe
from features.models._user_model.scores import FrameScores, UserScoresWriter
from features.models.base import Features, ProgressCallback
from features.pipeline._state.run_model import RunModel
from features.pipeline.steps._imported_scores import read_imported_scores
from features.recipe import Context
from features.store.arrays import ArraySpec
from features.store.artifact import Artifact, ArtifactWriter
from features.utils.atomic import atomic_write, make_folder, write_text
from features.utils.quoting import quote_shell

FILE = "scores_file"
# The program's processes form a group, which is killed when the job's end of the pipe closes, even after a SIGKILL.
_GUARDED = '{ read -r; kill -KILL 0; } <&0 & exec "$@" < /dev/null'
# Each of the trainer's programs runs these lines before its main part.
_SEED = "import random, numpy, torch\nrandom.seed({0}), numpy.random.seed({0}), torch.manual_seed({0})\n"
_START_FILE = "start.py"

JobRecipeT = TypeVar("JobRecipeT", bound=JobRecipe)


class JobModel(RunModel[JobRecipeT]):
    """A model whose training is another program."""

    def _export_layout(self, trainer: str, out: Path, progress: ProgressCallback) -> Script:
        """Write all that a trainer reads, and return its steps."""
        kind, layout, _ = PLACES[trainer]
        library, config = RunLibrary(self.run, self.stage), self.run.config
        scripts: list[Script] = []

        def take(script: Script) -> None:
            if script.name != trainer:
                return
            if script.obstacle:
                raise ConfigError(script.obstacle)
            scripts.append(script)

        options = ConfigOptions(on_script=take)
        if kind == "clips":
            _, missing = export_for_trainer(library, config, out, layout, None, self.recipe.crop, False, options)
        elif kind == "poses":
            _, missing = _export_for_pose_trainer(library, config, out, layout, False, options)
        else:
            _, missing = export_for_cube_trainer(library, config, kind, out, layout, False, options)
        for line in missing:
            progress(f"not exported: {line.strip()}")
        if not scripts:
            raise DatasetError(f"{trainer} needs every video, but {missing[0].strip()}")
        for step in scripts[0].select(FurtherExport):
            self._export_further(library, step)
        return scripts[0]

    def _export_further(self, library: RunLibrary, step: FurtherExport) -> None:
        if step.layout not in CUBE_TRAINERS:
            export_labels(self.run.config, step.out, step.layout)
        elif not step.is_done():
            export_for_cube_trainer(library, self.run.config, step.kind, step.out, step.layout)

    def _execute(self, name: str, command: Sequence[str], folder: Path, scratch: Path) -> None:
        """Run a command in `folder`, with the entry's Python and on the job's GPU. Its output goes to the job's log."""
        make_folder(programs := scratch / "bin")
        write_text(programs / "python", f'#!/bin/sh\nexec {quote_shell(self.recipe._python)} "$@"\n')
        (programs / "python").chmod(0o755)
        path = f"{programs}{os.pathsep}{self.recipe._search_path}"
        environment = {**os.environ, "PATH": path, "PYTHONUNBUFFERED": "1", "MPLBACKEND": "Agg"}
        if number := self.device.partition(":")[2]:
            visible = os.environ.get(VARIABLE)
            environment[VARIABLE] = visible.split(",")[int(number)] if visible else number

        with (job_log_file() or scratch / "log").open("a+b") as log:
            start = log.tell()
            with subprocess.Popen(
                ["bash", "-c", _GUARDED, "job", *command],
                cwd=folder,
                stdin=subprocess.PIPE,
                stdout=log,
                stderr=log,
                env=environment,
                start_new_session=True,
            ) as process:
                status = process.wait()
            log.seek(max(start, log.seek(0, os.SEEK_END) - 1000))
            last = log.read().decode(errors="replace").strip().splitlines()[-1:]
        if status < 0:
            raise UserCodeError(f"{name} was killed by signal {-status}")
        if status:
            raise UserCodeError(": ".join([f"{name} ended with status {status}", *last]))

    def _write_scores(self, scores: Mapping[str, FrameScores], videos: Sequence[Features], out: ArtifactWriter) -> None:
        writer = UserScoresWriter(out, self.stage.label)
        for video in sorted(videos, key=lambda video: video.id):
            writer.add(video, scores[video.id])
        writer.close()


class RepositoryModel(JobModel[RepositoryRecipe]):
    """Stores the trainer's scores as its model, since its one command both trains and tests."""

    def train(self, videos: Sequence[Features], out: ArtifactWriter, resume: Path, progress: ProgressCallback) -> None:
        """Work in `resume`, and empty it afterwards: an export is as large as the features, and no trainer resumes."""
        folder = resume.resolve() / "export"
        shutil.rmtree(folder, ignore_errors=True)
        try:
            script = self._export_layout(self.recipe.trainer, folder, progress)
            script = replace(script, steps=[*self._adapt(script)])
            script.code.symlink_to(str(self.recipe.code.path))
            write_text(folder / _START_FILE, _SEED.format(self.recipe.seed))
            write_text(script.path, script_text(script))
            self._execute(script.name, ["bash", str(script.path)], folder, folder)
            classes = list(script.select(Scores)[0].classes)
            content = Path(f"{script.code}{CLASS_TABLE_SUFFIX if classes else '.npz'}").read_bytes()
        finally:
            shutil.rmtree(folder, ignore_errors=True)
        out.add(ArraySpec(FILE, "uint8", (), 2**20, ("byte",)))
        out.append(FILE, np.frombuffer(content, np.uint8))
        out.note(classes=classes, commit=script.commit)

    def score(
        self, model: Artifact, videos: Sequence[Features], out: ArtifactWriter, progress: ProgressCallback
    ) -> None:
        """Read the stored file as `import` does."""
        classes = model.meta["statistics"]["classes"]
        with tempfile.TemporaryDirectory() as folder:
            path = Path(folder, f"scores{CLASS_TABLE_SUFFIX if classes else '.npz'}")
            with atomic_write(path) as temporary:
                temporary.write_bytes(model[FILE][:].tobytes())
            entry = {"file": path, "column": "score" if classes else "", "classes": classes}
            recipe = ScoreImportRecipe.resolve(entry, Context("", (), {}))
            scores = read_imported_scores(self.run, recipe, self.run.scored(self.stage).used)
        self._write_scores(scores, videos, out)

    @property
    def _has_start(self) -> bool:
        return "torch" in HOSTED[self.recipe.trainer].common

    def _adapt(self, script: Script) -> Iterator[Step]:
        """Yield the steps with the entry's seed, and with its edits and arguments at the first Python command."""
        training = next(step for step in script.select(Run) if "python" in step.command)
        for step in script.steps:
            if self._has_start and isinstance(step, Run) and (program := re.match(r"python (\S+\.py)", step.command)):
                start = f"exec(open({str(script.code.with_name(_START_FILE))!a}).read(), {{}})"
                texts = {"if __name__": f"if {start} or __name__"}
                yield Replace("It must start with the config's seed", str(Path(step.folder, program[1])), texts)
            if isinstance(step, FixedSeed):
                texts = {f"{step.prefix}{step.value}": f"{step.prefix}{self.recipe.seed}"}
                yield Replace("It fixes its seed", step.file, texts)
            elif step is training:
                yield from (Replace("The config's edit", *each) for each in self.recipe.edits.items())
                yield replace(training, last_words=shlex.join(shlex.split(self.recipe.args)))
            else:
                yield step
