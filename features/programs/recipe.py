"""What the config entries of `repository` and `script` share."""

import os
import shutil
import sys
from abc import abstractmethod
from collections.abc import Iterable, Mapping, Sequence
from functools import partial
from pathlib import Path
from typing import Any

from pydantic import Field

from features.errors import ConfigError
from features.exchange.trainers.layouts import Trainer
from features.extract.clips.recipe import ClipsRecipe
from features.models.base import Workload, entry_parameters
from features.pipeline.state.dataset.videos import RunVideos
from features.pipeline.state.run import Run
from features.pipeline.state.run_model import RunRecipe
from features.pipeline.state.training.exports import ExportSize, SharedExport
from features.pipeline.state.training.model_data import ModelData
from features.pipeline.state.training.validation_notes import unmet_validation_option

# Incremented whenever a change of the export without test labels can change a script's scores.
EXPORT_REVISION = 1
# The commands that start the entry's interpreter in a job.
PYTHON_NAMES = ("python", "python3")


class JobRecipe(RunRecipe):
    """A program that trains on an export of the features, and scores its test videos.

    seed      its seed
    crop      the one crop of the clip features to export in a trainer's layout, counted from 0
    python    the interpreter of an environment with its packages; by default that of the job. It is not in the key
    revision  set automatically: the version of the export, and of a trainer's edits
    """

    seed: int = Field(0, ge=0, lt=2**32)  # the range of NumPy's seeds
    crop: int | None = Field(None, ge=0)
    python: str = Field("", exclude=True)
    revision: int

    @property
    def trains_on(self) -> tuple[str, ...]:
        """The splits that it gets. One command trains and tests, so another test video needs another training."""
        splits = self._trainer.repository.splits if self._trainer else ()
        return splits or ("train", "test")

    @property
    def _has_scores_by_name(self) -> bool:
        return True

    @property
    def one_class(self) -> bool:
        """Whether it gets only the normal training videos."""
        return self._reads_frame_folders

    @property
    def _reads_frame_folders(self) -> bool:
        """Whether it has the layout `frames`."""
        return False

    @property
    @abstractmethod
    def _trainer(self) -> Trainer | None:
        """The trainer whose layout it reads, if any."""

    @property
    def _has_own_environment(self) -> bool:
        return bool(self.python)

    @property
    def _python(self) -> str:
        """The interpreter's absolute path. By its name alone, the job's own `python` would start itself."""
        return str(Path(shutil.which(self.python) or self.python).absolute()) if self.python else sys.executable

    @property
    def _search_path(self) -> str:
        """The program's PATH, which starts with the commands of its Python environment."""
        return os.pathsep.join(filter(None, [self._python.rpartition(os.sep)[0], *os.get_exec_path()]))

    def _input_problem(self, data: ModelData) -> str:
        from features.programs.obstacles import foreseen_obstacle  # lazy: it imports the exports

        if problem := self._test_video_problem(data) or unmet_validation_option(data):
            return problem
        return foreseen_obstacle(data, self._trainer, self.crop) if self._trainer else ""

    def _test_video_problem(self, data: ModelData) -> str:
        """Explain why it would train for nothing, since it scores only in that same command; "" if it would not."""
        failed = data.scored.failed
        if any(row not in failed for row in data.run.rows_in_splits(self.scores_on, None)):
            return ""
        reasons = (f"{data.run.videos[row].id}: {reason}" for row, reason in failed.items())
        return f"{data.stage.label} has no usable test video to score; {next(reasons, 'add some to test/')}"

    def _export_bytes(self, data: ModelData, videos: RunVideos) -> int:
        rows = data.training_rows
        if self._reads_frame_folders:
            images = self._shared_exports(data)[0].size(videos, rows)
            return images + self._estimate_bytes(data.run, map(data.stage.feature, self._plain_inputs), videos, rows)
        return self._estimate_bytes(data.run, data.stage.reads.values(), videos, rows, self.crop)

    def _shared_exports(self, data: ModelData) -> list[SharedExport]:
        from features.programs.exports.frame_folders import frame_export  # lazy: it imports the exports
        from features.programs.exports.shared_files import layout_features, trainer_export

        plain = self._plain_exports(data)
        if self._reads_frame_folders:
            return [frame_export(data.run), *plain]
        if self._trainer:
            layout_size = partial(
                self._estimate_bytes, data.run, layout_features(data.stage, self._trainer), crop=self.crop
            )
            return [trainer_export(data, self._trainer, self.crop, layout_size), *plain]
        return plain

    def _plain_exports(self, data: ModelData) -> list[SharedExport]:
        from features.programs.exports.unlabelled_export import unlabelled_exports  # lazy, as above

        def size(*names: str) -> ExportSize:
            return partial(self._estimate_bytes, data.run, names)

        return list(unlabelled_exports(data, self._plain_inputs, EXPORT_REVISION, size))

    def _estimate_bytes(
        self, run: Run, names: Iterable[str], videos: RunVideos, rows: Sequence[int], crop: int | None = None
    ) -> int:
        return sum(self._exported_bytes(run, name, videos, rows, crop) for name in names) if rows else 0

    def _exported_bytes(self, run: Run, name: str, videos: RunVideos, rows: Sequence[int], crop: int | None) -> int:
        from features.programs.exports.export_sizes import exported_bytes  # lazy: it imports all features

        size = exported_bytes(run, name, videos, rows)
        feature = run.stages.feature(name)
        if isinstance(feature, ClipsRecipe) and crop is not None:
            return size // feature.source.estimated_shape(videos[rows[0]])[0]
        return size

    def estimated_scoring_seconds(self, workload: Workload) -> float | None:
        """Estimate the CPU seconds to read the scores that the training has stored."""
        return 1e-5 * int(workload.frames.sum())


def job_options(what: str, choice: Mapping[str, Any]) -> dict[str, Any]:
    """Return an entry's options, with an absolute path in `python`."""
    options = entry_parameters(choice)
    if "revision" in options:
        raise ConfigError(f"{what}: 'revision' is set automatically; remove it")
    if os.sep in str(options.get("python", "")):
        python = Path(options["python"]).expanduser()
        options["python"] = str(python.parent.resolve() / python.name)  # its link would leave a virtual environment
    return options
