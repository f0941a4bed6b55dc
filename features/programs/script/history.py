"""The history that a script leaves in `{out}`. A fault in it must not cost the training."""

from pathlib import Path

from features.errors import DatasetError
from features.models.history import HISTORY
from features.models.history_file import HISTORY_FILE, read_history_file
from features.pipeline.jobs.job_logging import LOGGER
from features.store.artifact import ArtifactWriter


def note_history(outputs: Path, label: str, out: ArtifactWriter) -> None:
    """Add the table in the folder `outputs` to the model's statistics, or warn that it cannot be read."""

    def warn(problem: str) -> None:
        LOGGER.warning("%s: %s", label, problem.replace(str(outputs), "{out}"))

    if (path := outputs / HISTORY_FILE).is_file():
        try:
            out.note(**{HISTORY: read_history_file(path, warn)})
        except DatasetError as error:
            LOGGER.warning("%s gets no training curves: %s", label, str(error).replace(str(outputs), "{out}"))
    elif nested := next(outputs.rglob(HISTORY_FILE), None):
        advice = 'write it into {out} itself, as CSVLogger(out, name="", version="") does'
        LOGGER.warning("%s gets no training curves from {out}/%s; %s", label, nested.relative_to(outputs), advice)
