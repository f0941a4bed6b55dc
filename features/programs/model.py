"""The job of `repository` and `script`: export, run a command, and check and store the scores that it leaves."""

import json
import os
import tempfile
from abc import abstractmethod
from collections.abc import Iterator, Mapping, Sequence
from contextlib import contextmanager
from pathlib import Path
from typing import NamedTuple

import numpy as np

from features.errors import DatasetError, FeaturesError, Transient, UserCodeError
from features.exchange.file_archive import OUT, extract_files, is_storable, list_tree, store_files
from features.exchange.trainers.repairs import ONE_LIGHTNING_PROCESS
from features.extract.feature import Machine
from features.forensics.audit_files import FILE_SUFFIXES
from features.forensics.option_names import SCRIPT_FILES
from features.models.base import Features, ProgressCallback
from features.models.imported import ScoreImportRecipe
from features.models.user_model.checkpoints import Checkpoints
from features.models.user_model.scores import FrameScores, UserScoresWriter
from features.pipeline.jobs.job_logging import LOGGER
from features.pipeline.state.run_model import RunModel
from features.pipeline.state.training.checkpoints import DATA
from features.pipeline.state.training.model_data import ModelData
from features.pipeline.steps.imported_scores import read_imported_scores
from features.programs.exports.links import Links
from features.programs.process import only_visible_gpu, run_guarded
from features.programs.recipe import PYTHON_NAMES, JobRecipe
from features.recipe import Context
from features.store.artifact import Artifact, ArtifactWriter
from features.store.layout import kind_of
from features.user_code.running.output import job_log_file
from features.utils.files.atomic import make_folder, remove_path, temporary_name, write_text
from features.utils.process.interrupts import deferring_interrupts
from features.utils.process.start_method import SITE_CODE, SITE_FILE
from features.utils.startup import gc_disabled
from features.utils.text.layout import MAX_LISTED, join_first
from features.utils.text.quoting import quote_shell

_ORDER_FILE = "scores.list"
_FINISHED_FILE = "finished.json"  # marks a program that has succeeded, and lists the classes of its scores
# A shell script may have replaced PYTHONPATH, as in `PYTHONPATH=. python train.py`.
_LAUNCHER = """\
#!/bin/sh
export PYTHONPATH={site}"${{PYTHONPATH:+:$PYTHONPATH}}"
exec {python} "$@"
"""
_VARIABLES = {"PYTHONUNBUFFERED": "1", "MPLBACKEND": "Agg", ONE_LIGHTNING_PROCESS.name: ONE_LIGHTNING_PROCESS.value}


class Program(NamedTuple):
    """A command whose inputs have been exported.

    name     what messages call it
    folder   where it runs
    classes  the columns with scores per class that it is known to write
    scores   its file of scores, unless it saves them in the job's `OUT` by itself
    """

    name: str
    command: Sequence[str]
    folder: Path
    variables: Mapping[str, str]
    classes: Sequence[str] = ()
    scores: Path | None = None


