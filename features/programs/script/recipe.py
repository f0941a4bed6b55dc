"""The config entry of the model `script`."""

import os
import shlex
import shutil
from collections.abc import Collection, Mapping, Sequence
from pathlib import Path
from typing import Any, ClassVar, Literal, NamedTuple, Self

from features.errors import ConfigError
from features.evaluate import caveats
from features.exchange.trainers.clips.shared.lists import video_codes
from features.exchange.trainers.layouts import TRAINER_BY_LAYOUT, Trainer
from features.extract.parameters import validate_options
from features.models.base import Workload
from features.pipeline.state.run_model import RunRecipe
from features.programs.packages import missing_packages
from features.programs.recipe import EXPORT_REVISION, PYTHON_NAMES, JobRecipe, job_options
from features.programs.script.code import (
    Configs,
    archive_code,
    archive_path,
    code_digest,
    open_code,
    required_modules,
)
from features.programs.script.command import (
    CONFIG_SUFFIXES,
    OUTPUT_ADVICE,
    PLACEHOLDER,
    absolute_paths,
    job_words,
    outside_configs,
    split_command,
    with_own_options,
)
from features.programs.script.files.job_writes import WriteRecords
from features.programs.script.files.named_paths import NamedPath, input_digest, is_location, save_planned
from features.programs.script.files.score_code import PROGRAM_SUFFIXES, find_score_code
from features.recipe import Context, Weights, omitted_at_default
from features.utils.text.quoting import quote_shell
from features.validation import require_known

_FRAME_LAYOUT = "frames"  # the only one that is no trainer's
# The layouts whose lists can be written without the test labels.
_UNLABELLED_LAYOUTS = ("rtfm", "mgfn", "deepmil", "cliptsa", "urdmu", "xd", "vadclip", "stgnf", "mocodad", "frames")
_AUTOMATIC_FIELDS = ("training_code", "score_code", "adds_inputs", "named_files", "seed_files", "score_files")


