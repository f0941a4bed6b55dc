"""A model of the promises in `docs/guides/sharing.md`, checked after each step of a sequence of real commands.

The model knows nothing about manifests. It remembers which values each name had, and who was promised them.
"""

import hashlib
import io
import json
import shutil
import time
from collections import Counter
from contextlib import chdir, redirect_stderr, redirect_stdout
from dataclasses import dataclass, field, replace
from pathlib import Path

import numpy as np
import pytest

import features
from features.cli import main
from features.config.schema import load_config
from features.errors import FeaturesError
from features.pipeline.planning.planner import draft_plan, make_plan
from features.pipeline.state.receipts import write_receipt
from features.store.library import Library
from features.store.manifest import project_id
from features.store.store import Store
from tests.support.lab import do, write_video
from tests.support.lab_sequences import CONFIGS, DATASETS, QUALITIES, STORES

IMPORT = "config.yaml features={clips: import}"
NAMED = ("current", "import")  # the promises that hold by name; the others hold by key
GRACE_DAYS = 14
_VALUES_BY_INPUTS = {}  # across all sequences
_VALUES_BY_FILE = {}


@dataclass
class Promise:
    """Artifacts that must stay in some stores."""

    why: str  # current, import, pin, compute, earlier or replaced
    project: str
    config: str
    dataset: str
    stores: list
    items: dict  # (video or model, kind) -> (key, values)
    settings: dict = field(default_factory=dict)
    videos: dict = field(default_factory=dict)
    day: int = 0


def play(steps, folder):
    """Run a sequence in an empty folder, and then release everything. Fails at the first broken promise."""
    lab = LabModel(folder.resolve())
    with pytest.MonkeyPatch.context() as patch:
        patch.delenv("FEATURES_STORE", raising=False)
        for number, (operation, *arguments) in enumerate(steps):
            try:
                lab.step(operation, *arguments)
            except AssertionError as error:
                error.add_note(f"after the steps {steps[: number + 1]}")
                raise
        lab.release_everything()


