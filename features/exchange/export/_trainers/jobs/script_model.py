"""The job of the model `script`: run the user's command in a copy of their code."""

import os
import shlex
from collections.abc import Sequence
from pathlib import Path

from features.datasets.base import NORMAL
from features.errors import ConfigError, DatasetError, UserCodeError
from features.exchange.export._trainers.jobs.layout_export import export_layout
from features.exchange.export._trainers.jobs.model import OUT, JobModel
from features.exchange.export._trainers.jobs.run_library import RunLibrary
from features.exchange.export._trainers.jobs.script_code import copy_code
from features.exchange.export._trainers.jobs.script_recipe import PLACEHOLDER, ScriptRecipe
from features.exchange.export.artifacts import _write_contents
from features.exchange.export.contents import read_contents
from features.models.base import Features, ProgressCallback
from features.pipeline._jobs.job_logging import LOGGER
from features.store.artifact import Artifact, ArtifactWriter
from features.utils.atomic import make_folder, write_text
from features.utils.quoting import csv_line, quote_shell


class ScriptModel(JobModel[ScriptRecipe]):
    """Keeps the copy of the code beside the script's outputs, since many scripts save their checkpoints there."""

    def train(self, videos: Sequence[Features], out: ArtifactWriter, resume: Path, progress: ProgressCallback) -> None:
        """After a failure, the script's files stay in `resume`, and it may continue from them."""
        write_text(resume.parent / ".gitignore", "*\n")  # if `work` is inside the code, the copy is not part of that
        copy_code(Path(str(self.recipe.code.path)), self.recipe.code.sha256, resume / "code")
        try:
            super().train(videos, out, resume, progress)
        except (ConfigError, DatasetError, UserCodeError) as error:
            raise UserCodeError(f"{error}; its files stay in {os.path.relpath(resume)}") from None

    def _run_program(self, videos: Sequence[Features], folder: Path, scratch: Path) -> Sequence[str]:
        data = scratch / "data"
        if trainer := self.recipe._trainer:
            export_layout(self.run, self.stage, trainer, self.recipe.crop, data)
        else:
            self._export_without_test_labels(videos, data)
        values = {"data": str(data), "out": str(folder / OUT), "seed": str(self.recipe.seed)}
        words = [PLACEHOLDER.sub(lambda name: values[name[1]], word) for word in shlex.split(self.recipe.command)]
        LOGGER.info("running %s", " ".join(map(quote_shell, words)))
        self._execute("the script", words, folder / "code", scratch)
        return ()

    def _classes(self, model: Artifact) -> Sequence[str]:
        """Return those of the entry, so that correcting them trains nothing again."""
        return self.recipe.classes

    def _name(self, video: str, source: str) -> str:
        """Return the name by which the script knows a video. In most benchmarks, its own name gives its label away."""
        return video if self.recipe.layout else f"v{source[:12]}"

    def _export_without_test_labels(self, videos: Sequence[Features], folder: Path) -> None:
        """Write each feature as `features export` does, and both lists. Their order follows the names."""
        library = RunLibrary(self.run, self.stage)
        named = {self._name(video.id, video.source): video for video in videos}
        for kind in self.recipe.reads:
            make_folder(folder / kind)
            for name, video in sorted(named.items()):  # or the files' times would show the original order
                with video.open(kind) as artifact:
                    _write_contents(read_contents(library, artifact), folder / kind / name, kind, "csv")

        self._write_lists(folder)

    def _write_lists(self, folder: Path) -> None:
        train: set[str] = set()
        test: set[str] = set()
        for row in self.run.trained_on(self.stage).used:
            name = self._name("", self.run.videos.digests[row])
            frames = self.run.frames(row)
            if category := self.run._training_category(row):
                train.add(csv_line(name, frames, int(category != NORMAL), category))
            else:
                test.add(csv_line(name, frames))
        make_folder(folder)
        write_text(folder / "train.csv", "\n".join(["video,frames,label,class", *sorted(train), ""]))
        write_text(folder / "test.csv", "\n".join(["video,frames", *sorted(test), ""]))