class ScriptRecipe(JobRecipe):
    """Your own training script, run on an export of the features.

    code         the folder of your code, in a Git repository
    commit       the commit or tag of `code` to run, in place of the working copy. Only its files are in the key
    command      the command that trains and scores, with `{data}`, `{out}` and `{seed}`. No shell reads it
    score        a command that scores with the training's files, with `{data}` and `{out}`. `command` then only trains
    inputs       the features in `{data}`; with a `layout`, none by default. A further variant of `clips` has its name,
                 such as `clips-audio`
    layout       a trainer's layout for `{data}`, such as `rtfm`, or `frames` for images. It adds its features
    test_labels  whether the layout has the test labels and the videos' names. With them, the row is not ranked
    validation_videos
                 whether `{data}` also has the dataset's validation videos, with their labels
    classes      the columns with scores per class, as for `import`
    smoothed     whether the script has smoothed the scores, as for `import`
    options      set automatically: the entry's further options, which `command` already holds
    training_code
                 set automatically: with `score`, the code without the files that only `score` needs
    score_code   set automatically: the names of those files
    adds_inputs  set automatically: whether `{data}` has `inputs` beside a layout
    named_files  set automatically: the further files and folders that `command` names by an absolute path
    seed_files   set automatically: those with `{seed}` in their path
    score_files  set automatically: those that only `score` names
    """

    backend: ClassVar[str] = "script"
    worker: ClassVar[str] = "features.programs.script.model:ScriptModel"
    _is_users_own: ClassVar[bool] = True
    _checks_own_files: ClassVar[bool] = True  # a path need not exist: it may be a prefix, or a folder at a commit

    # The keys also cover `seed`, `crop` and `revision`, which `JobRecipe` declares.
    code: Weights
    commit: str = omitted_at_default("", exclude=True)
    command: str
    score: str = omitted_at_default("")
    inputs: tuple[str, ...] = ("clips",)
    layout: str = ""
    test_labels: bool = omitted_at_default(True)
    validation_videos: bool = omitted_at_default(False)
    classes: tuple[str, ...] = ()
    smoothed: bool = False
    options: dict[str, Any] = omitted_at_default({}, exclude=True)
    training_code: Weights | None = omitted_at_default(None)
    score_code: tuple[str, ...] = omitted_at_default((), exclude=True)
    adds_inputs: bool = omitted_at_default(False)
    named_files: tuple[Weights, ...] = omitted_at_default(())
    seed_files: tuple[Weights, ...] = omitted_at_default(())
    score_files: tuple[Weights, ...] = omitted_at_default(())

    @classmethod
    def resolve(cls, choice: Mapping[str, Any], context: Context) -> Self:
        """Build the recipe from an entry such as `{name: script, code: mine, command: ...}`. The code is hashed."""
        what = f"model {choice.get('label') or cls.backend}"
        options = with_own_options(what, job_options(what, choice), cls.model_fields)
        if taken := options.keys() & _AUTOMATIC_FIELDS:
            raise ConfigError(f"{what}: {min(taken)!r} is set automatically; remove it")
        words = split_command(what, options)
        score_words = split_command(what, options, "score") if "score" in options else []

        folder = _code_folder(what, options)
        named = _name_paths(folder, options, context._own_folders)
        digests = {path: _hash_path(what, each, context) for path, each in named.items()}
        options |= _hash_code(what, folder, options, words, score_words, digests, context)
        options |= _sort_named_files(digests, words, score_words)
        options["revision"] = EXPORT_REVISION
        if layout := str(options.get("layout") or ""):
            require_known(what, [layout], [*TRAINER_BY_LAYOUT, _FRAME_LAYOUT], "layout")
            if options.get("test_labels", True) and layout != _FRAME_LAYOUT:
                options["revision"] = TRAINER_BY_LAYOUT[layout].repository.revision
            options |= _inputs_beside_layout(layout, options)
        elif options.pop("test_labels", False):
            raise ConfigError(f"{what}: only a 'layout' has the test labels; remove 'test_labels'")
        elif "crop" in options:
            raise ConfigError(f"{what}: 'crop' has no effect without 'layout'; remove it")

        recipe = validate_options(cls, what, options)
        if recipe._reads_frame_folders and recipe.crop is not None:
            raise ConfigError(f"{what}: 'crop' has no effect with layout {layout!r}; remove it")
        if not recipe.test_labels and layout not in _UNLABELLED_LAYOUTS:
            advice = f"remove 'test_labels', or use one of {', '.join(_UNLABELLED_LAYOUTS)}"
            raise ConfigError(f"{what}: layout {layout!r} cannot be written without the test labels; {advice}")
        _reject_conflicts(what, recipe)
        return recipe

    @property
    def trains_on(self) -> tuple[str, ...]:
        """The splits that `command` gets. With `score`, another test video needs no training."""
        return ("train",) if self.score else super().trains_on

    @property
    def _has_scores_by_name(self) -> bool:
        return not self.score

    @property
    def _trainer(self) -> Trainer | None:
        return TRAINER_BY_LAYOUT.get(self.layout)

    @property
    def _reads_frame_folders(self) -> bool:
        return self.layout == _FRAME_LAYOUT

    @property
    def reads(self) -> tuple[str, ...]:
        """The features that its export reads."""
        return tuple(dict.fromkeys([*self._layout_reads, *self._plain_inputs]))

    @property
    def _layout_reads(self) -> tuple[str, ...]:
        if self._reads_frame_folders:
            return ("frames",)
        return self._trainer.reads if self._trainer else ()

    @property
    def _plain_inputs(self) -> tuple[str, ...]:
        return self.inputs if self.adds_inputs or not self.layout else ()

    @property
    def _gets_test_labels(self) -> bool:
        return bool(self.layout) and self.test_labels

    @property
    def _pretraining_caveats(self) -> tuple[str, ...]:
        if self._gets_test_labels and self.layout in _UNLABELLED_LAYOUTS:
            return (f"{caveats.SCRIPT_GETS_TEST_LABELS} (test_labels: false withholds them)",)
        return (caveats.SCRIPT_GETS_TEST_LABELS,) if self._gets_test_labels or "person_labels" in self.inputs else ()

    @property
    def _validation(self) -> Literal["", "optional"]:
        return "optional" if self.validation_videos else ""  # an optional parameter never gets test videos

    @property
    def _is_smoothed(self) -> bool:
        return self.smoothed

    @property
    def _may_score_classes(self) -> bool:
        return bool(self.classes)

    def _for_training(self) -> Self:
        """Keep of `score` only that there is one, since the training then gets no test videos.

        A training with `training_code` has stored its files' times, which those of earlier releases lack.
        """
        scoring = {"classes": (), "smoothed": False, "score": self.score and "separate", "score_files": ()}
        if self.training_code:
            paths = absolute_paths(job_words(self.command, {"seed": str(self.seed)}))
            seed_files = tuple(file for file in self.seed_files if file.path in paths)
            scoring |= {"code": self.training_code, "score_code": (), "seed_files": seed_files}
        return type(self)(**{**self._fields, **scoring})

    def _for_testing(self) -> RunRecipe:
        return _ScriptTestRecipe(**{**self._fields, "validation_videos": False})

    @property
    def _fields(self) -> dict[str, Any]:
        return {name: getattr(self, name) for name in type(self).model_fields}

    @property
    def _configs(self) -> list[str]:
        """The files outside the folder that the digest of `code` covers too."""
        return outside_configs(shlex.split(self.command))

    @property
    def _names_paths(self) -> bool:
        return bool(self._named_paths(()))

    def _named_paths(self, own_folders: Sequence[Path]) -> dict[Path, NamedPath]:
        return _name_paths(Path(self.code.name), self._fields, own_folders)

    def _save_code(self, plan_folder: Path, own_folders: Sequence[Path] = ()) -> None:
        named = self._named_paths(own_folders)
        records = WriteRecords(own_folders[0]) if own_folders else None
        configs = [(config, input_digest(named[Path(config)], records)) for config in self._configs]
        archive = archive_path(plan_folder, self.code.sha256)
        if not archive.exists():
            with open_code(Path(str(self.code.path)), self.commit) as code:
                archive_code(code, self.code.sha256, archive, configs)

        planned = {str(file.path): file.sha256 for file in (*self.named_files, *self.seed_files, *self.score_files)}
        for path, each in named.items():
            save_planned(each, (planned | dict(configs)).get(str(path), ""), plan_folder, records)

    def estimated_scoring_seconds(self, workload: Workload) -> float | None:
        """Return None for a `score` command, which may take any time."""
        return None if self.score else super().estimated_scoring_seconds(workload)

    def _further_classes(self, video: str) -> list[str]:
        return [video_codes(video)] if self.layout == "vadclip" and video_codes(video) else []

    def _software_problem(self) -> str:
        with open_code(Path(str(self.code.path)), self.commit) as code:
            problem = self._start_problem("command", code.folder) or self._start_problem("score", code.folder)
        return problem and f"{self.code.name} {problem}"

    def _start_problem(self, field: str, folder: Path) -> str:
        """Explain why `command` or `score` cannot start in this folder; "" if it can, or is not set."""
        if not getattr(self, field):
            return ""
        program, *arguments = shlex.split(getattr(self, field))
        file = next((word for word in arguments if not word.startswith("-")), "")
        is_python = program in PYTHON_NAMES and file.endswith(".py")
        modules = required_modules(folder / file, folder) if is_python else ()
        return missing_packages(self._python, modules) or self._program_problem(program, folder, field)

    def _program_problem(self, program: str, folder: Path, field: str) -> str:
        path = folder / program if os.sep in program else program
        if program in PYTHON_NAMES or shutil.which(path, path=self._search_path):
            return ""
        if (folder / program).is_file():
            return f"cannot start {program!r}; write its interpreter, such as python or bash, before it in {field!r}"
        return f"needs the program {program!r}; install it, or correct its {field!r}"


