"""Import published poses, clip features or boxes: plan a run that only imports, and do its jobs here."""

import logging
from collections.abc import Callable, Iterator, Mapping, Sequence
from dataclasses import dataclass, replace
from functools import partial
from itertools import compress, starmap
from pathlib import Path
from typing import Any

from features.config.resolve import resolve
from features.config.schema import Config, read_config
from features.pipeline.ground_truth import facts_of
from features.pipeline.job import Job
from features.pipeline.manifest import former_root, replace_root, root_of
from features.pipeline.plan import Plan
from features.pipeline.planner import make_plan
from features.pipeline.receipts import Receipt, write_receipt
from features.pipeline.run import Run
from features.pipeline.run_loader import open_dataset, open_run, run_of
from features.pipeline.steps.extract import extract_batch, index_batch
from features.pipeline.steps.prepare import look_over, prepare
from features.store.commit import delete
from features.store.manifest import Root, is_earlier, is_pin, project_of, read_all, root_path
from features.store.store import Store


@dataclass(frozen=True)
class Imported:
    """The result for one kind of artifact.

    videos    number of videos
    imported  number of artifacts that this import made
    there     number of artifacts that the store has now
    failed    video -> why it has none
    """

    kind: str
    videos: int
    imported: int
    there: int
    failed: dict[str, str]


class Remarks(logging.Handler):
    """Collects remarks on imported files while the context lasts. Failures are reported in `Imported`."""

    def __init__(self) -> None:
        super().__init__()
        self.lines: list[str] = []

    def emit(self, record: logging.LogRecord) -> None:
        """Keep the message if it is a remark."""
        if record.name.endswith(".remarks"):
            self.lines.append(record.getMessage())

    def __enter__(self) -> "Remarks":
        logging.getLogger("features").addHandler(self)
        return self

    def __exit__(self, *error: object) -> None:
        logging.getLogger("features").removeHandler(self)


def import_config(
    config: Config, kind: str, folder: Path, parameters: Mapping[str, Any], tracks: str | None = None
) -> tuple[Config, tuple[str, ...]]:
    """The config that imports one kind from a folder, and the kinds that it makes.

    `parameters` are those of the backend `import`. With poses come `tracks`: by default imported, too, or `off`.
    """
    former = config.features.get(kind)
    kept = former if isinstance(former, dict) and former.get("backend") == "import" and "files" not in former else {}
    features: dict[str, Any] = {**config.features, kind: {**kept, "backend": "import", **parameters}}
    published = {**config.published, kind: folder}
    kinds: tuple[str, ...] = (kind,)
    if kind == "poses":
        features.pop("tracks", None)
        if tracks != "off":
            features["tracks"], kinds = tracks or "import", (kind, "tracks")
    whole = read_config({**config.model_dump(), "features": features, "published": published, "models": []})
    return _only(whole, kinds), kinds


def _only(config: Config, kinds: Sequence[str]) -> Config:
    """The config with these kinds and those that they read, and no others."""
    wanted, roles = resolve(config, open_dataset(config).name).to_make(kinds)
    kept = {kind: choice for kind, choice in config.features.items() if kind in wanted}
    published = {role: folder for role, folder in config.published.items() if role in roles}
    return config.model_copy(update={"features": kept, "published": published})


def import_all(config: Config, kinds: Sequence[str], named: str) -> list[Imported]:
    """Plan the config, do its jobs, and say what the store has then. `named` is the config's name in the store.

    The names come last, so an import that is interrupted leaves none.
    """
    plan = make_plan(config, cores=1, named=named)
    work: dict[str, Callable[[Job], Receipt]] = {"prepare": prepare, "index": index_batch, "survey": _looked_over}
    work |= {kind: partial(extract_batch, feature=kind) for kind in plan.stages.features}
    computed = {rule: sum(len(receipt.computed) for receipt in _do(plan, rule, job)) for rule, job in work.items()}
    run = open_run(config)
    _name(run_of(Job(plan, "survey", "", 1)))
    return [
        Imported(
            kind,
            len(run.videos),
            computed[kind],
            int(run.present[kind].sum()),
            {run.videos[row].id: failure.reason for row, failure in run.failed[kind].items()},
        )
        for kind in kinds
    ]


def _looked_over(job: Job) -> Receipt:
    return look_over(job)[1]


def _do(plan: Plan, rule: str, work: Callable[[Job], Receipt]) -> Iterator[Receipt]:
    for batch in plan.batches.get(rule, ()):
        receipt = work(Job(plan, rule, batch.id, 1))
        write_receipt(plan, receipt)
        yield receipt


def _name(run: Run) -> None:
    """Give names to what was imported, unless other configs of the project name nothing else.

    So a failed import, and one of what is there already, give no name a second meaning. Of a video that failed, the
    artifact of another config stays the only one.
    """
    root, former = root_of(run, ""), former_root(run)
    others = [other.features.get(run.called, {}) for other in _others(run.store, root)]
    there = {key for name, keys in run.keys.items() for key in compress(keys, run.present[name])}
    kept: dict[str, dict[str, str]] = {}
    new = False
    for name, keys in root.features[run.called].items():
        known = [other[name] for other in others if name in other]
        named = {source: {other.get(source) for other in known} - {None} for source in keys}
        kept[name] = {source: key for source, key in keys.items() if key in there or not named[source]}
        new = new or any(key in there and key not in named[source] for source, key in keys.items())
    if new:
        facts = {run.called: facts_of(run)}
        replace_root(run.store, former, replace(root, features={run.called: kept}, facts=facts))
    elif former and (there or not any(starmap(run.store.has, former.keys()))):
        if there:  # as for a config that has changed
            run.store.write_root(former.earlier_name, former)
        delete(run.store.path / root_path(former.name))


def _others(store: Store, root: Root) -> list[Root]:
    """What the other configs of the project name now."""
    names = [name for name in store.root_names() if project_of(name) == root.project and name != root.name]
    return read_all(store.root, [name for name in names if not is_earlier(name) and not is_pin(name)])
