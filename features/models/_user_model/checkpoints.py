"""The folders in which a training keeps its work between attempts, and whether an attempt may resume from them."""

import logging
import math
import os
import shutil
from collections.abc import Iterator
from contextlib import contextmanager
from dataclasses import dataclass
from itertools import count
from pathlib import Path

from features.errors import UserCodeError
from features.extract._user_code import UserCode
from features.models._user_model.fit_files import FitFiles
from features.utils.atomic import make_folder

LOGGER = logging.getLogger(__name__)


@dataclass(frozen=True)
class Checkpoints:
    """The `folder` that `fit` has to itself, and the job's own files beside it."""

    folder: Path

    @property
    def job_folder(self) -> Path:
        """The folder of the files below."""
        return self.folder.with_name(f"{self.folder.name}.job")

    @property
    def finished(self) -> Path:
        """The file with the outcome of a `fit` that has ended."""
        return self.job_folder / "finished.npz"

    @property
    def history(self) -> Path:
        """The file with the logged values."""
        return self.job_folder / "history.jsonl"

    @property
    def journal(self) -> Path:
        """The file of `FitFiles`."""
        return self.job_folder / "files.jsonl"

    def has_work(self) -> bool:
        """Return whether an earlier attempt has left anything to resume from."""
        return self.finished.exists() or any(names for _, _, names in os.walk(self.folder))

    def _last_saved(self) -> float:
        return max((file.lstat().st_mtime for file in self.folder.rglob("*")), default=math.inf)

    def prepare(self, code: UserCode) -> FitFiles:
        """Start an attempt. The work of earlier ones is set aside if a file that they read has changed."""
        code.watch.ignored_folders += [self.folder, self.job_folder]
        if self.has_work():
            files, shown = FitFiles(self.journal, code, self._last_saved()), os.path.relpath(self.folder)
            if not (changed := files.changed("input")):
                LOGGER.info("resuming from %s", shown)
                if unclear := files.changed("unclear"):
                    message = "%s changed since the checkpoints in %s were begun; unless fit wrote it, raise 'version'"
                    LOGGER.warning(message, ", ".join(unclear[:3]), shown)
                make_folder(self.job_folder)
                return files
            message = "%s changed since the interrupted training read it; starting again (old checkpoints: %s)"
            LOGGER.warning(message, ", ".join(changed[:3]), os.path.relpath(self._set_aside()))
        shutil.rmtree(self.job_folder, ignore_errors=True)
        make_folder(self.job_folder)
        return FitFiles(self.journal, code)

    def _set_aside(self) -> Path:
        names = (self.folder.with_name(f"{self.folder.name}.earlier-{number}") for number in count(1))
        aside = Checkpoints(next(name for name in names if not name.exists()))
        self.folder.rename(aside.folder)  # first, so that a kill leaves no checkpoints without their journal
        self.job_folder.rename(aside.job_folder)
        make_folder(self.folder)
        return aside.folder

    @contextmanager
    def named_in_errors(self) -> Iterator[None]:
        """Add the folder to the error of a `fit` that resumes. A library's message on half a file does not name it."""
        resumes = self.has_work()
        try:
            yield
        except UserCodeError as error:
            if not resumes:
                raise
            advice = f"if a checkpoint is damaged, delete {os.path.relpath(self.folder)}"
            raise UserCodeError(f"{error}; {advice}") from error.__cause__
