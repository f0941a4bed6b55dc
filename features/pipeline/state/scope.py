"""The part of a plan that a run executes. A plan has all that the config lacks, but a target may need less."""

from collections.abc import Iterable, Sequence
from dataclasses import dataclass


@dataclass(frozen=True)
class Scope:
    """The work whose weights, disk space and resources a run needs. None means all.

    rules   the features and steps that have a job
    models  the labels of the models that have a job
    """

    rules: Sequence[str] | None = None
    models: Sequence[str] | None = None

    def has_rule(self, rule: str) -> bool:
        """Return whether a feature or step is part of the run."""
        return self.rules is None or rule in self.rules

    def has_model(self, label: str) -> bool:
        """Return whether the run trains this model or scores with it."""
        return self.models is None or label in self.models

    def has_work(self, rule: str, name: str) -> bool:
        """Return whether a rule's batch of this name is part of the run. A model's batches have its label."""
        return self.has_rule(rule) and (rule not in ("train", "score") or self.has_model(name))

    def select(self, rules: Iterable[str]) -> list[str]:
        """Return those of these features and steps that are part of the run."""
        return list(filter(self.has_rule, rules))


WHOLE_PLAN = Scope()
NO_JOBS = Scope((), ())
