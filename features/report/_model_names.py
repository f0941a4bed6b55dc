"""Sets the names of models in code type. Many are plain words, such as `unusual`, and would read as prose."""

import re

from markupsafe import Markup

from features.report.data import ReportData
from features.report.results import ranked_families
from features.utils.formatting import printable

CODE = Markup("<code>{}</code>")


class ModelNames:
    """The names of a report's models and of their families of seeds, as a template marks them up."""

    def __init__(self, data: ReportData) -> None:
        names = {row.system for row in data.evaluation.rows if row.role == "model"}
        names.update(info.name for info in data.models)
        names.update(family.name for family in ranked_families(data.evaluation, data.models))
        self._baselines = {row.system for row in data.evaluation.rows if row.role != "model"}

        longest_first = sorted((printable(name) for name in names if name), key=len, reverse=True)
        any_name = "|".join(map(re.escape, longest_first)) or "(?!)"  # without models, nothing matches
        self._pattern = re.compile(rf"(?<![\w-])({any_name})(?![\w-])")

    def leading(self, text: str) -> Markup:
        """Escape a text that may start with a model's name, such as "stgnf, 3 seeds", and mark that name."""
        is_baseline = text.removesuffix(" (baseline)") in self._baselines
        text = printable(text)
        name = self._pattern.match(text)
        if is_baseline or not name:
            return Markup.escape(text)
        return CODE.format(name[0]) + text[name.end() :]

    def anywhere(self, text: str) -> Markup:
        """Escape a sentence about models, and mark each name in it."""
        parts = self._pattern.split(printable(text, keep="\n"))
        return Markup().join(CODE.format(part) if index % 2 else part for index, part in enumerate(parts))
