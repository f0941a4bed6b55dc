"""Two runs beside each other: their figures, what differs in their recipes, and which videos changed."""

from collections.abc import Mapping, Sequence
from dataclasses import asdict, dataclass
from functools import cached_property
from statistics import fmean
from typing import Any

from features.errors import StoreError
from features.report.columns import HEADLINE, METRICS, Metric
from features.report.results import Family
from features.report.runs import Entry, Run
from features.store.recipe_diff import Difference, changes

# Fields of `Recipe.frozen` that say where something is on a machine. They change no number.
PLACES = ("path", "checkout")


@dataclass(frozen=True)
class Step:
    """A figure of both runs, in fractions. It may be undefined in one of them."""

    metric: Metric
    before: float | None
    after: float | None

    @property
    def change(self) -> float | None:
        """By how much the figure rose."""
        return None if self.before is None or self.after is None else self.after - self.before

    @property
    def better(self) -> bool | None:
        """Whether the second run is better; None if both are equal, or one is undefined."""
        return (self.change > 0) == self.metric.more_is_better if self.change else None


@dataclass(frozen=True)
class VideoStep:
    """The AUC of a video in both runs."""

    video: str
    before: float
    after: float

    @property
    def change(self) -> float:
        """By how much the AUC rose."""
        return self.after - self.before


@dataclass(frozen=True)
class Comparison:
    """Two runs on one data set."""

    before: Run
    after: Run

    def __post_init__(self) -> None:
        """Raises StoreError if the runs have nothing in common that could be compared."""
        if self.before.dataset != self.after.dataset:
            both = f"{self.before.dataset} and {self.after.dataset}"
            raise StoreError(f"figures of {both} do not compare; choose two runs on one data set")
        if not self.protocols:
            raise StoreError("the two runs have no protocol in common; add one to `protocols` in both configs")

    @property
    def protocols(self) -> list[str]:
        """The protocols that both runs were judged under."""
        return [name for name in self.before.families if name in self.after.families]

    def entries(self, protocol: str) -> tuple[Entry, Entry]:
        """The figures of both runs under a protocol."""
        return Entry(self.before, protocol), Entry(self.after, protocol)

    def figures(self, protocol: str) -> list[Step]:
        """The micro AUC, and the other figures that at least one of the runs has."""
        before, after = self.entries(protocol)
        steps = [Step(metric, before.value(metric), after.value(metric)) for metric in METRICS]
        return [step for step in steps if step.metric is HEADLINE or (step.before, step.after) != (None, None)]

    @cached_property
    def videos(self) -> list[VideoStep]:
        """The videos that have an AUC in both runs, under the first protocol. The largest change comes first."""
        before, after = (_video_aucs(entry.family) for entry in self.entries(self.protocols[0]))
        steps = [VideoStep(video, before[video], after[video]) for video in before if video in after]
        return sorted(steps, key=lambda step: -abs(step.change))

    @property
    def changed_videos(self) -> list[VideoStep]:
        """Those whose AUC is not the same."""
        return [step for step in self.videos if step.change]

    @cached_property
    def recipes(self) -> dict[str, tuple[Difference, ...]]:
        """Feature, or `model` -> what differs in its recipe. A change is told once, not for all that depends on it."""
        before, after = _parts(self.before), _parts(self.after)
        found = {part: _changes(before.get(part, {}), after.get(part, {})) for part in {**before, **after}}
        return {part: listed for part, listed in found.items() if listed}

    @property
    def notes(self) -> list[str]:
        """Why the figures may differ for another reason than the recipe."""
        notes = []
        if self.before.result.videos != self.after.result.videos:
            notes.append("The runs were judged on other videos or labels, so their figures do not compare.")
        if unknown := [run.name for run in (self.before, self.after) if not run.root.frozen]:
            notes.append(f"The store does not say how {' and '.join(unknown)} was made: run its config once more.")
        return notes

    def to_json(self) -> dict[str, Any]:
        """Plain JSON."""
        return {
            "before": [entry.to_json() for entry in (Entry(self.before, name) for name in self.protocols)],
            "after": [entry.to_json() for entry in (Entry(self.after, name) for name in self.protocols)],
            "recipes": {part: [asdict(each) for each in listed] for part, listed in self.recipes.items()},
            "videos": [{**asdict(step), "change": step.change} for step in self.videos],
            "notes": self.notes,
        }


def _video_aucs(family: Family) -> dict[str, float]:
    """Video -> its AUC, the mean over seeds."""
    found: dict[str, float] = {}
    for video in family.mean.video_auc:
        values = [member.video_auc[video].value for member in family.members]
        known = [value for value in values if value is not None]
        if len(known) == len(values):
            found[video] = fmean(known)
    return found


def _parts(run: Run) -> dict[str, Any]:
    """Feature, or `model` -> its recipe, as short as one can read it."""
    features = list(run.root.features_of(run.models[0]).values())
    model = run.root.frozen.get("models", {}).get(run.models[0])
    parts = {recipe["kind"]: _plain(recipe, [other for other in features if other != recipe]) for recipe in features}
    return {**parts, "model": _plain(model, features)} if model else parts


def _changes(before: Mapping[str, Any], after: Mapping[str, Any]) -> tuple[Difference, ...]:
    """What differs in a part. If only one run has it, its backend says enough."""
    if before and after:
        return changes(before, after)
    return changes(*({"backend": part["backend"]} if part else {} for part in (before, after)))


def _plain(value: Any, elsewhere: Sequence[Any]) -> Any:
    """A recipe without what has a part of its own, and without places on a machine."""
    if isinstance(value, list):
        return [_plain(entry, elsewhere) for entry in value]
    if not isinstance(value, Mapping):
        return value
    if value in elsewhere:
        return f"the run's {value['kind']}"
    if value.keys() == {"kind", "backend", "version", "parameters"}:
        value = {"backend": value["backend"], "version": value["version"], **value["parameters"]}
    return {name: _plain(entry, elsewhere) for name, entry in value.items() if name not in PLACES}