class JobModel[JobRecipeT: JobRecipe](RunModel[JobRecipeT]):
    """A model whose training is another program. If that also tests, its model's files include the scores."""

    def __init__(self, data: ModelData, machine: Machine) -> None:
        super().__init__(data, machine)
        self._gpu = only_visible_gpu(machine)
        self._links = Links()

    def train(self, videos: Sequence[Features], out: ArtifactWriter, resume: Path, progress: ProgressCallback) -> None:
        """Store the files that the program leaves in `resume`. Once it has succeeded, it does not run again."""
        folder = resume.resolve()
        finished = Checkpoints(folder).job_folder / _FINISHED_FILE
        leaves_scores = self.recipe._has_scores_by_name
        if not finished.exists() or (leaves_scores and not _score_files(folder / OUT)):
            self._train_in(folder, finished)

        classes = json.loads(finished.read_bytes())
        try:
            if leaves_scores:
                self._check_scores(folder, classes)
        except FeaturesError as error:
            if not isinstance(error, Transient):
                finished.unlink()
            raise
        omitted = store_files(folder, list_tree(folder), out)
        if omitted and not leaves_scores:
            names = join_first([str(path.relative_to(folder)) for path in omitted], MAX_LISTED)
            LOGGER.warning("'score' will not find %s: only files, folders and links among them are stored", names)
        out.note(classes=classes)

    def _train_in(self, folder: Path, finished: Path) -> None:
        """Run the program without any earlier scores or inputs, and create `finished` if it succeeds."""
        if problem := self.recipe._test_video_problem(self.data):
            raise DatasetError(problem)
        checkpoints = Checkpoints(folder)
        for earlier in (checkpoints.job_folder, folder / DATA, *score_paths(folder / OUT)):
            remove_path(earlier)
            if earlier.exists():  # a colleague's folder may only be renamed
                earlier.rename(earlier.with_name(temporary_name(earlier.name)))
        make_folder(folder / OUT)
        make_folder(scratch := checkpoints.export)

        try:
            with gc_disabled():
                program = self._prepare(folder, scratch)
            write_text(scratch / _FINISHED_FILE, json.dumps([*program.classes]))  # while the disk still has space
            self._execute(program, scratch)
            with deferring_interrupts():
                self._links.require_unchanged()
                if program.scores:
                    program.scores.rename(folder / OUT / f"scores{program.scores.suffix}")
                (scratch / _FINISHED_FILE).rename(finished)
        finally:
            remove_path(scratch)

    def score(
        self, model: Artifact, videos: Sequence[Features], out: ArtifactWriter, progress: ProgressCallback
    ) -> None:
        """Read the program's scores as `import` does."""
        with self._scored_outputs(model, out) as outputs:
            scores = self._read_scores(outputs, self._classes(model))
        writer = UserScoresWriter(out, self.data.stage.label)
        for video in sorted(videos, key=lambda video: video.id):
            writer.add(video, scores[self._name(video.id, video.source)])
        writer.close()

    @contextmanager
    def _scored_outputs(self, model: Artifact, out: ArtifactWriter) -> Iterator[Path]:
        """Yield a temporary `OUT` with the scores of the run's test videos. A test's files are added to `out`."""
        with tempfile.TemporaryDirectory() as folder:
            extract_files(model, Path(folder), f"{OUT}/scores")
            yield Path(folder, OUT)

    @abstractmethod
    def _prepare(self, folder: Path, scratch: Path) -> Program:
        """Export the program's inputs. What it leaves in `folder` outlasts a failure, and `scratch` is deleted."""

    def _classes(self, model: Artifact) -> Sequence[str]:
        """Return the columns with scores per class."""
        return list(model.meta["statistics"]["classes"])

    def _name(self, video: str, source: str) -> str:
        """Return the name by which the program knows a video, given its ID and digest."""
        return video

    def _execute(self, program: Program, scratch: Path, site_code: str = "") -> None:
        """Run a program with the entry's Python and on the job's GPU. Its output goes to the job's log."""
        programs = scratch / "bin"
        site = scratch / "site"
        make_folder(programs)
        make_folder(site)
        write_text(site / SITE_FILE, SITE_CODE + site_code)
        launcher = _LAUNCHER.format(site=quote_shell(str(site)), python=quote_shell(self.recipe._python))
        for python in (programs / each for each in PYTHON_NAMES):
            write_text(python, launcher)
            python.chmod(0o755)

        environment = {**os.environ, **_VARIABLES, **program.variables, **self._gpu}
        environment["PATH"] = f"{programs}{os.pathsep}{self.recipe._search_path}"
        environment["PYTHONPATH"] = os.pathsep.join(filter(None, [str(site), environment.get("PYTHONPATH")]))
        run_guarded(program.name, program.command, program.folder, environment, job_log_file() or scratch / "log")

    def _check_scores(self, folder: Path, classes: Sequence[str]) -> None:
        """Raise an error unless the scores can be stored and read. A stored model would never train again."""
        outputs = folder / OUT
        for path in (*_score_files(outputs), *outputs.glob(_ORDER_FILE), *outputs.glob("scores/**/*")):
            if path.is_symlink() and not is_storable(path, folder):
                raise UserCodeError(f"{path.name} is a link, which cannot be stored; save that file in {{out}} itself")
        if not all(np.isfinite(each.frames).all() for each in self._read_scores(outputs, classes).values()):
            raise UserCodeError("some of its scores are NaN or infinite; check whether its loss diverges")

    def _read_scores(self, outputs: Path, classes: Sequence[str]) -> dict[str, FrameScores]:
        files = _score_files(outputs)
        if len(files) != 1:
            found = " and ".join(file.name for file in files) or "no scores"
            advice = "save one of scores.npz, scores.csv or a folder scores, with each test video under its name"
            raise UserCodeError(f"the script has left {found} in {{out}}; {advice}")
        order = outputs / _ORDER_FILE
        entry = {"file": files[0], "list": order if order.exists() else None, "classes": classes}
        recipe = ScoreImportRecipe.resolve(entry, Context("", (), {}))
        rows = self.data.scored.used
        names = [self._name(self.data.run.videos[row].id, self.data.run.videos.digests[row]) for row in rows]
        clips = next((name for name in self.data.stage.reads.values() if kind_of(name) == "clips"), None)
        return read_imported_scores(self.data.run, recipe, rows, names, SCRIPT_FILES, clips=clips)


def score_paths(outputs: Path) -> list[Path]:
    """Return the paths in a program's `OUT` that would be read as its scores."""
    return [outputs / _ORDER_FILE, *_score_files(outputs)]


def _score_files(outputs: Path) -> list[Path]:
    return [path for suffix in ("", *FILE_SUFFIXES) if (path := outputs / f"scores{suffix}").exists()]
