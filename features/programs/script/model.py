"""The job of the model `script`: run the user's commands in a copy of their code."""

import os
import re
from collections.abc import Iterator, Sequence
from contextlib import contextmanager, suppress
from functools import cached_property
from pathlib import Path

from features.errors import ConfigError, DatasetError, Unwritable, UserCodeError
from features.exchange.file_archive import CODE, OUT, changed_paths, list_tree, store_files
from features.extract.feature import Machine
from features.models.base import Features, ProgressCallback
from features.models.user_model.checkpoints import Checkpoints
from features.pipeline.jobs.artifact_wait import checkpoints_lock
from features.pipeline.jobs.job_logging import LOGGER
from features.pipeline.state.run_model import as_tested
from features.pipeline.state.training.checkpoints import DATA, checkpoints_root, mark_data
from features.pipeline.state.training.model_data import ModelData
from features.programs.exports.frame_folders import export_frame_folders, frame_folder_names
from features.programs.exports.layout_export import copy_score_order, export_layout, labelled_names
from features.programs.exports.unlabelled_export import anonymous_name, export_unlabelled
from features.programs.exports.unlabelled_layouts import (
    export_unlabelled_layout,
    layout_names,
    unlabelled_names,
)
from features.programs.model import JobModel, Program, score_paths
from features.programs.script.code import archive_path, copy_code, import_folders
from features.programs.script.command import absolute_paths, job_words, with_strict_shell
from features.programs.script.files.job_writes import WriteRecords
from features.programs.script.files.named_paths import WatchedPath, recording_writes
from features.programs.script.files.saved_files import recording_training, require_as_trained
from features.programs.script.files.score_folder import restore_training
from features.programs.script.history import note_history
from features.programs.script.recipe import ScriptRecipe
from features.store.artifact import Artifact, ArtifactWriter
from features.utils.files.atomic import remove_path, write_text
from features.utils.text.quoting import quote_shell