class _ScriptTestRecipe(ScriptRecipe):
    """An entry as the export for its `score` sees it. Every export holds the videos in `trains_on`."""

    @property
    def trains_on(self) -> tuple[str, ...]:
        """The splits that `score` gets."""
        return self.scores_on


def _reject_conflicts(what: str, recipe: ScriptRecipe) -> None:
    """Raise ConfigError for an option that the entry's layout cannot serve."""
    if recipe.score and recipe._gets_test_labels:
        advice = "set test_labels: false, or remove 'score'"
        raise ConfigError(f"{what}: with 'score', the training gets no test videos or labels; {advice}")


def _inputs_beside_layout(layout: str, options: Mapping[str, Any]) -> dict[str, Any]:
    """Return the options for the features beside a layout. Its lists have no validation videos, so they need these."""
    inputs = options.get("inputs", [])
    if not isinstance(inputs, list | tuple):  # the validation rejects it
        return {}
    if options.get("validation_videos") and layout != _FRAME_LAYOUT:
        inputs = [*inputs, *(kind for kind in TRAINER_BY_LAYOUT[layout].reads if kind not in inputs)]
    return (
        {"inputs": inputs, "adds_inputs": True} if inputs else {"inputs": ScriptRecipe.model_fields["inputs"].default}
    )


def _code_folder(what: str, options: Mapping[str, Any]) -> Path:
    name = options.get("code")
    folder = Path(str(name)).expanduser().resolve()
    may_have_code = folder.is_dir() or options.get("commit")  # a commit keeps a folder that is gone
    if not (name and may_have_code):
        raise ConfigError(f"{what}: 'code' is {name!r}, expected the folder of your script")
    return folder


class _HashedCode(NamedTuple):
    """The names of the code's files and of those that only `score` needs, and the digests with and without these."""

    files: frozenset[str]
    score_code: tuple[str, ...]
    sha256: str
    training_sha256: str