class LabModel:
    def __init__(self, folder):
        self.folder = folder
        self.promises = []
        self.complete = set()  # the configs whose next run has nothing to do
        self.working = set()  # those that have run since their last edit
        self.settings = {config: {"quality": 0, "model": 1, "root": 0, "learned": 0} for config in CONFIGS}
        self.videos = {}  # (dataset, video) -> seed
        self.labels = dict.fromkeys(DATASETS, 0)
        self.last_seed = 10
        self.day = 0
        self.written = {}  # (file, its ctime) -> day
        for name in (*STORES, "archive"):
            (folder / name).mkdir()
        for number, dataset in enumerate(DATASETS):
            for offset, video in enumerate(["train/v", "test/v"]):
                self._write_video(dataset, video, 2 * number + offset)
        for config in CONFIGS:
            self._write_config(config)

    def step(self, operation, *arguments):
        before = self._snapshot()
        getattr(self, operation)(*arguments)
        if self._snapshot() != before:
            self._check_promises()
            if operation not in ("pin", "unpin", "compute"):
                self._check_configs(skipped=arguments if operation == "run" else ())
        for file in self._snapshot():
            self.written.setdefault((file, file.stat().st_ctime_ns), self.day)

    # What users do.

    def edit(self, config, key):
        self.settings[config][key] ^= 1  # so a second edit is the edit back
        self._write_config(config)

    def learned(self, config):
        self.edit(config, "learned")

    def relabel(self, dataset):
        self.labels[dataset] ^= 1
        self._write_labels(dataset)

    def video(self, dataset, action, split):
        self.last_seed += 1
        old, new = self._videos_of(dataset, split)[0], f"{split}/v{self.last_seed}"
        file = self.folder / dataset / f"{old}.mp4"
        if action in ("add", "replace"):
            self._write_video(dataset, new if action == "add" else old, self.last_seed)
        elif action == "rename":
            file.rename(self.folder / dataset / f"{new}.mp4")
            self.videos[dataset, new] = self.videos.pop((dataset, old))
        elif len(self._videos_of(dataset, split)) > 1:
            file.unlink()
            del self.videos[dataset, old]
        self._write_labels(dataset)

    def wait(self, days):
        self.day += days
        self._release(lambda each: each.why == "replaced" and self.day - each.day > GRACE_DAYS)

    def stop(self, config):
        """Interrupt a run once it has checked its videos."""
        self.run(config, rules=("prepare", "index", "survey"))

    def run(self, config, rules=None):
        project, file = config.split("/")
        settings = {"learned": 1} if self.settings[config]["learned"] else dict(self.settings[config])
        try:
            with chdir(self.folder / project):
                plan = make_plan(load_config(Path(file)), 1, file)
                for rule in rules or plan.rules:  # all but the report
                    for batch in plan.batches.get(rule, ()):
                        write_receipt(plan, do(plan, rule, batch.id))
        except FeaturesError as error:
            assert settings["learned"], error  # `_check_configs` covers those that have run before
            return
        if not settings["learned"]:
            self._expect_other_model()
        items = self._promise("current", project, file, self._dataset_of(config), settings)
        if not rules:
            self.complete.add(config)
            self.working.add(config)
            self._check_values(config, items)

    def import_clips(self, project, version):
        dataset = self._dataset_of(f"{project}/config.yaml")
        shutil.rmtree(folder := self.folder / project / "published", ignore_errors=True)
        for video in self._videos_of(dataset):
            (folder / video).parent.mkdir(parents=True, exist_ok=True)
            rng = np.random.default_rng([version, self.videos[dataset, video]])
            np.save(folder / f"{video}.npy", rng.random((2, 8), "float32"))
        status, text = self._command(project, "import clips published --length 2 --stride 2")
        assert not status, text
        self._promise("import", project, IMPORT, dataset, {})

    def compute(self, project, dataset, quality):
        video = self.folder / dataset / f"{self._videos_of(dataset)[-1]}.mp4"
        recipe, stores = {"backend": "dis", "quality": quality}, STORES[project]
        with chdir(self.folder / project):
            artifact = features.compute(video, motion=recipe, device="cpu", store=self._paths(stores))["motion"]
        key = artifact.key
        artifact.close()
        name, own = (str(video), quality), stores[:1]
        for old in self._release(lambda each: each.why == "compute" and name in each.items and each.stores == own):
            self.promises.append(replace(old, why="replaced", day=self.day))
        if key in (files := self._files(own)):
            items = {name: (key, _values(files[key]))}
            self.promises.append(Promise("compute", "", "", "", own, items))

    def pin(self, project, dataset):
        own = [
            each for each in self.promises if each.why in NAMED and (each.project, each.dataset) == (project, dataset)
        ]
        status, text = self._command(project, f"pin {dataset}")
        assert not (status and own), text
        for each in own:
            self.promises.append(replace(each, why="pin", items=self._read(project, each.config, dataset)))

    def unpin(self, project, dataset):
        status, text = self._command(project, f"pin --remove {dataset}")
        released = self._release(lambda each: (each.why, each.project, each.dataset) == ("pin", project, dataset))
        assert not (status and released), text
        for each in (each for each in self.promises if each.why == "pin"):
            listed = json.loads(self._command(each.project, "pin --json")[1])
            assert (each.dataset, str(self.folder / each.project)) in {
                (pin["dataset"], pin["project"]) for pin in listed
            }

    def push(self, project, target, name):
        self._copy(project, f"push ../{target} {name}", target, name)

    def pull(self, project, source, name):
        self._copy(project, f"pull ../{source} {name}", STORES[project][0], name)

    def gc(self, project, form):
        store, before = STORES[project][0], self._snapshot()
        status, text = self._aged_command(project, f"gc {form} --json")
        assert self._snapshot() == before, "a dry run changed the store"
        if status:
            assert not any(
                (each.why, each.project, each.dataset) == ("current", project, form) for each in self.promises
            )
            return
        self._aged_command(project, f"gc {form} --delete")
        gone = before.keys() - self._snapshot().keys()
        deleted = Counter(file.name.split(".")[1] for file in gone if "objects" in file.parts)
        assert deleted == {row["kind"]: row["artifacts"] for row in json.loads(text)["kinds"]}, "not as announced"
        assert all(file.is_relative_to(self.folder / store) for file in gone), "deleted in another store"
        if form in DATASETS:
            self._release_dataset(project, form)
        elif form:
            released = ("replaced", "earlier") if "--changed" in form else ("replaced",)
            self._release(lambda each: each.why in released and each.stores[0] == store)
        if store == "lab":  # a reader is promised only what it pins
            self.complete.discard("r/config.yaml")
            if not any(
                (each.why, each.project, each.settings) == ("pin", "r", {"learned": 1}) for each in self.promises
            ):
                self.working.discard("r/config.yaml")

    def expect(self, store, stored, listed):
        """Check how many videos' features a store has, and how many videos it lists. Promises cover no removals."""
        assert sum(".motion." in file.name for file in self._files([store]).values()) == stored
        assert len(Library(Store(self.folder / store), "all").videos("lobby")) == listed

    def release_everything(self):
        """Check that the stores are intact, and that nothing is kept once nobody uses it."""
        for project in ("a", "r"):
            if self._files(STORES[project][:1]):
                status, text = self._command(project, "verify --depth structure")
                assert not status, text
        homes = {project_id(self.folder / project): stores[0] for project, stores in STORES.items()}
        for file in self.folder.glob("*/roots/*.json"):  # no command releases copies and `features.compute`
            if homes.get(file.name.split(".")[0]) != file.parts[-3] and ".pin." not in file.name:
                file.unlink()
        for line in ["pin --remove lobby", "pin --remove yard", "gc yard --delete", "gc lobby --delete"]:
            for project in STORES:
                self._command(project, line)
        for project in ("a", "r"):
            self._command(project, "gc --days 0 --delete")
        assert not self._files(["lab", "mine"]), [file.name for file in self.folder.glob("*/roots/*.json")]

    # The model.

    def _promise(self, why, project, config, dataset, settings):
        """Promise a config what its names give now, as far as its own store has it. Returns all that they give."""
        stores = STORES[project]
        items, own = self._read(project, config, dataset), self._files(stores[:1])
        identity = (why, project, config, dataset)
        for old in self._release(lambda each: (each.why, each.project, each.config, each.dataset) == identity):
            self.promises.append(replace(old, why="replaced" if old.settings == settings else "earlier", day=self.day))
        kept = {name: item for name, item in items.items() if item[0] in own}
        self.promises.append(Promise(*identity, stores, kept, settings, dict(self.videos)))
        return items

    def _release(self, matches):
        released = list(filter(matches, self.promises))
        self.promises = [each for each in self.promises if not matches(each)]
        return released

    def _release_dataset(self, project, dataset):
        own = [each for each in self.promises if each.project in (project, "") and each.stores[0] == STORES[project][0]]
        self._release(lambda each: each in own and each.why != "pin" and each.dataset == dataset)
        configs = {config for config in CONFIGS if config[0] == project and self._dataset_of(config) == dataset}
        self.complete -= configs
        self.working -= configs
        self._expect_other_model()

    def _expect_other_model(self):
        self.complete -= {config for config in CONFIGS if self.settings[config]["learned"]}

    def _copy(self, project, line, target, name):
        files, names = self._files([target]), self._readable_names(target)
        self._command(project, line)
        if name not in DATASETS:
            assert names <= self._readable_names(target), "a partial copy removed a name"
        new = {(key, ""): (key, _values(file)) for key, file in self._files([target]).items() if key not in files}
        self.promises.append(Promise("earlier", "", "", "lobby", [target], new))
        self._expect_other_model()

    def _check_promises(self):
        for promise in self.promises:
            files = self._files(promise.stores)
            for name, (key, values) in promise.items.items():
                assert key in files and _values(files[key]) == values, (
                    f"{name} is lost: {promise.why} of {promise.project}"
                )
            if promise.why in NAMED:
                now = self._read(promise.project, promise.config, promise.dataset)
                assert promise.items.items() <= now.items(), f"names of {promise.project}/{promise.config} changed"
            if promise.why == "pin":
                self._check_found_by_recipe(promise)

    def _check_found_by_recipe(self, pin):
        with chdir(self.folder / pin.project):
            library = self._library(pin.project, pin.config)
            for (video, kind), (key, _) in pin.items.items():
                if pin.videos.get((pin.dataset, video), "") == self.videos.get((pin.dataset, video)):
                    variants = library.variants(pin.dataset, video, kind)
                    assert key in [each.key for each in variants], f"the pinned {kind} of {video} has no name"

    def _check_configs(self, skipped):
        """A complete config has nothing to do, and one with `learned` still finds a model."""
        with_learned = {config for config in self.working if self.settings[config]["learned"]}
        for config in sorted((self.complete | with_learned).difference(skipped)):
            project, file = config.split("/")
            try:
                with chdir(self.folder / project):
                    jobs = draft_plan(load_config(Path(file)), 1, file).plan.batches.keys() - {"survey"}
            except FeaturesError as error:
                assert "several projects" in str(error), f"{config} stopped working: {error}"
                self.complete.discard(config)
                self.working.discard(config)
            else:
                assert not (jobs and config in self.complete), f"{config} has work again: {jobs}"

    def _check_values(self, config, items):
        """Equal inputs give equal values, whatever happened before."""
        settings, dataset = self.settings[config], self._dataset_of(config)
        if settings["learned"]:
            return
        seeds = {video: self.videos[dataset, video] for video in self._videos_of(dataset)}
        wanted = [(video, "motion") for video in seeds]
        wanted += [(f"{dataset}/unusual", kind) for kind in ("model", "scores") if settings["model"]]
        for name, kind in wanted:
            assert (name, kind) in items, f"no {kind} of {name} after a run"
            inputs = (kind, settings["quality"], seeds.get(name, tuple(seeds.items())))
            assert _VALUES_BY_INPUTS.setdefault(inputs, items[name, kind][1]) == items[name, kind][1], f"stale {kind}"

    # The lab's files.

    def _videos_of(self, dataset, split=""):
        return sorted(video for name, video in self.videos if name == dataset and video.startswith(split))

    def _dataset_of(self, config):
        return "yard" if self.settings[config]["learned"] else DATASETS[self.settings[config]["root"]]

    def _write_video(self, dataset, video, seed):
        self.videos[dataset, video] = seed
        write_video(self.folder / dataset / f"{video}.mp4", frames=4, seed=seed, speed=1 + seed % 5, size=(96, 64))
        self._write_labels(dataset)

    def _write_labels(self, dataset):
        shutil.rmtree(folder := self.folder / dataset / "labels", ignore_errors=True)
        (folder / "test").mkdir(parents=True)
        for video in self._videos_of(dataset, "test"):
            (folder / f"{video}.txt").write_text(["0\n0\n1\n1\n", "1\n0\n0\n0\n"][self.labels[dataset]])
        self.complete -= {config for config in CONFIGS if self._dataset_of(config) == dataset}

    def _write_config(self, config):
        settings = self.settings[config]
        stores = [f"../{store}" for store in STORES[config[0]]]
        keys = {"root": f"../{self._dataset_of(config)}", "store": stores, "device": "cpu", "report": "table"}
        if settings["learned"]:
            keys["learned"] = "lobby"
        else:
            keys["features"] = {"motion": {"backend": "dis", "quality": QUALITIES[settings["quality"]]}}
            keys["models"] = ["unusual"] * settings["model"]
        (self.folder / config).write_text(json.dumps(keys))
        self.complete.discard(config)
        self.working.discard(config)

    def _command(self, project, line):
        output, errors = io.StringIO(), io.StringIO()
        with chdir(self.folder / project), redirect_stdout(output), redirect_stderr(errors):
            status = main(line.split())
        return status, errors.getvalue() if status else output.getvalue()

    def _aged_command(self, project, line):
        """Run a command to which each file is as old as the days that were waited since it was written."""

        def is_old(path, grace):
            day = self.written.get((path.resolve(), path.stat().st_ctime_ns), self.day)
            return (self.day - day) * 86400 + time.time() - path.stat().st_ctime > grace

        with pytest.MonkeyPatch.context() as patch:
            patch.setattr("features.store.garbage.references._is_old", is_old)
            return self._command(project, line)

    def _paths(self, stores):
        return [self.folder / store for store in stores]

    def _library(self, project, config):
        first, *others = self._paths(STORES[project])
        return Library(Store(first, others=others), config=config)

    def _read(self, project, config, dataset):
        """Return what the names of a config give now."""
        with chdir(self.folder / project):
            library = self._library(project, config)
            names = [(video, kind) for video in library.videos(dataset) for kind in library.kinds(dataset)]
            keys = {name: library.key(dataset, *name) for name in names}
            for kind in ("model", "scores", "evaluation"):
                own = (name for name in library.names(kind) if name.startswith(dataset))
                keys |= {(name, kind): library.named_key(name, kind) for name in own}
        files = self._files(STORES[project])
        return {name: (key, _values(files[key])) for name, key in keys.items() if key in files}

    def _readable_names(self, store):
        """Return the names of all projects that lead to an artifact in a store."""
        if not (self.folder / store / "format").exists():
            return set()
        files, names = self._files([store]), set()
        for each in Library(Store(self.folder / store), "all").roots:
            for dataset, videos in each.datasets.items():
                pairs = [(video, kind) for video in videos for kind in each.features[dataset]]
                names |= {(each.name, *pair) for pair in pairs if each.key(dataset, *pair) in files}
            for kind, keys in each.named.items():
                names |= {(each.name, name, kind) for name, key in keys.items() if key in files}
        return names

    def _files(self, stores):
        return {file.name[:64]: file for store in stores[::-1] for file in (self.folder / store).glob("objects/*/*")}

    def _snapshot(self):
        files = (file for pattern in ("*/objects/*/*", "*/roots/*") for file in self.folder.glob(pattern))
        return {file: file.stat().st_mtime_ns for file in files}


def _values(file):
    """Return a digest of an artifact's arrays."""
    content = hashlib.sha256(file.read_bytes()).digest()
    if content not in _VALUES_BY_FILE:
        key, kind = file.name.split(".")[:2]
        with Store(file.parents[2]).open(kind, key) as artifact:
            arrays = [np.asarray(artifact[name][...]).tobytes() for name in artifact.names]
        _VALUES_BY_FILE[content] = hashlib.sha256(b"".join(arrays)).hexdigest()[:8]
    return _VALUES_BY_FILE[content]
