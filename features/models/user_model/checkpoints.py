"""The folders in which a training keeps its work between attempts, and whether an attempt may resume from them."""

import json
import logging
import math
import os
import shutil
from collections.abc import Iterator, Mapping
from contextlib import contextmanager
from dataclasses import dataclass
from itertools import count
from pathlib import Path
from typing import Any

from features.errors import UserCodeError
from features.extract.user_code import UserCode
from features.models.user_model.fit_effects import NotRestored
from features.models.user_model.fit_files import FitFiles
from features.user_code.mapping_order import Orders, describe_order, find_reordered
from features.utils.files.atomic import make_folder, write_text
from features.utils.text.layout import MAX_LISTED, join_first
from features.utils.text.quoting import quote_shell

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
    def provenance(self) -> Path:
        """The file with the options, libraries and commit of that `fit`."""
        return self.job_folder / "provenance.json"

    @property
    def kept(self) -> Path:
        """The file that marks checkpoints as the user's to delete, since they hold more than the stored model."""
        return self.job_folder / "kept"

    @property
    def redundant(self) -> Path:
        """The file that marks checkpoints as useless once the model is stored: it is whole, and passed its check."""
        return self.job_folder / "redundant"

    @property
    def history(self) -> Path:
        """The file with the logged values."""
        return self.job_folder / "history.jsonl"

    @property
    def journal(self) -> Path:
        """The file of `FitFiles`."""
        return self.job_folder / "files.jsonl"

    @property
    def export(self) -> Path:
        """The folder with the inputs of another program's training. Only a SIGKILL leaves it, and nothing resumes."""
        return self.job_folder / "export"

    @property
    def _orders(self) -> Path:
        """The file with the order of the mappings that the class got."""
        return self.job_folder / "orders.json"

    @property
    def _marker(self) -> Path:
        """The file with which the user asks to resume from work that was set aside."""
        return self.job_folder / "resume"

    @property
    def resume_command(self) -> str:
        """The shell command after which the next attempt resumes from this work that was set aside."""
        return f"touch {quote_shell(os.path.relpath(self._marker))}"

    def earlier(self) -> list[Checkpoints]:
        """List the work of this training that was set aside, oldest first."""
        jobs = sorted(
            self.folder.parent.glob(f"{self.folder.name}.earlier-*.job"), key=lambda job: (len(job.name), job)
        )
        return [Checkpoints(job.with_suffix("")) for job in jobs if job.with_suffix("").is_dir()]

    def requested(self) -> Checkpoints | None:
        """Return the earlier work that the user has asked to resume from."""
        return next((each for each in self.earlier() if each._marker.exists()), None)

    def has_work(self) -> bool:
        """Return whether an earlier attempt has left anything to resume from."""
        return self.finished.exists() or any(names for _, _, names in os.walk(self.folder))

    def save_orders(self, orders: Orders) -> None:
        """Record the order of the class's mappings, for the next attempt."""
        if orders:
            write_text(self._orders, json.dumps(orders))

    def changed_orders(self, options: Mapping[str, Any]) -> list[str]:
        """Name the orders among these options that an earlier attempt got otherwise."""
        recorded = json.loads(self._orders.read_bytes()) if self._orders.exists() else {}
        return [*map(describe_order, find_reordered(recorded, options))]

    def with_folds(self) -> list[Checkpoints]:
        """Return these checkpoints and those of each fold in them."""
        return [self, *(Checkpoints(fold) for fold in self.folder.glob("fold-*") if not fold.suffix)]

    def keep(self) -> None:
        """Leave it to the user to delete them."""
        if not self.kept.exists():
            make_folder(self.job_folder)
            self.kept.touch()

    def is_kept(self) -> bool:
        """Return whether a stored model may need them, or those of a fold."""
        return any(each.kept.exists() for each in self.with_folds())

    def is_complete(self) -> bool:
        """Return whether they are those of a `fit` that has ended."""
        return self.folder.is_dir() and (self.provenance.exists() or self.kept.exists())

    def delete(self) -> None:
        """Delete both folders, unless they are kept."""
        if self.is_kept():
            return
        for folder in (self.folder, self.job_folder):
            shutil.rmtree(folder, ignore_errors=True)

    def end_training(self) -> None:
        """Delete what the stored model repeats. Unless they are `redundant`, the files of `fit` stay for `score`."""
        trainings = self.with_folds()
        for each in trainings:
            each.finished.unlink(missing_ok=True)
        has_files = any(names for folder, _, names in os.walk(self.folder) if not folder.endswith(".job"))
        is_redundant = self.redundant.exists() or all(each.redundant.exists() for each in trainings[1:] or trainings)
        if is_redundant or not has_files:
            self.delete()

    @contextmanager
    def until_scored(self) -> Iterator[None]:
        """Delete them if the block succeeds. If the model lacks a value, they stay for good: `score` may load them."""
        try:
            yield
        except NotRestored as error:
            if not self.has_work():
                raise
            self.keep()
            advice = "to load this training's files in score, give it the parameter 'checkpoints'"
            shown = os.path.relpath(self.folder)
            raise NotRestored(f"{error}; {advice}; the checkpoints stay in {shown}") from error.__cause__
        self.delete()

    def _last_saved(self) -> float:
        return max((file.lstat().st_mtime for file in self.folder.rglob("*")), default=math.inf)

    def prepare(self, code: UserCode) -> FitFiles:
        """Start an attempt. The work of earlier ones is set aside if a file or order that they read has changed."""
        code.watch.ignored_folders += [self.folder, self.job_folder]
        if requested := self.requested():
            self._restore(requested)
        if self.has_work():
            files = FitFiles(self.journal, code, self._last_saved())
            shown = os.path.relpath(self.folder)
            if requested:
                files.accept_changes()
            changed = [] if requested else [*files.changed("input"), *self.changed_orders(code.options)]
            if not changed:
                LOGGER.info("resuming from %s", shown)
                if unclear := files.changed("unclear"):
                    message = "%s changed since the checkpoints in %s were begun; unless fit wrote it, raise 'version'"
                    LOGGER.warning(message, ", ".join(unclear[:3]), shown)
                make_folder(self.job_folder)
                return files
            LOGGER.warning(
                "%s changed since the interrupted training read it; starting again. To keep the old work instead, "
                "stop this run and repeat it after: %s",
                join_first(changed, MAX_LISTED),
                self._set_aside().resume_command,
            )
        shutil.rmtree(self.job_folder, ignore_errors=True)
        make_folder(self.job_folder)
        return FitFiles(self.journal, code)

    def _set_aside(self) -> Checkpoints:
        names = (self.folder.with_name(f"{self.folder.name}.earlier-{number}") for number in count(1))
        aside = next(each for each in map(Checkpoints, names) if not (each.folder.exists() or each.job_folder.exists()))
        make_folder(self.job_folder)
        self.folder.rename(aside.folder)  # first, so that a kill leaves no checkpoints without their journal
        self.job_folder.rename(aside.job_folder)
        make_folder(self.folder)
        return aside

    def _restore(self, earlier: Checkpoints) -> None:
        """Take up work that was set aside. Any that was done since is set aside in turn."""
        if self.has_work():
            self._set_aside()
        for folder in (self.folder, self.job_folder):
            shutil.rmtree(folder, ignore_errors=True)
        earlier._marker.unlink()
        earlier.job_folder.rename(self.job_folder)
        earlier.folder.rename(self.folder)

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