class ScriptModel(JobModel[ScriptRecipe]):
    """Keeps the copy of the code beside the script's outputs, since many scripts save their checkpoints there."""

    def __init__(self, data: ModelData, machine: Machine) -> None:
        super().__init__(data, machine)
        self._lists: set[str] | None = None  # the files of `{data}` that are not shared, once it is complete
        self._watched: dict[Path, WatchedPath] = {}  # the paths outside the code that the commands name

    def train(self, videos: Sequence[Features], out: ArtifactWriter, resume: Path, progress: ProgressCallback) -> None:
        """After a failure, the script's files stay in `resume`. It may continue from them."""
        try:
            super().train(videos, out, resume, progress)
        except BaseException as error:
            if self._lists is not None:
                self._links.keep_without_space(resume.resolve() / DATA, self._lists)
                with suppress(Unwritable):  # it must not hide the script's error
                    mark_data(Checkpoints(resume))
            if isinstance(error, ConfigError | DatasetError | UserCodeError):
                raise UserCodeError(
                    f"{error}{self._describe_withheld_code(error)}{self._describe_kept_files(resume)}"
                ) from None
            raise

        note_history(resume.resolve() / OUT, self.data.stage.label, out)

    def _describe_withheld_code(self, error: Exception) -> str:
        """Explain an error that names a file of `score_code`. The training may compute that name."""
        for file in self.recipe.score_code:
            path = Path(file)
            if re.search(rf"\b{re.escape(path.name)}\b|\b{re.escape(path.stem)}'", str(error)):
                return (
                    f"; the training's copy lacks {file}, since only 'score' names it; name it in the training's code"
                )
        return ""

    def _describe_kept_files(self, resume: Path) -> str:
        if not (resume / DATA).is_dir():  # the script has not started
            return ""
        data = f"{{data}} in the subfolder {DATA}, unless a later script fails"
        return f"; its files stay in {os.path.relpath(resume)}, with {data}"

    def _prepare(self, folder: Path, scratch: Path) -> Program:
        self._watch_paths(self.recipe.command)
        self._copy_code(folder / CODE, self.recipe._for_training().code.sha256, self.recipe.score_code)
        try:
            self._export(folder / DATA, self.data)
        except BaseException:
            remove_path(folder / DATA)
            raise
        mark_data(Checkpoints(folder))  # now too, since a killed job does nothing more
        self._lists = self._links.list_others(folder / DATA)
        return self._program("the script", self.recipe.command, folder)

    @contextmanager
    def _scored_outputs(self, model: Artifact, out: ArtifactWriter) -> Iterator[Path]:
        """Run `score`, if there is one, in the folder that the training has left. Store what it adds or changes."""
        if not self.recipe.score:
            with super()._scored_outputs(model, out) as outputs:
                yield outputs
            return

        work = self.data.run.config.work
        key = self.data.scores_key
        checkpoints = Checkpoints(checkpoints_root(work).resolve() / key)
        folder = checkpoints.export
        with checkpoints_lock(work, key, lambda: True):
            checkpoints.delete()  # what a killed job has left
            try:
                program = self._prepare_test(folder, model)
                # The model lacks the files of `score`, so they are stored like those that it adds.
                added = {folder / CODE / name for name in self.recipe.score_code}
                before = {path: status for path, status in list_tree(folder).items() if path not in added}
                self._require_as_trained(model)
                self._execute_watched(program, folder)
                self._require_as_trained(model)  # another training may be running
                self._links.require_unchanged()
                yield folder / OUT
                store_files(folder, changed_paths(before, list_tree(folder)), out)
            finally:
                checkpoints.delete()

    def _prepare_test(self, folder: Path, model: Artifact) -> Program:
        """Restore the training's files, and export the test videos."""
        recipe = self.recipe
        self._watch_paths(recipe.score)
        own = folder / "own"
        self._copy_code(own, recipe.code.sha256, without=())
        restore_training(model, folder, own, recipe.score_code, job_words(recipe.score, {})[0])
        for path in (own, *score_paths(folder / OUT)):
            remove_path(path)

        self._export(folder / DATA, as_tested(self.data))
        return self._program("the command 'score'", recipe.score, folder)

    def _require_as_trained(self, model: Artifact) -> None:
        """Raise UserCodeError if a path that `score` names may hold another training's checkpoint."""
        named = [each for each in self._watched.values() if each.is_input]
        own = {file for each in named for file, how in each.written.items() if how != "unseen"}
        require_as_trained(model.key, [each.path for each in named], self._write_records, own)

    def _watch_paths(self, command: str) -> None:
        """Note the state of the named paths. Raises UserCodeError if the command's have changed since the plan."""
        words = job_words(command, {"seed": str(self.recipe.seed)})
        inputs = absolute_paths(words)
        for path, named in self.recipe._named_paths(self.data.run.config._own_folders).items():
            self._watched[path] = WatchedPath(named, path in inputs, self._plan_folder, self._write_records)
            self._watched[path].require_planned()

    @property
    def _plan_folder(self) -> Path:
        assert self.data.run.plan_folder, "only a job runs a script"
        return self.data.run.plan_folder

    @property
    def _write_records(self) -> WriteRecords:
        return WriteRecords(self.data.run.config._own_folders[0])

    def _copy_code(self, target: Path, sha256: str, without: Sequence[str]) -> None:
        """Extract the run's copy of the code, which then has this digest."""
        # If `work` is inside the code, the copy is not part of that.
        write_text(checkpoints_root(self.data.run.config.work) / ".gitignore", "*\n")
        configs = [(config, self._watched[Path(config)].planned) for config in self.recipe._configs]
        copy_code(archive_path(self._plan_folder, self.recipe.code.sha256), sha256, target, configs, without)

    def _execute(self, program: Program, scratch: Path, site_code: str = "") -> None:
        with recording_training(self.data.model_key, self._watched, self._write_records):
            self._execute_watched(program, scratch, site_code)

    def _execute_watched(self, program: Program, scratch: Path, site_code: str = "") -> None:
        with recording_writes(self._watched, self._write_records) as hook:
            super()._execute(program, scratch, site_code + hook)

    def _program(self, name: str, command: str, folder: Path) -> Program:
        values = {"data": str(folder / DATA), "out": str(folder / OUT), "seed": str(self.recipe.seed)}
        words = with_strict_shell(job_words(command, values))
        LOGGER.info("running %s", " ".join(map(quote_shell, words)))
        # The copy comes first, since an installed version of its package may be older, or another checkout's.
        paths = [*map(str, import_folders(folder / CODE)), os.environ.get("PYTHONPATH", "")]
        return Program(name, words, folder / CODE, {"PYTHONPATH": os.pathsep.join(filter(None, paths))})

    def _export(self, folder: Path, data: ModelData) -> None:
        """Write any layout, and then the inputs and lists under its names."""
        names = self._export_layout(folder, data) if self.recipe.layout else None
        export_unlabelled(data, folder, self._links, names)

    def _export_layout(self, folder: Path, data: ModelData) -> dict[int, str]:
        """Return row -> the name that the layout gives a video."""
        trainer = self.recipe._trainer
        if trainer is None:
            export_frame_folders(data, folder, self._links)
            return frame_folder_names(data)
        if self.recipe._gets_test_labels:
            copy_score_order(export_layout(data, trainer, self.recipe.crop, folder, self._links), folder)
            return labelled_names(data, trainer)
        export_unlabelled_layout(data, trainer, self.recipe.crop, folder, self._links)
        return unlabelled_names(data, trainer)

    def _classes(self, model: Artifact) -> Sequence[str]:
        """Return those of the entry, so that correcting them trains nothing again."""
        return self.recipe.classes

    def _name(self, video: str, source: str) -> str:
        if self.recipe._gets_test_labels:
            return video
        return self._layout_names[source] if self.recipe._trainer else anonymous_name(source)

    @cached_property
    def _layout_names(self) -> dict[str, str]:
        assert self.recipe._trainer
        sources = (self.data.run.videos.digests[row] for row in self.data.scored.used)
        return layout_names(self.recipe._trainer, sources)
