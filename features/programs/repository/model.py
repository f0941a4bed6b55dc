"""The job of the model `repository`: run a trainer's script, with the entry's seed and options."""

import re
import shlex
from collections.abc import Iterator
from dataclasses import replace
from pathlib import Path

from features.exchange.trainers.script import Script
from features.exchange.trainers.script_text import CLASS_TABLE_SUFFIX, script_text
from features.exchange.trainers.steps import FixedSeed, Replace, Run, Scores, Step
from features.extract.pretrained.clones import borrow_commits
from features.extract.pretrained.weights import weights_path
from features.programs.exports.layout_export import export_layout
from features.programs.model import JobModel, Program
from features.programs.repository.recipe import RepositoryRecipe
from features.utils.files.atomic import write_text

# Each of the trainer's programs runs these lines before its main part.
_SEED = "import random, numpy, torch\nrandom.seed({0}), numpy.random.seed({0}), torch.manual_seed({0})\n"
_START_FILE = "start.py"
_CLIP_DOWNLOAD = '_download(_MODELS[name], download_root or os.path.expanduser("~/.cache/clip"))'


class RepositoryModel(JobModel[RepositoryRecipe]):
    """Keeps only the trainer's scores, since no trainer resumes."""

    def _prepare(self, folder: Path, scratch: Path) -> Program:
        export = scratch / "data"
        script = export_layout(self.data, self.recipe._trainer, self.recipe.crop, export, self._links)
        script = replace(script, steps=[*self._use_local_clip(), *self._adapt(script)])
        borrow_commits(self.recipe.code, script.commit, script.code)
        write_text(export / _START_FILE, _SEED.format(self.recipe.seed))
        write_text(script.path, script_text(script))

        classes = script.select(Scores)[0].classes
        suffix = CLASS_TABLE_SUFFIX if classes else ".npz"
        return Program(script.name, ["bash", str(script.path)], export, {}, classes, Path(f"{script.code}{suffix}"))

    def _use_local_clip(self) -> Iterator[Step]:
        if self.recipe.clip:
            loader = self.recipe._trainer.repository.clip_loader
            path = ascii(str(weights_path(self.recipe.clip)))
            yield Replace("It would download CLIP, which a node may not reach", loader, {_CLIP_DOWNLOAD: path})

    def _adapt(self, script: Script) -> Iterator[Step]:
        """Yield the steps with the entry's seed, and with its edits and arguments at the first Python command."""
        training = next(step for step in script.select(Run) if "python" in step.command)
        for step in script.steps:
            if isinstance(step, Run):
                yield from self._seed_program(step, script.code.with_name(_START_FILE))
            if isinstance(step, FixedSeed):
                texts = {f"{step.prefix}{step.value}": f"{step.prefix}{self.recipe.seed}"}
                yield Replace("It fixes its seed", step.file, texts)
            elif step is training:
                yield from (Replace("The config's edit", *each) for each in self.recipe.edits.items())
                yield replace(training, last_words=shlex.join(shlex.split(self.recipe.args)))
            else:
                yield step

    def _seed_program(self, step: Run, start_file: Path) -> Iterator[Step]:
        program = re.match(r"python (\S+\.py)", step.command)
        if program and "torch" in self.recipe._trainer.repository.modules:
            texts = {"if __name__": f"if exec(open({str(start_file)!a}).read(), {{}}) or __name__"}
            yield Replace("It must start with the config's seed", str(Path(step.folder, program[1])), texts)
