"""The job of the model `script`: export, run the user's command in a copy of their code, and store its files."""

import os
import shlex
import tempfile
from collections.abc import Sequence
from pathlib import Path

import numpy as np

from features.datasets.base import NORMAL
from features.errors import ConfigError, DatasetError, UserCodeError
from features.exchange.export._trainers.jobs.model import JobModel
from features.exchange.export._trainers.jobs.outputs import restore_files, store_files
from features.exchange.export._trainers.jobs.own_code import copy_code
from features.exchange.export._trainers.jobs.own_recipe import PLACEHOLDER, ScriptRecipe
from features.exchange.export._trainers.jobs.run_library import RunLibrary
from features.exchange.export._trainers.jobs.table import TRAINER_OF_LAYOUT
from features.exchange.export.artifacts import _write_contents
from features.exchange.export.contents import read_contents
from features.forensics.audit_files import FILE_SUFFIXES
from features.models._imported import ScoreImportRecipe
from features.models._user_model.scores import FrameScores
from features.models.base import Features, ProgressCallback
from features.pipeline.steps._imported_scores import read_imported_scores
from features.recipe import Context
from features.store.artifact import Artifact, ArtifactWriter
from features.utils.atomic import make_folder, remove_path, write_text
from features.utils.quoting import csv_line, quote_shell

_ORDER_FILE = "scores.list"
_ROW_ADVICE = f"also write their names in that order to {{out}}/{_ORDER_FILE}, or save each video under its name"


class ScriptModel(JobModel[ScriptRecipe]):
    """Stores the script's files as its model. They include the scores, since its one command both trains and tests."""

    def train(self, videos: Sequence[Features], out: ArtifactWriter, resume: Path, progress: ProgressCallback) -> None:
        """Work in `resume`. After a failure, all but the export stays there, and the script may resume from it."""
        folder = resume.resolve()
        scratch, outputs = folder / "export", folder / "out"
        copy_code(Path(str(self.recipe.code.path)), self.recipe.code.sha256, folder / "code")
        write_text(folder / ".gitignore", "*.py\n")  # if it lies in the folder of the code, it is not part of that
        for earlier in (scratch, outputs / _ORDER_FILE, *_score_files(outputs)):
            remove_path(earlier)
        make_folder(outputs)
        try:
            if self.recipe.layout:
                self._export_layout(TRAINER_OF_LAYOUT[self.recipe.layout], scratch / "data", progress)
            else:
                self._export_without_test_labels(videos, scratch / "data")
            values = {"data": str(scratch / "data"), "out": str(outputs), "seed": str(self.recipe.seed)}
            words = [PLACEHOLDER.sub(lambda name: values[name[1]], word) for word in shlex.split(self.recipe.command)]
            progress(" ".join(["running", *map(quote_shell, words)]))
            self._execute("the script", words, folder / "code", scratch)
            if not all(np.isfinite(each.frames).all() for each in self._read_scores(outputs, ()).values()):
                raise UserCodeError("some of the script's scores are NaN or infinite; check whether its loss diverges")
        except (ConfigError, DatasetError, UserCodeError) as error:
            raise UserCodeError(f"{error}; its files stay in {os.path.relpath(folder)}") from None
        finally:
            remove_path(scratch)
        store_files(folder, out)

    def score(
        self, model: Artifact, videos: Sequence[Features], out: ArtifactWriter, progress: ProgressCallback
    ) -> None:
        """Read the stored scores as `import` does."""
        with tempfile.TemporaryDirectory() as folder:
            restore_files(model, Path(folder), "out/scores")
            scores = self._read_scores(Path(folder, "out"), self.recipe.classes)
        self._write_scores({video.id: scores[self._name(video.id, video.source)] for video in videos}, videos, out)

    def _name(self, video: str, source: str) -> str:
        """Return the name by which the script knows a video. In most benchmarks, its own name gives its label away."""
        return video if self.recipe.layout else f"v{source[:12]}"

    def _export_without_test_labels(self, videos: Sequence[Features], folder: Path) -> None:
        """Write each feature as `features export` does, and both lists. Their order follows the names."""
        library = RunLibrary(self.run, self.stage)
        named = {self._name(video.id, video.source): video for video in videos}
        for kind in self.recipe.reads:
            make_folder(folder / kind)
            for name, video in named.items():
                with video.open(kind) as artifact:
                    _write_contents(read_contents(library, artifact), folder / kind / name, kind, "csv")

        train, test = set(), set()
        for row in self.run.trained_on(self.stage).used:
            name, frames = self._name("", self.run.videos.digests[row]), self.run.frames(row)
            if category := self.run._training_category(row):
                train.add(csv_line(name, frames, int(category != NORMAL), category))
            else:
                test.add(csv_line(name, frames))
        make_folder(folder)
        write_text(folder / "train.csv", "\n".join(["video,frames,label,class", *sorted(train), ""]))
        write_text(folder / "test.csv", "\n".join(["video,frames", *sorted(test), ""]))

    def _read_scores(self, outputs: Path, classes: Sequence[str]) -> dict[str, FrameScores]:
        files = _score_files(outputs)
        if len(files) != 1:
            found = " and ".join(file.name for file in files) or "no scores"
            advice = "save one of scores.npz, scores.csv or a folder scores, with each test video under its name"
            raise UserCodeError(f"the script has left {found} in {{out}}; {advice}")
        order = outputs / _ORDER_FILE
        entry = {"file": files[0], "list": order if order.exists() else None, "classes": classes}
        run, rows = self.run, self.run.scored(self.stage).used
        names = [self._name(run.videos[row].id, run.videos.digests[row]) for row in rows]
        return read_imported_scores(
            run, ScoreImportRecipe.resolve(entry, Context("", (), {})), rows, names, _ROW_ADVICE
        )


def _score_files(outputs: Path) -> list[Path]:
    return [path for suffix in ("", *FILE_SUFFIXES) if (path := outputs / f"scores{suffix}").exists()]