def _hash_code(
    what: str,
    folder: Path,
    options: Mapping[str, Any],
    words: Sequence[str],
    score_words: Sequence[str],
    digests: Mapping[Path, str],
    context: Context,
) -> dict[str, Any]:
    """Return the options for the code and the command's other configs. A copy must have the files that are named."""
    commit = options.get("commit", "")
    if not isinstance(commit, str):  # YAML reads 0123456 and 1.10 as other numbers
        raise ConfigError(f"{what}: 'commit' is {commit!r}, expected a commit or tag as text; put it in quotes")
    configs = [(config, digests[Path(config)]) for config in outside_configs(words)]
    if missing := next((config for config, sha256 in configs if not (sha256 and Path(config).exists())), ""):
        raise ConfigError(f"{what}: 'command' names {missing}, which does not exist; {OUTPUT_ADVICE}")

    commands = (tuple(words), tuple(score_words)) if score_words else ()
    source = (folder, commit, *configs, *commands)
    if source not in context._script_cache:
        context._script_cache[source] = _read_code(what, folder, commit, configs, words, score_words)
    code: _HashedCode = context._script_cache[source]
    _require_named_code(what, "command", words, folder, commit, code.files)
    _require_named_code(what, "score", score_words, folder, commit, code.files)

    whole = Weights(name=folder.name, sha256=code.sha256, path=folder)
    if not score_words:
        return {"code": whole}
    training = Weights(name=folder.name, sha256=code.training_sha256, path=folder)
    return {"code": whole, "training_code": training, "score_code": code.score_code}


def _read_code(
    what: str, folder: Path, commit: str, configs: Configs, words: Sequence[str], score_words: Sequence[str]
) -> _HashedCode:
    try:
        with open_code(folder, commit) as code:
            sha256 = code_digest(code.folder, code.files, configs)
            score_code = find_score_code(code.folder, code.files, words, score_words) if score_words else []
            trained = sorted(set(code.files).difference(score_code))
            training_sha256 = code_digest(code.folder, trained, configs) if score_code else sha256
    except ConfigError as error:
        raise ConfigError(f"{what}: {error}") from None
    if not code.files:
        advice = f"run git init and git add in {quote_shell(str(folder))}, leaving out data and checkpoints"
        raise ConfigError(f"{what}: 'code' takes the files that Git tracks, but git ls-files lists none; {advice}")
    return _HashedCode(frozenset(code.files), tuple(score_code), sha256, training_sha256)


def _require_named_code(
    what: str, field: str, words: Sequence[str], folder: Path, commit: str, files: Collection[str]
) -> None:
    """Raise ConfigError if a command names a program, or an input in the working copy, that is not among `files`."""
    for path in (Path(word.rpartition("=")[2]) for word in words if not PLACEHOLDER.search(word)):
        is_on_disk = not commit and not path.is_absolute() and os.path.isfile(folder / path)  # noqa: PTH113
        is_input = field == "command" or path.suffix in CONFIG_SUFFIXES  # `score` may name what the training saves
        is_code = path.suffix in PROGRAM_SUFFIXES or (is_on_disk and is_input)
        if is_code and path.as_posix() not in files:
            copy = f"the commit {commit!r}" if commit else "the job's copy"
            advice = "give its path from that folder, and git add it"
            raise ConfigError(f"{what}: {field!r} names {path}, which {copy} of {folder} lacks; {advice}")


def _name_paths(code: Path, options: Mapping[str, Any], own_folders: Sequence[Path]) -> dict[Path, NamedPath]:
    """Return all paths that the commands may name. One that both name belongs to `command`."""
    seed = {"seed": str(options.get("seed", 0))}
    named: dict[Path, NamedPath] = {}
    for text in (options["command"], options.get("score", "")):
        words = job_words(text, seed)
        for path in (*absolute_paths(words), *map(Path, outside_configs(words))):
            named.setdefault(path, NamedPath(path, f"{code.name}: {text}"))
    return {path: each for path, each in named.items() if not is_location(path, own_folders)}


def _hash_path(what: str, named: NamedPath, context: Context) -> str:
    if named not in context._script_cache:
        records = WriteRecords(context._own_folders[0]) if context._own_folders else None
        try:
            context._script_cache[named] = input_digest(named, records)
        except OSError as error:
            problem = f"'command' names {named.path}, which cannot be read ({error.strerror})"
            raise ConfigError(f"{what}: {problem}; correct its permissions") from None
    return str(context._script_cache[named])


def _sort_named_files(
    digests: Mapping[Path, str], words: Sequence[str], score_words: Sequence[str]
) -> dict[str, tuple[Weights, ...]]:
    """Return `named_files`, `seed_files` and `score_files`: the inputs of the commands that `code` does not cover."""
    configs = [*map(Path, outside_configs(words))]
    common = absolute_paths(words)
    of_both = [*common, *configs, *absolute_paths(score_words)]
    files = [Weights(name=path.name, sha256=sha256, path=path) for path, sha256 in digests.items() if sha256]
    return {
        "named_files": tuple(file for file in files if file.path in common and file.path not in configs),
        "seed_files": tuple(file for file in files if file.path not in of_both),
        "score_files": tuple(file for file in files if file.path in of_both and file.path not in [*common, *configs]),
    }
