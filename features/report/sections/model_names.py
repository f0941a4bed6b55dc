"""Sets the names of models in code type. Many are plain words, such as `unusual`, and would read as prose."""

import re

from markupsafe import Markup

from features.report.data import ReportData
from features.report.page_paths import FolderFilter
from features.report.results.tables import ranked_families
from features.utils.text.formatting import printable

CODE = Markup("<code>{}</code>")


class ModelNames:
    """The names of a report's models and of their families of seeds, as a template marks them up."""

    def __init__(self, data: ReportData) -> None:
        names = {row.system for row in data.evaluation.rows if row.role == "model"}
        names.update(info.name for info in data.models)
        names.update(family.name for family in ranked_families(data.evaluation, data.models))
        self._baselines = {row.system for row in data.evaluation.rows if row.role != "model"}
        self._hide_folders = FolderFilter(data._paths, data._video_ids)

        longest_first = sorted((printable(name) for name in names if name), key=len, reverse=True)
        any_name = "|".join(map(re.escape, longest_first)) or "(?!)"  # without models, nothing matches
        self._pattern = re.compile(rf"(?<![\w-])({any_name})(?![\w-])")

    def leading(self, text: str) -> Markup:
        """Escape a text that may start with a model's name, such as "stgnf, 3 seeds", and mark that name."""
        shown = printable(text)
        name = self._pattern.match(shown)
        if not name or self._is_baseline(text):
            return Markup.escape(shown)
        return CODE.format(name[0]) + shown[name.end() :]

    def anywhere(self, text: str) -> Markup:
        """Escape a text about models, and mark each name in it."""
        shown = self._hide_folders(printable(text, keep="\n"))  # a mark inside a path would hide it from the filter
        parts = [shown] if self._is_baseline(text) else self._pattern.split(shown)
        return Markup().join(CODE.format(part) if index % 2 else part for index, part in enumerate(parts))

    def _is_baseline(self, text: str) -> bool:
        """A baseline's name is prose, such as "mean flow", even if a model is named like one of its words."""
        return text.removesuffix(" (baseline)") in self._baselines
